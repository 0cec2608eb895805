from unittest import mock

import versions
from fakes import InstanceTest
from instance import Refusal


class PairTest(InstanceTest):
    def choose(self, postgresql, patroni, pgbackrest, lack=None, wanted="auto"):
        """The machine has these versions."""
        self.write(f"installed/{postgresql}/bin/postgres")
        self.set_variables(VERSION=wanted)
        answers = {"patroni": f"patroni {patroni}\n", "pgbackrest": f"pgBackRest {pgbackrest}\n"}
        with (
            mock.patch("versions.INSTALLED", self.instance.data / "installed"),
            mock.patch("versions.pgbackrest.find_lack", return_value=lack),
            mock.patch("versions.subprocess.check_output", lambda command, **_: answers[command[0]]),
        ):
            return versions.choose(self.instance, self.keys)

    def test_the_packages_of_each_system_and_later_ones_are_accepted(self):
        for system in ("15", "3.0.2", "2.45"), ("17", "4.0.7", "2.55.1"), ("18", "4.1.0", "2.58.0"), ("20", "10.0.0", "2.100dev"):
            self.setUp()
            self.assertEqual(system[0], self.choose(*system))

    def test_a_pair_that_cannot_work_is_refused_before_the_version_is_recorded(self):
        for system, reason in [
            (("17", "3.0.2", "2.55.1"), "PostgreSQL 17 needs patroni 3.3.3 or later, but this machine has 3.0.2"),
            (("17", "4.0.7", "2.53"), "needs pgbackrest 2.53.1"), (("14", "2.1.3", "2.45"), "needs patroni 3.0.0"),
            (("20", "4.1.5", "2.61.0"), "needs patroni 4.1.6"), (("12", "4.0.7", "2.55.1"), "needs PostgreSQL 13"),
        ]:
            self.setUp()
            self.assertRaisesRegex(Refusal, reason, self.choose, *system)
            self.assertIsNone(self.keys.get("version"))

    def test_a_new_instance_is_judged_by_the_version_that_it_will_run(self):
        self.assertEqual("15", self.choose("18", "3.0.2", "2.45", wanted="15"))
        self.assertRaises(Refusal, self.choose, "18", "3.0.2", "2.45", wanted="18")
        self.keys.put("version", "15")
        self.assertEqual("15", self.choose("18", "3.0.2", "2.45"))

    def test_pgbackrest_counts_only_with_an_archive(self):
        self.assertEqual("17", self.choose("17", "4.0.7", "2.45", lack="BACKUP names no secret"))

    def test_an_instance_with_data_is_never_locked_out(self):
        self.write("global/pg_control")
        self.write("PG_VERSION", "17\n")
        self.assertEqual("17", self.choose("17", "3.0.2", "2.45"))

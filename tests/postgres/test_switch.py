import contextlib
import dataclasses
import itertools
import json
import shutil
import sys
from datetime import datetime, timezone
from unittest import mock

import recovery
import replace
import switch
from fakes import FakeKeys, InstanceTest
from instance import Refusal
from replace import Survey

OLD_LEADERS = '{"leader": "db2", "sync_standby": "db1"}'
NEW_LEADERS = '{"leader": "db1", "sync_standby": null}'
GIB = 1 << 30


class PowerCut(BaseException):
    pass


class Waits(Exception):
    pass


class Keys(FakeKeys):
    get_current = FakeKeys.get
    writes_left = float("inf")

    def swap(self, key, old, new, ttl=None):
        self.count_write()
        return super().swap(key, old, new)

    def delete(self, key, old):
        self.count_write()
        if self.values.get(key) == old:
            del self.values[key]

    def count_write(self):
        self.writes_left -= 1
        if self.writes_left < 0:
            raise PowerCut


class ClusterTest(InstanceTest):
    """The database 11 was live, db1 has recovered the database 22, and the switch is ordered."""

    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch("switch.time.sleep", side_effect=Waits))
        self.enterContext(mock.patch("switch.subprocess.run"))
        self.other = dataclasses.replace(self.instance, name="db3", state=self.instance.state.with_name("other"))
        self.arrange()

    def arrange(self):
        for instance in self.instance, self.other:
            shutil.rmtree(instance.state, ignore_errors=True)
            self.make(instance.data, 11)
        self.make(self.instance.state / "aside/22", 22)
        self.keys = Keys(**{
            "pg/initialize": "22", "pg/sync": OLD_LEADERS, "pg/history": "[]", "pg/status": "{}", "pg/config": "{}", "archive": "first",
            "switch": switch.Record(live="11", leaders={"22": NEW_LEADERS}, replaced="11").format(),
        })

    def make(self, data, system):
        (data / "global").mkdir(parents=True)
        (data / "global/pg_control").write_bytes(system.to_bytes(8, sys.byteorder) + b"rest")

    def start(self, instance=None):
        """Returns the live database, or "waits", and those that are set aside."""
        instance = instance or self.instance
        live = "waits"
        with contextlib.suppress(Waits):
            switch.follow(instance, self.keys)
            live = switch.read_system(instance.data)
        return live, sorted(replace.survey(instance, self.keys).copies)


class SwitchTest(ClusterTest):
    def test_the_recovered_files_become_live_and_only_their_instance_may_lead(self):
        self.assertEqual(("22", ["11"]), self.start())
        self.assertEqual({"initialize": "22", "sync": NEW_LEADERS, "config": "{}"}, self.keys.get_tree("pg"))

    def test_nothing_changes_while_the_old_primary_has_its_key(self):
        self.keys.values["pg/leader"] = "db2"
        self.assertEqual(("waits", ["22"]), self.start())
        self.assertEqual(OLD_LEADERS, self.keys.get("pg/sync"))

    def test_an_instance_that_comes_late_copies_the_new_primary_after_its_promotion(self):
        self.start()
        self.assertEqual(("waits", ["11"]), self.start(self.other))
        self.keys.values |= {"pg/leader": "db1", "pg/history": "[]"}
        self.assertEqual((None, ["11"]), self.start(self.other))

    def test_a_power_cut_at_each_write_only_delays_the_switch_and_its_undo(self):
        for writes in itertools.count():
            self.arrange()
            self.keys.writes_left = writes
            with contextlib.suppress(PowerCut):
                self.start()
                break
            self.keys.writes_left = float("inf")
            self.keys.values.pop("pg/leader", None)
            self.assertEqual((("22", ["11"]), NEW_LEADERS), (self.start(), self.keys.get("pg/sync")))
            self.keys.values["pg/initialize"] = "11"
            self.assertEqual((("11", ["22"]), OLD_LEADERS), (self.start(), self.keys.get("pg/sync")))
        self.assertGreater(writes, 5)

    def test_a_power_cut_between_the_two_renames_only_delays_it(self):
        switch.settle("pg", self.keys)
        self.instance.data.rename(self.instance.state / "aside/11")
        self.assertEqual(("22", ["11"]), self.start())

    def test_a_recovery_that_was_not_ordered_changes_nothing_and_needs_no_quorum(self):
        self.keys.values["pg/initialize"] = "11"
        self.keys.get_current = None
        self.assertEqual(("11", ["22"]), self.start())
        self.assertEqual(0, self.keys.writes)

    def test_an_etcd_from_before_an_undo_does_not_switch_again(self):
        self.start()
        backup = dict(self.keys.values)
        self.keys.values["pg/initialize"] = "11"
        self.start()
        self.keys.values = backup
        self.assertEqual((("11", ["22"]), "11"), (self.start(), self.keys.get("pg/initialize")))

    def test_files_of_an_earlier_application_never_take_over_a_new_database(self):
        self.start()
        self.keys.values = {"pg/initialize": "33"}
        self.assertEqual((("22", ["11"]), {"pg/initialize": "33"}), (self.start(), self.keys.values))

    def test_an_instance_ends_when_the_key_changes_but_not_when_it_appears(self):
        look = switch.watch("pg", self.keys)
        with mock.patch("switch.os.kill") as kill:
            for value, ends in ("", False), ("11", False), (None, False), ("11", False), ("22", True):
                self.keys.values["pg/initialize"] = value
                look()
                self.assertEqual(ends, kill.called)

    def test_a_time_leads_to_the_archive_of_the_database_that_was_live_then(self):
        self.keys.values["switch"] = switch.Record(history=[(100, "11", "a"), (200, "22", "b")]).format()
        moments = [*(datetime.fromtimestamp(second, timezone.utc) for second in (99, 100, 200)), None]
        with mock.patch("recovery.Keys", return_value=self.keys):
            self.assertEqual(["a", "b", "first", "first"], [recovery.read_keys("pg", moment)[0] for moment in moments])


class OrderTest(ClusterTest):
    def setUp(self):
        super().setUp()
        self.start()
        self.surveys = [Survey("db1", 9 * GIB, ["11"]), Survey("db3", 9 * GIB, ["11"])]
        self.enterContext(mock.patch("replace.LocalDatabase")).return_value.find_role.return_value = None
        self.recover = self.enterContext(mock.patch("recovery.recover", side_effect=self.fill))

    def fill(self, instance, source, moment, data, admit):
        admit(GIB)
        data.mkdir()
        return mock.Mock(publish=data.rename, separate=lambda system, _: self.make(data, int(system)))

    def replace(self, time="2020-01-01T00:00Z"):
        replace.replace(self.instance, self.keys, self.surveys, "", time)
        return self.start()[0]

    def undo(self, system=""):
        replace.undo(self.instance, self.keys, self.surveys, system)
        return self.start()[0]

    def assert_refused(self, reason, command, *arguments):
        self.assertRaisesRegex(Refusal, reason, command, *arguments)
        self.assertEqual("22", self.keys.get("pg/initialize"))

    def test_the_same_command_again_keeps_the_writes_since_and_another_time_goes_back_again(self):
        first = self.replace()
        self.assertEqual(first, self.replace("2020-01-01 01:00+01"))
        self.assertNotIn(self.replace("2020-01-01T00:01Z"), (first, "22"))

    def test_the_same_time_goes_back_again_after_an_undo(self):
        self.replace()
        self.surveys[0].copies.append("22")
        self.assertEqual("22", self.undo())
        self.assertNotEqual("22", self.replace())

    def test_a_second_undo_changes_nothing_unless_it_names_a_database(self):
        self.assertEqual(["11", "11"], [self.undo(), self.undo()])
        self.surveys[0].copies.append("22")
        self.assertEqual("22", self.undo("22"))

    def test_an_undo_needs_a_copy_that_has_all_commits(self):
        self.assert_refused("It has: pg/11", self.undo, "12")
        self.surveys[0].copies.clear()
        self.assert_refused("only db2 and db1 had all commits", self.undo)

    def test_a_replacement_that_could_not_take_writes_is_refused(self):
        self.assert_refused("'latest' would only lose", self.replace, "latest")
        self.surveys[1] = Survey("db3", GIB, [])
        self.assert_refused("db3 has 1024 MiB free", self.replace)
        self.surveys.pop()
        for config, reason in ({"pause": True}, "paused"), ({"synchronous_mode_strict": True}, "only one instance"):
            self.keys.values["pg/config"] = json.dumps(config)
            self.assert_refused(reason, self.replace)

    def test_a_recovery_that_another_switch_has_overtaken_is_refused(self):
        self.recover.side_effect = lambda *arguments: (self.undo(), self.fill(*arguments))[1]
        self.assertRaisesRegex(Refusal, "another command", self.replace)
        self.assertEqual("11", self.keys.get("pg/initialize"))

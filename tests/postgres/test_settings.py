import json
import random

import settings
import startup
import versions
from fakes import InstanceTest
from instance import Refusal


def parameters(**values):
    return {"postgresql": {"parameters": values}}


class SettingsTest(InstanceTest):
    def deploy(self, wanted):
        return settings.share(self.instance, self.keys, wanted)

    def edit(self, change):
        config = json.loads(self.keys.get("pg/config"))
        change(config)
        self.keys.put("pg/config", json.dumps(config))

    def test_a_deployment_adds_changes_and_removes_settings(self):
        self.deploy({"ttl": 20, "loop_wait": 2, **parameters(a=1)})
        self.assertEqual({"ttl": 30, **parameters(b=2)}, self.deploy({"ttl": 30, **parameters(b=2)}))

    def test_what_a_user_has_set_or_removed_stays_and_the_log_names_it(self):
        self.deploy({"ttl": 20, **parameters(a=1, b=1)})
        self.edit(lambda config: config.update(pause=True, **parameters(a=7, own=1)))
        self.assertEqual({"ttl": 30, "pause": True, **parameters(a=7, own=1)}, self.deploy({"ttl": 30, **parameters(a=2, b=2)}))
        self.assertIn("postgresql.parameters.a stays 7", self.log[0])

    def test_a_database_of_0_6_gets_the_settings_of_the_recipe(self):
        self.keys.put("pg/config", json.dumps(settings.SETTINGS_OF_0_6 | {"loop_wait": 1}))
        wanted = startup.read_config(self.instance)["bootstrap"]["dcs"] | {"ttl": 25}
        self.assertEqual(wanted | {"loop_wait": 1}, self.deploy(wanted))

    def test_an_ordinary_start_writes_nothing(self):
        self.deploy(parameters(a=1))
        writes = self.keys.writes
        self.deploy(parameters(a=1))
        self.assertEqual(writes, self.keys.writes)

    def test_the_copy_on_the_disk_stands_in_for_lost_keys(self):
        self.write("patroni.dynamic.json", json.dumps(parameters(own=1)))
        self.assertEqual(parameters(own=1, a=1), self.deploy(parameters(a=1)))

    def test_a_rollback_and_a_repetition_give_the_earlier_settings(self):
        chance = random.Random(1)
        for _ in range(300):
            old, new = (parameters(x=0, **{name: chance.randrange(3) for name in chance.sample("abcd", 2)}) for _ in range(2))
            self.keys.values = {}
            self.deploy(old)
            self.edit(lambda config: config["postgresql"]["parameters"].update({chance.choice("abcd"): 9}))
            before = self.deploy(old)
            self.assertEqual(self.deploy(new), self.deploy(new))
            self.assertEqual(before, self.deploy(old))

    def test_a_recovered_database_inherits_all_parameters_but_the_archive(self):
        self.deploy(parameters(a=1))
        settings.inherit(self.instance, self.keys, {"pause": True, **parameters(max_connections=300, archive_command="cp")})
        self.assertEqual(parameters(a=1, max_connections=300), json.loads(self.keys.get("pg/config")))

    def test_an_archive_of_the_user_is_not_overridden(self):
        for shared, expected in ({}, 2), (parameters(archive_command="cp"), 1), (parameters(archive_mode="off", restore_command="cp"), 0):
            config = parameters()
            startup.add_archive(self.instance, config, shared, archives=True)
            self.assertEqual(expected, json.dumps(config).count("archive_mode") + json.dumps(config).count("restore_command"))


class StartTest(InstanceTest):
    def test_a_primary_whose_etcd_hangs_tells_the_standbys_before_its_lease_ends(self):
        """After a renewal, Patroni writes its position and its member's key, watches for a round, and reads the cluster. See its ha.py."""
        shared = startup.read_config(self.instance)["bootstrap"]["dcs"]
        call_of_standbys = 2
        self.assertLess(3 * shared["retry_timeout"] + shared["loop_wait"] + call_of_standbys, shared["ttl"])

    def test_only_a_first_start_gets_the_buffers_from_patroni_unless_the_user_has_set_them(self):
        def find_buffers(config, shared):
            startup.add_buffers(self.instance, config, shared)
            return settings.parameters_of(config).get("shared_buffers")

        self.assertRegex(find_buffers(parameters(), {}), r"^\d+MB$")
        self.assertEqual("1GB", find_buffers(parameters(shared_buffers="1GB"), {}))
        self.assertIsNone(find_buffers(parameters(), parameters(shared_buffers="1GB")))
        self.write("global/pg_control")
        self.assertIsNone(find_buffers(parameters(), {}))

    def test_only_an_unfinished_copy_is_removed(self):
        for files, stays in (["PG_VERSION"], True), (["backup_label", "global/pg_control"], True), (["backup_label"], False):
            self.setUp()
            for name in files:
                self.write(name)
            startup.remove_unfinished_copy(self.instance)
            self.assertEqual(stays, self.instance.data.exists())

    def test_the_data_decides_the_version_and_another_one_is_refused(self):
        self.write("global/pg_control")
        self.write("PG_VERSION", "15\n")
        self.set_variables(VERSION="auto")
        self.assertEqual(("15", "15"), (versions.choose(self.instance, self.keys), self.keys.get("version")))
        self.set_variables(VERSION="17")
        self.assertRaisesRegex(Refusal, "data is of PostgreSQL 15", versions.choose, self.instance, self.keys)

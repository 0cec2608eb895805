import runpy
import unittest
from datetime import datetime, timezone
from unittest import mock

import bucket
import recovery
from fakes import RECIPE, InstanceTest
from instance import Refusal
from pgbackrest import Archive, Backup

TEN = datetime(2026, 12, 24, 10, tzinfo=timezone.utc)
LATER = TEN.timestamp() + 60


def archive(stanza, *ends):
    return Archive(stanza, "15", "", [Backup("", True, 0, int(TEN.timestamp()) + seconds, 1, 0, 0) for seconds in ends])


class ChoiceTest(unittest.TestCase):
    def test_a_time_can_be_written_as_date_and_psql_print_it(self):
        for text in "T10:00:00Z", " 10:00 UTC", " 10:00:00.000+00", "T11:00:00+01:00", " 05:00:00 -0500", " 10:00:00 Z", "T10:00:00,0UTC":
            self.assertEqual(TEN, recovery.parse_time(f"2026-12-24{text}", LATER))

    def test_a_time_that_could_be_misread_is_refused(self):
        for text, reason in ("2026-12-24T10:00", "no time zone"), ("2026-13-24T10:00Z", "is no time"), ("2026-12-24T11:00Z", "future"):
            self.assertRaisesRegex(Refusal, reason, recovery.parse_time, text, LATER)

    def test_the_backup_is_the_last_one_that_has_surely_ended(self):
        backups = [Backup(str(seconds), True, 0, int(TEN.timestamp()) + seconds, 1, 0, 0) for seconds in (-9, -1, 0)]
        self.assertEqual(["-1", "0"], [recovery.choose_backup(backups, moment).label for moment in (TEN, None)])
        self.assertIsNone(recovery.choose_backup(backups[2:], TEN))

    def test_one_of_several_archives_must_be_named(self):
        archives = [Archive(stanza, "15", "", []) for stanza in ("1", "2")]
        self.assertEqual("2", recovery.choose_archive(archives, "pg", "2").stanza)
        self.assertEqual("1", recovery.choose_archive(archives[:1], "pg", None).stanza)
        self.assertRaisesRegex(Refusal, r"pg/1 \(no backup\), pg/2", recovery.choose_archive, archives, "pg", None)
        self.assertRaisesRegex(Refusal, "pg/1", recovery.choose_archive, archives[:1], "pg", "2")

    def test_the_archive_that_a_failed_attempt_has_begun_is_passed_over(self):
        for ends in [], [60]:
            archives = [archive("lost", -60), archive("attempt", *ends)]
            self.assertEqual("lost", recovery.find_stanza(archives, "attempt", False, TEN))
        self.assertEqual("lost", recovery.find_stanza([archive("lost", -60), archive("attempt")], "attempt", False, None))

    def test_a_database_that_exists_never_gets_the_archive_of_another(self):
        for named in "own", None:
            self.assertEqual(named, recovery.find_stanza([archive("other", -60), archive("own")], named, True, TEN))

    def test_the_key_of_a_lost_database_decides_only_if_no_other_archive_is_newer(self):
        archives = [archive("old", -90), archive("new", -60)]
        self.assertEqual(["new", None, None], [recovery.find_stanza(archives, named, False, TEN) for named in ("new", "old", None)])


class HostTest(unittest.TestCase):
    def test_only_a_host_of_aws_follows_the_region(self):
        login = {"AWS_ACCESS_KEY_ID": "ann", "AWS_SECRET_ACCESS_KEY": "key", "RESTIC_PASSWORD": "text"}
        for host, region, expected in [
            ("s3.amazonaws.com", "eu-central-1", "s3.eu-central-1.amazonaws.com"), ("s3.amazonaws.com", "", "s3.amazonaws.com"),
            ("s3-eu-west-1.amazonaws.com", "eu-central-1", "s3.eu-central-1.amazonaws.com"), ("s3.example.com", "eu-1", "s3.example.com"),
            ("s3.cn-north-1.amazonaws.com.cn", "cn-north-1", "s3.cn-north-1.amazonaws.com.cn"),
        ]:
            options = bucket.read_options(login | {"RESTIC_REPOSITORY": f"s3:{host}/shop/two", "AWS_DEFAULT_REGION": region})
            self.assertEqual(expected, options["repo1-s3-endpoint"])


class StartTest(InstanceTest):
    def setUp(self):
        super().setUp()
        self.set_variables(RECOVER_ID="second", RECOVER_FROM="shop", RECOVER_TIME="latest")
        self.recover = self.enterContext(mock.patch("recovery.recover"))

    def test_other_data_never_passes_for_the_recovery(self):
        self.write("global/pg_control")
        self.assertRaisesRegex(Refusal, "earlier database", recovery.prepare, self.instance, self.keys)
        self.write("recovered", "first\n")
        self.assertRaisesRegex(Refusal, "earlier database", recovery.prepare, self.instance, self.keys)
        self.write("recovered", "second\n")
        recovery.prepare(self.instance, self.keys)
        self.recover.assert_not_called()

    def test_an_empty_instance_of_a_finished_recovery_copies_the_primary(self):
        self.keys.values = {"pg/initialize": "7", "pg/history": "[]"}
        recovery.prepare(self.instance, self.keys)
        self.recover.assert_not_called()

    def test_a_failed_recovery_leaves_no_files(self):
        files = self.instance.state / "recovering"
        files.mkdir()
        self.recover.side_effect = Refusal("gap")
        self.assertRaises(Refusal, recovery.prepare, self.instance, self.keys)
        self.assertFalse(files.exists())


class LoginTest(unittest.TestCase):
    login = runpy.run_path(RECIPE / "scripts/login")

    def test_the_list_names_databases_and_their_extensions(self):
        self.assertEqual({"app": [], "shop": ["citext", "uuid-ossp"], "b_2": []}, self.login["parse"](" shop:citext,uuid-ossp  b_2 "))

    def test_a_word_that_is_no_plain_name_is_refused(self):
        for text in "app,shop", "Shop", 'a"b', "shop:", "shop:a;b", "shop:a, b", "postgres", "app_restore", "a" * 41:
            self.assertRaises(self.login["Refusal"], self.login["parse"], text)

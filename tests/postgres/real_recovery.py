"""Recovers with the real PostgreSQL and pgBackRest, from a bucket on loopback."""
import os
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

import pgbackrest
import recovery
import replace
import switch
from fakes import RECIPE, FakeKeys
from instance import Instance, Refusal
from servers import PORT, Bucket, Postgres, run
from test_switch import Keys


class ArchiveTest(unittest.TestCase):
    """The database pg runs, and has one row in its backup and one in each of two later segments."""

    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.bucket = cls.enterClassContext(Bucket(cls.root))
        variables = {"VERSION": "auto", "PATRONI_SUPERUSER_PASSWORD": "text", "RECOVER_ID": "copy", "RECOVER_TIME": "latest"}
        cls.enterClassContext(mock.patch.dict(os.environ, cls.bucket.variables | variables | {"RECOVER_FROM": "pg/first"}))
        cls.source = cls.make_instance("pg")
        config = cls.source.runtime / "pgbackrest.conf"
        pgbackrest.write_config(cls.source.recipe, "pg", config)
        tool = ["pgbackrest", f"--config={config}", "--stanza=first", f"--pg1-path={cls.source.data}"]
        settings = f"archive_mode = on\narchive_command = '{' '.join(tool)} archive-push {cls.source.data}/%p'"
        cls.postgres = cls.enterClassContext(Postgres(cls.source.data, cls.source.runtime).create(settings))
        place = [f"--pg1-socket-path={cls.source.runtime}", f"--pg1-port={PORT}", "--pg1-user=postgres"]
        run(*tool, *place, "stanza-create")
        cls.postgres.sql("CREATE TABLE notes AS SELECT 1 AS id; CREATE ROLE ann PASSWORD 'old'; CREATE ROLE bob")
        run(*tool, *place, "backup")
        cls.postgres.sql("INSERT INTO notes VALUES (2); SELECT pg_switch_wal(); INSERT INTO notes VALUES (3); SELECT pg_switch_wal()")
        while list(cls.source.data.glob("pg_wal/archive_status/*.ready")):
            time.sleep(0.1)

    @classmethod
    def make_instance(cls, app):
        instance = Instance(app, "db1", PORT, "127.0.0.1:1", cls.root / app, cls.root / app / "run", RECIPE / "patroni")
        shutil.rmtree(instance.state, ignore_errors=True)
        instance.runtime.mkdir(parents=True)
        return instance

    def setUp(self):
        self.bucket.fault = lambda _: None
        self.enterContext(mock.patch("instance.os"))


class ThrottleTest(ArchiveTest):
    def recover(self):
        """Returns the rows of the copy."""
        instance = self.make_instance("copy")
        self.bucket.requests = 0
        recovery.prepare(instance, FakeKeys())
        with (instance.data / "postgresql.conf").open("a") as file:
            file.write("archive_mode = off\n")
        with Postgres(instance.data, instance.runtime) as copy:
            return copy.sql("TABLE notes").split()

    def test_a_failure_of_any_request_only_delays_the_recovery(self):
        self.assertEqual(["1", "2", "3"], self.recover())

        # A call of pgBackRest has fewer requests than this, so it gets through between two failures.
        distance = 12
        for first in range(distance):
            with self.subTest(f"429 for the request {first} of each {distance}"):
                self.bucket.fault = lambda number: 429 if number % distance == first else None
                self.assertEqual(["1", "2", "3"], self.recover())

    def test_other_failures_only_delay_it_also_if_pgbackrest_gives_up(self):
        for fault in 503, "reset", "cut":
            with self.subTest(fault), mock.patch.dict(os.environ, PGBACKREST_IO_TIMEOUT="1", PGBACKREST_JOB_RETRY="0"):
                self.bucket.fault = lambda number: fault if number % 30 >= 22 else None
                self.assertEqual(["1", "2", "3"], self.recover())

    def test_a_wrong_password_name_or_time_is_refused(self):
        for variables, reason in [
            ({"RESTIC_PASSWORD": "other"}, "the password does not open"), ({"RECOVER_FROM": "pq/first"}, "no archive of pq"),
            ({"RECOVER_TIME": "2001-01-01T00:00Z"}, "before that time"), ({"RESTIC_CACERT": ""}, "certificate is not trusted"),
        ]:
            with mock.patch.dict(os.environ, variables):
                self.assertRaisesRegex(Refusal, reason, self.recover)

    def test_a_login_that_ends_during_the_replay_is_no_end_of_the_log(self):
        self.recover()
        last = self.bucket.requests
        self.bucket.fault = lambda number: 403 if number > last - 10 else None
        self.assertRaisesRegex(Refusal, "cannot replay", self.recover)


class TrialTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.bucket = cls.enterClassContext(Bucket(Path(cls.enterClassContext(tempfile.TemporaryDirectory()))))

    def check(self, code, text, fault=lambda _: None, name="backups", **variables):
        self.bucket.fault, self.bucket.requests = fault, 0
        repository = {"RESTIC_REPOSITORY": self.bucket.variables["RESTIC_REPOSITORY"].replace("backups", name)}
        command = [sys.executable, "-B", RECIPE / "patroni/monitor/trial.py"]
        result = subprocess.run(command, env=os.environ | self.bucket.variables | repository | variables, capture_output=True, text=True)
        self.assertIn(text, result.stdout)
        self.assertEqual(code, result.returncode)

    def test_a_throttled_bucket_passes(self):
        self.check(0, "reaches the bucket", lambda number: 429 if number == 1 else None)

    def test_dots_in_the_name_have_a_remedy_that_works(self):
        self.check(1, "add PGBACKREST_REPO1_S3_BUCKET=NAME", name="backups.example.com")
        self.check(0, "reaches the bucket", name="backups.example.com", PGBACKREST_REPO1_S3_BUCKET="backups")

    def test_each_other_unfit_bucket_has_its_remedy(self):
        self.check(1, "add AWS_DEFAULT_REGION", lambda _: 301)
        self.check(1, "check AWS_ACCESS_KEY_ID", lambda _: 403)
        self.check(1, "the bucket does not exist", name="typo")

    def test_a_store_without_https_leaves_the_dumps(self):
        self.check(0, "WARNING: the database will have no recovery", RESTIC_REPOSITORY="sftp:localhost:/backups")


class ReplaceTest(ArchiveTest):
    def test_the_copy_has_the_rows_of_that_time_the_passwords_of_today_and_a_system_id_of_its_own(self):
        moment = self.postgres.sql("SELECT now()")
        self.postgres.sql("DELETE FROM notes; ALTER ROLE ann PASSWORD 'new'; DROP ROLE bob; CREATE ROLE eve IN ROLE ann PASSWORD 'eve'")
        passwords = "SELECT rolname, rolpassword FROM pg_authid WHERE rolname IN ('ann', 'eve') ORDER BY 1"
        keys = Keys(**{"pg/initialize": switch.read_system(self.source.data)})

        replace.replace(self.source, keys, [replace.survey(self.source, keys)], "first", moment)

        system = keys.get("pg/initialize")
        self.assertNotEqual(switch.read_system(self.source.data), system)
        self.assertEqual("0", self.postgres.sql("SELECT count(*) FROM notes"))

        # Patroni starts each database as a standby.
        data = self.source.state / "aside" / system
        (data / "standby.signal").touch()
        with Postgres(data, self.root) as copy:
            self.assertEqual(["1", "2", "3", "bob", "t", system], copy.sql("""
                TABLE notes; SELECT to_regrole('bob'); SELECT pg_has_role('eve', 'ann', 'member');
                SELECT system_identifier FROM pg_control_system()""").split())
            self.assertEqual(self.postgres.sql(passwords), copy.sql(passwords))

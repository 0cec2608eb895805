import os
import subprocess
import time
import unittest
from unittest import mock

import archiver
import backlog
import bucket
from catchup import CatchUp
from cluster import Cluster
from fakes import InstanceTest
from overrides import archive_command
from pgbackrest import PACKAGE_IS_MISSING, Archive, Backup, PgBackRest, PgBackRestError
from wal import History

SEGMENT = 16 << 20
DAY = 24 * 3600
LOGIN = {"AWS_ACCESS_KEY_ID": "ann", "AWS_SECRET_ACCESS_KEY": "key", "RESTIC_PASSWORD": "text"}


def backup(ended, is_full=True, segment=2, timeline=1):
    return Backup(f"at {ended}", is_full, int(ended), int(ended), timeline, segment * SEGMENT + 40, segment * SEGMENT + 400)


def name(timeline, number):
    return f"{timeline:08X}{number:016X}"


class BucketTest(unittest.TestCase):
    def test_each_form_of_restic_names_the_same_place(self):
        for repository, expected in {
            "s3:https://s3.example.com/backups": "s3.example.com 443 us-east-1 backups /pgbackrest",
            "s3:s3.eu-central-1.amazonaws.com/b/site/": "s3.eu-central-1.amazonaws.com 443 eu-central-1 b /site/pgbackrest",
            "s3://s3.us-west-004.backblazeb2.com/b": "s3.us-west-004.backblazeb2.com 443 us-west-004 b /pgbackrest",
            "s3:https://store:9000//b//a": "store 9000 us-east-1 b /a/pgbackrest",
        }.items():
            options = bucket.read_options(LOGIN | {"RESTIC_REPOSITORY": repository})
            names = ["s3-endpoint", "storage-port", "s3-region", "s3-bucket", "path"]
            self.assertEqual(expected, " ".join(options[f"repo1-{option}"] for option in names))

    def test_a_repository_that_pgbackrest_cannot_use_is_named(self):
        for change, reason in [
            ({"RESTIC_REPOSITORY": "s3:http://store/b"}, "HTTPS"), ({"RESTIC_REPOSITORY": "sftp:store:/b"}, "HTTPS"),
            ({"RESTIC_REPOSITORY": "s3:store"}, "HOST/BUCKET"), ({"RESTIC_REPOSITORY": "s3:store:x/b"}, "HOST/BUCKET"),
            ({"RESTIC_REPOSITORY": ""}, "no secret"), ({"RESTIC_PASSWORD": "a\nb"}, "RESTIC_PASSWORD"),
        ]:
            self.assertRaisesRegex(bucket.UnfitBucket, reason, bucket.read_options, LOGIN | {"RESTIC_REPOSITORY": "s3:store/b"} | change)


class HistoryTest(unittest.TestCase):
    history = History.parse(4, "1\t0/5000100\tno recovery target specified\n\n3\t1/2000000\tno recovery target specified\n")

    def test_a_segment_has_the_timeline_that_completes_it(self):
        names = [self.history.name_segment(number, SEGMENT) for number in (4, 5, 0x101, 0x102)]
        self.assertEqual([name(1, 4), name(3, 5), "000000030000000100000001", "000000040000000100000002"], names)

    def test_a_backup_of_a_replaced_primary_does_not_count(self):
        backups = [backup(1, segment=4), backup(2, segment=5), backup(3, timeline=2), backup(4, segment=999, timeline=4)]
        self.assertEqual([1, 4], [one.ended for one in Archive("s", "15", "", backups).backups_on(self.history)])


class ArchiverTest(InstanceTest):
    """The primary writes the segment 7 on its second timeline, which began in the segment 5."""

    def setUp(self):
        super().setUp()
        self.write("global/pg_control")
        self.write("recovered", "stanza\n")
        self.write("pg_wal/00000002.history", "1\t0/5000100\tpromotion\n")
        self.write("patroni.dynamic.json")
        os.utime(self.instance.data / "patroni.dynamic.json", (0, 0))
        self.backups = [backup(time.time() - 60)]
        self.stored = {name(1, 2), name(1, 3), name(1, 4), name(2, 5), name(2, 6)}
        self.queue = []
        self.command = archive_command(self.instance)
        self.start = self.enterContext(mock.patch("archiver.subprocess.Popen"))
        self.tool = self.enterContext(mock.patch("archiver.PgBackRest")).return_value
        self.tool.list_archives = lambda _: [Archive("stanza", "15", "archive", self.backups)]
        self.tool.list_files = lambda _: [f"{segment}-sum.zst" for segment in self.stored]
        self.tool.run = lambda *words: self.stored.add(os.path.basename(words[-1]))
        self.tool.command_line = lambda *words: words

    def query(self, statement):
        answers = {archiver.READ_POSITION: [("0/7000100", "00000002", SEGMENT)], archiver.READ_QUEUE: self.queue}
        return answers.get(statement, [("on", self.command)])

    def look(self, lack=None):
        database = mock.Mock(find_role=lambda: "primary", query=self.query)
        self.archiver = archiver.Archiver(self.instance, self.keys, database, None, lack)
        return self.look_again()

    def look_again(self):
        self.archiver.look()
        return (self.instance.runtime / "archive-status").read_text()

    def test_a_whole_archive_needs_nothing_but_the_history(self):
        self.assertRegex(self.look(), "^Works")
        self.assertIn("00000002.history", self.stored)
        self.start.assert_not_called()

    def test_a_segment_that_the_former_primary_has_not_pushed_comes_from_the_own_log(self):
        self.stored.remove(name(1, 4))
        self.write(f"pg_wal/{name(1, 4)}")
        self.assertRegex(self.look(), "^Works")
        self.assertIn(name(1, 4), self.stored)

    def test_a_lost_segment_is_a_failure_until_a_new_backup_has_ended(self):
        self.stored.remove(name(1, 4))
        self.assertRegex(self.look(), "^Failed: .* has a gap")
        self.assertIn("--type=diff", self.start.call_args.args[0])
        self.start.return_value.returncode = 0
        self.backups.append(backup(time.time(), segment=6, timeline=2))
        self.assertRegex(self.look_again(), "^Works")

    def test_a_queue_is_no_gap_but_a_failure_once_it_is_old(self):
        self.stored.remove(name(2, 6))
        for age, status in (5, "^Works"), (200, "^Failed: the log has waited"):
            self.queue = [(name(2, 6), age)]
            self.assertRegex(self.look(), status)

    def test_a_failed_backup_is_a_failure_and_is_not_repeated_at_once(self):
        self.backups.clear()
        self.assertRegex(self.look(), "^Begun")
        self.assertRegex(self.look_again(), "^Failed: the last backup")
        self.start.assert_called_once()

    def test_a_backup_that_never_ends_is_a_failure(self):
        self.backups.clear()
        self.start.return_value.poll.return_value = None
        self.assertRegex(self.look(), "^Begun")
        with mock.patch("archiver.time.monotonic", return_value=time.monotonic() + DAY + 1):
            self.assertRegex(self.look_again(), "^Failed: a backup has not ended")

    def test_a_bucket_that_is_away_is_a_failure(self):
        self.tool.list_archives = mock.Mock(side_effect=PgBackRestError("timeout"))
        self.assertEqual("Failed: timeout", self.look())

    def test_a_missing_package_is_a_failure_only_for_a_database_that_had_an_archive(self):
        self.assertRegex(self.look(PACKAGE_IS_MISSING), "^Off")
        self.look()
        self.assertRegex(self.look(PACKAGE_IS_MISSING), "^Failed")

    def test_an_archive_of_the_user_is_left_alone(self):
        self.command = "cp"
        self.assertRegex(self.look(), "^Off")

    def test_backups_are_daily_and_full_each_week_and_a_wrong_date_stops_none(self):
        for backups, expected in [
            ([], "full"), ([backup(-1)], None), ([backup(-2 * DAY)], "diff"), ([backup(-8 * DAY), backup(-2 * DAY, is_full=False)], "full"),
            ([backup(400 * DAY)], "full"),
        ]:
            self.assertEqual(expected, archiver.choose_backup(backups, has_gap=False, configured=-9 * DAY, now=0))

    def test_changed_settings_get_a_backup(self):
        chosen = [archiver.choose_backup([backup(-60)], has_gap=False, configured=moment, now=0) for moment in (-61, -59, DAY)]
        self.assertEqual([None, "diff", None], chosen)

    def test_a_wrong_password_is_named(self):
        output = '[{"status":{"code":99,"message":"[FormatError] key/value found outside of section at line 1: \x01"\x02"}}]'
        with mock.patch.object(PgBackRest, "run", return_value=output):
            self.assertRaisesRegex(PgBackRestError, "the password does not open", PgBackRest(None).list_archives)


class PushTest(InstanceTest):
    def queue(self, count):
        for number in range(count):
            self.write(f"pg_wal/archive_status/{name(1, number)}.ready")
            self.write(f"pg_wal/{name(1, number)}")
            os.truncate(self.instance.data / "pg_wal" / name(1, number), SEGMENT)

    def limit(self, free_mib=100_000):
        with mock.patch("backlog.find_free_bytes", return_value=free_mib << 20):
            backlog.limit(self.instance)

    def push(self, queued, pgbackrest="exit 49", elapsed=0, number=0):
        """Returns the exit code, and whether pgBackRest was asked. The options of df differ between GNU and uutils, so it fails here."""
        runtime = self.instance.runtime
        for program, script in {"pgbackrest": f"touch {runtime}/asked; {pgbackrest}", "df": "exit 1"}.items():
            (runtime / program).write_text(f"#!/bin/sh\n{script}\n")
            (runtime / program).chmod(0o755)
        (runtime / "stanza").write_text("stanza")
        (runtime / "asked").unlink(missing_ok=True)
        self.queue(queued)
        variables = {"PATH": f"{runtime}:{os.environ['PATH']}", "RUNTIME_DIRECTORY": runtime, "STATE_DIRECTORY": self.instance.state}
        variables["SECONDS"] = str(elapsed)
        command = [self.instance.recipe / "pgbackrest-push", f"pg_wal/{name(1, number)}"]
        result = subprocess.run(command, cwd=self.instance.data, env=variables, capture_output=True, timeout=60)
        return result.returncode, (runtime / "asked").exists()

    def set_state(self, state, seconds_ago=0):
        file = self.instance.data / "postmaster.pid"
        file.write_text(f"396\n/data\n1799079700\n5433\n/run\n10.0.0.3\n  4  5\n{state:8}\n")
        os.utime(file, (time.time() - seconds_ago,) * 2)

    def test_a_stop_waits_only_once_for_a_bucket_that_hangs(self):
        self.set_state("stopping", seconds_ago=60)
        self.assertEqual((1, True), self.push(queued=1, pgbackrest="exec sleep 600", elapsed=15))
        os.utime(self.instance.runtime / "push-failed", (time.time() - 30,) * 2)
        self.assertEqual((1, False), self.push(queued=1, pgbackrest="exit 0"))

    def test_the_pushes_of_a_stop_share_one_limit(self):
        self.set_state("stopping", seconds_ago=60)
        pushes = [self.push(queued=3, pgbackrest="exit 0", elapsed=8) for _ in range(3)]
        self.assertEqual((0, True), pushes[0])
        self.assertEqual((1, False), pushes[2])

    def test_a_push_that_hangs_gets_only_the_rest_of_that_limit(self):
        self.set_state("stopping", seconds_ago=60)
        (self.instance.runtime / "waited-in-stop").write_text("14\n")
        self.assertEqual((1, True), self.push(queued=1, pgbackrest="exec sleep 10"))

    def test_the_next_stop_has_the_whole_limit_again(self):
        self.set_state("stopping", seconds_ago=60)
        (self.instance.runtime / "waited-in-stop").write_text("15\n")
        os.utime(self.instance.runtime / "waited-in-stop", (time.time() - 90,) * 2)
        self.assertEqual((0, True), self.push(queued=1, pgbackrest="exit 0"))

    def test_a_long_stop_pushes_its_last_segment_although_an_earlier_push_has_failed(self):
        self.push(queued=1)
        os.utime(self.instance.runtime / "push-failed", (time.time() - 90,) * 2)
        self.set_state("stopping", seconds_ago=60)
        self.assertEqual((0, True), self.push(queued=1, pgbackrest="sleep 1.2"))

    def test_a_running_database_waits_for_a_slow_bucket_and_tries_again(self):
        self.set_state("ready", seconds_ago=60)
        self.push(queued=1)
        os.utime(self.instance.runtime / "push-failed", (time.time() - 30,) * 2)
        self.assertEqual((0, True), self.push(queued=1, pgbackrest="sleep 1.2", elapsed=15))

    def test_a_failure_keeps_the_segment_and_the_next_attempt_does_not_wait(self):
        self.assertEqual((1, True), self.push(queued=256))
        os.utime(self.instance.runtime / "push-failed", (time.time() + 600,) * 2)
        self.assertEqual((1, False), self.push(queued=256))

    def test_a_push_that_succeeds_frees_the_segment(self):
        self.assertEqual((0, True), self.push(queued=1, pgbackrest="exit 0"))

    def test_a_push_that_hangs_ends_when_the_queue_gets_too_long(self):
        self.queue(257)
        self.limit()
        listing = self.instance.runtime / "dropped-log"
        later = listing.rename(listing.with_name("later"))
        self.assertEqual((0, True), self.push(queued=257, pgbackrest=f"mv {later} {listing}; exec sleep 600"))

    def test_a_long_queue_loses_only_its_oldest_segment(self):
        self.queue(257)
        self.limit()
        self.assertEqual([(0, False), (1, True)], [self.push(queued=257, number=number) for number in (0, 1)])

    def test_a_small_disk_allows_only_a_short_queue_until_it_has_room(self):
        self.queue(20)
        for free_mib, is_pushed in (319, False), (320, True):
            self.limit(free_mib)
            self.assertEqual((0, is_pushed), self.push(queued=20, pgbackrest="exit 0"))

    def test_a_segment_is_pushed_while_the_free_space_is_unknown(self):
        self.queue(20)
        self.limit(free_mib=0)
        with mock.patch("backlog.find_free_bytes", side_effect=OSError):
            self.assertRaises(OSError, backlog.limit, self.instance)
        self.assertEqual((0, True), self.push(queued=20, pgbackrest="exit 0"))


class FetchTest(InstanceTest):
    def test_a_bucket_that_hangs_fails_the_fetch(self):
        runtime = self.instance.runtime
        # This timeout makes each limit a short one.
        for program, script in {"pgbackrest": "exec sleep 10", "timeout": 'shift 2; exec /usr/bin/timeout 0.1 "$@"'}.items():
            (runtime / program).write_text(f"#!/bin/sh\n{script}\n")
            (runtime / program).chmod(0o755)
        for file in ("behind", "stanza", "config"):
            (runtime / file).write_text("text")
        variables = {"PATH": f"{runtime}:/usr/bin:/bin", "RUNTIME_DIRECTORY": runtime, "PGBACKREST_CONFIG": runtime / "config"}
        result = subprocess.run([self.instance.recipe / "fetch-log", name(1, 1), "segment"], env=variables, capture_output=True)
        self.assertEqual((1, b""), (result.returncode, result.stderr))


class CatchUpTest(InstanceTest):
    def setUp(self):
        super().setUp()
        self.set_variables(PATRONI_RESTAPI_USERNAME="patroni", PATRONI_RESTAPI_PASSWORD="text")
        self.role, self.cluster = "standby", Cluster(leader="db2", urls={"db2": "b"})
        self.catch_up = CatchUp(self.instance, mock.Mock(find_role=lambda: self.role), lambda: self.cluster)
        self.patroni = self.enterContext(mock.patch("catchup.direct"))
        self.enterContext(mock.patch("catchup.query_peer", return_value=[(name(1, 9)[8:],)]))

    def want(self, number, seconds):
        """Returns whether the standby asks the archive, and whether it was copied anew."""
        (self.instance.runtime / "wanted-log").write_text(f"{name(2, number)}\n")
        with mock.patch("catchup.time.monotonic", return_value=seconds):
            self.catch_up.look()
        return (self.instance.runtime / "behind").exists(), self.patroni.open.called

    def test_a_standby_that_only_cannot_stream_is_left_alone(self):
        self.assertEqual([(False, False)] * 2, [self.want(9, 0), self.want(9, 1000)])

    def test_the_archive_is_asked_until_the_standby_streams(self):
        self.assertEqual([(True, False)] * 2, [self.want(3, 0), self.want(4, 1000)])
        self.role = "streaming"
        self.assertEqual((False, False), self.want(4, 2000))

    def test_a_minute_without_progress_copies_the_primary_unless_patroni_is_paused(self):
        self.assertEqual([(True, False)] * 2, [self.want(3, 0), self.want(3, 59)])
        self.cluster = Cluster(leader="db2", urls={"db2": "b"}, is_paused=True)
        self.assertEqual((True, False), self.want(3, 61))
        self.cluster = Cluster(leader="db2", urls={"db2": "b"})
        self.assertEqual((False, True), self.want(3, 62))

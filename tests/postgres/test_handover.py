import json
from unittest import mock

import health
import probes
from fakes import InstanceTest
from handover import Handover
from output import Output
from overrides import Overrides
from probes import PATIENCE_TICKS, Probe

GIB = 1 << 30


def stalled():
    probe = Probe("it", lambda: None)
    for _ in range(PATIENCE_TICKS):
        probe.tick()
    return probe


def working():
    return Probe("it", lambda: None)


class HandoverTest(InstanceTest):
    def offer(self, disk=working, postmaster=working, free=GIB, **changes):
        """Returns whose role db1 would take. It is the synchronous standby of db2, unless the changes say otherwise."""
        cluster = {"sync": {"leader": "db2", "sync_standby": "db1"}, "members/db1": {"conn_url": "a"}, "members/db2": {"conn_url": "b"}}
        self.keys.values = {f"pg/{key}": json.dumps(value) for key, value in (cluster | changes).items()}
        self.handover = Handover(self.instance, self.keys, disk(), postmaster())
        with mock.patch("handover.find_free_bytes", return_value=free):
            self.handover.refresh()
        file = self.instance.runtime / "successor"
        return file.read_text() if file.exists() else None

    def test_only_a_synchronous_standby_that_works_and_has_room_offers_to_take_over(self):
        obstacles = [
            {"disk": stalled}, {"postmaster": stalled}, {"free": 200 << 20}, {"config": {"pause": True}}, {"members/db1": {}},
            {"sync": {"leader": "db2", "sync_standby": "db3"}}, {"sync": {"leader": "db2", "sync_standby": None}},
        ]
        for obstacle in obstacles:
            self.assertEqual("db2", self.offer())
            self.assertIsNone(self.offer(**obstacle), obstacle)

    def test_an_instance_gives_up_only_for_an_offer_that_names_it(self):
        self.offer()
        for rows, expected in ([("db1",)], "db2"), ([("db3",)], None), ([], None):
            with mock.patch("handover.query_peer", return_value=rows):
                self.assertEqual(expected, self.handover.find_successor())

    def test_a_probe_has_patience_and_one_success_renews_it(self):
        probe = Probe("the disk", mock.Mock(side_effect=[OSError(30, "Read-only file system"), None]))
        for _ in range(PATIENCE_TICKS):
            self.assertIsNone(probe.find_trouble())
            probe.tick()
        self.assertEqual("the disk hangs", probe.find_trouble())
        probe.run()
        self.assertEqual("the disk fails: Read-only file system", probe.find_trouble())
        probe.run()
        self.assertIsNone(probe.find_trouble())

    def test_a_disk_that_is_almost_full_fails_its_probe(self):
        with mock.patch("probes.find_free_bytes", return_value=100 << 20):
            self.assertRaisesRegex(OSError, "less than 128 MiB", probes.write_to_disk, self.instance)


class HealthTest(InstanceTest):
    def test_a_standby_must_stream_and_write_but_a_primary_with_a_bad_disk_serves_reads(self):
        self.enterContext(mock.patch("health.direct"))
        cases = [
            ("streaming", working, working, True), ("standby", working, working, False), (None, working, working, False),
            ("streaming", stalled, working, False), ("primary", stalled, working, True), ("primary", working, stalled, False),
        ]
        for role, disk, postmaster, is_healthy in cases:
            trouble = health.find_trouble(self.instance, mock.Mock(find_role=lambda: role), disk(), postmaster(), Output())
            self.assertEqual(is_healthy, trouble is None, (role, disk, postmaster))

    def test_a_standby_that_does_not_stream_gives_the_reason_of_postgresql(self):
        reason = 'could not start WAL streaming: ERROR:  can no longer access replication slot "db1"'
        output = Output()
        output.relay([f"10:00 UTC [7] FATAL:  {text}\n".encode() for text in (reason, "the database system is starting up")])
        trouble = health.find_trouble(self.instance, mock.Mock(find_role=lambda: "standby"), working(), working(), output)
        self.assertEqual(f"this standby does not stream from a primary, and PostgreSQL's last error was: {reason}", trouble)

    def test_a_full_disk_makes_transactions_read_only_until_it_has_room(self):
        self.write("postgresql.base.conf", "work_mem = 1MB")
        database = mock.Mock()
        overrides = Overrides(self.instance, database, archives=True)
        for free, is_read_only in (GIB, False), (0, True), (GIB, False), (GIB, False):
            with mock.patch("overrides.find_free_bytes", return_value=free):
                overrides.follow_disk()
            self.assertEqual(is_read_only, "read_only" in (self.instance.state / "recipe.conf").read_text())
        self.assertEqual(3, database.query.call_count)
        self.assertEqual(1, (self.instance.data / "postgresql.base.conf").read_text().count("\ninclude_if_exists"))

from unittest import mock

from fakes import InstanceTest
from output import Output

LEADS = b"2026-12-24 10:00:00,284 INFO: no action. I am (db1), the leader with the lock\n"
FOLLOWS = b"2026-12-24 10:00:00,284 INFO: no action. I am (db1), a secondary, and following a leader (db2)\n"
FAILS = b"2026-12-24 10:00:00,284 ERROR: Error communicating with DCS\n"
CHECKPOINT = b"2026-12-24 10:00:00.888 UTC [28] LOG:  checkpoint starting: time\n"


class OutputTest(InstanceTest):
    def test_only_a_routine_line_that_tells_nothing_new_is_left_out(self):
        Output().relay([LEADS, LEADS.replace(b":00,", b":02,"), CHECKPOINT, CHECKPOINT, LEADS, FAILS, FAILS, LEADS, FOLLOWS, FOLLOWS])
        self.assertEqual([LEADS, CHECKPOINT, CHECKPOINT, FAILS, FAILS, LEADS, FOLLOWS], [line.encode() for line in self.log])

    def test_the_log_is_read_on_after_bad_bytes_and_a_failed_write(self):
        with mock.patch("output.log", side_effect=BrokenPipeError) as log:
            Output().relay([b"\xff\n", CHECKPOINT])
        self.assertEqual(2, log.call_count)

import subprocess
import time

import sizing
from members import MembersTest
from server import PROGRAMS, until


class SettingsTest(MembersTest):
    def test_the_settings_follow_the_machine_and_the_log_has_slow_queries_without_their_values(self):
        self.start_members()
        expected = sizing.choose_memory(sizing.find_share())
        rules = [f"pg_size_bytes(current_setting('{name}')) = pg_size_bytes('{size}')" for name, size in expected.items()]
        for member in self.members:
            until(lambda: member.query(f"SELECT WHERE {' AND '.join(rules)}"))

        self.primary.query("SELECT 'quick'")
        script = "\\set word 4711 * 4711\nSELECT pg_sleep(1.1), :word::int"
        address = f"host={self.primary.runtime} port={self.primary.port} user=postgres"
        command = [PROGRAMS / "pgbench", "--no-vacuum", "--protocol=extended", "--transactions=1", "--file=-", address]
        subprocess.run(command, input=script.encode(), check=True, capture_output=True)
        until(lambda: "SELECT pg_sleep(1.1), $1::int" in self.primary.read_log())
        time.sleep(5)
        self.assertIn("no action", self.primary.read_log())
        self.assertNotRegex(self.primary.read_log(), "no action.*\n.*no action")
        self.assertNotRegex(self.primary.read_log(), f"quick|{4711 * 4711}")


class ReturnTest(MembersTest):
    def test_a_standby_whose_slot_is_lost_says_why_it_cannot_stream_and_returns(self):
        with self.edit_recipe() as config:
            config["bootstrap"]["dcs"]["postgresql"]["parameters"]["wal_keep_size"] = "16MB"
            config["postgresql"]["parameters"]["max_slot_wal_keep_size"] = "64MB"
        self.start_members()
        standby = self.find_standby("async")

        # Patroni keeps the slot as long as the instance runs.
        with standby.pause_postgresql():
            for _ in range(9):
                self.primary.query("SELECT pg_logical_emit_message(true, 'test', ''); SELECT pg_switch_wal()")
            self.primary.query("CHECKPOINT")
            until(lambda: f'slot "{standby.name}"' in self.primary.read_log().partition("invalidating")[2])
        until(lambda: "has already been removed" in standby.ask_health(), seconds=50, pause=1)
        self.await_standbys(seconds=150)
        self.assertIn("copies the primary anew", standby.read_log())
        until(lambda: standby.ask_health() == "Healthy.\n", pause=1)

import io
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import psycopg2.errors
import yaml

from fakes import RECIPE
from server import PORT, PROGRAMS, USER, ServerTest, kill_server, until
from sql import fetch

MONITOR = """
import sys, types, commits, sql
database = sql.LocalDatabase(types.SimpleNamespace(runtime=sys.argv[1], port=int(sys.argv[2])))
commits.CommitGuard(database).start(sys.argv[4:], user=sys.argv[3] or None).wait()"""

# The trigger runs within the commit, so its cancel is still pending when the wait begins.
TABLES = """
    DROP TABLE IF EXISTS notes, early;
    CREATE TABLE notes (note text);
    CREATE TABLE early () INHERITS (notes);
    CREATE OR REPLACE FUNCTION cancel() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN RETURN CASE WHEN pg_cancel_backend(pg_backend_pid()) THEN NEW END; END';
    CREATE CONSTRAINT TRIGGER cancel AFTER INSERT ON early INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION cancel()"""
INSERT = "INSERT INTO notes VALUES ('row')"


class CancelledCommitTest(ServerTest):
    """The server waits for the standby db2, which is away."""

    def setUp(self):
        self.clients = ThreadPoolExecutor(max_workers=10)
        self.addCleanup(self.clients.shutdown)

        # A user may have changed these with patronictl.
        settings = {"log_min_messages": "error", "update_process_title": "off", "log_destination": "syslog"}
        settings |= yaml.safe_load((RECIPE / "patroni/patroni.yml").read_text())["postgresql"]["parameters"]
        (self.root / "data/postgresql.auto.conf").write_text("synchronous_standby_names = 'db2'")
        self.monitor = self.start_server(settings, launcher=[sys.executable, "-B", "-c", MONITOR, self.root, str(PORT), USER or ""])
        self.query(TABLES)

    def commit(self, statement=INSERT, setting="RESET ALL", cancel=lambda connection: connection.cancel()):
        """Returns the client's result as a future, once PostgreSQL has given up the wait."""
        connection = self.connect()
        self.addCleanup(self.end_server, self.monitor)
        fetch(connection, setting)
        process = connection.get_backend_pid()
        if statement.startswith("COPY"):
            result = self.clients.submit(connection.cursor().copy_expert, statement, io.StringIO("row\n"))
        else:
            result = self.clients.submit(fetch, connection, statement)
        until(lambda: result.done() or b"waiting for" in Path(f"/proc/{process}/cmdline").read_bytes())
        cancel(connection)
        until(lambda: result.done() or self.query(f"SELECT FROM pg_stat_activity WHERE pid = {process} AND wait_event IS NULL"))
        return result

    def assert_waiting(self, *results):
        wait(results, timeout=0.3, return_when="FIRST_COMPLETED")
        self.assertEqual([False] * len(results), [result.done() for result in results])

    def start_standby(self, name):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        address = f"host={self.root} port={PORT} user=postgres application_name={name}"
        command = [PROGRAMS / "pg_receivewal", "--synchronous", "--directory", directory, "--dbname", address]
        standby = self.enterContext(subprocess.Popen(command, stderr=subprocess.DEVNULL))
        self.addCleanup(standby.kill)
        until(lambda: self.query(f"SELECT FROM pg_stat_replication WHERE application_name = '{name}' AND flush_lsn IS NOT NULL"))
        return standby

    def test_after_any_cancel_a_commit_stays_open_and_invisible_until_the_synchronous_standby_has_it(self):
        results = [
            self.commit(),
            self.commit("COPY notes FROM STDIN"),
            self.commit(setting="SET client_min_messages = error"),
            self.commit(cancel=lambda connection: [connection.cancel() for _ in range(20)]),
            self.commit(cancel=lambda connection: self.query(f"SELECT pg_cancel_backend({connection.get_backend_pid()})")),
            self.commit("INSERT INTO early VALUES ('row')", cancel=lambda _: None),
        ]
        self.start_standby("db3")
        self.assert_waiting(*results)
        self.assertEqual([(0,)], self.query("SELECT count(*) FROM notes"))

        self.start_standby("db2")
        self.assertEqual([None] * 6, [result.exception(timeout=30) for result in results])
        self.assertEqual([(6,)], self.query("SELECT count(*) FROM notes"))

    def test_a_timeout_ends_no_wait_for_a_standby_that_hangs(self):
        standby = self.start_standby("db2")
        standby.send_signal(signal.SIGSTOP)
        result = self.commit(f"DO $$ BEGIN {INSERT}; COMMIT; END $$", setting="SET statement_timeout = 700", cancel=lambda _: None)
        self.assert_waiting(result)
        standby.send_signal(signal.SIGCONT)
        self.assertEqual([], result.result(timeout=30))

    def test_a_stop_gives_the_client_no_answer(self):
        result = self.commit()
        self.signal_server(signal.SIGINT)
        self.assertIsInstance(result.exception(timeout=30), psycopg2.OperationalError)
        self.monitor.wait(timeout=30)

    def test_a_commit_whose_locks_keep_the_monitor_from_asking_ends_without_an_answer(self):
        result = self.commit("ALTER VIEW pg_stat_replication SET (security_barrier = off)", setting="SET allow_system_table_mods = on")
        self.assertIsInstance(result.exception(timeout=15), psycopg2.OperationalError)

    def test_the_death_of_the_monitor_ends_no_wait(self):
        result = self.commit()
        try:
            self.monitor.kill()
            self.monitor.wait()
            self.assert_waiting(result)
        finally:
            kill_server(self.root / "data")
            (self.root / "data/postmaster.pid").unlink()
            (self.root / f".s.PGSQL.{PORT}.lock").unlink()

    def test_a_commit_ends_once_the_user_no_longer_demands_a_standby(self):
        result = self.commit()
        self.query("ALTER SYSTEM RESET synchronous_standby_names")
        self.signal_server(signal.SIGHUP)
        self.assertEqual([], result.result(timeout=30))

    def test_a_long_query_is_cancelled_and_keeps_its_connection(self):
        connection = self.connect()
        result = self.clients.submit(fetch, connection, "SELECT pg_sleep(60)")
        until(lambda: self.query("SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
        connection.cancel()
        self.assertIsInstance(result.exception(timeout=30), psycopg2.errors.QueryCanceled)
        self.assertEqual([(1,)], fetch(connection, "SELECT 1"))

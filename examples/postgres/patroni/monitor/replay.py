"""Lets PostgreSQL replay an archive's log on a restored backup. It takes no clients meanwhile, and archives nothing."""
import os
import re
import signal
import subprocess
import sys
from contextlib import closing
from datetime import datetime
from pathlib import Path
from typing import Any

import psycopg2.extensions

from instance import Instance, Refusal, log
from sql import connect_locally, fetch
from wal import parse_position

# The source was a standby once, or Patroni made it wait for one.
SETTING_OF_SOURCE = re.compile(r"\s*(recovery_target|primary_|restore_command|synchronous_standby_names)")
LAST_COMMIT = re.compile(r"last completed transaction was at log time (\S+) (\S+)\+00")
LAST_POSITION = re.compile(r"redo done at (\S+)")


class Replay:
    def __init__(self, instance: Instance, programs: Path, data: Path, restore_command: str, timeline: int) -> None:
        self._instance = instance
        self._programs = programs
        self._data = data
        self._sockets = instance.runtime / "recovering"
        self.last_commit: str | None = None
        self.position = 0
        self._settings = {
            "restore_command": restore_command,
            "recovery_target_timeline": str(timeline),
            "recovery_target_action": "promote",
            "archive_mode": "off",
            "hot_standby": "off",
            "listen_addresses": "",
            "port": str(instance.port),
            "unix_socket_directories": str(self._sockets),
            "hba_file": str(data / "pg_hba.conf"),
            "ident_file": str(data / "pg_ident.conf"),
            # The live database may run beside this one.
            "shared_buffers": "128MB",
            "synchronous_commit": "local",
            "default_transaction_read_only": "off",
            "max_logical_replication_workers": "0",
            "logging_collector": "off",
            "log_destination": "stderr",
            "log_min_messages": "warning",
            "lc_messages": "C",
            "timezone": "UTC",
        }
        self._sockets.mkdir(exist_ok=True)
        config = data / "postgresql.conf"
        config.write_text("".join(line for line in config.read_text().splitlines(keepends=True) if not SETTING_OF_SOURCE.match(line)))
        (data / "recovery.signal").touch()

    def run(self, moment: datetime | None, script: str = "") -> bool:
        """Returns False if the log ends before the moment. PostgreSQL knows that it has reached it only by a later commit."""
        target = {} if moment is None else {"recovery_target_time": moment.isoformat(" ")}
        options = [f"--{name}={value}" for name, value in (self._settings | target).items()]
        command = [str(self._programs / "postgres"), "-D", str(self._data), *options]
        is_done = has_run_out = False
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, errors="replace") as server:
            try:
                for line in server.stderr or []:
                    log(line.rstrip())
                    if commit := LAST_COMMIT.search(line):
                        self.last_commit = f"{commit[1]}T{commit[2]}Z"
                    if end := LAST_POSITION.search(line):
                        self.position = parse_position(end[1])
                    has_run_out |= "recovery ended before configured recovery target was reached" in line
                    if "database system is ready to accept connections" in line:
                        self._take_over(script)
                        is_done = True
                        server.send_signal(signal.SIGINT)
            except BaseException:
                server.send_signal(signal.SIGQUIT)
                raise
        if not has_run_out and (not is_done or server.returncode != 0):
            raise Refusal("PostgreSQL cannot replay the archive: correct what its lines above name, and repeat the command")
        return is_done

    def separate(self, system: str, script: str) -> None:
        """Gives the replayed database another system ID, as pg_createsubscriber does, and runs a script of psql in it.

        The ID is the first field of the control file. pg_resetwal mends the checksum, and begins a log with that ID, which is safe after a
        clean stop. It also resets wal_level, so PostgreSQL must run once before it can start as a standby.
        """
        with (self._data / "global" / "pg_control").open("r+b") as control:
            control.write(int(system).to_bytes(8, sys.byteorder))
        subprocess.run([self._programs / "pg_resetwal", "--force", self._data], check=True, capture_output=True)
        self.run(None, script)

    def publish(self, place: Path) -> None:
        """The files get that name only when they are on the disk."""
        subprocess.run([self._programs / "initdb", "--sync-only", self._data], check=True, stdout=subprocess.DEVNULL)
        self._data.rename(place)
        subprocess.run(["sync", place.parent, self._instance.state], check=True)

    def _take_over(self, script: str) -> None:
        if script:
            address = [f"--host={self._sockets}", f"--port={self._instance.port}", "postgres", "postgres"]
            subprocess.run(["psql", "-qX", "--set=ON_ERROR_STOP=on", *address], input=script, text=True, check=True)
        with closing(connect_locally(str(self._sockets), self._instance.port)) as connection:
            set_superuser_password(connection)


def set_superuser_password(connection: Any) -> None:
    """The standbys and the other units log in with the password of this application, so the commit cannot wait for a standby."""
    password = psycopg2.extensions.encrypt_password(os.environ["PATRONI_SUPERUSER_PASSWORD"], "postgres", connection)
    fetch(connection, "SET synchronous_commit = local; ALTER ROLE postgres PASSWORD %s", password)

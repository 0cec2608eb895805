"""A real PostgreSQL on a socket, for the tests that need no Patroni."""
import os
import signal
import subprocess
import tempfile
import time
import unittest
from contextlib import closing, suppress
from pathlib import Path

import psutil
import psycopg2

from sql import connect_locally, fetch

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin/postgres"), key=lambda path: float(path.parts[-3])).parent
PORT = 5433

# PostgreSQL refuses to run as root.
USER = "nobody" if os.getuid() == 0 else None


def until(condition, seconds=30, pause=0.02):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"the condition in line {condition.__code__.co_firstlineno} has not come true"
        time.sleep(pause)
    return result


def kill_server(data):
    with suppress(FileNotFoundError, psutil.NoSuchProcess):
        postmaster = psutil.Process(int((data / "postmaster.pid").read_text().split()[0]))
        postmaster.suspend()
        for process in [*postmaster.children(recursive=True), postmaster]:
            with suppress(psutil.NoSuchProcess):
                process.kill()


class ServerTest(unittest.TestCase):
    """The tests of a class share the files, and each one starts the server."""

    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.root.chmod(0o777)
        options = ["--no-sync", "--username=postgres", "--auth-local=trust", "--wal-segsize=1", "--locale=C"]
        subprocess.run([PROGRAMS / "initdb", *options, cls.root / "data"], user=USER, cwd="/", check=True, capture_output=True)

    def start_server(self, settings, launcher=()):
        """Returns the process. A launcher gets the server's command, and has to run that as USER."""
        settings = {"listen_addresses": "", "port": PORT, "fsync": "off"} | settings | {"unix_socket_directories": self.root}
        options = [f"--{name}={value}" for name, value in settings.items()]
        with (self.root / "log").open("w") as log:
            command = [*launcher, PROGRAMS / "postgres", "-D", self.root / "data", *options]
            process = subprocess.Popen(command, user=None if launcher else USER, cwd="/", stdout=log, stderr=log)
        self.addCleanup(self.end_server, process)
        until(self.is_up)
        return process

    def end_server(self, process):
        if (self.root / "data/postmaster.pid").exists():
            self.signal_server(signal.SIGQUIT)
        process.wait(timeout=30)

    def signal_server(self, number):
        os.kill(int((self.root / "data/postmaster.pid").read_text().split()[0]), number)

    def is_up(self):
        try:
            return self.query("SELECT 1")
        except psycopg2.OperationalError:
            return False

    def connect(self):
        return self.enterContext(closing(connect_locally(str(self.root), PORT)))

    def query(self, statement):
        with closing(connect_locally(str(self.root), PORT)) as connection:
            fetch(connection, "SET synchronous_commit = local")
            return fetch(connection, statement)

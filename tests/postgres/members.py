"""The three instances of the recipe on loopback, with real Patroni and etcd, and without fleet. COREUTIL names the binary."""
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest
from http.client import HTTPConnection
from pathlib import Path

import psutil
import psycopg2
import yaml

from fakes import RECIPE
from server import USER, kill_server, until
from sql import connect_locally, fetch


def find_free_port():
    with socket.create_server(("", 0)) as listener:
        return listener.getsockname()[1]


class Member:
    def __init__(self, root, number, etcd):
        self.name = f"db{number}"
        self.address, self.port = f"127.0.0.{number + 1}", find_free_port()
        self.state, self.runtime, self._log = root / self.name, root / f"{self.name}-run", root / f"{self.name}.log"
        self._process = None
        for directory in self.state, self.runtime:
            directory.mkdir()
            directory.chmod(0o777)
        (self.runtime / "address").write_text(self.address)
        self.variables = {
            "PATH": os.environ["PATH"], "FETCH_DIRECTORY": root / "patroni", "NOTIFY_SOCKET": root / "none",
            "STATE_DIRECTORY": self.state, "RUNTIME_DIRECTORY": self.runtime, "CREDENTIALS_DIRECTORY": self.runtime,
            "PORT": str(self.port), "API_PORT": str(find_free_port()), "VERSION": "auto", "RECOVER_ID": "", "IS_PREVIEW": "",
            "PATRONI_NAMESPACE": "/patroni/pg", "PATRONI_SCOPE": "pg", "PATRONI_NAME": self.name, "PATRONI_ETCD_HOSTS": etcd,
            "PATRONICTL_CONFIG_FILE": self.runtime / "patroni.yml",
        }
        for login in "ETCD", "RESTAPI", "SUPERUSER":
            self.variables |= {f"PATRONI_{login}_USERNAME": "postgres", f"PATRONI_{login}_PASSWORD": "secret"}

    def start(self):
        """The script start is left out, because it refuses an etcd with open keys."""
        api, database = f"{self.address}:{self.variables['API_PORT']}", f"{self.address}:{self.port}"
        variables = self.variables | {
            "PATRONI_RESTAPI_LISTEN": api, "PATRONI_RESTAPI_CONNECT_ADDRESS": api,
            "PATRONI_POSTGRESQL_LISTEN": database, "PATRONI_POSTGRESQL_CONNECT_ADDRESS": database,
            "PATRONI_POSTGRESQL_DATA_DIR": self.state / "data", "PATRONI_POSTGRESQL_PGPASS": self.runtime / "pgpass",
            "PATRONI_REPLICATION_USERNAME": "postgres", "PATRONI_REPLICATION_PASSWORD": "secret",
        }
        with self._log.open("a") as log:
            command = ["/usr/bin/python3", variables["FETCH_DIRECTORY"] / "monitor"]
            self._process = subprocess.Popen(command, env=variables, user=USER, cwd="/", stdout=log, stderr=log, start_new_session=True)

    def kill(self):
        """Like systemd, it ends all processes of the instance. Each of PostgreSQL's has a session of its own."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        kill_server(self.state / "data")

    @contextlib.contextmanager
    def pause_postgresql(self):
        """The standby's receiver ends, and its postmaster can start no other one."""
        [(receiver,)] = self.query("SELECT pid FROM pg_stat_wal_receiver")
        postmaster = psutil.Process(receiver).parent()
        postmaster.suspend()
        os.kill(receiver, signal.SIGTERM)
        yield
        postmaster.resume()

    def ask_health(self):
        with contextlib.closing(HTTPConnection("127.0.0.1", int(self.variables["API_PORT"]), timeout=30)) as connection:
            connection.request("GET", "/health")
            return connection.getresponse().read().decode()

    def read_log(self):
        return self._log.read_text()

    def query(self, statement):
        """Returns None while PostgreSQL takes no connections."""
        try:
            connection = connect_locally(str(self.runtime), self.port)
        except psycopg2.OperationalError:
            return None
        with contextlib.closing(connection):
            return fetch(connection, statement)


class MembersTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root.chmod(0o755)
        shutil.copytree(RECIPE / "patroni", self.root / "patroni")
        self.etcd_port = find_free_port()
        clients, peers = f"http://127.0.0.1:{self.etcd_port}", f"http://127.0.0.1:{find_free_port()}"
        options = [f"--data-dir={self.root}/etcd", f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}"]
        options += [f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}"]
        etcd = self.enterContext(subprocess.Popen([os.environ["COREUTIL"], "etcd", *options], stderr=subprocess.DEVNULL))
        self.addCleanup(etcd.kill)
        self.members = [Member(self.root, number, f"127.0.0.1:{self.etcd_port}") for number in (1, 2, 3)]

    @contextlib.contextmanager
    def edit_recipe(self):
        file = self.root / "patroni/patroni.yml"
        config = yaml.safe_load(file.read_text())
        yield config
        file.write_text(yaml.safe_dump(config))

    def start_members(self):
        """The first member becomes the primary."""
        self.primary = self.members[0]
        for member in self.members:
            member.start()
            self.addCleanup(member.kill)
            until(lambda: self.primary.query("SELECT WHERE NOT pg_is_in_recovery()"), seconds=90)
        self.await_standbys()

    def await_standbys(self, seconds=90):
        states = "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming' AND application_name LIKE 'db_' ORDER BY 1"
        try:
            until(lambda: self.primary.query(states) == [("async",), ("sync",)], seconds, pause=0.5)
        except AssertionError:
            self.fail("the standbys do not stream:\n" + "\n".join(member.read_log()[-3000:] for member in self.members))

    def find_standby(self, state):
        [(name,)] = self.primary.query(f"SELECT application_name FROM pg_stat_replication WHERE sync_state = '{state}'")
        return next(member for member in self.members if member.name == name)

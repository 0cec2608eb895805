"""Three real instances of examples/redis on addresses of loopback. SERVER names the program."""
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import redis

RECIPE = Path(__file__).parents[2] / "examples/redis/server"
PORT, SENTINEL_PORT, API_PORT = 6380, 26380, 8010


class Instance:
    def __init__(self, root, number):
        self.unit = f"redis-db@{number}.service"
        self.address = f"127.{os.getpid() // 250 % 250 + 1}.{os.getpid() % 250}.{number}"
        self.root = root
        self.state = root / f"{number}"
        self.process = None

    def start(self, password="first # one"):
        (self.state / "run").mkdir(parents=True, exist_ok=True)
        variables = {
            "UNIT": self.unit, "PORT": PORT, "SENTINEL_PORT": SENTINEL_PORT, "API_PORT": API_PORT, "SIBLINGS_FILE": self.root / "siblings",
            "STATE_DIRECTORY": self.state, "RUNTIME_DIRECTORY": self.state / "run", "REDISCLI_AUTH": password, "REPLICATION_PASSWORD": "r",
        }
        with open(self.root / f"{self.unit}.log", "a") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-B", "-u", "-m", "monitor"], cwd=RECIPE, stdout=log, stderr=log, start_new_session=True,
                env=os.environ | {name: str(value) for name, value in variables.items()})

    def signal_all(self, number):
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def kill(self):
        if self.process and self.process.returncode is None:
            self.signal_all(signal.SIGKILL)
            self.process.wait()

    def stop(self):
        self.process.terminate()
        return self.process.wait()

    def passes(self, path):
        with suppress(OSError), closing(HTTPConnection(self.address, API_PORT, timeout=3)) as connection:
            connection.request("GET", path)
            return connection.getresponse().status == 200
        return False

    def run(self, *command, password="first # one"):
        with closing(redis.Redis(self.address, PORT, password=password, socket_timeout=10, decode_responses=True)) as client:
            return client.execute_command(*command)


class Instances(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.all = [Instance(self.root, number) for number in (1, 2, 3)]
        (self.root / "siblings").write_text("".join(f"{one.unit} {one.address}\n" for one in self.all))
        for one in self.all:
            self.addCleanup(one.kill)

    def until(self, condition):
        deadline = time.monotonic() + 90
        while not (result := condition()):
            if time.monotonic() > deadline:
                self.fail("\n".join(log.read_text()[-2500:] for log in sorted(self.root.glob("*.log"))))
            time.sleep(0.2)
        return result

    def settle(self):
        self.until(lambda: all(one.passes("/health") for one in self.all))
        return self.until(lambda: self.find_primary(self.all))

    def find_primary(self, among):
        return next((one for one in among if one.passes("/primary")), None)

    def fill(self):
        for one in self.all:
            one.start()
        primary = self.settle()
        with closing(redis.Redis(primary.address, PORT, password="first # one", single_connection_client=True)) as client:
            client.set("job", "kept")
            self.assertEqual(2, client.wait(2, 10_000))
        return primary

    def test_a_new_password_takes_the_way_of_a_deployment_and_the_old_one_ends_later(self):
        primary = self.fill()
        for one in sorted(self.all, key=lambda one: one is primary):
            self.settle().run("INCR", "count")
            self.assertEqual(0, one.stop())
            one.start(password="second")
        successor = self.settle()

        self.assertIsNot(primary, successor)
        self.assertEqual(["3", "3"], [successor.run("GET", "count"), successor.run("GET", "count", password="second")])
        self.assertRaisesRegex(redis.RedisError, "permission", successor.run, "REPLICAOF", "NO", "ONE")
        self.assertRaises(redis.RedisError, successor.run, "GET", "count", password=None)
        os.utime(successor.state / "passwords", (0, 0))
        time.sleep(3)
        self.assertRaisesRegex(redis.RedisError, "invalid", successor.run, "GET", "count")
        self.assertEqual("3", successor.run("GET", "count", password="second"))

    def test_a_primary_that_returns_at_once_without_its_disk_empties_nothing(self):
        primary = self.fill()
        primary.kill()
        shutil.rmtree(primary.state)
        primary.start()

        self.assertIsNot(primary, self.settle())
        self.assertEqual(["kept"] * 3, [one.run("GET", "job") for one in self.all])

    def test_two_empty_instances_wait_for_the_silent_one_with_the_data(self):
        self.fill()
        for one in self.all:
            one.kill()
        for one in self.all[:2]:
            shutil.rmtree(one.state)
            one.start()
        self.until(lambda: all(one.passes("/empty") for one in self.all[:2]))

        time.sleep(3)

        self.assertEqual([True, True], [one.passes("/empty") for one in self.all[:2]])

    def test_a_primary_without_replicas_refuses_writes_and_follows_its_successor_after_a_power_cut(self):
        primary = self.fill()
        replicas = [one for one in self.all if one is not primary]
        for one in replicas:
            one.signal_all(signal.SIGSTOP)
        self.until(lambda: not primary.passes("/primary"))
        self.assertRaisesRegex(redis.RedisError, "NOREPLICAS", primary.run, "SET", "job", "lost")

        primary.kill()
        for one in replicas:
            one.signal_all(signal.SIGCONT)
        successor = self.until(lambda: self.find_primary(replicas))
        successor.run("SET", "later", "kept")
        primary.start()

        self.until(lambda: self.assertFalse(primary.passes("/primary")) or primary.passes("/health"))
        self.assertEqual(["kept", "kept"], primary.run("MGET", "job", "later"))

    def test_the_data_outlasts_a_power_cut_of_all(self):
        self.fill()
        for one in self.all:
            one.kill()
        for one, unsynced in zip(self.all, [b"\0", b"*3\r\n$3\r\nSE" + bytes(3 << 20), b""]):
            with max(one.state.glob("appendonlydir/*.incr.aof")).open("ab") as log:
                log.write(unsynced)
            one.start()

        self.assertEqual("kept", self.settle().run("GET", "job"))

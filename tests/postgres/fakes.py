"""Stand-ins for etcd and the machine. MonitorTests runs these tests, and the sites of Failover/ run the real programs."""
import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from instance import Instance

RECIPE = Path(__file__).parents[2] / "examples/postgres"


class FakeKeys:
    def __init__(self, **values):
        self.values = values
        self.writes = 0

    def get(self, key):
        return self.values.get(key)

    def get_tree(self, key):
        return {name.removeprefix(f"{key}/"): value for name, value in self.values.items() if name.startswith(f"{key}/")}

    def put(self, key, value):
        if self.get(key) != value:
            self.swap(key, self.get(key), value)

    def swap(self, key, old, new):
        if self.get(key) != old:
            return False
        self.values[key] = new
        self.writes += 1
        return True


class InstanceTest(unittest.TestCase):
    """Has the directories of the instance db1 of pg, and collects its log."""

    def setUp(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.instance = Instance("pg", "db1", 5433, "127.0.0.1:1", root / "state", root / "run", RECIPE / "patroni")
        self.instance.runtime.mkdir()
        (self.instance.data / "pg_wal/archive_status").mkdir(parents=True)
        self.keys = FakeKeys()
        self.log = []
        self.enterContext(mock.patch("instance.os", write=lambda _, line: self.log.append(line.decode())))

    def write(self, name, text=""):
        path = self.instance.data / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def set_variables(self, **variables):
        self.enterContext(mock.patch.dict(os.environ, variables))

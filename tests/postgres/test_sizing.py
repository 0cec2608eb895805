import json
from unittest import mock

import settings
import sizing
from fakes import InstanceTest

GIB = 1 << 30


class SizingTest(InstanceTest):
    def find_share(self, cgroup, limits):
        """The machine has 16 GiB."""
        self.setUp()
        self.write("proc/self/cgroup", cgroup)
        for name, limit in limits.items():
            self.write(f"sys/fs/cgroup/{name}", f"{limit}\n")
        with mock.patch("sizing.os.sysconf", side_effect={"SC_PHYS_PAGES": 4 << 20, "SC_PAGE_SIZE": 4096}.get):
            return sizing.find_share(self.instance.data) / GIB

    def deploy(self, share, **parameters):
        with mock.patch("sizing.find_share", return_value=share):
            shared = settings.apply(self.instance, self.keys, {"postgresql": {"parameters": parameters}})
        return settings.parameters_of(shared)["max_connections"]

    def test_a_database_plans_for_its_limit_or_else_for_half_of_the_machine_or_container(self):
        for limits, expected in [
            ({}, 8), ({"a/db/memory.max": "max"}, 8), ({"a/db/memory.max": GIB}, 1), ({"a/db/memory.max": 12 * GIB}, 12),
            ({"a/db/memory.max": 32 * GIB}, 8), ({"memory.max": 4 * GIB}, 2), ({"a/memory.max": 4 * GIB, "a/db/memory.max": 6 * GIB}, 2),
        ]:
            self.assertEqual(expected, self.find_share("0::/a/db\n", limits), limits)
        self.assertEqual(1, self.find_share("4:memory:/db\n3:cpu:/\n0::/db\n", {"memory/db/memory.limit_in_bytes": GIB}))

    def test_the_memory_grows_with_the_share(self):
        sizes = [" ".join(sizing.choose_memory(share).values()) for share in (GIB // 4, 2 * GIB, 32 * GIB)]
        self.assertEqual(["64MB 192MB 16MB 4MB", "512MB 1536MB 128MB 4MB", "8192MB 24576MB 1024MB 16MB"], sizes)

    def test_the_first_machine_decides_the_connections_of_all(self):
        for first, expected in (GIB // 4, 100), (4 * GIB, 256), (64 * GIB, 500):
            self.keys.values = {}
            self.assertEqual([expected] * 3, [self.deploy(share) for share in (first, GIB, 32 * GIB)])

    def test_the_connections_of_the_user_prevail(self):
        self.assertEqual([256, 120, 256], [self.deploy(4 * GIB), self.deploy(4 * GIB, max_connections=120), self.deploy(4 * GIB)])
        self.keys.values = {"pg/config": json.dumps({"postgresql": {"parameters": {"max_connections": 30}}})}
        self.assertEqual(30, self.deploy(4 * GIB))

"""Derives PostgreSQL's memory and connections from the machine."""
import os
from pathlib import Path

from keys import Keys

MIB = 1 << 20
BYTES_PER_CONNECTION = 16 * MIB
FEWEST_CONNECTIONS, MOST_CONNECTIONS = 100, 500

# The directory and the file of the limit in cgroup v2 and v1, by the controller's name in /proc/self/cgroup.
LIMITS = {"": ("sys/fs/cgroup", "memory.max"), "memory": ("sys/fs/cgroup/memory", "memory.limit_in_bytes")}


def find_share(root: Path = Path("/")) -> int:
    """Returns the bytes to plan for: the unit's MemoryMax=, or else half of the machine, which also runs other databases and programs."""
    machine = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    own = []
    for line in (root / "proc/self/cgroup").read_text().splitlines():
        _, controller, path = line.split(":", 2)
        if controller in LIMITS:
            directory, file = LIMITS[controller]
            group = Path(path.lstrip("/"))
            own += read_limit(root / directory / group / file)

            # A slice or a container around the unit is its machine.
            machine = min([machine, *(limit for outer in group.parents for limit in read_limit(root / directory / outer / file))])
    return min((limit for limit in own if limit < machine), default=machine // 2)


def read_limit(file: Path) -> list[int]:
    """A limit that cannot be read must not keep the database from starting. Without one, the file has a word."""
    try:
        return [int(file.read_text())]
    except (OSError, ValueError):
        return []


def choose_memory(share: int) -> dict[str, str]:
    """The buffers take a quarter of the share, and a sort in each connection another one."""
    sizes = {
        "shared_buffers": share // 4,
        "effective_cache_size": share * 3 // 4,
        "maintenance_work_mem": min(share // 16, 1024 * MIB),
        "work_mem": max(share // 4 // MOST_CONNECTIONS, 4 * MIB),
    }
    return {name: f"{size // MIB}MB" for name, size in sizes.items()}


def choose_connections(keys: Keys, share: int) -> int:
    """The first instance decides for all and for good, because a standby stops its replay while it allows fewer than the primary."""
    while (chosen := keys.get("connections")) is None:
        keys.swap("connections", None, str(min(max(share // BYTES_PER_CONNECTION, FEWEST_CONNECTIONS), MOST_CONNECTIONS)))
    return int(chosen)

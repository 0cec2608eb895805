"""What this instance knows of itself and of its siblings."""
import hashlib
import os
from pathlib import Path
from typing import Any

import redis

UNIT = os.environ["UNIT"]
SERVER = os.environ["SERVER"]
PORT = int(os.environ["PORT"])
SENTINEL_PORT = int(os.environ["SENTINEL_PORT"])
API_PORT = int(os.environ["API_PORT"])
STATE = Path(os.environ["STATE_DIRECTORY"])
RUNTIME = Path(os.environ["RUNTIME_DIRECTORY"])

# Sentinel's name for the three instances, as in sentinel.conf.
GROUP = "main"
INSTANCES = 3

# The user of the replicas, the Sentinels and this monitor. Clients are the user default, and cannot change the roles.
USER = "replication"

# It exists once the instance has had all data: as the first primary, or after its first copy.
FILLED = STATE / "filled"


def hash_of(text: str) -> str:
    return hashlib.sha256(os.fsencode(text)).hexdigest()


# A hash needs no quotes in a file of settings.
PASSWORD = hash_of(os.environ["REPLICATION_PASSWORD"])


def read_siblings() -> dict[str, str]:
    """Returns the address of each instance that has a machine, this one included, in the order of their names."""
    lines = Path(os.environ["SIBLINGS_FILE"]).read_text().splitlines()
    return {unit: address for unit, address in map(str.split, lines)}


ADDRESS = read_siblings()[UNIT]


def connect(address: str, port: int, user: str | None = None) -> Any:
    return redis.Redis(address, port, username=user, password=PASSWORD, socket_timeout=1, decode_responses=True)


server = connect(ADDRESS, PORT, USER)
sentinel = connect(ADDRESS, SENTINEL_PORT)


def write_whole(path: Path, text: str) -> None:
    """After a power cut the file has its old or its new text."""
    staged = path.with_suffix(".new")
    with staged.open("w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    staged.replace(path)

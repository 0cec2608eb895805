"""Finds the primary for an instance without data. Such an instance must not become the primary, because its replicas would copy it."""
import time
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException

import redis

from .instance import ADDRESS, API_PORT, FILLED, GROUP, INSTANCES, SENTINEL_PORT, UNIT, connect, read_siblings, write_whole


def ask_for_primary(address: str) -> str | None:
    try:
        with closing(connect(address, SENTINEL_PORT)) as sentinel:
            return str(sentinel.sentinel_master(GROUP)["ip"])
    except redis.RedisError:
        return None


def is_empty(address: str) -> bool:
    try:
        with closing(HTTPConnection(address, API_PORT, timeout=1)) as monitor:
            monitor.request("GET", "/empty")
            return monitor.getresponse().status == HTTPStatus.OK
    except (OSError, HTTPException):
        return False


def is_founder(siblings: dict[str, str]) -> bool:
    """Only the first instance begins a new database, and only when all have answered, because a silent one may have the data."""
    return len(siblings) >= INSTANCES and next(iter(siblings)) == UNIT and all(map(is_empty, siblings.values()))


def wait_for_primary() -> str:
    print("This instance has no data. It waits for a primary, or until all three instances are there and empty")
    while True:
        siblings = read_siblings()
        named = {ask_for_primary(address) for address in siblings.values() if address != ADDRESS}

        # If a Sentinel names this address, the primary has lost its disk, and a failover is still to come.
        if ADDRESS not in named and (primary := next(filter(None, named), None)):
            return primary
        if is_founder(siblings):
            return ADDRESS
        time.sleep(0.5)


def mark_filled() -> None:
    write_whole(FILLED, "")

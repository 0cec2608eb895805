"""Tries what each write needs: the disk, and the postmaster, which is the process that takes new connections."""
import errno
import os
import shutil
import socket
import struct
from collections.abc import Callable
from pathlib import Path

from instance import Instance

# PostgreSQL crashes if it cannot add a file of 16 MiB to its log, so the disk counts as full well before that.
RESERVE_BYTES = 128 << 20

# A busy disk can stall for some seconds. With Patroni's lease of 20 seconds, a standby still takes over within 45.
PATIENCE_TICKS = 12

SSL_REQUEST = struct.pack("!ii", 8, 80877103)


class Probe:
    """One thread makes the attempts, and another counts the ticks, so an attempt that hangs counts as failed."""

    def __init__(self, subject: str, attempt: Callable[[], None]) -> None:
        self._subject = subject
        self._attempt = attempt
        self._error: str | None = None
        self._ticks = 0

    def run(self) -> None:
        try:
            self._attempt()
            self._ticks, self._error = 0, None
        except OSError as failure:
            self._error = failure.strerror

    def tick(self) -> None:
        """The patience is in ticks of a second, and not by the clock, so that a pause of the whole machine does not use it up."""
        self._ticks += 1

    @property
    def has_just_passed(self) -> bool:
        return self._error is None and self._ticks <= PATIENCE_TICKS // 3

    def find_trouble(self) -> str | None:
        if self._ticks < PATIENCE_TICKS:
            return None
        return f"{self._subject} hangs" if self._error is None else f"{self._subject} fails: {self._error}"


def find_free_bytes(instance: Instance) -> int:
    """The log may have a disk of its own."""
    places = [instance.state, instance.data / "pg_wal"]
    return min(shutil.disk_usage(place).free for place in places if place.exists())


def write_to_disk(instance: Instance) -> None:
    if find_free_bytes(instance) < RESERVE_BYTES:
        raise OSError(errno.ENOSPC, f"less than {RESERVE_BYTES >> 20} MiB are free")
    file = os.open(instance.state / "probe", os.O_WRONLY | os.O_CREAT, 0o600)
    try:
        os.write(file, bytes(4096))
        os.fdatasync(file)
    finally:
        os.close(file)


def greet_postmaster(path: Path) -> None:
    """Any answer passes, and the question needs no free connection. A PostgreSQL that is down passes too, because Patroni sees that."""
    with socket.socket(socket.AF_UNIX) as client:
        try:
            client.connect(str(path))
            client.sendall(SSL_REQUEST)
            client.recv(1)
        except (FileNotFoundError, ConnectionError):
            return

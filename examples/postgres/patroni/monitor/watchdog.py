"""Lets systemd kill a primary whose monitor hangs too, as it can on a dead disk."""
import contextlib
import os
import socket

# It exceeds the patience of the probes, so that the monitor acts first if it can.
LIMIT_SECONDS = 20


class Watchdog:
    def __init__(self) -> None:
        # PostgreSQL and Patroni would speak for the unit if they found the variable.
        self._address = os.environ.pop("NOTIFY_SOCKET").replace("@", "\0", 1)
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)

    def feed(self, is_on: bool) -> None:
        message = f"WATCHDOG_USEC={LIMIT_SECONDS * 1_000_000 if is_on else 0}\nWATCHDOG=1"

        # The queue is full if systemd hangs, and then it kills nothing either.
        with contextlib.suppress(OSError):
            self._socket.sendto(message.encode(), self._address)

"""Mends what a power cut leaves at the end of the server's log."""
import os
from pathlib import Path

from .instance import STATE

BLOCK_BYTES = 1 << 20


def cut_zeros(path: Path) -> None:
    with path.open("r+b") as log:
        end = log.seek(0, os.SEEK_END)
        while end > 0:
            start = log.seek(max(0, end - BLOCK_BYTES))
            end = start + len(log.read(end - start).rstrip(b"\0"))
            if end > start:
                break
        log.truncate(end)


def mend() -> None:
    """A file system may have stored the new length without the bytes. The server refuses those zeros, but drops half a command."""
    for path in STATE.glob("appendonlydir/*.incr.aof"):
        cut_zeros(path)

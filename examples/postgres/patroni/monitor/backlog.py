"""Limits the log that waits for the bucket, because the writes matter more than the archive.

PostgreSQL keeps each segment until pgbackrest-push succeeds. That script succeeds without a push for the names in the file "dropped-log".
The archiver later finds the gap, and closes it.
"""
import contextlib

from instance import Instance, replace_file
from probes import find_free_bytes

LONGEST_QUEUE_BYTES = 4 << 30


def limit(instance: Instance) -> None:
    """Nothing is dropped while the measurement fails."""
    dropped: list[str] = []
    try:
        dropped = choose_dropped(instance)
    finally:
        replace_file(instance.runtime / "dropped-log", "".join(f"{name}\n" for name in dropped))


def choose_dropped(instance: Instance) -> list[str]:
    """The queue may be as large as the free space, which is half of the space that it has found. The newest segments stay."""
    directory = instance.data / "pg_wal"
    room = min(LONGEST_QUEUE_BYTES, find_free_bytes(instance))
    dropped = []
    for name in sorted((marker.stem for marker in directory.glob("archive_status/*.ready")), reverse=True):
        # PostgreSQL may have pushed and removed the file since the listing.
        with contextlib.suppress(FileNotFoundError):
            room -= (directory / name).stat().st_size
        if room < 0:
            dropped.append(name)
    return dropped

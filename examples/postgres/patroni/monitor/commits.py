"""Keeps a cancelled commit waiting until a standby has it.

Any cancel or timeout ends the wait in PostgreSQL's SyncRepWaitForLSN, and the client then hears of a success that a failover can undo. But
the process first logs a warning, while its title still names the position that it waits for. So the monitor pauses that write. The
queries themselves take no detour, and the rows stay invisible meanwhile.
"""
import queue
import re
import subprocess
import time
from typing import Any

import psycopg2

from interception import Interception, Write
from loops import repeat
from sql import LocalDatabase

WAITING = re.compile(rb" waiting for ([0-9A-F]+/[0-9A-F]+)")
IS_SAFE = """
    SELECT current_setting('synchronous_standby_names') = ''
        OR EXISTS (SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum') AND flush_lsn >= '{position}')"""


def find_awaited_position(write: Write) -> str | None:
    try:
        waiting = WAITING.search((write.process / "cmdline").read_bytes())
    except (FileNotFoundError, ProcessLookupError):
        return None
    return None if waiting is None else waiting[1].decode()


class CommitGuard:
    def __init__(self, database: LocalDatabase) -> None:
        self._database = database
        self._interception = Interception()
        self._commits: queue.SimpleQueue[tuple[Write, str]] = queue.SimpleQueue()

    def start(self, command: list[str], **options: Any) -> subprocess.Popen[bytes]:
        """Starts the program that will start PostgreSQL."""
        repeat("The guard of the commits", 0, self._sort_write)
        repeat("The wait of a cancelled commit", 0, self._finish_commit)
        return self._interception.start(command, **options)

    def _sort_write(self) -> None:
        write = self._interception.await_write()
        if position := find_awaited_position(write):
            self._commits.put((write, position))
        else:
            self._interception.resume(write)

    def _finish_commit(self) -> None:
        write, position = self._commits.get()
        try:
            while self._database.query(IS_SAFE.format(position=position)) != [(True,)]:
                time.sleep(0.05)
        except psycopg2.Error:
            # PostgreSQL stops, or the commit's locks block the question. So the process must go on, but its client gets no answer.
            self._interception.disconnect(write)
        self._interception.resume(write)

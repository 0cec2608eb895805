"""Brings back a standby that needs a part of the log which the primary no longer has: from the archive, or else by a new copy.

The script fetch-log tells which segment PostgreSQL wants. It asks the bucket only while the file "behind" exists, because a bucket that
hangs would otherwise delay each promotion.
"""
import json
import time
import urllib.request
from collections.abc import Callable

from cluster import Cluster
from instance import Instance, log
from keys import direct, login_header
from sql import LocalDatabase, query_peer

STUCK_SECONDS = 60

# The first eight digits are the timeline, and the others the segment's number.
READ_OLDEST = "SELECT min(substr(name, 9) COLLATE \"C\") FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'"


class CatchUp:
    def __init__(self, instance: Instance, database: LocalDatabase, read_cluster: Callable[[], Cluster]) -> None:
        self._instance = instance
        self._database = database
        self._read_cluster = read_cluster
        self._behind = instance.runtime / "behind"
        self._missing = ""
        self._missing_since = 0.0

    def look(self) -> None:
        wanted = self._take_wanted()
        if self._database.find_role() in ("streaming", "primary"):
            self._end()
            return
        cluster = self._read_cluster()
        if not wanted or cluster.leader == self._instance.name or cluster.leader not in cluster.urls:
            return

        [(oldest,)] = query_peer(cluster.urls[cluster.leader or ""], READ_OLDEST)
        if wanted >= oldest:
            self._end()
        elif wanted != self._missing:
            if not self._missing:
                log("The primary no longer has the log that this standby needs, so it asks the archive.")
            self._behind.touch()
            self._missing, self._missing_since = wanted, time.monotonic()
        elif time.monotonic() - self._missing_since > STUCK_SECONDS and not cluster.is_paused:
            log("The archive does not have that log either, so this standby copies the primary anew.")
            self._reinitialize()
            self._end()

    def _take_wanted(self) -> str:
        """Returns the number of a segment that PostgreSQL has asked for since the last look, or nothing."""
        file = self._instance.runtime / "wanted-log"
        if not file.exists():
            return ""
        name = file.read_text().strip()
        file.unlink()
        return name[8:]

    def _end(self) -> None:
        self._behind.unlink(missing_ok=True)
        self._missing = ""

    def _reinitialize(self) -> None:
        body = json.dumps({"force": True}).encode()
        request = urllib.request.Request(f"http://{self._instance.api_address}/reinitialize", body, login_header("PATRONI_RESTAPI"))
        direct.open(request, timeout=30).close()

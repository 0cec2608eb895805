"""Lets a primary that cannot work give its role to a standby, but only if that one can take it.

A primary with a bad disk often has a broken etcd too. So each standby writes into its file "successor" whose role it could take at this
moment, and the primary reads that file through the standby's PostgreSQL.
"""
import contextlib
import os
import signal
import subprocess
import time

import psycopg2

from cluster import Cluster
from instance import Instance, log, replace_file
from keys import EtcdError, Keys
from probes import RESERVE_BYTES, Probe, find_free_bytes
from sql import query_peer

# Equal disks fill together, and a standby that is about to be full too would gain nothing.
SUCCESSOR_FREE_BYTES = 4 * RESERVE_BYTES

# Twice Patroni's lease. If no standby has taken over by then, this instance comes back, and at least serves reads.
ABSENCE_SECONDS = 40

READ_OFFER = "SELECT pg_read_file(%s) FROM pg_stat_file(%s, true) WHERE modification > now() - interval '8 seconds'"


class Handover:
    def __init__(self, instance: Instance, keys: Keys, disk: Probe, postmaster: Probe) -> None:
        self._instance = instance
        self._keys = keys
        self._disk = disk
        self._postmaster = postmaster
        self._offer = instance.runtime / "successor"
        self._urls: dict[str, str] = {}

        # The last state that etcd has told.
        self.cluster = Cluster()

    def refresh(self) -> None:
        """Without a quorum this fails and the offer gets old, which is right, because no standby could be promoted."""
        self.cluster = Cluster.parse(self._keys.get_tree(self._instance.app))
        self._urls = self._urls | self.cluster.urls
        is_next = self._instance.name in self.cluster.find_successors(self.cluster.sync_leader)
        works = self._disk.has_just_passed and self._postmaster.has_just_passed
        if is_next and works and find_free_bytes(self._instance) >= SUCCESSOR_FREE_BYTES:
            replace_file(self._offer, self.cluster.sync_leader or "")
        else:
            self._offer.unlink(missing_ok=True)

    def find_successor(self) -> str | None:
        """No instance offers to succeed a standby, so a standby never finds one."""
        for name, url in self._urls.items():
            with contextlib.suppress(psycopg2.Error):
                if name != self._instance.name and query_peer(url, READ_OFFER, *[str(self._offer)] * 2) == [(self._instance.name,)]:
                    return name
        return None

    def give_up(self, patroni: subprocess.Popen[bytes]) -> None:
        """Kills the instance, because an orderly stop needs the disk and the postmaster. The successor has each acknowledged commit."""
        patroni.kill()
        with contextlib.suppress(OSError, ValueError):
            os.kill(int((self._instance.data / "postmaster.pid").read_text().partition("\n")[0]), signal.SIGKILL)
        try:
            self._keys.delete(f"{self._instance.app}/leader", old=self._instance.name)
        except EtcdError as failure:
            log(f"The standby must wait for the end of the lease, because {failure}")

    def await_new_primary(self) -> None:
        """A Patroni that started sooner would take its role back."""
        deadline = time.monotonic() + ABSENCE_SECONDS
        while self.cluster.leader in (None, self._instance.name) and time.monotonic() < deadline:
            time.sleep(1)

"""Runs Patroni, and watches what Patroni does not: the disk, the postmaster, the replication and the archive."""
import contextlib
import os
import signal
import subprocess
import threading

import backlog
import health
import pgbackrest
import slots
import startup
from archiver import Archiver
from catchup import CatchUp
from commits import CommitGuard
from handover import Handover
from instance import Instance, Obstacle, Refusal, log
from keys import Keys, login_header
from loops import repeat
from output import Output
from overrides import Overrides
from probes import Probe, greet_postmaster, write_to_disk
from sql import LocalDatabase
from watchdog import Watchdog

# db@.service is not restarted after this code.
EXIT_REFUSED = 78


def run(instance: Instance) -> int:
    watchdog = Watchdog()
    keys = Keys(instance.app, login_header("PATRONI_ETCD"))
    lack = "the database is a preview" if os.environ["IS_PREVIEW"] else pgbackrest.find_lack()
    if lack is not None:
        log(f"WARNING: there is no recovery to a point in time, because {lack}.")
    programs = startup.prepare(instance, keys, archives=lack is None)

    database = LocalDatabase(instance)
    overrides = Overrides(instance, database, archives=lack is None)
    disk = Probe(f"the disk of {instance.state}", lambda: write_to_disk(instance))
    postmaster = Probe("the postmaster", lambda: greet_postmaster(instance.runtime / f".s.PGSQL.{instance.port}"))
    handover = Handover(instance, keys, disk, postmaster)
    output = Output()
    health.serve(instance, database, disk, postmaster, output)

    patroni = CommitGuard(database).start(["patroni", os.environ["PATRONICTL_CONFIG_FILE"]], stderr=subprocess.PIPE)
    relay = threading.Thread(target=output.relay, args=[patroni.stderr], name="log", daemon=True)
    relay.start()
    for forwarded in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(forwarded, lambda number, _: patroni.send_signal(number))

    repeat("The probe of the disk", 1, disk.run)
    repeat("The probe of the postmaster", 2, postmaster.run)
    repeat("The settings for this machine", 1, overrides.follow_disk)
    repeat("The view of the cluster", 2, handover.refresh)
    repeat("The catch-up", 2, CatchUp(instance, database, lambda: handover.cluster).look)
    repeat("The replication slots", 5, lambda: slots.renew_lost(database))
    repeat("The queue of the archive", 1, lambda: backlog.limit(instance))
    repeat("The archive", 2, Archiver(instance, keys, database, programs, lack).look)

    while patroni.poll() is None:
        watchdog.feed(is_on=bool(handover.cluster.find_successors(instance.name)))
        disk.tick()
        postmaster.tick()
        trouble = disk.find_trouble() or postmaster.find_trouble()
        if trouble is not None and (successor := handover.find_successor()):
            # The journal may be on the same disk, so the message comes second.
            handover.give_up(patroni)
            watchdog.feed(is_on=False)
            log(f"This primary has given its role to {successor}, because {trouble}.")
            handover.await_new_primary()
            return 1
        with contextlib.suppress(subprocess.TimeoutExpired):
            patroni.wait(timeout=1)

    # Patroni's last lines have the reason of its end.
    relay.join(timeout=1)
    return 0 if patroni.returncode == 0 else 1


def main() -> int:
    try:
        return run(Instance.from_environment())
    except Obstacle as obstacle:
        log(str(obstacle))
        return 1
    except Refusal as refusal:
        log(f"Refused: {refusal}")
        return EXIT_REFUSED


# A thread that hangs on the disk must not hold up the end.
os._exit(main())

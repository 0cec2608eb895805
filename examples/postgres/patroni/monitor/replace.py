"""The steps of recover.sh --replace and --undo, which run beside an instance under fleetctl exec.

    replace.py survey                         prints the room and the copies of this instance
    replace.py replace ARCHIVE TIME <SURVEYS  recovers beside the live database, and orders the switch. ARCHIVE may be empty
    replace.py undo ID <SURVEYS               orders the switch to a database that was set aside. ID may be empty
    replace.py finish                         fails until the wanted database takes writes
"""
import contextlib
import fcntl
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import time
from dataclasses import asdict, dataclass

import psycopg2

import origin
import recovery
import switch
from archiver import format_time
from cluster import Cluster
from handover import SUCCESSOR_FREE_BYTES
from instance import Instance, Obstacle, Refusal, log
from keys import EtcdError, Keys, login_header
from probes import find_free_bytes
from replay import set_superuser_password
from sql import LocalDatabase, connect_locally

EXIT_REFUSED = 78

TAKES_WRITES = """
    SELECT current_setting('synchronous_standby_names') = ''
        OR EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming' AND sync_state IN ('sync', 'quorum'))"""


@dataclass(frozen=True)
class Survey:
    name: str
    free_bytes: int
    copies: list[str]
    is_leader: bool = False


def survey(instance: Instance, keys: Keys) -> Survey:
    copies = [path.name for path in instance.state.glob("aside/[0-9]*")]
    return Survey(instance.name, find_free_bytes(instance), copies, keys.get(f"{instance.app}/leader") == instance.name)


def replace(instance: Instance, keys: Keys, surveys: list[Survey], stanza: str, text: str) -> None:
    moment = recovery.parse_time(text, time.time())
    if moment is None and not stanza:
        raise Refusal("'latest' would only lose the newest writes of the live database: give a time, or name another archive")
    live, record = switch.read(instance.app, keys.get_current)
    request = f"{stanza} {moment and moment.timestamp()}"
    if (record.request, record.made) == (request, live):
        log(f"{instance.app} has gone back to that time already, and keeps the writes since. To go back again, give another time.")
        return
    check_cluster(instance, keys, surveys, live)

    # The archive gets the present segment at once, with a commit by which PostgreSQL recognises any earlier time.
    database = LocalDatabase(instance)
    with contextlib.suppress(psycopg2.Error):
        database.query("SET synchronous_commit = local; SELECT txid_current()")
        database.query("SELECT pg_switch_wal()")

    # As in initdb, the upper half is the time.
    system = str(int(time.time()) << 32 | random.getrandbits(32))
    data = instance.state / "aside" / "recovering"
    data.parent.mkdir(exist_ok=True)
    try:
        replay = recovery.recover(instance, f"{instance.app}/{stanza}", moment, data, lambda size: check_room(surveys, size))
        replay.separate(system, read_roles(instance, database))
        check_room(surveys, sum(path.lstat().st_size for path in data.rglob("*") if path.parent.name != "pg_wal"))
        origin.write(data, system, f"It was recovered with the commits up to {replay.last_commit}.")
        replay.publish(data.with_name(system))
    finally:
        shutil.rmtree(data, ignore_errors=True)

    check_cluster(instance, keys, surveys, live)
    stored = keys.get_current(switch.KEY)
    record = switch.Record.parse(stored)
    record.live, record.request, record.made, record.replaced = live, request, system, live
    record.leaders[system] = json.dumps({"leader": instance.name, "sync_standby": None})
    if not keys.swap(switch.KEY, stored, record.format()):
        raise Refusal(f"another command is switching {instance.app}: wait for its end")
    order(instance, keys, live, system)


def undo(instance: Instance, keys: Keys, surveys: list[Survey], system: str) -> None:
    live, record = switch.read(instance.app, keys.get_current)
    system = system or record.replaced
    if system and system == live:
        log(f"{instance.app} is on that database already.")
        return
    if system not in record.leaders:
        known = ", ".join(f"{instance.app}/{one}" for one in record.leaders) or "none"
        raise Refusal(f"{instance.app} has set no such database aside. It has: {known}")
    check_cluster(instance, keys, surveys, live)
    cluster = Cluster.parse({"sync": record.leaders[system]})
    whole = [name for name in (cluster.sync_leader, *cluster.sync_standbys) if name] or [one.name for one in surveys]
    if not any(one.name in whole and system in one.copies for one in surveys):
        raise Refusal(f"only {' and '.join(whole)} had all commits of that database, and its files are deleted or down there: "
                      f"bring the machine back, or use the archive with --replace {instance.app}/ARCHIVE latest")
    order(instance, keys, live, system)


def check_cluster(instance: Instance, keys: Keys, surveys: list[Survey], live: str) -> None:
    wanted, record = switch.read(instance.app, keys.get_current)
    present = keys.get_tree(instance.app)
    if not wanted:
        raise Refusal(f"{instance.app} has no database yet: see fleetctl status --app {instance.app}")
    if wanted != live or wanted in record.leaders:
        raise Refusal(f"another command is switching {instance.app}: wait for its end")
    if Cluster.parse(present).is_paused:
        raise Refusal(f"Patroni is paused, and would start no primary: run fleetctl exec --app {instance.app} db patronictl resume")
    if len(surveys) < 2 and json.loads(present.get("config", "{}")).get("synchronous_mode_strict"):
        raise Refusal("only one instance answers, and each commit needs two: bring another one back")


def check_room(surveys: list[Survey], size: int) -> None:
    """Each instance keeps its old files, and gets a copy of the new ones."""
    needed = size + SUCCESSOR_FREE_BYTES
    for one in surveys:
        if one.free_bytes < needed:
            raise Refusal(f"{one.name} has {one.free_bytes >> 20} MiB free, and needs {needed >> 20} beside its present files: "
                          "make room, as by deleting what earlier replacements have set aside")


def read_roles(instance: Instance, database: LocalDatabase) -> str:
    """Returns a script that gives a recovered database today's roles and passwords."""
    if database.find_role() is None:
        log("WARNING: the live database does not answer, so roles get the passwords that they had at that time. "
            "If you have run new-login.sh since, run it again afterwards.")
        return ""
    dump = ["pg_dumpall", "--roles-only", f"--host={instance.runtime}", f"--port={instance.port}", "--username=postgres"]
    script = subprocess.check_output(dump, text=True)
    return re.sub("(?m)^CREATE ROLE .*;$", r"DO $role$ BEGIN \g<0> EXCEPTION WHEN duplicate_object THEN END $role$;", script)


def order(instance: Instance, keys: Keys, live: str, system: str) -> None:
    if not keys.swap(f"{instance.app}/initialize", live, system):
        raise Refusal(f"another command is switching {instance.app}: wait for its end")
    log("The instances now close their clients out, and change their files.")


def finish(instance: Instance, keys: Keys) -> None:
    wanted, record = switch.read(instance.app, keys.get_current)
    database = LocalDatabase(instance)
    if wanted in record.leaders or switch.read_system(instance.data) != wanted or database.find_role() != "primary":
        raise Obstacle("the new primary has not started yet. "
                       f"If its machine is lost, press Ctrl-C, and run recover.sh --undo {instance.app}")

    # The standbys cannot log in if the password has changed while these files were aside.
    with contextlib.closing(connect_locally(str(instance.runtime), instance.port)) as connection:
        set_superuser_password(connection)
    if database.query(TAKES_WRITES) != [(True,)]:
        raise Obstacle("the new primary answers reads, and its commits wait until a standby has a copy")
    if not record.history:
        return
    second, earlier, _ = record.history[-1]
    log(f"Since {format_time(second)}, {instance.app} runs on the database {wanted}. {origin.read_description(instance.data)}".strip())
    log(f"The one before is set aside. To return to it, run recover.sh --undo {instance.app}/{earlier}")


def main() -> int:
    # fleetd sends this when the connection ends.
    signal.signal(signal.SIGHUP, lambda *_: sys.exit(1))
    step, *arguments = sys.argv[1:]
    instance = Instance.from_environment()
    keys = Keys(instance.app, login_header("PATRONI_ETCD"))
    try:
        if step == "survey":
            log(json.dumps(asdict(survey(instance, keys))))
        elif step == "finish":
            finish(instance, keys)
        else:
            lock(instance)
            surveys = [Survey(**json.loads(line)) for line in sys.stdin if line.strip()]
            if step == "replace":
                replace(instance, keys, surveys, *arguments)
            else:
                undo(instance, keys, surveys, *arguments)
        return 0
    except (Refusal, Obstacle, EtcdError, OSError, psycopg2.Error, subprocess.CalledProcessError) as failure:
        print(f"recover.sh: {str(failure).strip()}", file=sys.stderr)
        return EXIT_REFUSED if isinstance(failure, Refusal) else 1


def lock(instance: Instance) -> None:
    """The lock lasts until this process ends."""
    try:
        fcntl.flock(os.open(instance.runtime / "replacing", os.O_WRONLY | os.O_CREAT), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError as failure:
        raise Refusal(f"another command is recovering {instance.app}: wait for its end") from failure


if __name__ == "__main__":
    sys.exit(main())

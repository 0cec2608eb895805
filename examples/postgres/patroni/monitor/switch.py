"""Moves all instances to another database: a recovered one, or one that was set aside. replace.py orders that.

Each of these databases has a system ID of its own, and Patroni's key "initialize" names the live one. Patroni ends if its data has another
ID, and PostgreSQL replicates only within one. So a single write of that key is the switch, and an instance that misses it can neither lead
nor acknowledge a commit. The next start of each instance does the rest, and can be interrupted anywhere.
"""
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from pathlib import Path

from instance import Instance, log
from keys import Keys

KEY = "switch"
LOCK_SECONDS = 20

# Patroni's keys that describe only the live database.
STALE_KEYS = ("sync", "status", "history", "failsafe", "failover")


@dataclass
class Record:
    # The system ID to which Patroni's other keys belong.
    live: str = ""

    # Patroni's key "sync" for each other database. It names the instances whose copies have all commits.
    leaders: dict[str, str] = field(default_factory=dict)

    # The second of each switch, with the system ID and the archive of the database that it has left.
    history: list[tuple[int, str, str | None]] = field(default_factory=list)

    # The last replacement: what was asked for, the database that it has made, and the one before.
    request: str = ""
    made: str = ""
    replaced: str = ""

    @staticmethod
    def parse(text: str | None) -> "Record":
        return Record(**json.loads(text or "{}"))

    def format(self) -> str:
        return json.dumps(asdict(self))


def read(app: str, get: Callable[[str], str | None]) -> tuple[str, Record]:
    """Returns the system ID of the wanted database, and the record. The switch is unfinished while that ID is among its leaders."""
    return get(f"{app}/initialize") or "", Record.parse(get(KEY))


def read_system(data: Path) -> str | None:
    try:
        return str(int.from_bytes((data / "global" / "pg_control").read_bytes()[:8], sys.byteorder))
    except FileNotFoundError:
        return None


def watch(app: str, keys: Keys) -> Callable[[], None]:
    """Returns a step that ends this instance after a switch, because Patroni notices none while it has no data."""
    first = None

    def look() -> None:
        nonlocal first
        wanted = keys.get(f"{app}/initialize")
        first = first or wanted
        if wanted and wanted != first:
            os.kill(os.getpid(), signal.SIGTERM)

    return look


def follow(instance: Instance, keys: Keys) -> None:
    """Returns when the data directory has the wanted database, or is empty, and the primary can be copied."""
    note = instance.state / "switch.json"
    known = Record.parse(note.read_text() if note.exists() else None)
    own = read_system(instance.data)

    # An ordinary start needs no quorum. If these values are old, Patroni ends as soon as it sees the current ones.
    wanted, record = read(instance.app, keys.get)
    if not known.history and not record.leaders:
        return
    if own != wanted or wanted in record.leaders or len(known.history) > len(record.history):
        repair_keys(instance.app, keys, own, known)
        wanted, record = settle(instance.app, keys)
        exchange(instance, wanted, record)

    if len(record.history) > len(known.history):
        staged = note.with_suffix(".new")
        staged.write_text(record.format())
        subprocess.run(["sync", staged], check=True)
        staged.replace(note)
    if not instance.has_data:
        await_promotion(instance.app, keys)


def await_promotion(app: str, keys: Keys) -> None:
    """Patroni writes this key after the promotion, which would spoil a copy that has begun before."""
    while not keys.get(f"{app}/history"):
        time.sleep(1)


def repair_keys(app: str, keys: Keys, own: str | None, known: Record) -> None:
    """An etcd that was restored from before a switch must not bring the earlier database back."""
    wanted, record = read(app, keys.get_current)
    if len(known.history) > len(record.history) and own == known.live and wanted in ("", own, *known.leaders):
        log("etcd has forgotten the last switch of the database, so this instance records it again.")
        keys.put(f"{app}/initialize", known.live)
        keys.put(KEY, known.format())


def settle(app: str, keys: Keys) -> tuple[str, Record]:
    """Gives Patroni's keys to the wanted database. The leader's key shows that the old primary has stopped, and admits one instance."""
    while True:
        wanted, record = read(app, keys.get_current)
        if wanted not in record.leaders:
            return wanted, record
        if not keys.swap(f"{app}/leader", None, KEY, ttl=LOCK_SECONDS):
            time.sleep(0.5)
            continue
        try:
            hand_over_keys(app, keys)
        finally:
            keys.delete(f"{app}/leader", KEY)


def hand_over_keys(app: str, keys: Keys) -> None:
    wanted, record = read(app, keys.get_current)
    if wanted not in record.leaders:
        return
    present = keys.get_tree(app)
    record.leaders.setdefault(record.live, present.get("sync", ""))
    keys.put(KEY, record.format())
    for name in present.keys() & STALE_KEYS:
        keys.delete(f"{app}/{name}", present[name])
    if leaders := record.leaders.pop(wanted):
        keys.put(f"{app}/sync", leaders)
    record.history.append((int(time.time()) + 1, record.live, keys.get("archive")))
    record.live = wanted
    keys.put(KEY, record.format())


def exchange(instance: Instance, wanted: str, record: Record) -> None:
    """Data that no switch has left stays where it is, and Patroni refuses it."""
    aside = instance.state / "aside"
    own = read_system(instance.data)
    if own in record.leaders:
        log(f"The database {own} is no longer the live one, so its files go to {aside}.")
        aside.mkdir(exist_ok=True)

        # An earlier copy of the same database can only be older.
        shutil.rmtree(aside / own, ignore_errors=True)
        instance.data.rename(aside / own)
    if wanted and not instance.has_data and (aside / wanted).exists():
        (aside / wanted).rename(instance.data)
    subprocess.run(["sync", instance.state], check=True)

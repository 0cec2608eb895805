"""Fills a new database from the archive of another one, for recover.sh. It only reads that archive.

The first instance does this before its Patroni starts, and the others then copy it. The files get the name of the data directory only
when they are complete, so an interrupted recovery begins again, and never passes for a finished one.
"""
import os
import re
import shutil
import time
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

import origin
import pgbackrest
import settings
import switch
import versions
from archiver import format_time
from instance import Instance, Refusal, log
from keys import EtcdError, Keys
from pgbackrest import Archive, Backup, PgBackRest, PgBackRestError
from replay import Replay
from retries import Result, persist, restore_command
from wal import History, history_name

# A source that still runs has pushed its present segment by then.
ARCHIVE_DELAY_SECONDS = 75


def prepare(instance: Instance, keys: Keys) -> None:
    """Returns when Patroni can start without making an empty database."""
    if instance.has_data:
        if origin.read_id(instance.data) != os.environ["RECOVER_ID"]:
            raise Refusal(f"{instance.state} has the data of an earlier database: recover under another name")
        return
    if instance.name == "db1" and not keys.get(f"{instance.app}/initialize"):
        source, data = os.environ["RECOVER_FROM"], instance.state / "recovering"
        try:
            replay = recover(instance, source, parse_time(os.environ["RECOVER_TIME"], time.time()), data)
            settings.inherit(instance, keys, settings.read_cached(data))
            origin.write(data, os.environ["RECOVER_ID"], f"{instance.app} has the commits of {source} up to {replay.last_commit}.")
            replay.publish(instance.data)
        finally:
            shutil.rmtree(data, ignore_errors=True)
        return

    log("This instance waits for db@1, which recovers the database.")
    switch.await_promotion(instance.app, keys)


def parse_time(text: str, now: float) -> datetime | None:
    if text == "latest":
        return None
    try:
        moment = datetime.fromisoformat(re.sub(r" ?UTC$| (?=[Z+-][\d:]*$)", lambda zone: "Z" if "UTC" in zone[0] else "", text))
    except ValueError as failure:
        raise Refusal(f"'{text}' is no time such as 2026-12-24T10:00:00Z, and not 'latest'") from failure
    if moment.tzinfo is None:
        raise Refusal(f"'{text}' has no time zone: add Z for UTC, or an offset such as +01:00")
    if moment.timestamp() > now:
        raise Refusal(f"'{text}' is in the future, because it is {format_time(now)} now")
    return moment


def find_stanza(archives: list[Archive], named: str | None, exists: bool, moment: datetime | None) -> str | None:
    """The key of a database that is gone is only a hint, because a failed recovery or an old backup of the cluster may have left it."""
    ends = {archive.stanza: backup.ended for archive in archives if (backup := choose_backup(archive.all_backups, moment))}
    if exists or not ends or ends.get(named or "") == max(ends.values()):
        return named
    return next(iter(ends)) if len(ends) == 1 else None


def choose_archive(archives: list[Archive], app: str, stanza: str | None) -> Archive:
    """Never guesses among several, because one can belong to another cluster."""
    chosen = [archive for archive in archives if stanza in (None, archive.stanza)]
    if len(chosen) == 1:
        return chosen[0]
    if not archives:
        raise Refusal(f"the bucket has no archive of {app}: check the name, and the secret in BACKUP")
    raise Refusal(f"name one of the archives of {app}: {', '.join(describe(app, archive) for archive in archives)}")


def describe(app: str, archive: Archive) -> str:
    if not archive.all_backups:
        return f"{app}/{archive.stanza} (no backup)"
    first, last = archive.all_backups[0], archive.all_backups[-1]
    return f"{app}/{archive.stanza} (backups from {format_time(first.ended)} to {format_time(last.ended)})"


def choose_backup(backups: list[Backup], moment: datetime | None) -> Backup | None:
    """The end of a backup is known only to the second."""
    earlier = [backup for backup in backups if moment is None or backup.ended + 1 <= moment.timestamp()]
    return earlier[-1] if earlier else None


def recover(instance: Instance, source: str, moment: datetime | None, data: Path, admit: Callable[[int], None] = lambda _: None) -> Replay:
    """Fills the directory with a database that has stopped cleanly. admit can refuse its size."""
    if lack := pgbackrest.find_lack():
        raise Refusal(lack)
    deadline = time.monotonic() + ARCHIVE_DELAY_SECONDS
    app, _, stanza = source.partition("/")
    config = instance.runtime / "source.conf"
    pgbackrest.write_config(instance.recipe, app, config)
    reader = PgBackRest(config)
    archives = read(reader.list_archives)
    archive = choose_archive(archives, app, stanza or find_stanza(archives, *read_keys(app, moment), moment))
    programs = versions.find_programs(versions.accept(archive.version))
    history = read(lambda: read_history(reader, archive))
    backups = archive.backups_on(history)
    backup = choose_backup(backups, moment)
    if backup is None:
        raise Refusal(f"no backup has ended before that time in {app}/{archive.stanza}: choose a later time, or name another archive. "
                      f"The bucket has {', '.join(describe(app, one) for one in archives)}")

    admit(backup.size)
    log(f"Restoring the backup of {format_time(backup.ended)} from {app}/{archive.stanza}.")
    shutil.rmtree(data, ignore_errors=True)
    options = [f"--stanza={archive.stanza}", f"--pg1-path={data}"]

    # With --delta, a further attempt keeps the files that it has.
    command = ["restore", *options, f"--set={backup.label}", "--type=none", "--delta"]
    read(lambda: reader.run(*command, timeout=None))

    replay = Replay(instance, programs, data, restore_command(config, *options), history.timeline)
    while not replay.run(moment):
        last_commit = replay.last_commit or format_time(backup.ended)
        if resumed := next((format_time(one.ended + 1) for one in backups if one.start > replay.position), None):
            raise Refusal(f"the archive has a gap at that time: choose one before {last_commit}, or from {resumed}")
        if time.monotonic() > deadline:
            raise Refusal(f"the archive has no commit after that time, and its last one is of {last_commit}: "
                          f"choose that by {app}/{archive.stanza} and 'latest'")
        time.sleep(5)
    replay.last_commit = replay.last_commit or f"the backup of {format_time(backup.ended)}"
    return replay


def read(call: Callable[[], Result]) -> Result:
    try:
        return persist(call)
    except PgBackRestError as failure:
        raise Refusal(f"cannot read the archive: {failure}") from failure


def read_keys(app: str, moment: datetime | None) -> tuple[str | None, bool]:
    """Returns the archive of the database that was live at that time, and whether the application has one. Reading needs no login."""
    keys = Keys(app, headers={})
    try:
        system, record = switch.read(app, keys.get)
        later = (stanza for second, _, stanza in record.history if moment is not None and moment.timestamp() < second)
        return next(later, keys.get("archive")), bool(system)
    except EtcdError:
        return None, True


def read_history(reader: PgBackRest, archive: Archive) -> History:
    files = [Path(name) for name in reader.list_files(archive.log_directory)]
    timeline = max((int(file.stem, 16) for file in files if file.suffix == ".history"), default=1)
    if timeline == 1:
        return History(timeline, {})
    return History.parse(timeline, reader.run("repo-get", f"{archive.log_directory}/{history_name(timeline)}"))

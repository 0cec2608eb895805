"""Keeps the archive of the primary complete: a recent backup, and each segment of the log since.

It remembers nothing that a failover could lose, because it finds a gap by listing the bucket. It fills the gap from the primary's own log
if that still has the segments, and otherwise makes a new backup. archive.service reads the result from the file "archive-status".
"""
import contextlib
import subprocess
import time
from datetime import datetime, timezone
from pathlib import Path

import psycopg2

import origin
import versions
from instance import Instance, log, replace_file
from keys import EtcdError, Keys
from overrides import archive_command
from pgbackrest import PACKAGE_IS_MISSING, Archive, Backup, PgBackRest, PgBackRestError, summarize
from sql import LocalDatabase
from wal import History, history_name, parse_position

CHECK_SECONDS = 60
LONGEST_WAIT_SECONDS = 120
BACKUP_SECONDS = 24 * 3600
FULL_BACKUP_SECONDS = 7 * BACKUP_SECONDS
BACKUP_RETRY_SECONDS = (30, 3600)

READ_POSITION = """
    SELECT pg_current_wal_lsn()::text, left(pg_walfile_name(pg_current_wal_lsn()), 8), bytes_per_wal_segment FROM pg_control_init()"""
READ_QUEUE = """
    SELECT left(name, 24), extract(epoch FROM now() - modification) FROM pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{24}.ready$'"""


def format_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def choose_backup(backups: list[Backup], has_gap: bool, configured: float, now: float) -> str | None:
    """Returns the type of the backup that is due. A time in the future is the work of a wrong clock, and does not count.

    configured is the time of the last change of the shared settings. They are in no log, so a recovery has them only from a backup.
    """
    ages = [(now - backup.ended, backup) for backup in backups if backup.ended < now + 3600]
    is_current = any(age < BACKUP_SECONDS and not backup.begun < configured < now for age, backup in ages)
    if is_current and not has_gap:
        return None
    return "diff" if any(backup.is_full and age < FULL_BACKUP_SECONDS for age, backup in ages) else "full"


class Archiver:
    def __init__(self, instance: Instance, keys: Keys, database: LocalDatabase, programs: Path, lack: str | None) -> None:
        """lack says why this instance cannot archive."""
        self._instance = instance
        self._keys = keys
        self._database = database
        self._programs = programs
        self._lack = lack
        self._pgbackrest = PgBackRest(instance.runtime / "pgbackrest.conf")
        self._status = instance.runtime / "archive-status"
        self._stanza = ""
        self._next_check = 0.0
        self._pushed_timeline = 1
        self._backup: subprocess.Popen[bytes] | None = None
        self._backup_begun = 0.0
        self._backup_log = instance.runtime / "backup.log"
        self._backup_error: str | None = None
        self._backup_pause = BACKUP_RETRY_SECONDS[0]
        self._next_backup = 0.0

    def look(self) -> None:
        if self._instance.has_data and not self._stanza:
            self._stanza = origin.read_id(self._instance.data) or versions.read_system_id(self._programs, self._instance.data)
            replace_file(self._instance.runtime / "stanza", self._stanza)
        role = self._database.find_role()
        if role is None:
            return
        if role != "primary":
            self._step_down()
            return

        self._collect_backup()
        if time.monotonic() < self._next_check:
            return
        try:
            status = self._check()
        except (PgBackRestError, EtcdError, OSError, psycopg2.Error) as failure:
            status = f"Failed: {failure}"
        if not self._status.exists() or self._status.read_text() != status:
            log(f"Archive: {status}")
        replace_file(self._status, status)
        self._next_check = time.monotonic() + (CHECK_SECONDS / 6 if status.startswith("Failed") else CHECK_SECONDS)

    def _step_down(self) -> None:
        self._status.unlink(missing_ok=True)
        self._next_check = self._next_backup = 0
        self._backup_error = None
        if self._backup is not None:
            self._backup.kill()
            self._backup.wait()
            self._backup = None

    def _check(self) -> str:
        """Returns a sentence that begins with Works, Begun, Off or Failed."""
        [(mode, command)] = self._database.query("SELECT current_setting('archive_mode'), current_setting('archive_command')")
        if self._lack is not None:
            is_accident = self._lack == PACKAGE_IS_MISSING and self._keys.get("archive") is not None
            return f"{'Failed' if is_accident else 'Off'}: {self._lack}."
        if mode == "off" or command not in ("", archive_command(self._instance)):
            return "Off: archive_mode or archive_command is a setting of your own."
        if not command:
            return "Failed: archive_command is empty, because PostgreSQL has not read postgresql.base.conf."

        archive = self._open_archive()

        # The position is read first, so each segment before it is either in the queue, or has been pushed or dropped.
        [(position, timeline, segment_bytes)] = self._database.query(READ_POSITION)
        queue = {name: age for name, age in self._database.query(READ_QUEUE)}
        if max(queue.values(), default=0) > LONGEST_WAIT_SECONDS:
            return f"Failed: the log has waited for the bucket for more than {LONGEST_WAIT_SECONDS} seconds: see the logs of the primary."

        history = self._push_history(int(timeline, 16))
        backups = archive.backups_on(history)
        has_gap = bool(backups) and not self._fill_gaps(archive, backups[-1], history, parse_position(position), segment_bytes, set(queue))
        configured = int((self._instance.data / "patroni.dynamic.json").stat().st_mtime)
        self._start_backup(choose_backup(backups, has_gap, configured, time.time()))
        if self._backup_error is not None:
            return f"Failed: the last backup has failed: {self._backup_error}"
        if self._backup is not None and time.monotonic() - self._backup_begun > BACKUP_SECONDS:
            return "Failed: a backup has not ended within a day: see the logs of the primary, and restart it to begin again."
        if has_gap:
            return f"Failed: the log after the backup of {format_time(backups[-1].ended)} has a gap, so a new backup is being made."
        if not backups:
            return "Begun: the first backup is being made."
        return f"Works: you can go back to {format_time(backups[0].ended + 1)}. The last backup is of {format_time(backups[-1].ended)}."

    def _open_archive(self) -> Archive:
        archives = self._pgbackrest.list_archives(f"--stanza={self._stanza}")
        if not archives:
            self._pgbackrest.run("stanza-create", *self._database_options())
            self._pushed_timeline = 1
            archives = self._pgbackrest.list_archives(f"--stanza={self._stanza}")

        # recover.sh finds the archive by this key. The backups must go on without etcd.
        with contextlib.suppress(EtcdError):
            self._keys.put("archive", self._stanza)
        return archives[0]

    def _push_history(self, timeline: int) -> History:
        """PostgreSQL pushes the file only at the promotion, which may have come before the archive, or while the bucket was away."""
        if timeline == 1:
            return History(timeline, {})
        file = self._instance.data / "pg_wal" / history_name(timeline)
        if timeline != self._pushed_timeline:
            self._push(file)
            self._pushed_timeline = timeline
        return History.parse(timeline, file.read_text())

    def _fill_gaps(self, archive: Archive, backup: Backup, history: History, position: int, segment_bytes: int, queue: set[str]) -> bool:
        """Returns False if a segment since the backup is lost."""
        listings: dict[str, set[str]] = {}
        for number in range(backup.start // segment_bytes, position // segment_bytes):
            name = history.name_segment(number, segment_bytes)
            if name in queue:
                break
            directory = f"{archive.log_directory}/{name[:16]}"
            if directory not in listings:
                listings[directory] = {file.partition("-")[0] for file in self._pgbackrest.list_files(directory)}
            if name not in listings[directory]:
                file = self._instance.data / "pg_wal" / name
                if not file.exists():
                    return False
                self._push(file)
        return True

    def _push(self, file: Path) -> None:
        self._pgbackrest.run("archive-push", f"--stanza={self._stanza}", f"--pg1-path={self._instance.data}", str(file))

    def _start_backup(self, kind: str | None) -> None:
        if kind is None:
            self._backup_error = None
        elif self._backup is None and time.monotonic() >= self._next_backup:
            log(f"Archive: a backup of the type {kind} begins.")
            with self._backup_log.open("w") as output:
                command = self._pgbackrest.command_line("backup", f"--type={kind}", *self._database_options())
                self._backup = subprocess.Popen(command, stdout=output, stderr=output)
            self._backup_begun = time.monotonic()

    def _collect_backup(self) -> None:
        """The pause after a failure grows, because each attempt can cost a copy of the whole database."""
        if self._backup is None or self._backup.poll() is None:
            return
        if self._backup.returncode == 0:
            self._backup_error, self._backup_pause = None, BACKUP_RETRY_SECONDS[0]
        else:
            self._backup_error = summarize(self._backup_log.read_text(errors="replace"))
            self._next_backup = time.monotonic() + self._backup_pause
            self._backup_pause = min(2 * self._backup_pause, BACKUP_RETRY_SECONDS[1])
        self._backup = None
        self._next_check = 0

    def _database_options(self) -> list[str]:
        instance = self._instance
        place = [f"--pg1-path={instance.data}", f"--pg1-socket-path={instance.runtime}", f"--pg1-port={instance.port}"]
        return [f"--stanza={self._stanza}", "--pg1-user=postgres", *place]

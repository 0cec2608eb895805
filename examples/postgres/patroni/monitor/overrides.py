"""The settings of PostgreSQL that follow the size and the state of this machine.

Their file is in memory, so it can change on a full disk, and no standby or backup copies it. postgresql.base.conf includes it, so all
that a user sets in patroni.yml or with patronictl prevails.
"""
import os

import sizing
from instance import Instance, log, replace_file
from probes import RESERVE_BYTES, find_free_bytes
from sql import LocalDatabase

INCLUDE = "include_if_exists = '../recipe.conf'"

# A bound value can be a password.
SLOW_QUERIES = {"log_min_duration_statement": "1s", "log_parameter_max_length": "0"}

# Nothing may need a new file, because a PostgreSQL that crashes on a full disk cannot start again to serve reads.
ON_FULL_DISK = {"default_transaction_read_only": "on", "archive_timeout": "0", "autovacuum": "off", "checkpoint_timeout": "1d"}


def archive_command(instance: Instance) -> str:
    return f"{instance.recipe}/pgbackrest-push %p"


class Overrides:
    def __init__(self, instance: Instance, database: LocalDatabase, archives: bool) -> None:
        self._instance = instance
        self._database = database
        self._usual = sizing.choose_memory(sizing.find_share()) | SLOW_QUERIES
        if archives:
            self._usual |= {"archive_command": archive_command(instance), "archive_timeout": "60"}
        self._file = instance.runtime / "recipe.conf"
        self._is_full = False
        self._needs_reload = False
        self._write()

        # Only a start reads shared_buffers, so the link must precede it.
        link = instance.state / "recipe.conf"
        if not link.is_symlink():
            link.symlink_to(self._file)

    def follow_disk(self) -> None:
        is_full = find_free_bytes(self._instance) < RESERVE_BYTES
        if is_full != self._is_full:
            log("The disk is full, so transactions are read-only until it has room." if is_full else "The disk has room again.")
            self._is_full = is_full
            self._write()
            self._needs_reload = True

        # While PostgreSQL is down, Patroni may be copying or rewinding its files.
        if self._database.find_role() is None:
            return
        self._include()
        if self._needs_reload:
            self._database.query("SELECT pg_reload_conf()")
            self._needs_reload = False

    def _write(self) -> None:
        settings = self._usual | (ON_FULL_DISK if self._is_full else {})
        replace_file(self._file, "".join(f"{name} = '{value}'\n" for name, value in settings.items()))

    def _include(self) -> None:
        base = self._instance.data / "postgresql.base.conf"
        if INCLUDE.encode() not in base.read_bytes():
            with base.open("a") as file:
                file.write(f"\n{INCLUDE}\n")
                file.flush()
                os.fsync(file.fileno())
            self._needs_reload = True

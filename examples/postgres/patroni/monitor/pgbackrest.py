"""Runs pgBackRest. Each application has a directory in the bucket, with one archive for each database that has had its name.

pgBackRest calls an archive a stanza. Its name is the database's system ID, or the ID of the recovery that made the database. So neither a
recovered database nor one of another cluster writes into the archive of another one.
"""
import configparser
import json
import os
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import bucket
from remedies import REMEDIES, WRONG_PASSWORD, find_remedy
from wal import History, parse_position

TIMEOUT_SECONDS = 120
STATUS_MISSING = (1, 3)
STATUS_ERROR = 99
PACKAGE_IS_MISSING = "pgBackRest is missing: install pgbackrest on each member, and restart the instances"


class PgBackRestError(Exception):
    def __init__(self, output: str, code: int | None = None) -> None:
        super().__init__(summarize(output))
        self.code = code
        self.needs_person = find_remedy(output) is not None


@dataclass(frozen=True)
class Backup:
    label: str
    is_full: bool
    begun: int
    ended: int

    # Its place in the log.
    timeline: int
    start: int
    stop: int

    # The bytes that it has after a restore.
    size: int = 0


@dataclass(frozen=True)
class Archive:
    stanza: str
    version: str
    log_directory: str
    all_backups: list[Backup]

    def backups_on(self, history: History) -> list[Backup]:
        """The oldest comes first."""
        return [backup for backup in self.all_backups if history.contains(backup.timeline, backup.stop)]


def find_lack() -> str | None:
    """Says why this machine cannot use an archive."""
    try:
        bucket.read_options(os.environ)
    except bucket.UnfitBucket as reason:
        return str(reason)
    return PACKAGE_IS_MISSING if shutil.which("pgbackrest") is None else None


def write_config(recipe: Path, app: str, path: Path) -> None:
    """Writes the options for the archives of an application."""
    options = bucket.read_options(os.environ)
    config = configparser.ConfigParser(interpolation=None, delimiters="=")
    config.read_string((recipe / "pgbackrest.conf").read_text(encoding="utf-8-sig"))
    options["repo1-path"] += f"/{app}"
    options["lock-path"] = options["spool-path"] = str(path.parent)
    config.read_dict({"global": options})
    with path.open("w") as file:
        config.write(file, space_around_delimiters=False)


class PgBackRest:
    def __init__(self, config: Path) -> None:
        self._config = config

    def command_line(self, *arguments: str) -> list[str]:
        return ["pgbackrest", f"--config={self._config}", *arguments]

    def run(self, *arguments: str, timeout: float | None = TIMEOUT_SECONDS) -> str:
        try:
            result = subprocess.run(self.command_line(*arguments), capture_output=True, text=True, errors="replace", timeout=timeout)
        except subprocess.TimeoutExpired as failure:
            raise PgBackRestError(f"pgbackrest has not ended within {timeout} seconds") from failure
        if result.returncode != 0:
            raise PgBackRestError(result.stderr or result.stdout, result.returncode)
        return result.stdout

    def list_archives(self, *options: str) -> list[Archive]:
        archives = []
        output = self.run("info", "--output=json", *options)

        # With a wrong password the output quotes undecrypted bytes, and is no JSON.
        if re.search(WRONG_PASSWORD, output):
            raise PgBackRestError(output)
        for stanza in json.loads(output):
            status = stanza["status"]
            if status["code"] == STATUS_ERROR:
                raise PgBackRestError(stanza["repo"][0]["status"].get("message", status["message"]))
            if status["code"] not in STATUS_MISSING:
                archives.append(parse_archive(stanza))
        return archives

    def list_files(self, directory: str) -> list[str]:
        return self.run("repo-ls", directory).split()


def parse_archive(stanza: dict[str, Any]) -> Archive:
    database = stanza["db"][-1]
    backups = [
        Backup(
            label=backup["label"],
            is_full=backup["type"] == "full",
            begun=backup["timestamp"]["start"],
            ended=backup["timestamp"]["stop"],
            timeline=int(backup["archive"]["stop"][:8], 16),
            start=parse_position(backup["lsn"]["start"]),
            stop=parse_position(backup["lsn"]["stop"]),
            size=backup["info"]["size"],
        )
        for backup in stanza["backup"]
    ]
    return Archive(stanza["name"], database["version"], f"archive/{stanza['name']}/{database['version']}-{database['id']}", backups)


def summarize(output: str) -> str:
    """The cause is in the first lines, and an answer of S3 in its element Message. After a wrong password they quote undecrypted bytes."""
    remedy = find_remedy(output)
    if remedy == REMEDIES[WRONG_PASSWORD]:
        return remedy
    start = re.search("HTTP request failed", output) or re.search("ERROR:", output)
    lines = [line.strip() for line in output[start.start() if start else 0:].partition("***")[0].splitlines() if line.strip()]
    details = [found[0] for pattern in ("<Message>(.*?)</Message>", r"x-amz-bucket-region: \S+") if (found := re.findall(pattern, output))]
    cause = " ".join([*lines[:2], *details])
    return cause if remedy is None else f"{remedy} ({cause})"

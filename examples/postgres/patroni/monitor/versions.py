"""Chooses the major version of PostgreSQL, which must be the same on all instances."""
import os
import re
import subprocess
from pathlib import Path

import pgbackrest
from instance import Instance, Obstacle, Refusal
from keys import Keys

INSTALLED = Path("/usr/lib/postgresql")

# The first releases of Patroni and pgBackRest that know each version, by their release notes. The recipe needs Patroni 3 for its failsafe
# mode, pgBackRest 2.39 for its bundles, and PostgreSQL 13 to limit the slots.
FIRST_RELEASES = {
    13: ("3.0.0", "2.39"),
    16: ("3.0.3", "2.46"),
    17: ("3.3.3", "2.53.1"),
    18: ("4.0.7", "2.55"),
    19: ("4.1.6", "2.59.2"),
}


def choose(instance: Instance, keys: Keys) -> str:
    """With VERSION=auto, a new database takes the newest one, and a new standby that of the others."""
    if instance.has_data:
        version = accept((instance.data / "PG_VERSION").read_text().strip())
        keys.put("version", version)
        return version
    if os.environ["VERSION"] != "auto":
        return check_tools(os.environ["VERSION"])
    if keys.get("version") is None:
        keys.swap("version", None, check_tools(find_newest()))
    return check_tools(keys.get("version") or find_newest())


def find_newest() -> str:
    installed = [path.parts[-3] for path in INSTALLED.glob("*/bin/postgres")]
    if not installed:
        raise Obstacle("PostgreSQL is missing: install postgresql")
    return max(installed, key=float)


def check_tools(version: str) -> str:
    """Only an instance without data is checked, so that no database stays down for this after a reboot."""
    known = [releases for major, releases in FIRST_RELEASES.items() if (major,) <= parse(version)]
    if not known:
        raise Refusal(f"the recipe needs PostgreSQL {min(FIRST_RELEASES)} or later, and not {version}: install that, and correct VERSION")
    needs = {"patroni": known[-1][0]} | ({} if pgbackrest.find_lack() else {"pgbackrest": known[-1][1]})
    for program, first in needs.items():
        present = subprocess.check_output([program, "--version" if program == "patroni" else "version"], text=True).split()[-1]
        if parse(present) < parse(first):
            raise Refusal(f"PostgreSQL {version} needs {program} {first} or later, but this machine has {present}: "
                          f"upgrade {program} on each member, or set an earlier VERSION")
    return version


def parse(version: str) -> tuple[int, ...]:
    return tuple(int(number) for number in re.findall(r"\d+", version))


def accept(version: str) -> str:
    wanted = os.environ["VERSION"]
    if wanted not in ("auto", version):
        raise Refusal(f"the data is of PostgreSQL {version}, but VERSION is {wanted}: correct it, or see 'A major upgrade' in the README")
    return version


def find_programs(version: str) -> Path:
    programs = INSTALLED / version / "bin"
    if not (programs / "postgres").exists():
        raise Obstacle(f"{programs} is missing: install postgresql-{version}, or change VERSION")
    return programs


def read_system_id(programs: Path, data: Path) -> str:
    lines = subprocess.check_output([programs / "pg_controldata", data], env={"LC_ALL": "C"}, text=True).splitlines()
    return next(line.split()[-1] for line in lines if line.startswith("Database system identifier:"))

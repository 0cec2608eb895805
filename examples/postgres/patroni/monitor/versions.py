"""Chooses the major version of PostgreSQL, which must be the same on all instances."""
import os
import subprocess
from pathlib import Path

from instance import Instance, Obstacle, Refusal
from keys import Keys

INSTALLED = Path("/usr/lib/postgresql")


def choose(instance: Instance, keys: Keys) -> str:
    """With VERSION=auto, a new database takes the newest one, and a new standby that of the others."""
    if instance.has_data:
        version = accept((instance.data / "PG_VERSION").read_text().strip())
        keys.put("version", version)
        return version
    if os.environ["VERSION"] != "auto":
        return os.environ["VERSION"]
    installed = [path.parts[-3] for path in INSTALLED.glob("*/bin/postgres")]
    if not installed:
        raise Obstacle("PostgreSQL is missing: install postgresql")
    newest = max(installed, key=float)
    keys.swap("version", None, newest)
    return keys.get("version") or newest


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

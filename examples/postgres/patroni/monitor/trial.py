"""Tries the bucket with pgBackRest, for prepare.sh, because restic works with buckets that pgBackRest cannot use."""
import sys
import tempfile
from pathlib import Path

import pgbackrest
from instance import log
from pgbackrest import PgBackRest, PgBackRestError
from retries import persist

PATIENCE_SECONDS = 20


def main() -> int:
    if lack := pgbackrest.find_lack():
        log(f"WARNING: the database will have no recovery to a point in time, because {lack}.")
        return 0
    with tempfile.TemporaryDirectory() as directory:
        config = Path(directory, "pgbackrest.conf")
        pgbackrest.write_config(Path(__file__).parents[1], "trial", config)
        try:
            persist(lambda: PgBackRest(config).list_files("archive"), PATIENCE_SECONDS)
        except PgBackRestError as failure:
            log(f"pgBackRest cannot use the bucket of the secret in BACKUP: {failure}")
            return 1
    log("pgBackRest reaches the bucket.")
    return 0


if __name__ == "__main__":
    sys.exit(main())

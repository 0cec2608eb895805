"""Repeats a call of pgBackRest until the bucket answers, because pgBackRest gives up at once after a status such as 429.

As a program, it is the restore_command of a recovery: retries.py CONFIG ARGUMENT…
"""
import shlex
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from instance import log
from pgbackrest import PgBackRest, PgBackRestError

LONGEST_PAUSE_SECONDS = 60

# archive-get ends with this if the archive does not have the file.
EXIT_MISSING = 1

# This program then ends with a code that no crash of Python has.
EXIT_END_OF_LOG = 3

Result = TypeVar("Result")


def persist(call: Callable[[], Result], patience: float = float("inf")) -> Result:
    deadline = time.monotonic() + patience
    pause = 1
    while True:
        try:
            return call()
        except PgBackRestError as failure:
            if failure.needs_person or failure.code == EXIT_MISSING or time.monotonic() + pause > deadline:
                raise
            log(f"The bucket has failed, so the next attempt comes in {pause} s: {failure}")
        time.sleep(pause)
        pause = min(2 * pause, LONGEST_PAUSE_SECONDS)


def restore_command(config: Path, *options: str) -> str:
    """PostgreSQL takes any error for the end of the log, unless its code is above 125."""
    command = shlex.join([sys.executable, "-B", __file__, str(config), *options, "archive-get"])
    return f"{command} %f %p || exit $(($? == {EXIT_END_OF_LOG} ? 1 : 255))"


def main() -> int:
    try:
        persist(lambda: PgBackRest(Path(sys.argv[1])).run(*sys.argv[2:]))
        return 0
    except PgBackRestError as failure:
        if failure.code == EXIT_MISSING:
            return EXIT_END_OF_LOG
        log(str(failure))
        return 1


if __name__ == "__main__":
    sys.exit(main())

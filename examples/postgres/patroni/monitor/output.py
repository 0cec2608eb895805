"""Passes on the log of Patroni and PostgreSQL, without the line that Patroni repeats every two seconds while all is well."""
import contextlib
import re
from collections.abc import Iterable

from instance import log

OF_PATRONI = re.compile(r"\S+ [\d:]+,\d+ (.*)")
ROUTINE = "INFO: no action."
STREAM_ERROR = re.compile(r"FATAL: +(.*(?:WAL stream|the primary).*)")


class Output:
    def __init__(self) -> None:
        self._last_of_patroni = ""

        # PostgreSQL tells only its log why a standby cannot stream.
        self.stream_error: str | None = None

    def relay(self, lines: Iterable[bytes]) -> None:
        """It outlasts each error, because PostgreSQL would wait for a log that nobody reads."""
        for line in lines:
            text = line.decode(errors="replace").rstrip("\n")
            if error := STREAM_ERROR.search(text):
                self.stream_error = error[1]
            if not self._is_repeated(text):
                with contextlib.suppress(OSError):
                    log(text)

    def _is_repeated(self, text: str) -> bool:
        line = OF_PATRONI.match(text)
        if line is None:
            return False
        last, self._last_of_patroni = self._last_of_patroni, line[1]
        return line[1] == last and last.startswith(ROUTINE)

"""Runs each job of the monitor in a thread of its own, because any of them can hang on a disk or a network."""
import threading
import time
from collections.abc import Callable

from instance import log


def repeat(name: str, seconds: float, step: Callable[[], None]) -> None:
    """An error ends only its step, because the database must not stop for it. It is logged once while it lasts."""

    def run() -> None:
        last_error = None
        while True:
            try:
                step()
                last_error = None
            except Exception as failure:
                error = " ".join(str(failure).split())
                if error != last_error:
                    log(f"{name}: {error}")
                last_error = error
            time.sleep(seconds)

    threading.Thread(target=run, name=name, daemon=True).start()

"""Runs the server and its Sentinel, and ends when one of them does."""
import shutil
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress

import redis

from . import health, joining, log_files, settings
from .instance import ADDRESS, FILLED, GROUP, SERVER, sentinel, server

HANDOVER_SECONDS = 10
USUAL_PRIORITY = 100


def prepare() -> None:
    if not FILLED.exists():
        primary = joining.wait_for_primary()
        settings.record_primary(primary)
        if primary == ADDRESS:
            joining.mark_filled()
    settings.write()
    log_files.mend()


def maintain() -> None:
    """Lets a replica be promoted once it has its first copy, and ends the time of an old password."""
    if not FILLED.exists() and server.info("replication").get("master_link_status") == "up":
        server.config_set("replica-priority", USUAL_PRIORITY)
        joining.mark_filled()
    server.execute_command("ACL", "SETUSER", "default", "resetpass", *settings.list_passwords())


def hand_over() -> None:
    """Spares the clients the time in which Sentinel would wait for the primary. That has waited for its replicas before its end."""
    if sentinel.sentinel_master(GROUP)["ip"] != ADDRESS:
        return
    sentinel.sentinel_failover(GROUP)
    deadline = time.monotonic() + HANDOVER_SECONDS
    while sentinel.sentinel_master(GROUP)["ip"] == ADDRESS and time.monotonic() < deadline:
        time.sleep(0.1)


def main() -> int:
    if shutil.which(SERVER) is None:
        print(f"This machine lacks {SERVER}: install it, or deploy with --set SERVER=valkey-server", file=sys.stderr)
        return 1
    health.serve()
    prepare()
    is_stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: is_stopping.set())
    server_process = subprocess.Popen([SERVER, settings.SERVER_FILE])
    sentinel_process = subprocess.Popen([SERVER, settings.SENTINEL_FILE, "--sentinel"])
    while not is_stopping.wait(1) and server_process.poll() is None and sentinel_process.poll() is None:
        # A server that loads its data answers later. A disk that refuses a write makes the server fail its check.
        with suppress(redis.RedisError, OSError):
            maintain()

    server_process.terminate()
    server_process.wait()

    # Without a replica that could take over, the role stays here.
    with suppress(redis.RedisError):
        hand_over()
    sentinel_process.terminate()
    sentinel_process.wait()
    return 0 if is_stopping.is_set() else 1


sys.exit(main())

"""Writes the files of settings for the server and for Sentinel."""
import os
import re
import time
from pathlib import Path

from .instance import ADDRESS, FILLED, GROUP, PASSWORD, PORT, RUNTIME, SENTINEL_PORT, STATE, UNIT, USER, hash_of, write_whole

SERVER_FILE = RUNTIME / "redis.conf"

# Sentinel records the primary and its votes in this file, so it must outlast a reboot.
SENTINEL_FILE = STATE / "sentinel.conf"
RECORDED = re.compile(r"sentinel (monitor|known-replica|known-sentinel|(config|leader|current)-epoch) .*")
QUORUM = 2

# The hashes of the present password of the clients, and of the one before.
PASSWORDS_FILE = STATE / "passwords"

# The programs get a new password only after the instances, so the old one works for this many seconds.
OLD_PASSWORD_SECONDS = 15 * 60


def list_passwords() -> list[str]:
    """Returns the hashes that a client may log in with now."""
    present = hash_of(os.environ["REDISCLI_AUTH"])
    known = PASSWORDS_FILE.read_text().split() if PASSWORDS_FILE.exists() else []
    if known[:1] != [present]:
        known = [present, *known[:1]]
        write_whole(PASSWORDS_FILE, "\n".join(known))
    is_recent = time.time() - PASSWORDS_FILE.stat().st_mtime < OLD_PASSWORD_SECONDS
    return [f"#{password}" for password in (known if is_recent else known[:1])]


def record_primary(address: str) -> None:
    write_whole(SENTINEL_FILE, f"sentinel monitor {GROUP} {address} {PORT} {QUORUM}\n")


def write() -> None:
    recorded = [line for line in SENTINEL_FILE.read_text().splitlines() if RECORDED.fullmatch(line)]
    monitor = next(line for line in recorded if line.startswith("sentinel monitor "))
    write_for_server(primary=monitor.split()[3])
    write_whole(SENTINEL_FILE, "\n".join([
        f"bind {ADDRESS}",
        f"port {SENTINEL_PORT}",
        f"requirepass {PASSWORD}",
        # The successor of a dead machine takes its ID. Otherwise the others would count both, and need more votes.
        f"sentinel myid {hash_of(UNIT)[:40]}",
        f"sentinel announce-ip {ADDRESS}",
        *recorded,
        f"sentinel auth-user {GROUP} {USER}",
        f"sentinel auth-pass {GROUP} {PASSWORD}",
        Path("sentinel.conf").read_text(),
    ]))


def write_for_server(primary: str) -> None:
    SERVER_FILE.write_text("\n".join([
        Path("redis.conf").read_text(),
        f"bind {ADDRESS}",
        f"port {PORT}",
        f"unixsocket {RUNTIME}/socket",
        f"dir {STATE}",
        f"user default on {' '.join(list_passwords())} ~* &* +@all -@admin +client|list",
        f"user {USER} on #{hash_of(PASSWORD)} ~* &* +@all",
        f"masteruser {USER}",
        f"masterauth {PASSWORD}",
        f"replica-announce-ip {ADDRESS}",
        "" if primary == ADDRESS else f"replicaof {primary} {PORT}",
        # Sentinel never promotes a replica with this priority.
        "" if FILLED.exists() else "replica-priority 0",
        "",
    ]))

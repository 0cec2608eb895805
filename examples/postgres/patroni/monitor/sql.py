"""Asks PostgreSQL as the superuser."""
import os
import threading
from contextlib import closing
from typing import Any

import psycopg2

from instance import Instance

Row = tuple[Any, ...]


class LocalDatabase:
    """Keeps one connection open, so that the monitor still gets answers when the clients have taken all others."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._lock = threading.Lock()
        self._connection: Any = None

    def query(self, statement: str) -> list[Row]:
        with self._lock:
            if self._connection is None or self._connection.closed:
                self._connection = connect_locally(str(self._instance.runtime), self._instance.port)

                # A commit that waits for the monitor can hold the lock of a catalog.
                fetch(self._connection, "SET lock_timeout = '3s'")
            return fetch(self._connection, statement)

    def find_role(self) -> str | None:
        """Returns primary, streaming or standby, or None while PostgreSQL takes no connections."""
        try:
            [(is_standby, receiver)] = self.query("SELECT pg_is_in_recovery(), (SELECT status FROM pg_stat_wal_receiver)")
        except psycopg2.Error:
            return None
        if not is_standby:
            return "primary"
        return "streaming" if receiver == "streaming" else "standby"


def connect_locally(directory: str, port: int) -> Any:
    connection = psycopg2.connect(host=directory, port=port, dbname="postgres", user="postgres", application_name="monitor")
    connection.autocommit = True
    return connection


def query_peer(url: str, statement: str, *values: str) -> list[Row]:
    password = os.environ["PATRONI_SUPERUSER_PASSWORD"]
    with closing(psycopg2.connect(url, user="postgres", password=password, connect_timeout=3, tcp_user_timeout=3000)) as connection:
        return fetch(connection, statement, *values)


def fetch(connection: Any, statement: str, *values: str) -> list[Row]:
    with connection.cursor() as cursor:
        cursor.execute(statement, values or None)
        return [] if cursor.description is None else list(cursor.fetchall())

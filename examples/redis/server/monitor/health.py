"""Answers the checks of fleet, and the question of the first instance."""
import socket
import threading
from collections.abc import Callable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import redis

from .instance import ADDRESS, API_PORT, FILLED, GROUP, sentinel, server


def is_primary() -> bool:
    """A primary that returns after a failover has no replica, and neither has one that is cut off."""
    replication = server.info("replication")
    takes_writes = replication["role"] == "master" and replication["min_slaves_good_slaves"] > 0
    return bool(takes_writes and sentinel.sentinel_master(GROUP)["ip"] == ADDRESS)


def is_healthy() -> bool:
    """An operation waits for this before it stops the next instance, so this one must be ready for a failover."""
    server.ping()
    group = sentinel.sentinel_master(GROUP)
    knows_others = group["num-other-sentinels"] > 0 and group["num-slaves"] > 0
    follows_primary = server.info("replication").get("master_link_status") == "up" and FILLED.exists()
    return bool(knows_others and (follows_primary or is_primary()))


CHECKS: dict[str, Callable[[], bool]] = {"/primary": is_primary, "/health": is_healthy, "/empty": lambda: not FILLED.exists()}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        try:
            passes = self.path in CHECKS and CHECKS[self.path]()
        except redis.RedisError:
            passes = False
        self.send_response_only(HTTPStatus.OK if passes else HTTPStatus.SERVICE_UNAVAILABLE)
        self.end_headers()


class Server(ThreadingHTTPServer):
    address_family = socket.AF_INET6 if ":" in ADDRESS else socket.AF_INET

    def server_bind(self) -> None:
        """The base class would ask DNS for its own name, which can take a long time."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)


def serve() -> None:
    threading.Thread(target=Server((ADDRESS, API_PORT), Handler).serve_forever, daemon=True).start()

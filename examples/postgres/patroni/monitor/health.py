"""Answers the Check= of db@.service. It only reports, so it neither restarts a standby nor keeps it from a promotion."""
import contextlib
import threading
import urllib.error
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from instance import Instance, Obstacle, log
from keys import direct
from output import Output
from probes import Probe
from sql import LocalDatabase


def find_trouble(instance: Instance, database: LocalDatabase, disk: Probe, postmaster: Probe, output: Output) -> str | None:
    if trouble := postmaster.find_trouble():
        return trouble
    role = database.find_role()
    if role is None:
        return "PostgreSQL takes no connections"
    if role == "standby":
        reason = f", and PostgreSQL's last error was: {output.stream_error}" if output.stream_error else ""
        return f"this standby does not stream from a primary{reason}"

    # A primary with a bad disk keeps its clients while it has the role, because it can still answer reads.
    if role == "streaming" and (trouble := disk.find_trouble()):
        return trouble
    try:
        direct.open(f"http://{instance.api_address}/read-only?lag=1MB", timeout=4).close()
    except urllib.error.HTTPError:
        return "this standby has not caught up" if role == "streaming" else "Patroni does not have the role of the primary"
    except (OSError, HTTPException):
        return "Patroni does not answer"
    return None


def serve(instance: Instance, database: LocalDatabase, disk: Probe, postmaster: Probe, output: Output) -> None:
    """Patroni has the same port on the machine's address, so the check needs no port of its own, and no other host reaches it."""
    turn = threading.Lock()
    last_answer = ""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            nonlocal last_answer

            # A question that hangs must not collect a thread for each later one.
            if not turn.acquire(timeout=10):
                return
            try:
                trouble = find_trouble(instance, database, disk, postmaster, output)
                answer = "Healthy." if trouble is None else f"Not healthy: {trouble}."
                if answer != last_answer:
                    log(answer)
                last_answer = answer
            finally:
                turn.release()
            with contextlib.suppress(ConnectionError):
                self.send_response_only(200 if trouble is None else 503)
                self.end_headers()
                self.wfile.write(f"{answer}\n".encode())

    port = int(instance.api_address.rpartition(":")[2])
    try:
        server = ThreadingHTTPServer(("127.0.0.1", port), Handler)
    except OSError as failure:
        raise Obstacle(f"the check cannot listen on 127.0.0.1:{port}: {failure.strerror}: choose another API_PORT") from failure
    threading.Thread(target=server.serve_forever, name="check", daemon=True).start()

"""A real PostgreSQL on a socket, and a real bucket on loopback that fails on demand. PostgreSQL needs a user other than root."""
import http.client
import os
import socket
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin/postgres"), key=lambda path: int(path.parts[-3])).parent
PORT = 5433


def run(*command, **options):
    result = subprocess.run(command, capture_output=True, timeout=120, **options)
    assert result.returncode == 0, f"{command}: {result.stderr.decode(errors='replace')}"
    return result.stdout


class Postgres:
    def __init__(self, data, sockets):
        self.data = data
        self.variables = {"PGHOST": str(sockets), "PGPORT": str(PORT), "PGUSER": "postgres"}

    def create(self, settings=""):
        run(PROGRAMS / "initdb", "--no-sync", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--locale=C.UTF-8", self.data)
        with (self.data / "postgresql.conf").open("a") as file:
            file.write(f"fsync = off\nlisten_addresses = ''\nport = {PORT}\n{settings}\n")
        return self

    def __enter__(self):
        run(PROGRAMS / "pg_ctl", "start", "-D", self.data, "-l", self.data / "log", "-o", f"-k {self.variables['PGHOST']}")
        return self

    def __exit__(self, *_):
        run(PROGRAMS / "pg_ctl", "stop", "-D", self.data)

    def run(self, program, *arguments, **options):
        return run(PROGRAMS / program, *arguments, env=os.environ | self.variables, **options)

    def sql(self, text, database="postgres", user="postgres"):
        return self.run("psql", "-qAtX", "-v", "ON_ERROR_STOP=on", database, user, input=text.encode()).decode().strip()


class Bucket:
    """rclone's S3 behind a front with HTTPS. fault gets the number of each request, and returns None, a status, "reset" or "cut"."""

    def __init__(self, directory):
        self._directory = directory
        self.fault = lambda number: None
        self.requests = 0

    def __enter__(self):
        key, certificate, store = self._directory / "key.pem", self._directory / "certificate.pem", self._directory / "store"
        (store / "backups").mkdir(parents=True)
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
            "-keyout", key, "-out", certificate)
        address = self._directory / "s3.sock"
        self._store = subprocess.Popen(["rclone", "serve", "s3", "--addr", f"unix://{address}", store], stderr=subprocess.DEVNULL)
        while not address.exists() and self._store.poll() is None:
            time.sleep(0.05)

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self._front = ThreadingHTTPServer(("127.0.0.1", 0), Front)
        self._front.socket = context.wrap_socket(self._front.socket, server_side=True)
        self._front.bucket, self._front.store = self, str(address)
        self._front.handle_error = lambda *_: None
        threading.Thread(target=self._front.serve_forever, daemon=True).start()
        self.variables = {
            "RESTIC_REPOSITORY": f"s3:https://localhost:{self._front.server_port}/backups", "RESTIC_CACERT": str(certificate),
            "RESTIC_PASSWORD": "text", "AWS_ACCESS_KEY_ID": "ann", "AWS_SECRET_ACCESS_KEY": "s3cret",
        }
        return self

    def __exit__(self, *_):
        self._front.shutdown()
        self._front.server_close()
        self._store.terminate()
        self._store.wait()


class Front(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.bucket.requests += 1
        fault = self.server.bucket.fault(self.server.bucket.requests)
        self.close_connection = fault in ("reset", "cut")
        if isinstance(fault, int):
            self.answer(fault, [("Content-Length", "0")], b"")
        elif fault != "reset":
            store = http.client.HTTPConnection("localhost")
            with socket.socket(socket.AF_UNIX) as store.sock:
                store.sock.connect(self.server.store)
                store.request(self.command, self.path, body, dict(self.headers))
                response = store.getresponse()
                body = response.read()
            headers = [header for header in response.getheaders() if header[0] not in ("Transfer-Encoding", "Content-Length")]
            headers.append(("Content-Length", response.getheader("Content-Length", len(body))))
            self.answer(response.status, headers, body[:len(body) // 2] if fault == "cut" else body)

    def answer(self, status, headers, body):
        self.send_response_only(status)
        for header in headers:
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

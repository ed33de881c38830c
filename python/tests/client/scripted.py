"""Servers on loopback that play queens from a script, for faults that a real cluster does not produce on demand."""

import json
import socket
import threading
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

from antfarm.client import Client

DROP = "close the connection without a response"
HANG = "never respond again"


def ok(body, **headers):
    encoded = body if isinstance(body, bytes) else json.dumps(body).encode()
    return 200, encoded, {name.replace("_", "-").title(): value for name, value in headers.items()}


def problem(status, kind, detail="scripted"):
    return status, json.dumps({"type": f"urn:antfarm:problem:{kind}", "detail": detail}).encode(), {}


class Queen(ThreadingHTTPServer):
    """Sends the replies of its script in order, and repeats the last. Probes and positions are not scripted."""

    def __init__(self, script, position):
        super().__init__(("127.0.0.1", 0), Handler)
        self.script, self.position, self.requests = list(script), position, []
        self.address = f"127.0.0.1:{self.server_port}"
        self.hangs, self.stopped = False, threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.02,)).start()

    def __exit__(self, *exception):
        self.stopped.set()
        self.shutdown()
        self.server_close()

    def reply(self, request):
        if self.hangs:
            return HANG
        if request.path.endswith(("/healthz", "/v1/cluster/position")):
            return ok({"position": self.position})
        self.requests.append(request)
        return self.script.pop(0) if len(self.script) > 1 else self.script[0]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def respond(self):
        body, key = self.rfile.read(int(self.headers.get("Content-Length", 0))), self.headers["Idempotency-Key"]
        request = SimpleNamespace(method=self.command, path=self.path, body=body, key=key, peer=self.client_address)
        request.media_type = self.headers["Content-Type"]
        reply = self.server.reply(request)
        if reply == HANG:
            self.server.hangs = True
            self.server.stopped.wait()
        if reply in (DROP, HANG):
            self.close_connection = True
            return
        status, body, headers = reply
        self.send_response_only(status)
        for name, value in ({"Content-Length": len(body), "Antfarm-Index": 1} | headers).items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_DELETE = respond

    def handle(self):
        with suppress(ConnectionError):
            super().handle()


@contextmanager
def queens(*scripts, position="7", timeout=60):
    """Yields a client, and a queen for each script. Without `position`, they are below feature level 3."""
    with ExitStack() as stack:
        servers = [stack.enter_context(Queen(script, position)) for script in scripts]
        yield stack.enter_context(Client([server.address for server in servers], timeout=timeout)), *servers


@contextmanager
def closed_port():
    """Yields an address that refuses connections, and that no other process can take."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"

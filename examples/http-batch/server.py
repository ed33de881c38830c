"""Usage: server.py [PORT]

A small order API on loopback. It prints the alerts that it receives.
"""

import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

TOKEN = Path(__file__).with_name("demo-token").read_text().strip()
ORDERS = {f"/orders/{order}": {"order": order, "total": 10 * order} for order in range(1, 100)}


class Api(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.headers["Authorization"] != f"Bearer {TOKEN}":
            self.reply(401, {"error": "invalid token"})
        elif self.path in ORDERS:
            self.reply(200, ORDERS[self.path])
        else:
            # Some APIs repeat the credentials in their errors. Antfarm masks them.
            self.reply(404, {"error": f"no such order for token {TOKEN}"})

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        print("alert:", body.decode(), flush=True)
        self.reply(200, {})

    def reply(self, status, value):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())


server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1]) if sys.argv[1:] else 8642), Api)
print(f"listening on http://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()

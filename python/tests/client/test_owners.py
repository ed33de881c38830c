"""What a pipeline's owner gets from a real cluster: signed notifications, the health of schedules, and logs."""

import json
import queue
import re
import subprocess
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest
from clusters import PATIENCE_SECONDS
from standardwebhooks import Webhook, WebhookVerificationError

from antfarm.local import dev, find_binary

GRAPH = """# comments stay
id: sales
params: {shop: north}
deadline: 1h
on_failure: continue
nodes:
  load:
    for_each: [mon, tue]
    args: {DAY: {$item: ""}}
    run: 'echo "no rows on $DAY" >&2; test $DAY = mon'
    retries: 0
"""


@contextmanager
def receiver():
    requests = queue.Queue()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            requests.put((self.rfile.read(int(self.headers["content-length"])), dict(self.headers)))
            self.send_response(204)
            self.end_headers()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/private-path", requests
        server.shutdown()


def run(cluster, *arguments, text=""):
    command = [find_binary(), *arguments, "--server", cluster.env["ANTFARM_SERVER"], f"--timeout={PATIENCE_SECONDS}s"]
    return subprocess.run(command, input=text, capture_output=True, text=True, check=False)


def test_an_owner_learns_of_a_failed_graph_and_of_a_schedule_that_fails_and_recovers():
    with receiver() as (url, requests), dev(queens=1, foragers=1, args=["--notify", url], default=False) as cluster:
        server = cluster.client.servers[0]
        secret = re.search(r"whsec_[^\"]+", (cluster.dir / "queen-1/queen.toml").read_text())[0]
        seen = []

        def event(kind):
            while not any(message["type"] == kind for message in seen):
                body, headers = requests.get(timeout=PATIENCE_SECONDS)
                seen.append(Webhook(secret).verify(body, headers))
                with pytest.raises(WebhookVerificationError):
                    Webhook(secret).verify(body + b" ", headers)
            return next(message["data"] for message in seen if message["type"] == kind)

        assert "accepted" in run(cluster, "notify", "test").stdout
        assert event("test")["link"] == f"{server}/"

        assert run(cluster, "submit", "-", "--wait", text=GRAPH).returncode == 1
        failure = event("graph.failed")
        assert (failure["graph"], failure["node"]) == ("sales", "load[1]")
        assert failure["cause"].endswith("no rows on tue")
        assert run(cluster, "graph", "logs", "sales").stdout == "load[0] | no rows on mon\nload[1] | no rows on tue\n"
        assert "sales" in run(cluster, "graph", "list", "--search", "ALE").stdout
        assert "sales" not in run(cluster, "graph", "list", "--search", "backup").stdout
        with httpx.Client(base_url=server, trust_env=False, timeout=PATIENCE_SECONDS) as http:
            assert http.get("/v1/graphs/sales/document").json() == {"document": GRAPH, "revision": 1}
            assert http.get("/v1/graphs/sales").json()["troubles"][0]["item"] == '"tue"'
            assert "private-path" not in http.get("/v1/cluster/diagnostics").text

        for command, kind, status in [("false", "schedule.failing", "failing"), ("true", "schedule.recovered", "ok")]:
            graph = {"nodes": {"a": {"run": command, "retries": 0}}}
            schedule = {"id": "night", "cron": "0 0 29 2 *", "expect_within": "26h", "graph": graph}
            assert run(cluster, "schedule", "apply", "-", text=json.dumps(schedule)).returncode == 0
            run(cluster, "schedule", "trigger", "night")
            assert event(kind)["schedule"] == "night"
            shown = json.loads(run(cluster, "schedule", "show", "night", "--json").stdout)
            assert (shown["health"]["status"], shown["expect_within"]) == (status, "26h")
            assert ("night" in run(cluster, "schedule", "list", "--state=unhealthy").stdout) == (status != "ok")

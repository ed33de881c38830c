"""What a pipeline's owner gets from a real cluster: signed notifications, the health of schedules, and logs."""

import json
import os
import queue
import re
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest
from clusters import PATIENCE_SECONDS, kill_leader, leader_pid, wait_until
from standardwebhooks import Webhook, WebhookVerificationError

from antfarm.errors import NotFoundError, WaitTimeoutError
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
def receiver(is_down=None, refused=None):
    requests = queue.Queue()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            accepts = not (is_down and is_down.is_set())
            body = self.rfile.read(length := int(self.headers["content-length"]))
            if len(body) == length:  # otherwise its sender was killed
                (requests if accepts else refused).put((body, dict(self.headers)))
            self.send_response(204 if accepts else 503)
            self.end_headers()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/private-path", requests
        server.shutdown()


def run(cluster, *arguments, text=""):
    command = [find_binary(), *arguments, "--server", cluster.env["ANTFARM_SERVER"], f"--timeout={PATIENCE_SECONDS}s"]
    return subprocess.run(command, input=text, capture_output=True, text=True, check=False)


def test_graph_logs_counts_the_silent_instances_and_says_if_no_instance_is_selected():
    nodes = {"loud": {"run": "echo hello >&2"}, "silent": {"run": "true", "array": {"count": 3}}}
    with dev(queens=1, foragers=1, default=False) as cluster:
        assert run(cluster, "submit", "-", "--wait", text=json.dumps({"id": "g", "nodes": nodes})).returncode == 0
        logs = run(cluster, "graph", "logs", "g")
        assert logs.stdout == "loud | hello\n"
        assert logs.stderr == "no log for 3 instances: nothing was written, or the log was removed\n"
        failed = run(cluster, "graph", "logs", "g", "--state=failed")
        assert failed.stdout == ""
        hint = "no instance with an attempt has failed; `antfarm graph show g --nodes` shows their states\n"
        assert failed.stderr == hint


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


def test_an_alarm_during_a_drill_says_so():
    with receiver() as (url, requests), dev(foragers=1, args=["--notify", url], default=False) as cluster:
        start_or_renew = partial(cluster.client.request, "PUT", "/v1/drills/drill-0000000000000007", body={"plan": "x"})

        def alarms_that_mention_the_drill():
            start_or_renew()
            messages = [json.loads(requests.get()[0]) for _ in range(requests.qsize())]
            return [message for message in messages if "a drill is running" in message["data"]["text"]]

        start_or_renew()
        os.kill(paused := leader_pid(cluster), signal.SIGSTOP)
        try:
            assert wait_until(alarms_that_mention_the_drill)[0]["type"] == "alarm.raised"
        finally:
            os.kill(paused, signal.SIGCONT)


def test_a_wait_for_a_queued_run_ends_with_its_graph(tmp_path):
    with dev(queens=1, foragers=1, default=False) as cluster, ThreadPoolExecutor() as pool:
        graph = {"nodes": {"a": {"run": f"until test -e {tmp_path}/go; do sleep 0.05; done"}}}
        cluster.client.apply_schedule("a-manual", {"cron": "0 0 29 2 *", "graph": graph})
        _, queued = (cluster.client.trigger_schedule("a-manual")["graph"] for _ in range(2))
        assert cluster.client.schedule("a-manual")["queue"] == [queued]
        with pytest.raises(WaitTimeoutError, match="still queued"):
            cluster.client.wait(queued, timeout=0.1)
        with pytest.raises(NotFoundError):
            cluster.client.wait("a-manual-20200101T000000Z")
        command = [find_binary(), "graph", "wait", queued, "--server", cluster.env["ANTFARM_SERVER"]]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as waiting:
            waited = pool.submit(cluster.client.wait, queued, timeout=PATIENCE_SECONDS)
            first_line = waiting.stderr.readline()
            (tmp_path / "go").touch()
            assert "is queued" in first_line
            assert waiting.wait(PATIENCE_SECONDS) == 0
        assert waited.result()["state"] == "succeeded"


def test_each_scheduled_failure_is_reported_through_leader_kills_and_an_outage_of_the_receiver():
    """`.ci/long notifications` runs it with 20 kills."""
    kills = int(os.environ.get("ANTFARM_TEST_KILLS", "2"))
    failures_per_kill = min(kills, 10)
    is_down, refused = threading.Event(), queue.Queue()
    with receiver(is_down, refused) as (url, requests), dev(args=["--notify", url], default=False) as cluster:
        client = cluster.client
        webhook = Webhook(re.search(r"whsec_[^\"]+", (cluster.dir / "queen-1/queen.toml").read_text())[0])
        graph = {"nodes": {"a": {"run": "false", "retries": 0}}}
        client.apply_schedule("night", {"every": "1s", "overlap": "allow", "catch_up": "all", "graph": graph})
        for kill in range(kills):
            if kill == kills // 4:
                is_down.set()
            runs = (kill + 1) * failures_per_kill
            wait_until(lambda runs=runs: client.schedule("night")["totals"]["started"] >= runs)
            if kill == kills // 2:
                refused.get(timeout=PATIENCE_SECONDS)
                is_down.clear()
            kill_leader(cluster)
        client.pause_schedule("night")
        wait_until(lambda: client.schedule("night")["running"] == 0)
        failed = {graph["id"] for graph in client.graphs(state="failed")}
        assert len(failed) == client.schedule("night")["totals"]["started"] >= kills * failures_per_kill

        ids, messages = {}, 0
        while not failed <= ids.keys():
            body, headers = requests.get(timeout=PATIENCE_SECONDS)
            message = webhook.verify(body, headers)
            alone = {**message["data"], "type": message["type"], "id": headers["webhook-id"]}
            for event in message["data"].get("events", [alone]):
                if event["type"] == "graph.failed":
                    assert ids.setdefault(event["graph"], event["id"]) == event["id"]
            messages += 1
        assert len(set(ids.values())) == len(failed)
        print(f"{len(failed)} failures in {messages} messages, through {kills} leader kills")

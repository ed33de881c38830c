"""What a release saved still runs. The files include that release's worker, so this also holds the worker protocol."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from clusters import PATIENCE_SECONDS, pids_with, wait_until

FIXTURES = Path(__file__).parents[3] / "tests/fixtures"


@pytest.fixture(params=["as saved by 0.2.0", "saved again by this version"])
def saved(request, tmp_path):
    shutil.unpack_archive(FIXTURES / "0.2.0/python/saved.tar.xz", tmp_path)
    if "again" in request.param:
        subprocess.run([sys.executable, "released.py"], cwd=tmp_path, check=True, timeout=PATIENCE_SECONDS)
    return tmp_path


def antfarm(*arguments):
    command = [os.environ.get("ANTFARM_BIN", "antfarm"), "--json", *arguments]
    return json.loads(subprocess.check_output(command, timeout=PATIENCE_SECONDS))


def test_a_saved_graph_runs_and_the_forager_follows_each_reply_of_its_worker(saved, client, name):
    antfarm("submit", "--id", name, "--param", "separator=+", saved / "graph.yaml")
    assert client.wait(name, timeout=PATIENCE_SECONDS)["state"] == "succeeded"
    assert client.result(name, "join") == "leaves+queens"
    assert "".join(client.follow_log(name, "join")) == "joining 2\n"

    last = client.attempts(name, "temporary[0]")[-1]
    seen = client.result(name, "temporary[0]")
    assert seen.pop("idempotency_key").startswith(name)
    assert seen == {"graph": name, "node": "temporary", "item_index": 0, "number": 2, "fence": last["fence"]}

    [failure] = [attempt for attempt in client.attempts(name, "permanent") if attempt["state"] == "failed"]
    assert "never" in failure["message"]
    assert client.result(name, "retire") not in pids_with("_start.py")


def test_a_saved_schedule_runs(saved, client, name):
    file = saved / "schedule.yaml"
    file.write_text(file.read_text().replace("saved-schedule", name))
    antfarm("schedule", "apply", file)
    client.trigger_schedule(name)
    run = wait_until(lambda: (last := client.schedule(name).get("last")) and last.get("finished_at") and last)
    client.delete_schedule(name)
    assert client.result(run["graph"], "report") == f"sales of {run['time'][:10]}"

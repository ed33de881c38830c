"""`antfarm.dev()`."""

import subprocess
import sys
from pathlib import Path

import pytest
from clusters import pids_with, wait_until

from antfarm import errors, local
from antfarm.client import Client
from antfarm.local import dev, find_binary

CALLER = """
import os, sys
from antfarm.local import dev

with dev(queens=1, foragers=1) as cluster:
    cluster.client.submit({"id": "g", "nodes": {"a": {"run": "echo $$; exec sleep 600"}}})
    pid = next(cluster.client.follow_log("g", "a"))
    if os.fork():  # the fork inherits the supervisor's pipe, and outlives its parent
        print(pid.strip(), cluster.dir, flush=True)
    sys.stdin.read()
    os._exit(0)
"""


def test_tasks_get_the_interpreter_of_the_caller(client, name):
    client.submit({"id": name, "nodes": {"a": {"run": "python3 -c 'import sys; print(sys.prefix)'"}}})
    client.wait(name)
    assert client.log(name, "a").strip() == sys.prefix


def test_the_health_lists_every_queen(client):
    queens = [member["id"] for member in client.overview()["members"]]
    wait_until(lambda: [member["id"] for member in client.health()["members"]] == queens)


def test_an_error_in_the_block_stops_the_cluster_and_its_tasks():
    with pytest.raises(KeyError), dev(queens=1, foragers=1) as cluster:
        cluster.client.submit({"id": "g", "nodes": {"a": {"run": "echo $$; exec sleep 600"}}})
        task = int(next(cluster.client.follow_log("g", "a")))
        raise KeyError
    wait_until(lambda: task not in pids_with("sleep") and not pids_with(cluster.dir))
    assert not cluster.dir.parent.exists()
    with pytest.raises(errors.ConfigurationError, match="closed"):
        cluster.client.overview()


def test_a_killed_caller_leaves_nothing_behind():
    with subprocess.Popen([sys.executable, "-c", CALLER], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as caller:
        task, directory = caller.stdout.readline().decode().strip().split(" ", 1)
        assert int(task) in pids_with("sleep") and pids_with(directory)
        caller.kill()
        wait_until(lambda: int(task) not in pids_with("sleep") and not pids_with(directory))
        assert not Path(directory).parent.exists()


def test_the_innermost_cluster_is_the_default_and_a_directory_keeps_its_graphs(tmp_path):
    kept = tmp_path / "it's kept"
    with dev(queens=1, foragers=0) as outer:
        with dev(queens=1, foragers=0, dir=kept, secure=True):
            Client().submit({"id": "g", "nodes": {"a": {"tool": "echo"}}})
        assert Client().servers == outer.client.servers and list(Client().graphs()) == []
    with dev(queens=1, foragers=1, dir=kept):
        assert Client().wait("g")["state"] == "succeeded"


def test_a_port_that_was_just_taken_is_replaced(cluster, monkeypatch):
    taken, free = [int(cluster.client.servers[0].rpartition(":")[2]) - 1], local._free_base_port
    monkeypatch.setattr(local, "_free_base_port", lambda queens: taken.pop() if taken else free(queens))
    with dev(queens=1, foragers=0) as other:
        assert other.dashboard != cluster.dashboard


def test_a_failed_start_shows_the_output():
    with pytest.raises(errors.DevClusterError, match="--nonsense"), dev(args=["--nonsense"]):
        pass


def test_the_binary_is_named_or_on_the_path(tmp_path, monkeypatch):
    binary = find_binary()
    monkeypatch.setattr(local.metadata, "files", lambda name: [])
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("ANTFARM_BIN", str(tmp_path))
    with pytest.raises(errors.DevClusterError, match="not an executable file"):
        find_binary()
    monkeypatch.delenv("ANTFARM_BIN")
    with pytest.raises(errors.DevClusterError, match="install the Linux wheel"):
        find_binary()
    (tmp_path / "antfarm").symlink_to(binary)
    assert find_binary() == tmp_path / "antfarm"

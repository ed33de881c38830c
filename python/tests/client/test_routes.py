"""The client's methods on a real cluster."""

import datetime
import io
import itertools
import os
import pickle
import re
import subprocess
import sys
import tarfile
from contextlib import suppress

import pytest
from clusters import wait_until
from generate_views import ROOT

from antfarm import errors
from antfarm.client import Client, _session

ECHO = {"nodes": {"a": {"tool": "echo", "args": "hello"}}}
APPROVAL = {"nodes": {"a": {"approval": {"prompt": "Continue?"}}}}


def test_the_example_in_the_manual_runs(tmp_path):
    example = re.search("```python\n(.*?)```", (ROOT / "docs/python-client.md").read_text("utf-8"), re.DOTALL)[1]
    assert subprocess.check_output([sys.executable, "-c", example], cwd=tmp_path, text=True) == "1\n2\n3\nsucceeded\n"
    assert (tmp_path / "out/rows.txt").read_text() == "1\n2\n3\n"


def test_yaml_with_parameters_runs_once_per_id(client, name):
    text = "{params: {s: x, n: 1, b: false}, nodes: {a: {tool: echo, args: [{$param: s}, {$param: n}, {$param: b}]}}}"
    params = {"s": "a&b=c +%é#", "n": 7, "b": True}
    first = client.submit(text, id=name, params=params)
    assert client.wait(name)["state"] == "succeeded"
    assert client.result(name, "a") == list(params.values())
    assert client.submit(text, id=name, params=params)["number"] == first["number"]
    with pytest.raises(errors.ConflictError):
        client.submit(ECHO, id=name)
    assert [graph["id"] for graph in Client().graphs(search=name)] == [name]
    client.delete_graph(name)
    assert list(client.graphs(search=name)) == []


def test_the_graphs_of_a_batch_share_its_files(client, name):
    graphs = [{"id": name + n, "files": [n], "nodes": {"a": {"run": f"cat {n}", "output": "json"}}} for n in "ab"]
    for created in (2, 0):
        assert client.submit_batch(iter(graphs), files={"a": b"1", "b": b"2"})["created"] == created
    assert [client.wait(graph["id"])["state"] for graph in graphs] == ["succeeded"] * 2
    assert [client.result(graph["id"], "a") for graph in graphs] == [1, 2]
    with pytest.raises(TypeError, match="a list of graph documents"):
        client.submit_batch(graphs[0])


def test_an_invalid_graph_lists_its_errors(client, name):
    with pytest.raises(errors.InvalidError, match="absent") as raised:
        client.submit({"id": name, "nodes": {"a": {"tool": "echo", "after": ["absent"]}}})
    copy = pickle.loads(pickle.dumps(raised.value))
    assert (copy.status, copy.kind, len(copy.faults)) == (422, "invalid", 1)


def test_a_name_cannot_select_another_route(client):
    with pytest.raises(errors.ApiError):
        client.graph("../tools?limit=1")
    for name in ("", "..", None):
        with pytest.raises(ValueError, match="not a valid name"):
            client.graph(name)


def test_lists_continue_over_pages(client, name, monkeypatch):
    monkeypatch.setattr(_session, "PAGE_ITEMS", 3)
    client.submit({"id": name, "nodes": {f"n{i}": {"tool": "echo", "args": i} for i in range(10)}})
    client.wait(name)
    assert [one["result"] for one in client.results(name)] == list(range(10))
    assert len(list(client.nodes(name, state="succeeded"))) == 10


def test_a_rejected_graph_is_retried_and_approved(client, name):
    client.submit(APPROVAL, id=name)
    assert wait_until(lambda: list(client.pending(name, kind="approval")))[0]["prompt"] == "Continue?"
    client.reject(name, "a", by="ada", why="not yet")
    assert client.wait(name)["state"] == "failed"
    assert client.retry(name)["run"] == 2
    client.approve(name, "a", {"replicas": 3}, run=2)
    assert client.wait(name)["state"] == "succeeded"
    assert client.result(name, "a") == {"replicas": 3}


def test_an_unknown_outcome_is_decided(client, name):
    client.submit({"id": name, "nodes": {"a": {"run": "kill -9 $$", "effects": "irrevocable"}}})
    [pending] = wait_until(lambda: list(client.pending(name, kind="decision")))
    client.decide(name, "a", "succeed", fence=pending["fence"])
    assert (client.wait(name)["state"], client.result(name, "a")) == ("succeeded", None)


@pytest.mark.parametrize("progress", [None, lambda report: None])
def test_a_wait_that_times_out_leaves_the_graph_running(client, name, progress):
    client.submit(APPROVAL, id=name)
    with pytest.raises(errors.WaitTimeoutError, match=name):
        client.wait(name, timeout=0.1, progress=progress)
    states = [change(name)["state"] for change in (client.pause, client.resume, client.cancel)]
    assert states == ["paused", "running", "cancelled"]
    assert client.wait(name, timeout=0, progress=progress)["state"] == "cancelled"


def test_events_start_at_the_call_and_resume_from_an_index(client, name):
    events = client.events(name)
    client.submit(ECHO, id=name)
    client.wait(name)
    seen = list(itertools.takewhile(lambda event: not event.get("finished"), events))
    assert (seen[0]["type"], seen[0]["state"]) == ("graph", "running")
    assert list(itertools.islice(client.events(name, since=seen[0]["index"] - 1), len(seen))) == seen


def test_a_followed_log_continues_with_the_next_attempt(client, name, tmp_path):
    script = 'echo "try $ANTFARM_ATTEMPT"; until [ -e "$GO" ]; do sleep 0.1; done; [ "$ANTFARM_ATTEMPT" = 2 ]'
    client.submit({"id": name, "nodes": {"a": {"run": script, "retries": 1, "args": {"GO": str(tmp_path / "go")}}}})
    pieces = client.follow_log(name, "a")
    first = next(pieces)
    (tmp_path / "go").touch()
    assert first + "".join(pieces) == "try 1\ntry 2\n"
    assert client.log(name, "a") == "try 2\n"


def test_files_travel_to_a_node_and_back(client, name, tmp_path):
    source, large, odd = tmp_path / "source", os.urandom(1_200_000), "é &?#" + "x" * 120
    (source / "empty").mkdir(parents=True)
    (source / "copy.sh").write_text("#!/bin/sh\ncp -a lib out\n")
    (source / "copy.sh").chmod(0o700)
    (source / "link").symlink_to("copy.sh")
    document = {"id": name, "files": ["lib"], "nodes": {"a": {"run": "lib/link", "outputs": ["out"]}}}
    client.submit(document, files={"lib": source, "lib/large": large, f"lib/{odd}": b"odd"})
    assert client.wait(name)["state"] == "succeeded"

    out = tmp_path / "all/out"
    assert set(client.download(name, "a", out.parent)) == {out / "copy.sh", out / "large", out / odd}
    assert (out / "large").read_bytes() == large
    assert os.readlink(out / "link") == "copy.sh" and os.access(out / "copy.sh", os.X_OK) and (out / "empty").is_dir()
    [one] = client.download(name, "a", tmp_path / "one", paths=[f"out/{odd}"])
    assert one.read_bytes() == client.read_file(name, "a", f"out/{odd}") == b"odd"
    with pytest.raises(errors.DownloadError, match="no output named 'out/lar'"):
        client.download(name, "a", tmp_path, paths=["out/lar"])


def test_a_damaged_output_is_not_written(cluster, client, name, tmp_path):
    client.submit({"id": name, "nodes": {"a": {"run": f"echo {name} | tr t T | tee a > b", "outputs": ["a", "b"]}}})
    client.wait(name)
    content = client.read_file(name, "a", "a")
    for stored in (cluster.dir / "store").rglob("*"):
        with suppress(FileNotFoundError, IsADirectoryError):  # the cluster keeps changing its store
            if content in (whole := stored.read_bytes()):
                stored.write_bytes(whole.replace(content, content.swapcase()))
    for paths in (None, ["a"]):
        with pytest.raises((errors.DownloadError, errors.GoneError)):
            client.download(name, "a", tmp_path, paths=paths)
    assert list(tmp_path.iterdir()) == []


def test_a_directory_can_be_the_whole_bundle(client, tmp_path):
    (tmp_path / ".git").mkdir()
    (tmp_path / "a").write_bytes(b"1")
    digest = client.put_bundle({".": tmp_path})["digest"]
    assert digest == client.put_bundle({"a": b"1"})["digest"]
    with tarfile.open(fileobj=io.BytesIO(client.bundle(digest))) as archive:
        assert archive.getnames() == ["a"]
    with pytest.raises(TypeError, match=r"files\['a'\] must be bytes or a Path"):
        client.put_bundle({"a": "text or a path?"})


def test_a_trigger_sets_parameters_for_its_run(client, name):
    node = {"tool": "echo", "args": [{"$param": "region"}, {"$param": "days"}]}
    graph = {"params": {"region": "eu", "days": []}, "nodes": {"a": node}}
    client.apply_schedule(name, {"cron": "0 0 29 2 *", "graph": graph})
    run = client.trigger_schedule(name, params={"region": "us", "days": [1, 2]})["graph"]
    client.wait(run)
    assert client.result(run, "a") == ["us", [1, 2]]
    with pytest.raises(errors.ApiError, match="no parameter is named"):
        client.trigger_schedule(name, params={"regoin": "us"})
    client.delete_schedule(name)


def test_a_failed_night_continues_with_the_current_definition(client, name):
    def apply(command):
        node = {"run": command, "args": {"DAY": "{{ scheduled_date }}"}, "retries": 0, "output": "text"}
        client.apply_schedule(name, {"cron": "0 0 29 2 *", "graph": {"nodes": {"a": node}}})

    apply("exit 1")
    client.backfill_schedule(name, "2020-02-29", "2020-02-29")
    run = f"{name}-20200229T000000Z"
    wait_until(lambda: run in [graph["id"] for graph in client.graphs()])
    assert client.wait(run)["state"] == "failed"
    apply("echo $DAY")
    assert [one["graph"] for one in client.rerun_schedule(name, datetime.date(2020, 2, 29))["runs"]] == [run]
    client.wait(run)
    assert client.result(run, "a") == "2020-02-29"
    client.delete_schedule(name)


def test_a_schedule_runs_with_its_files(client, name):
    graph = {"files": ["n"], "nodes": {"a": {"run": "cat n", "output": "json"}}}
    assert client.apply_schedule(name, {"cron": "0 0 29 2 *", "graph": graph}, files={"n": b"7"})["created"]
    run = client.trigger_schedule(name, key=name)["graph"]
    client.wait(run)
    assert client.result(run, "a") == 7
    assert client.trigger_schedule(name, key=name)["graph"] == run
    assert len(client.backfill_schedule(name, datetime.date(2020, 1, 1), "2024-12-31", dry_run=True)["times"]) == 2
    client.pause_schedule(name)
    assert name in [schedule["id"] for schedule in client.schedules(state="paused")]
    assert not client.resume_schedule(name)["paused"]
    client.delete_schedule(name)
    with pytest.raises(errors.NotFoundError):
        client.schedule(name)


def test_tools_are_defined_and_deleted(client, name):
    client.define_tool({"name": name, "cost_class": "io", "max_concurrent": 2})
    assert client.define_tool(client.tool(name))["max_concurrent"] == 2
    assert client.request("DELETE", f"/v1/tools/{name}") is None
    assert name not in [tool["name"] for tool in client.tools()]

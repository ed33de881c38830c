"""Arguments that do not fit the bundle go to the object store as datasets."""

import hashlib
import os
from pathlib import Path

import pytest
from clusters import kill_leader, leader_pid
from large_input_tasks import MIB, append, check, inspect, with_input
from scripts import command

from antfarm import Graph, GraphError, GraphWarning
from antfarm.client import _datasets
from antfarm.local import find_binary
from antfarm.tasks.build import contents, large
from antfarm.tasks.submit import datasets


def data(size=17 * MIB):
    return os.urandom(size)


def found(content, datasets=1):
    return [hashlib.sha256(content).hexdigest(), datasets, not datasets]


def file_of(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    return path


@pytest.fixture
def blocks(monkeypatch):
    """The blocks that this process sends. With functions by position, each of which runs before that block."""
    sent, send = [], _datasets.Datasets._send_patiently

    def record(client, request):
        if request.method == "PUT":
            sent.append(request.path)
            if action := actions.pop(len(sent), None):
                action()
        return send(client, request)

    actions = {}
    monkeypatch.setattr(_datasets.Datasets, "_send_patiently", record)
    return sent, actions


@pytest.fixture
def no_copies(monkeypatch):
    monkeypatch.setattr(contents, "MAX_BUNDLE_BYTES", 4 * MIB)


def test_files_directories_and_values_reach_only_their_tasks_with_a_submit_token(secure_cluster, tmp_path, capsys):
    file, parts, value = data(), [data(9 * MIB), b"", data(100)], data()
    for number, part in enumerate(parts):
        file_of(tmp_path / "parts" / f"é {number}", part)
    with Graph("large") as graph:
        results = [inspect(file_of(tmp_path / "big", file)), inspect(tmp_path / "parts"), inspect(value)]
        small = inspect(file_of(tmp_path / "small", b"small"))
    (tmp_path / "big").unlink()  # It was copied at the call.
    run = graph.run(progress=True)
    assert run.result(results) == [found(file), found(b"".join(parts)), found(value)]
    assert run.result(small) == [hashlib.sha256(b"small").hexdigest(), 0, False]
    assert run.client.graph(run.id)["datasets"]["files"] == 5
    assert "sending large arguments: 43 of 43 MiB" in capsys.readouterr().err


def test_what_fits_the_bundle_stays_there(client):
    value = data(14 * MIB)
    with Graph("fits") as graph:
        result = inspect(value)
    run = graph.run()
    assert run.result(result) == found(value, datasets=0)
    assert "datasets" not in client.graph(run.id)


def test_each_item_of_a_map_gets_only_its_own(client, tmp_path):
    values = [data(3 * MIB) for _ in range(6)]
    files = [file_of(tmp_path / str(number), value) for number, value in enumerate(values[:2])]
    with Graph("items") as graph:
        direct, nested = inspect.map(values), with_input.map(files)
        given = inspect(graph.param("file", Path))
    run = graph.run(params={"file": files[1]})
    assert run.result([direct, given]) == [list(map(found, values)), found(values[1])]
    assert [(one["found"], one["input"].read_bytes()) for one in run.result(nested)] == [
        (found(value), value) for value in values[:2]
    ]


def test_a_task_may_change_its_copy(client, tmp_path):
    file = file_of(tmp_path / "big", data())
    with Graph("writes") as graph:
        sizes = append.options(after=(first := append(file)))(file)
    with pytest.warns(GraphWarning, match="has changed its copy of 'big'"):
        assert graph.run().result([first, sizes]) == [17 * MIB + 2] * 2


def test_a_continued_run_sends_and_repeats_only_what_has_changed(client, name, blocks):
    def build(values, is_ok):
        with Graph(name) as graph:
            return graph, check(inspect.map(values), is_ok)

    values = [data(9 * MIB), data(9 * MIB)]
    assert build(values, False)[0].run(id=name, check=False).state == "failed"
    assert len(blocks[0]) == 4
    values[1] = data(9 * MIB)
    graph, result = build(values, True)
    run = graph.run(id=name, resume=True)
    assert run.result(result) == list(map(found, values))
    assert (len(blocks[0]), run.plan["runs"]) == (6, 2), "one item and the last call"


def test_an_upload_continues_through_a_leader_kill(secure_cluster, blocks):
    sent, actions = blocks
    leader_pid(secure_cluster)
    actions[4] = lambda: kill_leader(secure_cluster)
    value = data(56 * MIB - 1024)
    with Graph("failover") as graph:
        result = inspect(value)
    assert graph.run().result(result) == found(value)
    assert (len(sent), actions) == (7, {})


@pytest.mark.usefixtures("no_copies")
@pytest.mark.parametrize("kind", ["value", "file", "removed", "huge file", "while sent"])
def test_a_change_after_the_call_is_an_error_if_there_was_no_copy(client, kind, tmp_path, monkeypatch, blocks):
    value = bytearray(data(40 * MIB))
    file = file_of(tmp_path / "big", value)
    if kind == "huge file":
        monkeypatch.setattr(large, "MAX_HASHED_FILE_BYTES", 0)
    with Graph("changed") as graph:
        inspect(value if kind == "value" else file)

    def change():
        value[-1] ^= 1
        with file.open("r+b") as opened:
            opened.write(value)

    if kind == "while sent":
        monkeypatch.setattr(_datasets, "CONCURRENT_BLOCKS", 1)
        blocks[1][1] = change
    else:
        file.unlink() if kind == "removed" else change()
    with pytest.raises(GraphError, match=r"inspect\(\): argument value was changed or removed after the call"):
        graph.submit()


def test_a_file_past_the_limit_is_refused_without_being_read(client, tmp_path):
    with (tmp_path / "sparse").open("wb") as file:
        file.truncate(1 << 41)
    with Graph("limit") as graph:
        inspect(tmp_path / "sparse")
    with pytest.raises(GraphError, match=rf"value has {1 << 41} bytes, but limits.dataset_bytes .* allows {64 << 30}"):
        graph.submit()


@pytest.mark.usefixtures("no_copies")
def test_a_saved_graph_sends_the_same_datasets(client, name, tmp_path, blocks):
    values = [data(9 * MIB), data(9 * MIB)]
    file_of(tmp_path / "parts/inner/a", values[0])
    with Graph(name) as graph:
        inspect.map([tmp_path / "parts", values[1]])
    graph.save(tmp_path / "saved.yaml")
    command(find_binary(), "submit", "--wait", tmp_path / "saved.yaml")
    assert client.result(name, "inspect") == list(map(found, values))
    graph.run()
    assert blocks[0] == [], "the command line and Python write the same listings"


def test_a_schedule_keeps_its_datasets_for_its_runs(client, name):
    value = data()
    with Graph(name) as graph:
        inspect(value)
    graph.schedule(cron="0 0 29 2 *")
    run = client.trigger_schedule(name)["graph"]
    client.wait(run)
    client.delete_schedule(name)
    assert client.result(run, "inspect") == found(value)


def test_a_local_run_takes_large_arguments():
    value = data()
    with Graph("local") as graph:
        result = inspect(value)
    assert graph.run(local=True).result(result)[:2] == found(value)[:2]


def test_the_client_sends_a_dataset_for_a_document(client, name, tmp_path):
    file_of(tmp_path / "rows/a", b"1\n2\n")
    (tmp_path / "rows/link").symlink_to("a")
    digest = client.put_dataset(tmp_path / "rows")["digest"]
    node = {"run": "cat rows/link", "inputs": f"dataset:{digest}", "output": "lines"}
    client.submit({"id": name, "nodes": {"a": node}}, files={".antfarm-datasets": digest.encode()})
    client.wait(name)
    assert client.result(name, "a") == ["1", "2"]


@pytest.mark.filterwarnings("error::antfarm.GraphWarning")
@pytest.mark.parametrize("sizes", [(10, 17 * MIB, 20), (17 * MIB, 10, 18 * MIB)])
def test_an_unchanged_argument_keeps_its_result_when_another_grows_or_shrinks(cluster, name, sizes):
    same, plans = data(160_000), []
    for size in sizes:
        with Graph("moved") as graph:
            inspect.options(name="same")(same)
            inspect.options(name="other")(bytes(size))
        plans.append(graph.run(id=name, resume=True).plan)
    for plan in plans[1:]:
        assert {step["node"]: step["action"] for step in plan["steps"]} == {"same": "keep", "other": "run"}


def test_a_revision_moves_an_argument_only_for_lack_of_room_and_warns():
    sizes = {"a": 200_000, "b": 100_000, "c": 10}
    files = {f"data/{id}/f": contents.Entry(bytes(size)) for id, size in sizes.items()}
    arguments = {id: contents.Argument(id, size, True) for id, size in sizes.items()}

    def leaving(limit, bundled, digests=()):
        earlier = datasets.Placement(frozenset(bundled), frozenset(digests))
        return [one.id for one in datasets.split(files, arguments, "_py", limit, earlier)[1]]

    assert leaving(250_000, "a") == ["b"]
    assert leaving(MIB, "ab", [_datasets.Listing([_datasets.Member("f", lambda: [bytes(10)])]).digest]) == ["c"]
    with pytest.warns(GraphWarning, match="no room any more for a, so"):
        assert leaving(250_000, "abc") == ["a"]

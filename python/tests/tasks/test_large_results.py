"""Results that need the store, from tasks without annotations."""

import datetime
import os
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pytest
from steps import Derived, same

from antfarm import Graph, RunFailed, current_attempt, dev, subgraph, task, tool

pytestmark = [pytest.mark.usefixtures("cluster"), pytest.mark.filterwarnings("error::antfarm.GraphWarning")]


@dataclass
class Table:
    name: str
    rows: list


def with_large_attribute():
    derived = Derived(2)
    derived.twice = list(range(50_000))
    return derived


VALUES = {
    "text": lambda: "ä" * 100_000,
    "numbers": lambda: list(range(100_000)),
    "dates": lambda: [datetime.date.fromordinal(day) for day in range(1, 2000)],
    "dataclass": lambda: Table("t", [{"a": row} for row in range(20_000)]),
    "attribute": with_large_attribute,
    "escaped key": lambda: {"@py": "x" * 20_000, "other": "y" * 100_000},
    "many pickles": lambda: [bytes([number % 256]) * (5000 + number) for number in range(1500)],
    "equal pickles": lambda: {"a": [b"x" * 5000] * 2000, "b": b"x" * 5000},
}


@task(effects="pure")
def make(kind):
    return VALUES[kind]()


@task(effects="pure")
def is_intact(value, kind):
    return value == VALUES[kind]() and getattr(value, "__dict__", 0) == getattr(VALUES[kind](), "__dict__", 0)


@task(effects="pure")
def pieces(count):
    return [np.full(1000, number) for number in range(count)]


@task(effects="pure")
def piece(number):
    return np.full(1000, number)


@task(effects="pure")
def first_and_files(array):
    return [int(array[0]), len(os.listdir())]


@task(effects="pure")
def firsts(arrays):
    return [int(array[0]) for array in arrays]


@task(effects="pure")
def write(text):
    Path("folder").mkdir()
    Path("folder/a.txt").write_text(text * 100_000)
    return {"file": Path("folder/a.txt"), "folder": Path("folder")}


@task(effects="pure")
def append(path):
    with path.open("a") as file:
        file.write("!")
    return path


@task(effects="idempotent")
def key(array):
    return current_attempt().idempotency_key


@pytest.mark.parametrize("returns_files", [False, True])
def test_large_values_arrive_unchanged_in_tasks_and_in_the_caller(returns_files):
    with Graph("large") as graph:
        made = {kind: make.options(returns_files=returns_files)(kind) for kind in VALUES}
        checks = [is_intact(value, kind) for kind, value in made.items()]
        checks.append(subgraph(lambda: is_intact(made["text"], "text"))())
        name = same(made["dataclass"].name)
        inner = subgraph(lambda: make("numbers"))()
    run = graph.run()
    assert run.result(checks) == [True] * len(checks)
    assert run.result(made) == {kind: build() for kind, build in VALUES.items()}
    assert run.result([name, inner], pickles=False) == ["t", list(range(100_000))]


def test_each_item_fetches_only_its_own_value_and_a_gather_fetches_all():
    with Graph("items") as graph:
        few, many, mapped = pieces(3), pieces(1000), piece.map(range(300))
        inner = subgraph(lambda array: first_and_files(array))
        found = [first_and_files.map(few), inner.map(few), first_and_files.map(many), first_and_files.map(mapped)]
        gathered = [firsts(many), firsts(mapped), firsts([few[1], few[1]])]
    run = graph.run()
    assert run.result(found) == [[[number, 1] for number in range(count)] for count in (3, 3, 1000, 300)]
    assert run.result(gathered) == [list(range(1000)), list(range(300)), [1, 1]]
    assert firsts(run.result(many)) == list(range(1000))
    shown = run.client.result(run.id, "pieces")[0]
    assert (shown["@type"], shown["@bytes"] > 8000) == ("numpy.ndarray", True)


def test_a_path_travels_without_an_annotation_and_each_reader_has_its_own_copy(tmp_path):
    with Graph("paths") as graph:
        written = write("a")
        changed = [append(written["file"]) for _ in range(6)]
    written, changed = graph.run().result([written, changed], to=tmp_path)
    assert (written["folder"] / "a.txt").read_text() == written["file"].read_text() == "a" * 100_000
    assert {path.read_text() for path in changed} == {"a" * 100_000 + "!"}


def test_items_keep_their_values_and_keys_when_a_revision_moves_them_or_their_producer_runs_again(name):
    def run(numbers, **options):
        with Graph("moved") as graph:
            found = [firsts(piece.map(numbers)), key.map(pieces(3))]
        run = graph.run(id=name, resume=True, **options)
        return run, run.result(found)

    first, (_, keys) = run([1, 2])
    before = [first.client.result(name, node) for node in ("piece", "pieces")]
    second, found = run([3, 2, 1], rerun=["pieces"])
    assert found == [[3, 2, 1], keys] and len(set(keys)) == 3
    assert second.client.result(name, "piece")[:0:-1] == before[0]
    assert second.client.result(name, "pieces") != before[1]


def test_what_cannot_read_a_large_value_fails_and_says_so():
    with Graph("unreadable", on_failure="continue") as graph:
        numbers = make("numbers")
        failing = {
            "Only a Python task": tool("echo", numbers),
            "cannot read a pickled or large value": same.options(if_=numbers == make("numbers"))(1),
            "too large for a result": same.map(numbers),
        }
    run = graph.run(check=False)
    reasons = [trouble["reason"] for trouble in run.client.graph(run.id)["troubles"]]
    assert [sum(part in reason for reason in reasons) for part in failing] == [1, 1, 1], reasons


def test_a_parameter_cannot_name_stored_json(client, name):
    with Graph(name) as graph:
        same(graph.param("p", {"a": 1}))
    submission = graph._prepare(None)
    submission.params = {"p": {"@py": "json", "@file": ".attached-0-0-1-a"}}
    client.submit(submission.document(name), files=submission.send_data(client))
    assert "has the form of a pickle" in client.wait(name)["troubles"][0]["reason"]


def test_large_values_work_in_the_calling_process():
    with Graph("local") as graph:
        found = [is_intact(make("text"), "text"), firsts(pieces(2))]
    assert graph.run(local=True).result(found) == [True, [0, 1]]


CALLS = []


@task(effects="pure")
def count_calls():
    CALLS.append(1)
    return len(CALLS)


@pytest.mark.parametrize(("share_workers", "expected"), [(False, [1, 1]), (True, [1, 2])])
def test_globals_outlive_a_run_only_if_it_shares_its_workers(share_workers, expected):
    with Graph("globals", share_workers=share_workers) as graph:
        calls = count_calls()
    with dev(queens=1, foragers=1, slots=1):
        assert [graph.run().result(calls) for _ in expected] == expected


def test_a_failed_reader_is_retried_with_the_stored_value(tmp_path):
    marker = str(tmp_path / "fixed")

    @task(effects="pure")
    def needs_fix(array):
        os.stat(marker)
        return int(array[0])

    with Graph("retried") as graph:
        found = needs_fix(piece(7))
    with pytest.raises(RunFailed) as failure:
        graph.run()
    Path(marker).touch()
    assert failure.value.run.retry().result(found) == 7

"""Nothing commits the transaction that an unfinished attempt left open."""

import os
import signal
import sqlite3
from contextlib import closing

import pytest
from scripts import python, worker, write

SALES = """
import atexit, functools, os, signal, sqlite3, sys, time
from antfarm import Graph, subgraph, task

signal.signal(signal.SIGTERM, lambda *_: sys.exit())

@functools.cache
def connect():
    db = sqlite3.connect(FILE)
    atexit.register(db.commit)
    return db

@task
def load(day, amount):
    connect().execute("delete from sales where day = ?", [day])
    if amount == "slow":
        time.sleep(600)
    if amount == "broken pipe":
        os.close(int(os.environ["ANTFARM_REPLY_FD"]))
    connect().execute("insert into sales values (?, ?)", [day, int(amount)])
    connect().commit()

@task(effects="idempotent")
async def declared(day, amount):
    load(day, amount)

@subgraph(defaults={"effects": "idempotent"})
def nested(day, amount):
    load(day, amount)

@task
def commit_on_sigterm():
    assert callable(signal.signal(signal.SIGTERM, lambda *_: (connect().commit(), sys.exit())))
    return os.getpid()
"""


@pytest.fixture
def rows(tmp_path, monkeypatch):
    """Writes the module `sales`, and returns a function that reads its table."""
    monkeypatch.chdir(tmp_path)
    write(tmp_path, {"sales.py": SALES.replace("FILE", repr(str(tmp_path / "db")))})
    with closing(sqlite3.connect("db")) as db:
        db.executescript("create table sales(day, amount); insert into sales values ('mon', 1), ('tue', 2)")
        yield lambda: dict(db.execute("select * from sales"))


def save(step="load", options=""):
    python("-c", f"from sales import *\nwith Graph('g', {options}) as g: {step}('mon', 1)\ng.save('g.yaml')")


@pytest.mark.parametrize(
    ("step", "amount"),
    [
        ("declared", "x"),
        ("load", "x"),
        ("load.options(effects='idempotent')", "x"),
        ("declared", "slow"),
    ],
)
def test_the_next_task_succeeds_and_commits_only_its_own_rows(rows, cluster, step, amount):
    forager = next(cluster.client.foragers())["name"]
    for day, value in ("mon", amount), ("tue", 5):
        timeout = 3 if value == "slow" else 600
        graph = f"with Graph('g') as g: {step}.options(pin={forager!r}, timeout={timeout})({day!r}, {value!r})"
        done = python("-c", f"from sales import *\n{graph}\nprint(g.run(check=False).state)")
        assert done.stdout.strip() == ("failed" if day == "mon" else "succeeded")
    assert rows() == {"mon": 1, "tue": 5}


@pytest.mark.parametrize(
    ("step", "options", "retires"),
    [
        ("declared", "", True),
        ("load.options(effects='idempotent')", "", True),
        ("load", "defaults={'effects': 'idempotent'}", True),
        ("nested", "", True),
        ("load.options(effects='pure')", "defaults={'effects': 'idempotent'}", False),
    ],
)
def test_a_failed_idempotent_task_retires_its_worker_on_any_forager(rows, tmp_path, step, options, retires):
    save(step, options)
    name = "sales:declared" if step == "declared" else "sales:load"
    with worker(tmp_path / "g.files") as call:
        assert call(name, "tue", 5) == {"result": None}
        assert call(name, "mon", "x").get("retire", False) == retires


def test_no_signal_handler_runs_between_a_failure_and_the_next_attempt(rows, tmp_path):
    save()
    with worker(tmp_path / "g.files") as call:
        for _ in range(2):
            pid = call("sales:commit_on_sigterm")["result"]
            assert "error" in call("sales:load", "mon", "x")
        os.kill(pid, signal.SIGTERM)
        os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
    assert rows() == {"mon": 1, "tue": 2}


def test_no_exit_handler_runs_if_a_failure_cannot_be_reported(rows, tmp_path):
    save()
    with worker(tmp_path / "g.files") as call:
        pid = call("sales:commit_on_sigterm")["result"]
        with pytest.raises(StopIteration):
            call("sales:load", "mon", "broken pipe")
        os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
    assert rows() == {"mon": 1, "tue": 2}

"""The warnings about what a cluster would do differently from direct calls. They need no cluster."""

import argparse
import random
import warnings

import numpy as np
import pytest
from scripts import python, write
from steps import same

from antfarm import Graph, subgraph, task


def check(build, *beginnings):
    with warnings.catch_warnings(record=True) as found, Graph("g"):
        warnings.simplefilter("always")
        build()
    assert len(found) == len(beginnings), [str(one.message) for one in found]
    for one, beginning in zip(found, beginnings, strict=True):
        assert str(one.message).startswith(beginning) and one.filename == __file__


def test_a_local_path_inside_a_pickle_warns_once(tmp_path):
    inside = f"has the Path '{tmp_path}' inside a pickle"
    check(lambda: same(argparse.Namespace(data=tmp_path)), f"same(): argument value {inside}")
    check(lambda: same.map([{tmp_path}, {tmp_path.parent}]), f"same.map(): argument value: items {inside}")
    check(task(lambda: tmp_path.name), f"<lambda>(): the function with what it captures {inside}")
    check(lambda: same([tmp_path, {str(tmp_path)}, argparse.Namespace(out=tmp_path / "new")]))


@task
def draw(number, rng):
    return rng.random()


@pytest.mark.parametrize("make", [random.Random, np.random.default_rng, np.random.RandomState])
def test_a_random_generator_that_calls_share_warns(make):
    rng, message = make(0), "draw(): argument rng is a random generator"
    check(lambda: [draw(number, rng) for number in range(3)], message)
    check(lambda: draw.map(range(3), rng=rng), message)
    check(lambda: subgraph(lambda n, rng: draw(n, rng)).map([1, 2], rng), "<lambda>(): argument rng")
    check(lambda: ([draw(number, make(number)) for number in range(3)], draw.map([1], rng)))
    check(lambda: draw.map_zip(range(2), [make(0), make(1)]))


@task
def change(item, frame, rows, config, counts):
    frame.dropna(inplace=True)
    rows["all"].append(item)
    config.size = 1
    counts[item] += 1


@task
def keep(frame, rows, **options):
    frame = frame.copy()
    frame["a"] = options.pop("a")
    return frame.dropna(inplace=False), rows.add(1)


@pytest.mark.parametrize("name", ["frame", "rows", "config", "counts"])
def test_a_value_that_a_task_changes_warns_if_a_later_call_takes_it(name):
    def others():
        return {"frame": {}, "rows": {}, "config": {}, "counts": {}}

    message, shared = f"change() changes its argument {name} in place", {}
    check(lambda: [change(0, **others() | {name: (one := same(1))}), same([one["part"]])], message)
    check(lambda: [change(0, **others() | {name: shared}), same(shared)], message)
    check(lambda: [same(one := same(1)), change(0, **others() | {name: one})])


def test_a_map_warns_about_a_changed_value_only_if_it_is_shared():
    @task
    def fill(row, seen=None):
        row["full"] = True
        seen.add(1)

    check(lambda: fill.map([{}, {}], set()), "fill() changes its argument seen")
    check(lambda: [fill.map(rows := same([])), same(rows)], "fill() changes its argument row")
    check(lambda: [fill.map(same([])), same.map(same([])), keep(one := same(1), one, a=one), same(one)])


SCRIPT = """
import datetime, random, time, uuid, helper
import numpy as np
from pathlib import Path
from antfarm import Graph, task
{top}
@task
def job(number):
    return {result}
if __name__ == "__main__":
    {main}
    with Graph("g") as graph:
        {call}
    graph.save("g.yaml")
"""
HELPER = """
    from antfarm import task
    size = 1
    def configure(new):
        global size
        size = new
    @task
    def read():
        return size
"""
MANY = "job.map([1, 2])"
COUNTER = "count = 0\nclass Counted:\n    def __init__(self):\n        global count\n        count += 1"


@pytest.mark.parametrize(
    ("top", "result", "main", "call", "expected"),
    [
        ("np.random.seed(0)", "np.random.rand()", "", MANY, "each worker runs the module's numpy.random.seed()"),
        ("np.random.seed(0)", "np.random.rand()", "", "job(1)", None),
        ("np.random.seed(0); X = np.random.rand(3)", "X, np.random.default_rng(number).random()", "", MANY, None),
        ("", "random.random()", "random.seed(0)", "job(1)", "no worker runs the random.seed()"),
        ("def seed(n): random.seed(n)", "seed(number), random.random()", "seed(0)", MANY, None),
        ("@task\ndef seeded(): random.seed(1)", "random.random()", "", "seeded(), job(1)", None),
        ("RUN = datetime.datetime.now().isoformat()", "RUN", "", MANY, "RUN, which comes from datetime.datetime.now"),
        ("ID = uuid.uuid4(); OUT = f'{ID}.csv'", "OUT", "", MANY, "ID, which comes from uuid.uuid4"),
        ("START = time.time(); now = lambda: time.time()", "now(), random.random()", "", MANY, None),
        ("", "helper.read()", "helper.configure(5)", MANY, "reads the global helper.size"),
        ("", "1", "helper.configure(5)", "helper.read()", "reads the global helper.size"),
        ("", "helper.read()", "", MANY, None),
        (COUNTER, "count", "Counted()", MANY, "reads the global count"),
        (COUNTER, "Counted(), count", "", MANY, None),
        ("from os import environ as E\nclass S: n = E.get('STAGE')", "S.n", "", MANY, "the variable STAGE"),
        ("DATA = Path('data')", "list(DATA.glob('*'))", "", MANY, "DATA, but runs in an empty directory"),
        ("OUT, NEW = Path('data'), Path('new')", "OUT.mkdir(exist_ok=True), NEW", "", MANY, None),
    ],
)
def test_module_state_that_workers_lack_warns(tmp_path, monkeypatch, top, result, main, call, expected):
    script = SCRIPT.format(top=top, result=result, main=main, call=call)
    write(tmp_path, {"main.py": script, "helper.py": HELPER, "data/a.csv": ""})
    monkeypatch.setenv("STAGE", "test")
    found = [line for line in python("main.py", cwd=tmp_path).stderr.splitlines() if "GraphWarning" in line]
    assert [expected in line for line in found] == [True] if expected else not found, found

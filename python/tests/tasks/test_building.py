"""Direct calls, and the mistakes that are found before anything is submitted."""

import asyncio
import re
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import make_dataclass
from datetime import datetime
from http import HTTPStatus
from pathlib import Path
from types import SimpleNamespace

import pytest
from steps import Point, add, add_twice, attempt, count, later, pair, same, show, today

from antfarm import Graph, GraphError, GraphWarning, UnsupportedValue, task, tool

CYCLE = []
CYCLE.append(CYCLE)


def test_outside_a_graph_a_call_runs_the_function(monkeypatch):
    with Graph("closed"):
        add(1)
    assert (add(1), add.map([1, 2], b=2), add_twice(1, 2), add.__name__) == (2, [3, 4], 5, "add")
    assert asyncio.run(later(3)) == 3
    assert attempt()["fence"] == 0
    monkeypatch.setenv("ANTFARM_FENCE", "9")
    assert attempt()["fence"] == 9


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"k": [0, Point(threading.Lock())]}, "b['k'][1].x cannot travel: it has the type lock, and pickle says: "),
        (Path("missing"), "b cannot travel: [Errno 2] No such file or directory: 'missing'"),
    ],
)
def test_a_value_that_cannot_travel_names_its_argument(value, message):
    for call in (lambda: add(1, value), lambda: add.map([1], b=value)):
        with Graph("g"), pytest.raises(UnsupportedValue, match=re.escape(f"add(): argument {message}")):
            call()


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({1}, " cannot travel: it has the type set"),
        ({"k": [0, Point(b"")]}, "['k'][1].x cannot travel: it has the type bytes"),
        (float("nan"), " cannot travel: JSON has no nan"),
        ([10**4300], "[0] cannot travel: the integer has more than 4300 digits"),
        ({1: 2}, " cannot travel: the key 1 is not a string"),
        (["\udc80"], "[0] cannot travel: '\\udc80' is not valid Unicode"),
        (HTTPStatus.OK, " cannot travel: it has the type HTTPStatus; use its .value"),
        (CYCLE, " cannot travel: it contains itself"),
        (make_dataclass("Made", [])(), " cannot travel: a worker cannot import Made"),
    ],
)
def test_a_parameter_is_never_pickled(value, message):
    with Graph("g") as graph, pytest.raises(UnsupportedValue, match=re.escape(f"parameter p{message}")):
        graph.param("p", value)


@pytest.mark.parametrize(
    ("mistake", "error", "message"),
    [
        (lambda: 1 if add(1) else 0, GraphError, "<result of add> has no value .*if_="),
        (lambda: 0 < add(1) < 5, GraphError, "combine conditions with &"),
        (lambda: same.options(if_=lambda x: x is not None).map([1]), GraphError, "the constant True"),
        (lambda: same.options(if_=(add(1) > 1) | (add(1) is None))(1), GraphError, "the constant False"),
        (lambda: add(1) + 1, GraphError, "pass it to a task"),
        (lambda: f"{add(1)}", GraphError, "pass it to a task"),
        (lambda: list(same([1])), GraphError, "map"),
        (lambda: same([1])[-1], GraphError, "an index from 0"),
        (lambda: pair(1).right.y, AttributeError, "no field 'y'"),
        (lambda: same(add(1) > 1), UnsupportedValue, "only in if_"),
        (lambda: add(c=1), TypeError, r"add\(\): .* argument"),
        (lambda: add.map([1, threading.Lock()]), UnsupportedValue, r"argument a: items\[1\] cannot travel"),
        (lambda: task(retry=1), TypeError, "unknown option 'retry'"),
        (lambda: add.options(after=add)(1), GraphError, "after takes the results of calls"),
        (lambda: add.options(deadline=datetime.fromisoformat("2030-01-01")), GraphError, "time zone"),
        (lambda: task(lambda handle=add(1): handle)(), UnsupportedValue, "what it captures .* as an argument"),  # noqa: B008
        (lambda: same({1: add(1)}), UnsupportedValue, "<result of add> is inside a pickled object"),
        (lambda: tool("echo", {1}), UnsupportedValue, "it has the type set"),
        (lambda: today()["year"], GraphError, "only a task can select 'year'"),
        (lambda: same.options(if_=today())(1), GraphError, "a condition cannot read it"),
        (lambda: add.map_zip([1], [1, 2]), GraphError, "lists of one length, not of 1, 2"),
        (lambda: Graph("empty").run(), GraphError, "is empty"),
    ],
)
def test_a_mistake_is_reported_at_the_call(mistake, error, message):
    with Graph("g"), pytest.raises(error, match=message):
        mistake()


def test_a_handle_works_only_in_its_graph():
    with Graph("one"):
        handle = add(1)
    with pytest.raises(GraphError, match="outside `with Graph"):
        add(handle)
    with Graph("two"), pytest.raises(GraphError, match="another graph"):
        add(handle)


def test_parameters_are_checked():
    with Graph("g") as graph:
        add(graph.param("n", int))
    with pytest.raises(GraphError, match="parameter n must be a number"):
        graph.run(params={"n": True})
    with pytest.raises(GraphError, match="no parameter is named 'm'"):
        graph.run(params={"m": 1})


def test_saving_keeps_a_directory_that_it_did_not_write(tmp_path):
    (tmp_path / "g.files").mkdir()
    with Graph("g") as graph:
        add(1)
    with pytest.raises(GraphError, match="not from an earlier save"):
        graph.save(tmp_path / "g.yaml")


def test_a_conversion_without_an_annotation_warns_once(recwarn):
    with Graph("g"):
        for _ in range(2):
            same([(1, 2)]), same.map([Counter("a")]), show(Point(1, ("a",)), (1, 2)), count(Counter("a"), range(2))
    assert [(str(one.message).partition(";")[0], one.filename) for one in recwarn] == [
        ("same(): argument value has a tuple, which arrives as a plain list", __file__),
        ("same(): argument value has a Counter, which arrives as a plain dict", __file__),
    ]


@pytest.mark.filterwarnings("error")
def test_a_handle_can_be_a_key_but_looking_it_up_among_values_warns():
    with Graph("g"):
        inputs = {add(number): number for number in range(2)}
        assert [inputs[handle] for handle in inputs] == [0, 1]
        for lookup in (lambda: same("de") in {"de", "fr"}, lambda: {"de": 19}.get(same("de"))):
            with pytest.warns(GraphWarning, match="look it up in a task"):
                lookup()


@pytest.mark.filterwarnings("error")
def test_looking_a_handle_up_among_handles_gives_no_warning():
    with Graph("g"):
        first, second, third = (same(number) for number in range(3))
        seen, known = set(), SimpleNamespace(names=dict(zip([first, second], "ab")), rates={"de": 19})
        found = [first in seen, seen.add(first), first in seen, third not in seen, third in {first, second}]
        found += [known.names[second], known.names.get(same(3)), len(frozenset([same(4), same(5)]))]
        assert found == [False, None, True, True, False, "b", None, 2]
        mixed = {same(6), "de"}
        lookups = [
            lambda: same("de") in mixed,
            lambda: same("de") in set(known.rates),
            lambda: known.rates.get(same("de"), known.names),
            lambda: dict(known.rates).get(same("de")),
        ]
        for lookup in lookups:
            with pytest.warns(GraphWarning, match="look it up in a task"):
                lookup()


def test_a_call_from_another_thread_warns_that_it_is_not_in_the_graph():
    with Graph("g"), ThreadPoolExecutor() as pool, pytest.warns(GraphWarning, match="not part of the graph g"):
        assert pool.submit(add, 1).result() == 2

"""Values that JSON cannot carry exactly."""

import datetime
import decimal
import os
import threading
from collections import Counter, OrderedDict, defaultdict
from http import HTTPStatus

import arrays
import numpy as np
import pytest
from steps import Derived, Pair, Point, Tagged, count, pair, row, same, text, today

from antfarm import Graph, GraphError, GraphWarning, RunFailed, approval, subgraph, task, tool
from antfarm.tasks import pickles

pytestmark = [pytest.mark.usefixtures("cluster"), pytest.mark.filterwarnings("error::antfarm.GraphWarning")]

CYCLE = [1]
CYCLE.append(CYCLE)
VALUES = [
    *({1}, frozenset("ab"), b"\0", float("inf"), 1j, "\udc80", {1: (2,)}, {"$ref": {3}}, HTTPStatus.OK, Point({4})),
    *(datetime.date(2030, 1, 2), decimal.Decimal("1.10"), OrderedDict(a={5}), defaultdict(set, a={6})),
    *(np.arange(3), np.timedelta64(1, "D"), np.float32("nan"), Point, sum),
]


def test_pickled_values_arrive_unchanged_by_every_route():
    with Graph("pickles") as graph:
        inner = subgraph(lambda value: same(value))
        routes = [same(VALUES), same.map(VALUES), same.map(same(value=VALUES)), inner(VALUES), inner.map(VALUES)]
        cycle = same(CYCLE)
    run = graph.run()
    assert list(map(repr, run.result(routes))) == [repr(VALUES)] * len(routes)
    assert repr(run.result(cycle)) == "[1, [...]]"
    shown = run.client.result(run.id, "same")[2]
    assert (shown["@type"], shown["@bytes"]) == ("bytes", 32)


def test_no_object_loses_state_and_a_dataclass_keeps_its_fields_readable():
    tagged = Tagged(a=1)
    tagged.note = "kept"
    with Graph("state") as graph:
        derived = same(Derived(2))
        found = [derived, same(tagged), same([derived.x, same(tagged)["a"], row()["n"]])]
    derived, tagged, x = graph.run().result(found)
    assert (derived.twice, tagged.note, tagged, x) == ({4}, "kept", {"a": 1}, [2, 1, 3])


def test_a_mapping_that_tracks_its_items_is_left_intact():
    class Tracked(dict):
        def clear(self):
            super().clear()
            self.order.clear()

    tracked = Tracked(a=1)
    tracked.order = ["a"]
    with Graph("tracked") as graph:
        found = same(tracked)
    assert graph.run().result(found).order == tracked.order == ["a"]


def test_an_attribute_that_cannot_be_pickled_is_left_out_with_a_warning():
    derived = Derived(2)
    derived.twice = threading.Lock()
    with Graph("state") as graph, pytest.warns(GraphWarning, match="attributes twice of a Derived will be missing"):
        found = text(derived)
    assert graph.run().result(found) == "Derived(x=2)"


def test_a_conversion_follows_the_annotation_of_either_side():
    with Graph("conversions") as graph:
        counted = count(same({"a": 1}), "ab")
        found = [counted, text(counted), text([pair(1)]), text.map(pair.map([2])), same(counted["a"])]
        found += [subgraph(lambda: text(counted))(), text(arrays.smallest(arrays.ones(1)))]
        first, second = same([1, 2])
    counter, pairs = Counter("aab"), [Pair(number, Point(number, ("a",))) for number in (1, 2)]
    expected = [counter, repr(counter), repr(pairs[:1]), [repr(pairs[1])], 2, repr(counter), "np.float32(1.0)", 1, 2]
    assert repr(graph.run().result([*found, first, second])) == repr(expected)


def test_a_converted_result_warns_once_unless_it_is_unpacked_or_its_reader_has_an_annotation():
    def two(inner):
        return 1, tuple(inner) or 2

    def annotated(value: tuple[int, int]):
        return repr(value)

    def run(use, inner=()):
        with Graph("conversions") as graph:
            found = [use(task(two)(list(inner))) for _ in range(3)]
        return graph.run().result(found)[0]

    assert [run(task(annotated)), run(lambda pair: same(pair[1]))] == ["(1, 2)", 2]
    for use, inner in [(same, ()), (lambda pair: [same(pair), task(annotated)(pair)], ()), (lambda pair: pair[1], [3])]:
        with pytest.warns(GraphWarning, match=r"two\(\): result has a tuple, which arrives as a plain list") as found:
            run(use, inner)
        assert len(found) == 1


def test_conditions_read_numpy_scalars_and_fail_on_a_pickle():
    with Graph("conditions", on_failure="continue") as graph:
        total = arrays.smallest(np.arange(6, 9))
        taken = [same.options(if_=total == number)(1) for number in (6, 7)]
        same.options(name="empty", if_=same(set()), optional=True)(1)
    run = graph.run()
    assert run.result(taken) == [1, None]
    assert "a condition cannot read a pickled or large value" in run.client.node(run.id, "empty")["reason"]


def test_large_values_go_through_the_store_or_the_bundle_and_arrays_are_mapped():
    def table(rows):
        return {"columns": ["a", "b"], "rows": [[row, str(row)] for row in range(rows)]}

    with Graph("large") as graph:
        ones, rows = arrays.ones(1 << 20), task(table, returns_files=True)(20_000)
        sums = [arrays.doubled_sum(ones), arrays.doubled_sum(ones), arrays.doubled_sum(np.ones(1 << 17))]
        found = [sums, arrays.doubled_sum.map(arrays.chunks(2)), same.map(rows["columns"]), task(len)("x" * 600_000)]
    run = graph.run()
    sums = [[2 << 20, True], [2 << 20, True], [2 << 17, True]]
    assert run.result(found) == [sums, [[0, True], [40_000, True]], ["a", "b"], 600_000]
    ones, rows = run.result([ones, rows])
    assert ones.sum() == 1 << 20 and rows == table(20_000)


class Trap:
    def __init__(self, directory):
        self.directory = str(directory)

    def __reduce__(self):
        return os.mkdir, (self.directory,)


def test_no_parameter_approval_or_tool_can_pose_as_a_pickle(client, tmp_path):
    forged = pickles.Pickled(Trap(tmp_path / "loaded")).inline()
    with Graph("forged", on_failure="continue") as graph:
        answer = approval("?")
        mixed = subgraph(lambda: {"own": today(), "other": [tool("echo", answer)]})()
        refused = [same([today(), {"k": answer}]), same(value=answer[0]), same.map(answer), same(tool("echo", answer))]
        refused += [same(mixed), same(mixed["other"][0]), subgraph(lambda one: same(one)).map(answer)]
        allowed = same([mixed["own"], graph.param("p", 1)])
    run = graph.submit()
    client.approve(run.id, "approval", [forged])
    assert run.result(allowed) == [datetime.date(2030, 1, 2), 1]
    for handle in refused:
        with pytest.raises(RunFailed, match="has the form of a pickle"):
            run.result(handle)
    for handle in (answer, mixed):
        with pytest.raises(GraphError, match="has the form of a pickle"):
            run.result(handle)
    assert not (tmp_path / "loaded").exists()


def test_a_parameter_from_another_client_cannot_pose_as_a_pickle(client, name, tmp_path):
    with Graph(name) as graph:
        same(graph.param("p", {"a": 1}))
    submission = graph._prepare(None)
    submission.params = {"p": pickles.Pickled(Trap(tmp_path / "loaded")).inline()}
    client.submit(submission.document(name), files=submission.send_data(client))
    assert "has the form of a pickle" in client.wait(name)["troubles"][0]["reason"]
    assert not (tmp_path / "loaded").exists()


def test_the_caller_can_refuse_pickles(monkeypatch):
    with Graph("refused") as graph:
        day, number = today(), same(1)
    run = graph.run()
    with pytest.raises(GraphError, match=r"pickled 'datetime\.date', and loading pickles is turned off"):
        run.result(day, pickles=False)
    monkeypatch.setenv("ANTFARM_REFUSE_PICKLES", "1")
    with pytest.raises(GraphError, match="turned off"):
        next(run.as_completed([day]))
    assert run.result(number) == 1


def test_other_versions_give_an_error_that_names_both():
    array, code = pickles.Pickled(np.ones(1)).inline(), pickles.Pickled(lambda: 1).inline()
    assert pickles.load(array | {"@python": "3.1.0"}) == 1
    with pytest.raises(GraphError, match=f"numpy 0.1.0, and cannot be loaded with numpy {np.__version__}"):
        pickles.load(array | {"@libraries": {"numpy": "0.1.0"}})
    with pytest.raises(GraphError, match=f"Python 3.1.0, and cannot be loaded with Python {pickles.PYTHON}"):
        pickles.load(code | {"@python": "3.1.0"})

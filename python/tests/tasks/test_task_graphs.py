"""Graphs of tasks on a cluster."""

import re
from datetime import datetime, timedelta, timezone

import pytest
import steps
from clusters import wait_until
from scripts import command
from steps import Pair, Point, add, add_twice, divide, pair, same

from antfarm import Graph, GraphError, GraphWarning, RunFailed, approval, failures, subgraph, tool
from antfarm.errors import WaitTimeoutError
from antfarm.local import find_binary

pytestmark = [pytest.mark.usefixtures("cluster"), pytest.mark.filterwarnings("error::antfarm.GraphWarning")]

VALUES = [
    *(None, True, -0.0, 1e22, 0.1, 2**64 + 1, -(10**400), "", "é🐜\0\n\x7f\x85\u2028\ufeff'\"\\", [], {}),
    *("{{ x }}", "{{ arg1 }}", "${x}", "{$ref: same}", {"{{ x }}": 1, "<<": {"a": 1}}),
    *({"$ref": "same"}, {"$param": "x"}, {"$item": ""}, {"$ref": {"$literal": Point(1)}}),
    *({"@py": "file"}, {"@py": ["steps:Point"]}, {"z": Point(1, ("{{ x }}",)), "a": 0}),
]


def test_values_arrive_unchanged_by_every_route():
    with Graph("values") as graph:
        graph.param("x", "replaced")
        inner = subgraph(lambda value: same(value))
        routes = [same(VALUES), same.map(VALUES), same.map(same(value=VALUES)), same(graph.param("all", list))]
        routes += [inner(VALUES), inner.map(VALUES), inner(graph.param("all", list))]
    for arrived in graph.run(params={"all": VALUES}).result(routes):
        assert repr(arrived) == repr(VALUES)


def test_annotations_restore_tuples_and_dataclasses():
    with Graph("types") as graph:
        whole = pair(1)
        left, right = whole
        shown = steps.show(tool("echo", Point(left, ("b",))), (left, whole.right.x))
        part = same(same({"a/b~": [5]})["a/b~"][0])
    found = graph.run().result((whole, {"tags": right.tags}, Point(part), shown))
    assert found == ((1, Point(1, ("a",))), {"tags": ("a",)}, Point(5), "(Point(x=1, tags=('b',)), ((1, 1),))")
    assert type(found[0]) is Pair


def test_options_reach_the_node(client):
    with Graph("options", defaults={"retries": 4, "backoff": {"initial": 0.5}}, max_parallel=2) as graph:
        first = add(1)
        options = {"cost_class": "io", "timeout": timedelta(minutes=2), "pin": "forager-1", "after": [first]}
        deadline = datetime.now(timezone.utc) + timedelta(days=2)
        attempt = steps.attempt.options(name="it", deadline=deadline, resources={"cpus": 0.5}, **options)()
    run = graph.run()
    node, attempt = client.node(run.id, "it"), run.result(attempt)
    expected = {
        "effects": "guarded",
        "class": "io",
        "timeout": "2m",
        "retries": 4,
        "pin": "forager-1",
        "needs": ["add"],
    }
    assert {key: node[key] for key in expected} == expected
    assert client.node(run.id, "add")["effects"] == "pure"
    assert (attempt["graph"], attempt["fence"]) == (run.id, client.attempts(run.id, "it")[-1]["fence"])
    assert attempt["idempotency_key"] != "direct"


def test_attempts_share_workers_but_not_keys():
    with Graph("shared") as graph:
        attempts = [steps.attempt() for _ in range(20)]
    attempts = graph.run().result(attempts)
    assert len({one["pid"] for one in attempts}) < len({one["idempotency_key"] for one in attempts}) == 20


def test_conditions_skip_branches_and_filter_items():
    with Graph("conditions") as graph:
        two, mode = add(1), graph.param("x", "{{ x }}")
        conditions = [(two > 1) & (mode == "{{ x }}"), (two < 1) | ~two, "results.add == 2", "false"]
        branches = [same.options(if_=condition)(1) for condition in conditions]
        joined = same.options(when="none_failed")(branches)
        true = same.options(if_=lambda item: item).map([0, 0.0, "", [], {}, False, None, "a", [0], two])
    assert graph.run().result([joined, branches, true]) == [[1, None, 1, None]] * 2 + [[None] * 7 + ["a", [0], 2]]


def test_conditions_compare_integers_of_up_to_64_bits_exactly():
    values = [2**63 - 1, 2**63, 2**64 - 1, -(2**63), {"hashes": [2**63]}]
    with Graph("integers") as graph:
        equal = [same.options(if_=same(value) == value)(1) for value in values]
        neighbour = same.options(if_=same(2**63) == 2**63 + 1)(1)
    assert graph.run().result([equal, neighbour]) == [[1] * len(values), None]
    for value in (2**64, -(2**63) - 1):
        with pytest.raises(GraphError, match="more than 64 bits"), Graph("too-large"):
            same.options(if_=same(1) == value)(1)


def test_sub_graphs_nest_and_use_outer_handles():
    with Graph("nested") as graph:
        ten, step = same(10), graph.param("step", 1)

        @subgraph(on_failure="continue", defaults={"timeout": 600})
        def outer(point):
            return {"sums": add_twice.map([point.x, ten], step), "large": same.options(if_=point.x > 1, after=ten)(ten)}

        found = outer.map([Point(1), Point(2)])
    expected = [{"sums": [5, 14], "large": None}, {"sums": [6, 14], "large": 10}]
    assert graph.run(params={"step": 2}).result(found) == expected


def test_maps_may_be_empty_or_larger_than_a_log_entry_and_a_response():
    texts = [f"{number:060000}" for number in range(150)]
    with Graph("large") as graph:
        mapped = same.map(texts)
        found = [mapped, same(mapped[-1]), same.map(same.map(texts[:3])), same.map([]), same.map(same([]))]
    assert graph.run().result(found) == [texts, texts[-1], texts[:3], [], []]


def test_an_argument_over_the_limit_is_named():
    with Graph("oversized") as graph:
        add("", [add(1), "x" * 600_000])
    with pytest.raises(GraphError, match=r"add\(\): argument b, with 600019 bytes; pass it as a Path"):
        graph.run()


def test_a_failure_shows_the_traceback_and_keeps_other_results():
    with Graph("failing", on_failure="continue") as graph:
        quotients = divide.map([1, "a"], 2)
        alert = same.options(when="failure")(failures()[0]["node"])
    with pytest.raises(
        RunFailed, match=r'(?s)File "steps.py", line \d+, in divide\n +return a / b.*TypeError'
    ) as raised:
        graph.run()
    assert str(raised.value).count("Traceback") == str(raised.value).count("dividing") == 1
    assert re.fullmatch(
        r".*/divide\[1\] failed: TypeError: [^:]*: 'str' and 'int' \(on forager \S+\)",
        str(raised.value).splitlines()[0],
    )
    run = raised.value.run
    assert (raised.value.node, run.result([quotients[0], alert])) == ("divide[1]", [0.5, "divide[1]"])
    with pytest.raises(RunFailed, match="TypeError"):
        run.result(quotients)


@pytest.mark.parametrize(("how", "message"), [("crash", "status 9"), ("large", "result_bytes")])
def test_a_failure_without_a_traceback_names_its_cause(how, message):
    with Graph("failing", defaults={"attachments": False}) as graph:
        steps.misbehave(how)
    with pytest.raises(RunFailed, match=message):
        graph.run()


def test_retries_follow_the_exception(client):
    with Graph("retries", on_failure="continue", defaults={"retries": 1, "backoff": 0.01}) as graph:
        temporary = steps.second_time.options(effects="irrevocable")()
        permanent = steps.throw.options(optional=True)("PermanentFailure")
        manual = steps.second_time.options(retries=0)()
    run = graph.run(check=False)
    assert (run.state, run.result(temporary), client.node(run.id, "throw")["failures"]) == ("failed", "done", 1)
    assert run.retry().result([manual, permanent]) == ["done", None]


def test_a_run_is_joined_by_its_id_and_waits_for_an_approval(client, name, capsys):
    with Graph("approval") as graph:
        answer = add(approval("How many?"))

    def notice():
        with pytest.raises(WaitTimeoutError):
            graph.run(id=name, timeout=2.5)
        return capsys.readouterr().err

    assert f"antfarm node approve {name}/approval" in wait_until(notice)
    client.approve(name, "approval", 4)
    assert graph.submit(id=name).result(answer) == 5


def test_warnings_of_the_cluster_point_at_the_caller():
    with Graph("warned") as graph:
        add.options(resources={"gpus": 1000})(1)
    with pytest.warns(GraphWarning, match="gpus") as caught:
        run = graph.submit()
    run.cancel()
    assert caught[0].filename == __file__
    with pytest.raises(RunFailed, match="cancelled"):
        run.wait()


@pytest.mark.parametrize("is_saved", [False, True])
def test_a_schedule_runs_tasks_with_its_time(client, name, tmp_path, is_saved):
    with Graph(name) as graph:
        same([graph.param("scheduled_date", str), graph.param("n", int)])
    if is_saved:
        graph.save(tmp_path / "s.yaml", cron="@yearly", params={"n": 3})
        command(find_binary(), "schedule", "apply", tmp_path / "s.yaml")
    else:
        graph.schedule(cron="@yearly", params={"n": 3})
    client.backfill_schedule(name, "2020-01-01", "2020-01-02")
    run = wait_until(lambda: next(client.graphs(search=f"{name}-2020"), None))["id"]
    client.delete_schedule(name)
    client.wait(run)
    assert client.result(run, "same") == ["2020-01-01", 3]


def test_the_command_line_runs_a_saved_graph(client, name, tmp_path):
    (tmp_path / ".gitignore").write_text("data/\n*.txt\n")
    (tmp_path / "in.txt").write_text("kept")
    plain = [value for value in VALUES if "@py" not in repr(value) and "Point" not in repr(value)]
    with Graph(name) as graph:
        same.options(name="nodes")([plain, add_twice(graph.param("x", 0), 1), steps.join([tmp_path / "in.txt"])])
    for _ in range(2):
        graph.save(tmp_path / "g.yaml")
    assert "warning" not in command(find_binary(), "submit", "--wait", "--param=x=5", tmp_path / "g.yaml").stderr
    assert client.result(name, "nodes") == [plain, 7, "kept"]

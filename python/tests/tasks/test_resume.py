"""Continuing a failed run after a fix."""

import json
import os

import pytest
import steps
from clusters import kill_leader
from scripts import python, write

from antfarm import Graph, GraphError, GraphWarning
from antfarm.errors import ConflictError

SCRIPT = """
    import json, sys
    from pathlib import Path
    from antfarm import Graph, RunFailed, subgraph, task

    def note(step):
        with open(LEDGER, "a") as ledger:
            print(step, file=ledger)

    @task(effects="irrevocable")
    def bill(count: int) -> list[int]:
        note("bill")
        return list(range(count))

    @task
    def fetch(number: int) -> Path:
        note("fetch")
        Path("raw").write_text(str(number))
        return Path("raw")

    @task
    def score(raw: Path) -> int:
        note("score")
        assert int(raw.read_text()) not in BROKEN
        return int(raw.read_text())

    @subgraph
    def each(number: int) -> int:
        return score(fetch(number))

    @task
    def total(scores: list[int]) -> int:
        note("total")
        return sum(scores)

    with Graph("scores") as graph:
        result = total(each.map(bill(graph.param("count", 1))))

    if __name__ == "__main__":
        id, params = sys.argv[1], json.loads(sys.argv[2])
        try:
            run = graph.run(id=id, params=params, resume=True)
            print(run.result(result), run.plan["runs"])
        except RunFailed:
            print(graph.plan(id)["keeps"])
"""


def test_resume_runs_only_the_failed_items_with_the_fixed_source(secure_cluster, tmp_path, name):
    ledger, count = tmp_path / "ledger", int(os.environ.get("ANTFARM_TEST_ITEMS", "10"))

    def run(broken, params):
        write(tmp_path, {"main.py": SCRIPT.replace("LEDGER", repr(str(ledger))).replace("BROKEN", broken)})
        return python("main.py", name, json.dumps(params), cwd=tmp_path)

    assert run("(2, 5, 7)", {"count": count}).stdout == f"{1 + 3 * count - 6}\n"
    kill_leader(secure_cluster)
    assert run("()", {}).stdout == f"{count * (count - 1) // 2} 7\n"
    assert "nothing runs again" in run("[]", {}).stderr
    lines = ledger.read_text().split()
    assert [lines.count(step) for step in ("bill", "fetch", "score", "total")] == [1, count, count + 3, 1]


def test_another_graph_under_the_same_id_names_resume(client, name):
    def graph(error):
        with Graph("g") as graph:
            steps.throw(error)
        return graph

    graph("ValueError").run(id=name, check=False)
    with pytest.raises(ConflictError, match="resume=True continues it"):
        graph("KeyError").run(id=name)
    assert graph("KeyError").plan(name)["steps"][0]["reason"] == "changed"
    assert client.graph(name)["run"] == 1
    with pytest.raises(GraphError, match="needs the id"):
        graph("KeyError").run(resume=True)
    with pytest.raises(GraphError, match="rerun needs resume=True"):
        graph("KeyError").run(id=name, rerun=["throw"])


def test_a_failed_task_keeps_its_report(client, name, tmp_path):
    script = """
        import sys
        from pathlib import Path
        from antfarm import Graph, task

        @task(keep_on_failure="report", retries=0)
        def check() -> None:
            Path("report").write_text("why")
            raise ValueError

        with Graph("g") as graph:
            check()

        if __name__ == "__main__":
            graph.run(id=sys.argv[1], check=False)
    """
    write(tmp_path, {"main.py": script})
    python("main.py", name, cwd=tmp_path)
    client.download(name, "check@failed", tmp_path / "kept")
    assert (tmp_path / "kept/report").read_text() == "why"


def test_a_shift_is_refused_even_behind_a_thousand_other_steps(client, name):
    def graph(*errors):
        with Graph("g") as graph:
            first = steps.throw.options(name="first")("ValueError")
            for number in range(1001):
                steps.throw.options(name=f"a{number}", after=[first])("ValueError")
            for error in errors:
                steps.throw.options(after=[first])(error)
        return graph

    graph("ValueError", "KeyError").run(id=name, check=False)
    with pytest.raises(GraphError, match="matched by position"):
        graph("OSError", "ValueError", "KeyError").plan(name)


def test_a_failed_task_can_be_given_the_result_none(client, name):
    client.submit({"id": name, "nodes": {"a": {"run": "exit 1"}, "b": {"tool": "echo", "args": [{"$ref": "a"}]}}})
    client.wait(name)
    fence = client.attempts(name, "a")[-1]["fence"]
    with pytest.raises(ConflictError, match="b uses the result"):
        client.decide(name, "a", "succeed", fence=fence)
    assert client.decide(name, "a", "succeed", fence=fence, result=None)["new"]


def test_a_plan_has_the_warnings_of_its_graph(client, name):
    def graph(**options):
        with Graph("g") as graph:
            steps.throw.options(**options)("ValueError")
        return graph

    graph().run(id=name, check=False)
    with pytest.warns(GraphWarning, match="no forager"):
        graph(requires={"nobody": "has-this"}).plan(name)


def test_calls_that_would_shift_to_the_keys_of_others_are_refused(client, name):
    def graph(*errors):
        with Graph("g") as graph:
            for error in errors:
                steps.throw(error)
        return graph

    graph("ValueError", "KeyError").run(id=name, check=False)
    with pytest.raises(GraphError, match="matched by position"):
        graph("OSError", "ValueError", "KeyError").run(id=name, resume=True)
    assert client.graph(name)["run"] == 1
    graph("ValueError", "KeyError", "OSError").run(id=name, resume=True, check=False)
    assert client.graph(name)["run"] == 2


def test_keeping_results_of_other_flags_or_variables_warns(cluster, tmp_path, name):
    script = """
        import sys
        from antfarm import Graph, task

        @task
        def load():
            return sys.argv[2]

        if __name__ == "__main__":
            id = sys.argv[1]
            def graph(stage):
                with Graph("g", env={"STAGE": stage, "SAME": "1"}) as graph:
                    load()
                return graph
            graph("hidden-1").run(id=id, resume=True)
            graph("hidden-1").plan(id)
            sys.argv[2] = "tue"
            graph("hidden-2").plan(id, rerun=["load"])
            graph("hidden-2").plan(id)
    """
    write(tmp_path, {"main.py": script})
    [warning] = [it for it in python("main.py", name, "mon", cwd=tmp_path).stderr.splitlines() if "Warning" in it]
    assert f"the flags `{name} mon` instead of `{name} tue` and another value of STAGE." in warning
    assert warning.startswith(f"{tmp_path}/main.py:19:") and 'rerun=["load"]' in warning and "hidden" not in warning

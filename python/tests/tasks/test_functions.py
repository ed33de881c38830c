"""Nested tasks, and the state of the caller that tasks see."""

import asyncio
import dataclasses
import functools
import operator
import os
import statistics
import subprocess
import sys
import threading
import time

import numpy as np
import pytest
from clusters import PATIENCE_SECONDS
from scripts import command, python, write
from steps import divide, join, later, pair, same, speak, text
from steps import write as write_file

from antfarm import Graph, GraphError, GraphWarning, RunFailed, task

pytestmark = pytest.mark.usefixtures("cluster")

RUN = """
if __name__ == "__main__":
    {main}
    with Graph("g", {options}) as graph:
        answer = job()
    print(graph.run().result(answer))
"""


def run(tmp_path, source, *flags, options="", main="", files=None, **env):
    """The output of a script with the task `job`, and its warnings."""
    write(tmp_path, {"main.py": source, **(files or {})})
    script = tmp_path / "main.py"
    script.write_text(f"from antfarm import *\n{script.read_text()}{RUN.format(options=options, main=main)}")
    words, env = [sys.executable, script, *flags], os.environ | env
    done = subprocess.run(words, env=env, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode == 0, done.stderr
    warnings = [line.partition("GraphWarning: ")[2] for line in done.stderr.splitlines() if "GraphWarning" in line]
    return done.stdout.strip(), warnings


def test_each_call_of_a_closure_has_what_it_captured_at_that_time():
    @functools.cache
    def model():
        return time.monotonic()

    @task
    def inner(number):
        return factor * number

    with Graph("closures") as graph:
        found, loads = [], task(lambda _: (os.getpid(), model())).map(range(20))
        for factor in (1, 2):
            found += [inner.map([3, 4]), task(lambda: [inner(5), same("top")])()]
    found, loads = graph.run().result([found, loads])
    assert (factor, found) == (2, [[3, 4], [5, "top"], [6, 8], [10, "top"]])
    assert len({pid for pid, _ in loads}) == len({time for _, time in loads}) < 20


def test_a_function_of_a_library_runs_from_the_installation_of_the_forager(tmp_path):
    with Graph("library") as graph:
        found = [task(np.median)([1, 2, 6]), task(statistics.mean)([1, 2, 6])]
    graph.save(tmp_path / "g.yaml")
    assert not (tmp_path / "g.files/src").exists()
    assert graph.run().result(found) == [2, 3]


def test_a_built_in_without_a_signature_or_a_module_is_a_task():
    with Graph("built-ins") as graph:
        found = [task(max)(same([1, -2]), key=abs), task(int).map("12"), task(str.upper)("a")]
        found.append(task(operator.itemgetter(1))("ab"))
    assert graph.run().result(found) == [-2, [1, 2], "A", "b"]


def test_a_local_run_calls_the_tasks_in_this_thread_with_the_conversions_of_a_cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    here = task(lambda: [os.getpid(), threading.get_ident(), os.environ["STAGE"]], secrets=["KEY"], pin="elsewhere")
    with Graph("here", env={"STAGE": "test"}, on_failure="continue") as graph:
        found = [here(), text(pair(1)), same.options(if_="false")(1), join(write_file.map("ab")), same({1})]
        failed = divide(1, 0)
        awaited = later(1)

    async def in_a_notebook():
        return graph.run(local=True, check=False)

    with pytest.warns(GraphWarning, match="env cannot change what a module has already read from STAGE"):
        run = asyncio.run(in_a_notebook())
    assert run.result(awaited) == 1
    expected = [[os.getpid(), threading.get_ident(), "test"], repr(pair(1)), "a b", {1}]
    assert run.result(found[:2] + found[3:]) == expected and run.client.node(run.id, "same")["state"] == "skipped"
    assert (os.getcwd(), os.listdir(), os.environ.get("STAGE")) == (str(tmp_path), [], None)
    with pytest.raises(RunFailed, match="ZeroDivisionError"):
        run.result(failed)


def test_a_continued_run_repeats_a_closure_for_a_captured_value_but_not_for_its_code(name):
    def resume(source, captured):
        scope = {"captured": captured}
        exec(f"def cell(): return {source}", scope)  # noqa: S102
        with Graph("closure") as graph:
            answer = task(scope["cell"])()
        return graph.run(id=name, resume=True).result(answer)

    assert resume("len(captured)", {"a", "b"}) == 2
    with pytest.warns(GraphWarning, match="older code"):
        assert resume("-len(captured)", {"b", "a"}) == 2
    assert resume("-len(captured)", {"a"}) == -1


def test_the_definitions_of_a_prompt_are_tasks_and_values(tmp_path):
    source = """
import dataclasses
from antfarm import Graph, task
@dataclasses.dataclass
class Row:
    x: int
@task
def double(row):
    import beside
    return Row(beside.FACTOR * row.x)
with Graph("cell") as graph:
    row = double(double(Row(1)))
print(graph.run().result(row) == Row(4))
"""
    write(tmp_path, {"beside.py": "FACTOR = 2"})
    assert python("-c", source, cwd=tmp_path).stdout == "True\n"


def test_a_class_from_a_cell_counts_as_source_and_a_result_does_not_change_it(name):
    cell = """
@dataclass
class Price:
    cents: int
    def total(self): return self.cents * FACTOR
class Box:
    limit = 1
    def __init__(self, price): self.price = price
make, total = task(lambda price: [price, Box(price)]), task(lambda found: found[1].price.total())
"""

    def run_cell(factor):
        scope = {"__name__": "__main__", "dataclass": dataclasses.dataclass, "task": task, "FACTOR": factor}
        exec(cell, scope)  # noqa: S102
        with Graph("cell") as graph:
            made = scope["make"].options(name="make")(scope["Price"](2))
            found = [scope["total"](made), same(made[0].cents), made]
        return scope, graph.run(id=name, resume=True, check=False), found

    assert run_cell(None)[1].state == "failed"
    scope, run, found = run_cell(3)
    scope["FACTOR"], scope["Box"].limit = 4, 2
    total, cents, (price, box) = run.result(found)
    assert (total, cents, len(run.client.attempts(name, "make"))) == (6, 2, 1)
    assert (price, price.total(), type(box), box.limit) == (scope["Price"](2), 8, scope["Box"], 2)


def test_a_closure_that_reads_a_variable_of_the_caller_warns(monkeypatch):
    monkeypatch.setenv("REGION", "eu")
    with Graph("region") as graph:
        task(lambda: os.getenv("REGION"))()
    with pytest.warns(GraphWarning, match="depends on the variable REGION"):
        graph.run()


def test_a_script_and_its_workers_agree_on_the_classes_of_the_script(tmp_path):
    source = """
        import enum
        class Color(enum.Enum):
            RED = 1
        @task
        def is_red(color):
            return [color is Color.RED, color]
    """
    main = "job = lambda: task(lambda pair: [pair[0], pair[1] is Color.RED, Color.RED])(is_red(Color.RED))"
    assert run(tmp_path, source, main=main) == ("[True, True, <Color.RED: 1>]", [])


def test_decorators_above_and_below_a_task_apply_once(tmp_path):
    source = """
        import functools
        def times(factor):
            return lambda function: functools.wraps(function)(lambda amount=1: function(amount * factor))
        @times(2)
        @task
        @times(3)
        def job(amount):
            return amount
    """
    assert run(tmp_path, source) == ("6", [])


def test_a_package_brings_its_small_data_files_unless_git_ignores_them(tmp_path):
    source = """
        import pathlib, shop
        @task
        def job():
            return sorted(path.name for path in pathlib.Path(shop.__file__).parent.rglob("*.txt"))
    """
    files = {f"shop/{name}": "" for name in ("__init__.py", "sql/a.txt", ".hidden.txt", "key.txt")}
    files |= {"shop/large.txt": "x" * 300_000, ".gitignore": "key.txt"}
    command("git", "init", "--quiet", tmp_path)
    output, [warning] = run(tmp_path, source, files=files)
    assert output == "['a.txt']" and "large.txt would make the bundle large" in warning
    assert run(tmp_path, source, options="files='shop/large.txt'") == ("['a.txt', 'large.txt']", [])


SETTINGS = """
    import argparse, os, config
    def parse():
        parser = argparse.ArgumentParser()
        parser.add_argument("--dry-run", action="store_true")
        return parser.parse_args()
    FLAGS, UNUSED = parse(), None
    RETRIES = int(os.getenv("RETRIES", "0"))
    @task(retries=RETRIES)
    def job():
        return [FLAGS.dry_run, config.STAGE]
"""
CONFIG = {"config.py": "import os\nSTAGE = os.environ.get('STAGE', 'production')\nOTHER = os.getenv('OTHER')"}


@pytest.mark.parametrize(
    ("options", "stage", "warns"),
    [("", "production", True), ("env=['STAGE']", "staging", False), ("env={'STAGE': None}", "production", False)],
)
def test_flags_reach_a_task_and_variables_only_on_request(tmp_path, options, stage, warns):
    env = {"STAGE": "staging", "RETRIES": "1", "OTHER": "x"}
    output, warnings = run(tmp_path, SETTINGS, "--dry-run", options=options, files=CONFIG, **env)
    assert output == f"[True, '{stage}']"
    assert [one.partition(",")[0] for one in warnings] == ["a task depends on the variable STAGE"] * warns


def test_flags_stay_out_of_the_bundle_unless_an_import_or_a_task_reads_them(tmp_path):
    source = "import sys\n@task\ndef job(): return 1\ndef main(): return sys.argv"
    run(tmp_path, source, "--password=x", main=f"with Graph('saved') as g: job()\n    g.save('{tmp_path}/g.yaml')")
    assert "password" not in (tmp_path / "g.files/manifest.json").read_text()


@pytest.mark.parametrize("main", ["MODE['dry'] = True", "MODE.update(dry=True)", "configure()"])
def test_a_global_that_only_the_main_code_sets_warns(tmp_path, main):
    configure = "def configure():\n    global MODE\n    MODE = {'dry': True}\n" * (main == "configure()")
    source = f"MODE = {{}}\n{configure}@task\ndef job(): return [answer for answer in MODE]"
    output, [warning] = run(tmp_path, source, main=main)
    assert output == "[]" and warning.startswith("a task reads the global MODE")


def test_env_is_checked():
    for env, message in (["ANTFARM_FENCE"], "ANTFARM_"), ({"A": 1}, "must be text"), (["KEY"], "both env and secrets"):
        with Graph("g", env=env) as graph:
            same.options(secrets=["KEY"])(1)
        with pytest.raises(GraphError, match=message):
            graph.run()


def test_a_lost_write_to_a_local_path_is_reported(tmp_path):
    with Graph("export") as graph:
        task(lambda folder: (folder / "report.csv").write_text("1"))(tmp_path)
    with pytest.warns(GraphWarning, match=f"changed its copy of '{tmp_path.name}', which is discarded"):
        graph.run()


def test_map_zip_takes_literal_and_computed_lists():
    join = task(lambda a, b, end="": f"{a}{b}{end}")
    with Graph("zip") as graph:
        found = [join.map_zip("ab", [1, {2}], end="!"), join.map_zip(same(["a", "b"]), range(2))]
        found += [join.map_zip(same.map("ab"), [0, same(1)]), join.map_zip(same([]), [])]
        found += [join.options(if_=lambda _, number: number > 0).map_zip("ab", range(2))]
    run = graph.run()
    assert run.result(found) == [["a1!", "b{2}!"], ["a0", "b1"], ["a0", "b1"], [], [None, "b1"]]
    assert list(run.as_completed(found[3])) == []
    assert join.map_zip("ab", range(2)) == ["a0", "b1"]
    with Graph("unequal") as graph:
        join.map_zip(same([1]), [])
    with pytest.raises(RunFailed, match="lists of one length"):
        graph.run()


def test_results_and_prints_arrive_before_the_run_ends(tmp_path, capsys):
    gate = tmp_path / "go"
    with Graph("early") as graph:
        slow, quick = speak("slow", str(gate)), speak("quick")
        items = speak.map_zip(same(["a", "b"]), [str(gate), None])
        skipped = same.options(if_="false")(1)
    run = graph.submit()
    listed, mapped = run.as_completed([skipped, slow, quick]), run.as_completed(items)
    assert (run.result([quick], early=True), next(listed), next(mapped)) == (["quick"], (2, "quick"), (1, "b"))
    printed = ""
    while "[speak] slow begins\n" not in printed:
        with pytest.raises(TimeoutError):
            run.wait(logs=True, timeout=0.2)
        printed = capsys.readouterr().out
    assert "slow ends" not in printed
    gate.touch()
    assert (list(listed), list(mapped)) == ([(1, "slow"), (0, None)], [(0, "a")])
    run.wait(logs=True)
    words = {"speak": "slow", "speak-2": "quick", "speak-3[0]": "a", "speak-3[1]": "b"}
    expected = [f"[{node}] {word} {what}" for node, word in words.items() for what in ("begins", "ends")]
    assert sorted(capsys.readouterr().out.splitlines()) == sorted(expected)

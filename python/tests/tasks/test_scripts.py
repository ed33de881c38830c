"""Whole programs, run as a user runs them."""

import ast
import os
import re
import signal
from contextlib import suppress
from subprocess import PIPE

import pytest
from clusters import PATIENCE_SECONDS, kill_leader, wait_until
from scripts import ROOT, python, started, write

import antfarm

SQUARES = ROOT / "examples/python/squares.py"
FIRST_EXAMPLE, *MANUAL = re.findall(r"```python\n(.*?)```", (ROOT / "docs/python.md").read_text(), re.DOTALL)


def test_the_example_runs_twice_and_shows_progress_only_on_a_terminal(cluster):
    done = python(SQUARES)
    assert (done.stdout, done.stderr) == ("332833500\n", "")
    screen, terminal = os.openpty()
    with started(SQUARES, stdout=PIPE, stderr=terminal) as script, open(screen, "rb", buffering=0) as reader:
        os.close(terminal)
        shown = b""
        with suppress(OSError):  # A closed terminal has no end of file.
            while chunk := reader.read(4096):
                shown += chunk
        assert script.stdout.read() == "332833500\n"
    assert b"1001/1001 succeeded" in shown


def test_the_example_survives_the_leader_with_a_submit_token(secure_cluster):
    client = secure_cluster.client

    def all_foragers(action):
        for forager in client.foragers():
            client.request("POST", f"/v1/foragers/{forager['name']}/{action}")

    # The drain makes sure that the first kill precedes the end, however fast the run is.
    all_foragers("drain")
    with started(SQUARES, stdout=PIPE) as script:
        try:
            graph = wait_until(lambda: next(client.graphs(search="squares", state="running"), None))["id"]
            kill_leader(secure_cluster)
            wait_until(lambda: all(one["reachable"] for one in client.request("GET", "/v1/cluster")["members"]))
        finally:
            all_foragers("undrain")
        wait_until(lambda: client.graph(graph)["nodes"]["succeeded"])
        kill_leader(secure_cluster)
        assert script.communicate(timeout=PATIENCE_SECONDS)[0] == "332833500\n"
    assert client.graph(graph)["submitted_by"].startswith("submit-")


def test_without_a_suitable_forager_a_run_explains_its_wait_until_ctrl_c():
    with (
        antfarm.dev(queens=1, foragers=0) as cluster,
        started(SQUARES, stderr=PIPE, env=os.environ | cluster.env, preexec_fn=allow_interrupts) as script,
    ):
        assert "allow_shell = true" in next(line for line in script.stderr if " waits: " in line)
        script.send_signal(signal.SIGINT)
        assert "KeyboardInterrupt" in script.stderr.read()
        assert next(cluster.client.graphs())["state"] == "cancelled"


def allow_interrupts():
    """A shell's background job inherits an ignored SIGINT."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def test_the_manual_starts_with_the_example():
    assert ast.dump(ast.parse(FIRST_EXAMPLE)) == ast.dump(ast.parse(SQUARES.read_text()))


@pytest.mark.parametrize("example", MANUAL, ids=range(len(MANUAL)))
def test_an_example_of_the_manual_prints_what_its_comments_show(client, tmp_path, example):
    write(tmp_path, {"my-example.py": example})
    done = python("my-example.py", cwd=tmp_path)
    if ".schedule(" in example:
        client.delete_schedule("sales")
    assert (done.stdout.splitlines(), done.stderr) == (re.findall(r"  # (.*)", example), "")


def test_a_missing_guard_is_found_before_the_submission(tmp_path):
    source = "from antfarm import *\n@task\ndef f(): pass\nwith Graph('g') as graph: f()\ngraph.run()"
    write(tmp_path, {"main.py": source})
    assert "main.py:5: workers import this module" in python("main.py", cwd=tmp_path, status=1).stderr


def test_a_package_travels_with_its_imports_and_gets_new_workers_after_an_edit(cluster, tmp_path):
    main = """
        import dataclasses, importlib, pathlib
        from antfarm import Graph, task
        from .inner import near

        @dataclasses.dataclass
        class Found:
            texts: list

        @task
        def gather():
            from space.deep import far
            data = pathlib.Path(__file__).with_name("data.txt").read_text()
            return Found([near.TEXT, far.TEXT, importlib.import_module("app.plugin").TEXT, data])

        with Graph("package", files=["app/*.txt"]) as graph:
            found = gather()
        if __name__ == "__main__":
            graph.save("g.yaml")
            print(*graph.run().result(found).texts)
    """
    files = {"app/__init__.py": "", "app/__main__.py": main, "app/inner/near.py": "from beside import TEXT"}
    files |= {"beside.py": "TEXT = 'a'", "space/deep/far.py": "TEXT = 'b'", "app/plugin.py": "TEXT = 'c'"}
    files |= {"app/data.txt": "d"}
    write(tmp_path, files | {"unrelated.py": "", "app/.env": ""})
    assert python("-m", "app", cwd=tmp_path).stdout == "a b c d\n"
    source = tmp_path / "g.files/src"
    assert {str(path.relative_to(source)) for path in source.rglob("*.*")} == set(files)
    write(tmp_path, {"beside.py": "TEXT = 'edited'"})
    assert python("-m", "app", cwd=tmp_path).stdout == "edited b c d\n"

"""The option `secrets`."""

import os
import subprocess
import sys

import pytest
from steps import add, add_twice

import antfarm
from antfarm import Graph, GraphError, task, tool


def test_tasks_and_defaults_name_their_secrets():
    with Graph("g", defaults={"secrets": ["TOKEN"]}) as graph:
        add.options(name="inherits")(1)
        add.options(name="own", secrets=("B", "A"))(1)
        add.options(name="without", secrets=[])(1)
        add_twice.options(name="inner", defaults={"secrets": {"C"}})(1, 2)
    document = graph._prepare(None).graph()
    nodes = document["nodes"]
    assert document["defaults"]["secrets"] == ["TOKEN"]
    assert [nodes[name].get("secrets") for name in ("inherits", "own", "without")] == [None, ["A", "B"], []]
    assert nodes["inner"]["graph"]["defaults"] == {"secrets": ["C"]}


@pytest.mark.parametrize("secrets", ["hunter2", {"A": "hunter2"}, ["A=hunter2"], ["hunter2!"], [("A", "hunter2")]])
def test_a_value_is_refused_without_being_shown(secrets):
    for declare in (lambda: task(secrets=secrets), lambda: Graph("g", defaults={"secrets": secrets})):
        with pytest.raises(GraphError, match="takes a list of names") as refusal:
            declare()
        assert "hunter2" not in str(refusal.value)


def test_a_declared_tool_takes_no_secrets():
    with Graph("g"), pytest.raises(TypeError, match="unknown option 'secrets'"):
        tool("echo", secrets=["A"])


SCRIPT = """
import os
from antfarm import Graph, task

@task(secrets=["DB"])
def url():
    return [len(os.environ["DB"]), f"pg://me:{os.environ['DB']}@host"]

if __name__ == "__main__":
    with Graph("g") as graph:
        result = url()
    print(graph.run().result(result))
"""


def test_a_task_reads_its_secret_and_a_masked_result_is_reported_once(tmp_path):
    (tmp_path / "db").write_text("correct-horse\n")
    (tmp_path / "login.py").write_text(SCRIPT)
    with antfarm.dev(queens=1, foragers=1, args=["--secret", f"DB={tmp_path / 'db'}"]) as cluster:
        command = [sys.executable, "-W", "always", "login.py"]
        env = os.environ | cluster.env
        done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=300, check=False)
    assert done.stdout == "[13, 'pg://me:***@host']\n", done.stderr
    assert done.stderr.count("masking changed the result of url") == 1

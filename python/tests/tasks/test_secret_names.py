"""The option `secrets`, up to the document that is submitted."""

import pytest
from steps import add, add_twice

from antfarm import Graph, GraphError, task, tool


def test_tasks_and_defaults_name_their_secrets():
    with Graph("g", defaults={"secrets": ["TOKEN"]}) as graph:
        add.options(name="inherits")(1)
        add.options(name="own", secrets=("B", "A"))(1)
        add.options(name="without", secrets=[])(1)
        add_twice.options(name="inner", defaults={"secrets": {"C"}})(1, 2)
    document = graph._prepare(None).graph()
    nodes = document["nodes"]
    assert document["defaults"] == {"secrets": ["TOKEN"]}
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

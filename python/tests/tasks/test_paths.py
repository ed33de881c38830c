"""A Path travels as a file."""

from pathlib import Path

import pytest
import scripts
from steps import LARGE, join, pages, read, same, shout, use_large, write, write_large

from antfarm import Graph, GraphError, subgraph, task

pytestmark = [pytest.mark.usefixtures("cluster"), pytest.mark.filterwarnings("error::antfarm.GraphWarning")]


def test_each_attempt_gets_its_own_copy_of_a_local_file(tmp_path):
    name = "é {{ file }} [*].txt"
    scripts.write(tmp_path, {f"a/{name}": "a", f"b/{name}": "b"})
    a, b = tmp_path / "a" / name, tmp_path / "b" / name
    (tmp_path / "a/empty").mkdir()
    a.chmod(0o755)
    with Graph("local", max_parallel=1) as graph:
        text, file = join(shout.map([a, b, a, a])), shout(graph.param("file", Path))
        directory = same.options(returns_files=True)(a.parent)
    a.unlink()
    text, file, directory = graph.run(params={"file": b}).result([text, file, directory], to=tmp_path / "to")
    assert (text, file.name, file.read_text()) == ("A! B! A! A!", name, "B!")
    assert file.is_relative_to(tmp_path / "to")
    assert (directory / "empty").is_dir() and (directory / name).stat().st_mode & 0o100


def test_an_item_of_a_map_downloads_only_its_own_files():
    with Graph("narrow") as graph:
        book = pages(2)
        found = [read.map(book), read.map(shout.map(write.map("ab"))), read.map(pages(0))]
    assert graph.run().result(found) == [[("page 0", 1), ("page 1", 1)], [("A!", 1), ("B!", 1)], []]


def test_files_pass_through_computed_maps_and_sub_graphs():
    with Graph("through") as graph:
        title, letters = write("title"), write.map(same(["a", "b"]))

        @subgraph
        def both(page):
            return [shout(page.file), write(join([title, letters[1]]))]

        nested = subgraph(lambda file: subgraph(lambda: shout(file))())
        pairs = both.map(pages(2))
        texts = [join(shout.map(letters)), join(pairs[1]), join(nested.map(letters))]
    run = graph.run()
    assert run.result(texts) == ["A! B!", "PAGE 1! title b", "A! B!"]
    assert [file.read_text() for file in run.result([pairs[0][0], letters[1]])] == ["PAGE 0!", "b"]


def test_inputs_and_outputs_work_as_in_yaml(tmp_path):
    (tmp_path / "a").write_text("a")
    with Graph("declared") as graph:
        made = write.options(outputs=["out.txt"])("x")
        found = read.options(inputs={"raw": made})(tmp_path / "a")
    run = graph.run()
    assert run.client.read_file(run.id, "write", "out.txt") == b"x"
    assert run.result(found) == ("a", 3)


def test_a_read_only_file_is_passed_on_unless_a_task_has_changed_it_or_its_worker_still_maps_it():
    actions = ["read", "write", "read", "hold", "read", "read"]
    with Graph("moved") as graph:
        file, results = write_large(), []
        for number, action in enumerate(actions):
            results.append(use_large.options(name=f"use{number}", after=results[-1:])(file, action))
    run = graph.run()
    assert run.result(results) == [True] * len(actions)
    details = [run.client.attempts(run.id, f"use{number}")[0].get("details") for number in range(6)]
    assert [(one or {}).get("moved_input_bytes", 0) // len(LARGE) for one in details] == [1, 1, 0, 1, 0, 1]


def test_defaults_reach_a_sub_graph_and_a_returned_input_keeps_its_mode():
    with Graph("defaults", defaults={"read_only_inputs": True, "near_inputs": True}) as graph:
        file = write_large()
        passed = subgraph(lambda: same.options(returns_files=True)(file))()
        is_intact = use_large.options(read_only_inputs=False)(passed)
    run = graph.run()
    assert run.result(passed).read_bytes() == LARGE
    assert run.result(is_intact)


def test_a_captured_value_over_the_limit_of_a_bundle_names_its_function():
    large = bytes(17 << 20)
    with Graph("large") as graph:
        task(lambda: len(large))()
    with pytest.raises(GraphError, match=r"<lambda>\(\): the function with what it captures, with 178\d{5} bytes"):
        graph.run()

"""What `Run.result` gives for a node that was skipped or has failed."""

from contextlib import contextmanager

import pytest
from steps import divide, same, speak

from antfarm import Graph, RunFailed, approval, subgraph, task

pytestmark = pytest.mark.usefixtures("cluster")


@subgraph
def inverse(number):
    return same(divide(1, number))


@contextmanager
def held(graph):
    """A run that cannot end inside the block. Its deadline turns a wait for the end into a failed assertion."""
    with graph:
        approval("End?", when="always", deadline="2m")
    run = graph.submit()
    try:
        yield run
        assert run.state == "running"
    finally:
        run.cancel()


def failed_node(run, handle, **options):
    with pytest.raises(RunFailed, match=r"(?s)failed.*\(on forager.*Traceback") as caught:
        run.result(handle, **options)
    assert str(caught.value).startswith(f"{run.id}/{caught.value.node} failed")
    return caught.value.node


def test_an_early_result_is_none_once_its_node_is_skipped_or_optional_and_failed():
    with Graph("skips") as graph:
        skipped = same.options(if_=same(False))(1)
        cases = [
            (skipped, None),
            (same(skipped), None),
            (same.map(skipped), None),
            (same.options(when="failure", after=same(1))(1), None),
            (same.options(when="any_succeeded")(skipped), None),
            (divide.options(optional=True)(1, 0), None),
            (divide.options(optional=True).map_zip([1, 4], [0, 2]), [None, 2]),
            (same.options(if_=lambda item: item > 1).map([1, 2]), [None, 2]),
        ]
    handles, expected = map(list, zip(*cases))
    with held(graph) as run:
        for _ in ("from events", "from the current states"):
            assert run.result(handles, early=True) == expected


def test_an_early_result_keeps_the_items_of_a_map_that_ends_between_two_requests(monkeypatch):
    with Graph("races") as graph:
        maps = [divide.options(optional=True).map_zip([1, 4], [0, 2]), same.options(if_=lambda it: it > 2).map([1, 2])]
    with held(graph) as run:
        run.result(maps, early=True)
        read, seen = run.client.result, set()

        def still_running_at_first(graph, node):
            if node not in seen:
                seen.add(node)
                return read(graph, "approval")
            return read(graph, node)

        monkeypatch.setattr(run.client, "result", still_running_at_first)
        assert run.result(maps, early=True) == [[None, 2], [None, None]]


@task
def padded(number):
    return f"{149 % (149 - number):060000}"


def test_an_early_result_may_be_larger_than_a_response():
    texts = [f"{149 % (149 - number):060000}" for number in range(149)]
    with Graph("large") as graph:
        whole = padded.map(range(149))
        tolerated = padded.options(optional=True).map(range(150))
        filtered = padded.options(if_=lambda number: number < 149).map(range(150))
    with held(graph) as run:
        assert run.result([whole, tolerated, filtered], early=True) == [texts, [*texts, None], [*texts, None]]


def test_an_early_result_raises_the_failure_that_it_depends_on_at_once(tmp_path):
    with Graph("failures", on_failure="continue") as graph:
        first, second = divide(1, 0), divide(2, 0)
        items = speak.map_zip(["slow", "broken"], [str(tmp_path / "never"), [1]])
        cases = [(same(same(second)), "divide-2"), (first, "divide"), (items, "speak[1]")]
        cases += [(same(inverse.map([1, 0])), "inverse.1.divide")]
    with held(graph) as run:
        assert [failed_node(run, handle, early=True) for handle, _ in cases] == [node for _, node in cases]


def test_an_early_result_does_not_wait_for_the_clean_up_of_a_failed_run(tmp_path):
    with Graph("stopped") as graph:
        stopped = same(speak("slow", str(tmp_path / "never")))
        divide(1, 0)
    with held(graph) as run:
        assert failed_node(run, stopped, early=True) == "divide"


def test_an_early_result_raises_a_failure_without_an_attempt():
    with Graph("late", on_deadline="skip_successors") as graph:
        late = same(approval("Go?", deadline="1ms"))
    with held(graph) as run, pytest.raises(RunFailed, match="/approval expired"):
        run.result(late, early=True)


def test_a_result_raises_the_failure_that_it_depends_on():
    with Graph("failures", on_failure="continue") as graph:
        others = divide.map_zip(range(12), [0] * 12)  # More than a graph's report lists.
        own, child, good = divide(1, 0), inverse(0), same(1)
        after_own, after_child, unmapped = same([good, same(own)]), same(child), same.map(own)
    run = graph.run(check=False)
    handles = [own, after_own, [good, after_own], unmapped, after_child, others[11]]
    assert [failed_node(run, handle) for handle in handles] == ["divide-2"] * 4 + ["inverse.divide", "divide[11]"]
    for listed in ([after_own], unmapped):
        with pytest.raises(RunFailed, match="/divide-2 failed"):
            list(run.as_completed(listed))
    assert run.result(good) == 1

"""The notices of a run that waits."""

from types import SimpleNamespace

import pytest

from antfarm.tasks.submit.progress import Progress


@pytest.mark.parametrize("held", ["ready", "waiting"])
def test_a_run_that_is_held_for_memory_says_so_once(held, capsys):
    why = {"reason": "out_of_capacity", "explanation": "the state is full", "change": "delete graphs"}
    client = SimpleNamespace(
        nodes=lambda _graph, state: iter([{"id": "a"}] if state == held else []), explain=lambda *_: why
    )
    progress = Progress(client, is_shown=False)
    for running, expected in [(1, ""), (0, "antfarm: g/a waits: the state is full. Delete graphs\n"), (0, "")]:
        counts = {"ready": 0, "assigned": 0, "running": running, held: 1}
        progress.explain({"id": "g", "state": "running", "nodes": counts})
        assert capsys.readouterr().err == expected


def test_a_run_that_waits_asks_less_and_less_often_until_it_moves():
    asked = []
    progress = Progress(SimpleNamespace(nodes=lambda *_, **__: asked.append(check) or iter([])), is_shown=False)
    for check in range(1, 103):
        counts = {"ready": 0, "assigned": 0, "running": 0, "waiting": 2 if check <= 100 else 1}
        progress.explain({"id": "g", "state": "running", "nodes": counts})
    assert asked == [1, 2, 4, 8, 16, 32, 64, 101, 102]


def test_a_busy_pinned_forager_gives_no_notice_and_hides_no_later_one(capsys):
    why = {"reason": "pin_not_met", "explanation": "it is pinned"}
    client = SimpleNamespace(nodes=lambda *_, **__: iter([{"id": "a"}]), explain=lambda *_: why)
    progress = Progress(client, is_shown=False)
    for obstacle, notices in [("full", 0), ("quarantined", 1), ("draining", 1), ("draining", 0)]:
        why["foragers"] = [{"name": "f", "obstacle": obstacle}]
        progress.explain({"id": "g", "state": "running", "nodes": {"ready": 1, "assigned": 0, "running": 0}})
        assert capsys.readouterr().err.count("g/a waits") == notices

"""The requests that `logs=True` makes."""

import math
from types import SimpleNamespace

from antfarm.tasks.submit import follow


def test_a_burst_of_events_does_not_read_every_running_log_for_each(monkeypatch, capsys):
    def changes(*_):
        yield [follow.Change("n", item, "running", item) for item in range(50)]
        yield from ([follow.Change("n", item, "succeeded", item)] for item in range(49))

    def log_chunk(graph, instance, fence, offset):
        reads.append(fence)
        return {"text": f"{offset}\n", "next_offset": offset + 1, "state": "running", "more": False}

    reads = []
    monkeypatch.setattr(follow, "changes", changes)
    monkeypatch.setattr(follow, "monotonic", lambda: 0)
    list(follow.Logs(SimpleNamespace(_log_chunk=log_chunk), "g").follow(math.inf))
    assert reads == [*range(50), *range(50)]
    assert capsys.readouterr().out.endswith("[n[49]] 1\n")

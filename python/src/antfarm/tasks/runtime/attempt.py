"""What a task can know about the attempt that runs it."""

from __future__ import annotations

import os
from typing import NamedTuple

# Set by a worker: for its whole life, and while it imports the modules of its tasks.
in_worker = False
is_importing = False
# The values of the worker's secrets.
secrets: list[bytes] = []


class Attempt(NamedTuple):
    """One execution of a task. `number` counts from 1, and `item_index` is None outside `map`."""

    graph: str
    node: str
    item_index: int | None
    number: int
    fence: int
    idempotency_key: str


def current_attempt() -> Attempt:
    """Reads the running attempt from the environment. A direct call gets the fence 0 and the key `direct`."""
    read = os.environ.get
    index = read("ANTFARM_ARRAY_INDEX")
    return Attempt(
        graph=read("ANTFARM_GRAPH", "direct"),
        node=read("ANTFARM_NODE", "direct"),
        item_index=int(index) if index else None,
        number=int(read("ANTFARM_ATTEMPT", "1")),
        fence=int(read("ANTFARM_FENCE", "0")),
        idempotency_key=read("ANTFARM_IDEMPOTENCY_KEY", "direct"),
    )

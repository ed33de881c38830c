"""Runs a mix of 1, 2 and 8 CPU tasks, and reports how many CPUs stay allocated and how long large tasks wait.

Start `antfarm dev --foragers 4 --slots 8 --resource cpus=8`, then run: python3 bench/packing.py URL [TASKS]
"""

import json
import random
import sys
import time
import urllib.request
from datetime import datetime
from typing import Any, NamedTuple

LONGEST_MS = 3000


class Attempt(NamedTuple):
    cpus: int
    assigned: float
    closed: float


def call(url: str, body: object = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=30) as response:
        return json.load(response)


def run(url: str, tasks: int) -> list[Attempt]:
    """Runs one graph, and returns its attempts in the order of submission."""
    draw, name = random.Random(1), f"packing-{time.time_ns()}"
    sizes = draw.choices([1, 2, 8], weights=[2, 2, 1], k=tasks)
    nodes = {
        f"n{at}": {"tool": "sleep", "args": {"ms": draw.randint(1000, LONGEST_MS)}, "resources": {"cpus": cpus}}
        for at, cpus in enumerate(sizes)
    }
    if warnings := call(f"{url}/v1/graphs", {"id": name, "nodes": nodes}).get("warnings"):
        sys.exit(warnings[0]["message"])
    while not call(f"{url}/v1/graphs/{name}")["finished_at"]:
        time.sleep(1)
    attempts = [call(f"{url}/v1/graphs/{name}/nodes/{node}/attempts")["attempts"][-1] for node in nodes]
    return [
        Attempt(cpus, *(datetime.fromisoformat(attempt[key]).timestamp() for key in ("assigned_at", "closed_at")))
        for cpus, attempt in zip(sizes, attempts, strict=True)
    ]


def main(url: str, tasks: str = "400") -> None:
    foragers = call(f"{url}/v1/foragers")["foragers"]
    capacity = sum(forager["resources"]["capacity"]["millicpus"] for forager in foragers) / 1000
    attempts = run(url, int(tasks))
    first, last = min(one.assigned for one in attempts), max(one.assigned for one in attempts)
    allocated = sum(one.cpus * (min(one.closed, last) - one.assigned) for one in attempts)
    next_since, longest_wait = first, 0.0
    for one in attempts:
        longest_wait = max(longest_wait, one.assigned - next_since)
        next_since = max(next_since, one.assigned)
    longest = max(one.closed - one.assigned for one in attempts)
    print(f"allocated while work waited: {allocated / capacity / (last - first):.1%} of {capacity:g} CPUs")
    print(f"longest wait when next: {longest_wait:.1f} s; the bound is {max(longest, 5) + longest + 0.5:.1f} s")


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])

"""Antfarm and Ray: both run the same Python function, in alternating order."""

import statistics
from argparse import Namespace
from collections.abc import Callable
from functools import partial
from pathlib import Path
from subprocess import check_output
from typing import Any

from antfarm import Client, Graph, Task, dev, task
from antfarm.local import find_binary

from .functions import CHAIN_LENGTH
from .increment import increment
from .ray import CPUS, start_ray
from .timing import WARM_UP_TASKS, Result, rates, seconds

PURE, GUARDED = task(increment, effects="pure"), task(increment, effects="guarded")
# For each shape: Antfarm's task, the length of a chain, and whether one `map` replaces the separate calls.
SHAPES = {
    "pure": (PURE, 1, False),
    "guarded": (GUARDED, 1, False),
    "chains": (PURE, CHAIN_LENGTH, False),
    "pure_map": (PURE, 1, True),
    "guarded_map": (GUARDED, 1, True),
}

# Takes the number of chains, and returns the last result of each.
Work = Callable[[int], list[int]]


def measure(options: Namespace) -> Result:
    ray = start_ray()
    remote = ray.remote(increment)
    result: Result = {
        "antfarm": check_output([find_binary(), "--version"], text=True).split()[1],
        "ray": ray.__version__,
    }
    settings = {"foragers": options.workers, "slots": options.slots, "secure": options.secure}
    result |= {"ray_cpus": CPUS, **settings}
    with dev(queens=3, dir=Path("antfarm-data"), **settings) as cluster:
        for shape in SHAPES if options.measurement == "all" else [options.measurement]:
            function, length, is_mapped = SHAPES[shape]
            ours = partial(on_antfarm, cluster.client, function, length, is_mapped)
            result[shape] = compare(ours, partial(on_ray, ray, remote, length), length, options)
    ray.shutdown()
    return result


def on_antfarm(client: Client, function: Task[[int], int], length: int, is_mapped: bool, count: int) -> list[int]:
    with Graph("peers") as graph:
        ends = function.map(range(count)) if is_mapped else chains(function, length, count)
    return graph.run(client=client, progress=False).result(ends)


def on_ray(ray: Any, function: Any, length: int, count: int) -> list[int]:
    return list(ray.get(chains(function.remote, length, count)))


def chains(call: Callable[[Any], Any], length: int, count: int) -> list[Any]:
    ends = list(range(count))
    for _ in range(length):
        ends = [call(end) for end in ends]
    return ends


def compare(ours: Work, theirs: Work, length: int, options: Namespace) -> Result:
    def checked(work: Work, count: int) -> None:
        if work(count) != list(range(length, length + count)):
            raise RuntimeError(f"wrong results from {work}")

    count = max(options.tasks // length, 1)
    durations: dict[Work, list[float]] = {ours: [], theirs: []}
    for work in durations:
        checked(work, min(count, WARM_UP_TASKS // length))
    for number in range(options.runs):
        for work in (theirs, ours) if number % 2 else (ours, theirs):
            durations[work].append(seconds(partial(checked, work, count)))
    ratios = [round(other / own, 2) for own, other in zip(durations[ours], durations[theirs], strict=True)]
    both = {"antfarm": rates(count * length, durations[ours]), "ray": rates(count * length, durations[theirs])}
    return {**both, "ratio": round(statistics.median(ratios), 2), "ratios": ratios}

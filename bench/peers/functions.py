"""The measurements for systems whose tasks are Python functions."""

import random
import time
from argparse import Namespace
from collections.abc import Callable

from .timing import WARM_UP_TASKS, Result, percentiles, seconds, throughput

CHAIN_LENGTH = 10
# `antfarm bench latency` pauses up to this long between tasks.
MAX_PAUSE_S = 0.005


def measure_functions(
    options: Namespace, flat: Callable[[int], object], chains: Callable[[int], object], one: Callable[[], object]
) -> Result:
    """`flat(n)` runs n tasks, `chains(n)` n chains and `one()` a single task. Each waits for the results."""
    if options.measurement == "noop":
        return throughput(flat, options.tasks, options.runs)
    if options.measurement == "chains":
        tasks = max(options.tasks // CHAIN_LENGTH, 1) * CHAIN_LENGTH
        return throughput(lambda count: chains(count // CHAIN_LENGTH), tasks, options.runs)
    flat(WARM_UP_TASKS)
    unpaced = [seconds(one) for _ in range(options.trials)]
    paced = []
    for _ in range(options.trials):
        time.sleep(random.uniform(0, MAX_PAUSE_S))
        paced.append(seconds(one))
    return {"trials": options.trials, "round_trip": percentiles(unpaced), "paced": percentiles(paced)}

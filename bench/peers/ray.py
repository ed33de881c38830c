"""Ray: one node with two CPUs."""

import os
from argparse import Namespace
from pathlib import Path
from typing import Any

from .functions import CHAIN_LENGTH, measure_functions
from .timing import Result

CPUS = 2


def measure(options: Namespace) -> Result:
    ray = start_ray()
    noop = ray.remote(lambda *_: None)

    def chains(count: int, length: int = CHAIN_LENGTH) -> None:
        ends = [noop.remote() for _ in range(count)]
        for _ in range(length - 1):
            ends = [noop.remote(end) for end in ends]
        ray.get(ends)

    result = measure_functions(options, lambda count: chains(count, 1), chains, lambda: ray.get(noop.remote()))
    ray.shutdown()
    return {"version": ray.__version__, **result}


def start_ray(object_store_bytes: int = 256 << 20) -> Any:
    # The second variable makes Ray use loopback without looking up a route to a public address.
    os.environ.update(RAY_USAGE_STATS_ENABLED="0", RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER="0")
    # Without this file in HOME, Ray queries cloud metadata services even when usage statistics are off.
    Path("ray_bootstrap_config.yaml").write_text("{}")
    import ray  # type: ignore[import-not-found]

    ray.init(
        num_cpus=CPUS,
        include_dashboard=False,
        log_to_driver=False,
        logging_level="error",
        object_store_memory=object_store_bytes,
    )
    return ray

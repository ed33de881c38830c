"""Tasks that pass arrays: Antfarm with and without its options for inputs, Ray, and parts of the work alone."""

import itertools
import multiprocessing
import os
import ssl
import statistics
import time
from argparse import Namespace
from collections.abc import Callable, Sequence
from contextlib import chdir
from dataclasses import dataclass, replace
from functools import partial
from multiprocessing.pool import Pool
from pathlib import Path
from subprocess import check_output
from typing import Any
from urllib.request import Request, urlopen

from blake3 import blake3

from antfarm import Client, Graph, dev, task
from antfarm.local import DevCluster, find_binary

from .array_tasks import (
    Array,
    add_one,
    add_one_to_file,
    add_one_to_list,
    element,
    element_of_file,
    element_of_list,
    generate,
    generate_file,
    generate_list,
)
from .ray import CPUS, start_ray
from .timing import Result

TASKS: list[Any] = [task(function, effects="pure") for function in (generate_file, add_one_to_file, element_of_file)]
VALUE_TASKS: list[Any] = [task(function, effects="pure") for function in (generate, add_one, element)]
LIST_TASKS: list[Any] = [task(each, effects="pure") for each in (generate_list, add_one_to_list, element_of_list)]
# The three functions of a workload: the first of a chain, a step, and a reader.
Functions = Sequence[Callable[..., Any]]


@dataclass(frozen=True)
class Workload:
    """Each chain generates an array, adds one to it `steps` times, and ends in `readers` tasks that read an element."""

    chains: int
    array_bytes: int
    steps: int
    readers: int

    def calls(self, functions: Functions, seeds: list[int]) -> list[Any]:
        """Calls the first task of every chain, then the second of every chain, and so on."""
        first, step, last = functions
        arrays = [first(seed, self.array_bytes // 8) for seed in seeds]
        for _ in range(self.steps):
            arrays = [step(array) for array in arrays]
        return [last(array, index) for array in arrays for index in range(self.readers)]

    def expected(self, seeds: list[int]) -> list[float]:
        return self.calls([lambda seed, _: generate(seed, self.readers), add_one, element], seeds)


WORKLOADS = {
    "small_chains": Workload(chains=100, array_bytes=200_000, steps=4, readers=1),
    "large_chains": Workload(chains=8, array_bytes=20_000_000, steps=4, readers=1),
    "readers": Workload(chains=1, array_bytes=100_000_000, steps=0, readers=100),
}

# Takes one seed for each chain, and returns the readers' results.
Contender = Callable[[Workload, list[int]], list[float]]

# No two runs have the same content, so none finds its inputs in a cache.
SEEDS = itertools.count()


def measure(options: Namespace) -> Result:
    with multiprocessing.get_context("fork").Pool(CPUS) as pool:
        ray = start_ray(object_store_bytes=2 << 30)
        remote = [ray.remote(function).remote for function in (generate, add_one, element)]
        result: Result = {
            "antfarm": check_output([find_binary(), "--version"], text=True).split()[1],
            "ray": ray.__version__,
            "runs": options.runs,
            "secure": options.secure,
        }
        with dev(queens=3, foragers=CPUS, slots=1, secure=options.secure, dir=Path("antfarm-data")) as cluster:
            contenders: dict[str, Contender] = {
                "copies": partial(on_antfarm, cluster.client, False),
                "options": partial(on_antfarm, cluster.client, True),
                "values": partial(on_antfarm_with_values, cluster.client, True),
                "fresh_values": partial(on_antfarm_with_values, cluster.client, False),
                "ray": lambda workload, seeds: list(ray.get(workload.calls(remote, seeds))),
                "bare": partial(on_pool, pool, bare_chain),
                "bare_files": partial(on_pool, pool, bare_file_chain),
                "no_files": partial(on_antfarm_without_files, cluster.client),
            }
            for name in WORKLOADS if options.measurement == "all" else [options.measurement]:
                before = moved_bytes(cluster)
                summary = compare(WORKLOADS[name], contenders, options.runs)
                share = (moved_bytes(cluster) - before) / input_bytes(WORKLOADS[name], 3 * (options.runs + 1))
                result[name] = {**summary, "moved_share": round(share, 2)}
        ray.shutdown()
    return result


def on_antfarm(client: Client, has_options: bool, workload: Workload, seeds: list[int]) -> list[float]:
    with Graph("arrays", share_workers=True, defaults={"read_only_inputs": has_options, "near_inputs": has_options}) as graph:
        ends = workload.calls(TASKS, seeds)
    return graph.run(client=client, progress=False).result(ends)


def on_antfarm_with_values(client: Client, share_workers: bool, workload: Workload, seeds: list[int]) -> list[float]:
    with Graph("arrays", share_workers=share_workers) as graph:
        ends = workload.calls(VALUE_TASKS, seeds)
    return graph.run(client=client, progress=False).result(ends)


def on_antfarm_without_files(client: Client, workload: Workload, seeds: list[int]) -> list[float]:
    """The same graph, whose results hold only the elements that the readers need."""
    with Graph("arrays", share_workers=True) as graph:
        ends = replace(workload, array_bytes=8 * workload.readers).calls(LIST_TASKS, seeds)
    return graph.run(client=client, progress=False).result(ends)


def on_pool(
    pool: Pool, chain: Callable[[Workload, int], list[float]], workload: Workload, seeds: list[int]
) -> list[float]:
    return [result for results in pool.map(partial(chain, workload), seeds) for result in results]


def bare_chain(workload: Workload, seed: int) -> list[float]:
    """Keeps the arrays in memory, and makes each one durable before the next step."""
    numbers = itertools.count()

    def durable(array: Array) -> Array:
        content = memoryview(array).cast("B")
        blake3(content).digest()
        with open(f"bare-{seed}-{next(numbers)}", "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        sync(".")
        return array

    first, step = (lambda *args: durable(generate(*args))), (lambda array: durable(add_one(array)))
    return workload.calls([first, step, element], [seed])


def bare_file_chain(workload: Workload, seed: int) -> list[float]:
    """Calls the functions of Antfarm's tasks, each in a new directory, and makes their files durable in place."""
    root, numbers = Path.cwd(), itertools.count()

    def durable(function: Callable[..., Path], *args: Any) -> Path:
        directory = root / f"bare-files-{seed}-{next(numbers)}"
        directory.mkdir()
        with chdir(directory):
            file = directory / function(*args)
        blake3().update_mmap(file).digest()
        for path in (file, directory, root):
            sync(path)
        return file

    return workload.calls([partial(durable, generate_file), partial(durable, add_one_to_file), element_of_file], [seed])


def sync(path: str | Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def compare(workload: Workload, contenders: dict[str, Contender], runs: int) -> Result:
    """The first round warms up, and is not counted."""
    names, samples = list(contenders), {name: list[tuple[float, float]]() for name in contenders}
    for number in range(runs + 1):
        first = number % len(names)
        for name in names[first:] + names[:first]:
            seeds = list(itertools.islice(SEEDS, workload.chains))
            os.sync()  # Otherwise one contender's writes delay the next one's syncs.
            busy, started = busy_seconds(), time.monotonic()
            results = contenders[name](workload, seeds)
            samples[name].append((time.monotonic() - started, busy_seconds() - busy))
            if results != workload.expected(seeds):
                raise RuntimeError(f"wrong results from {name}")
    return {name: spread(samples[name][1:]) for name in names}


def busy_seconds() -> float:
    """The CPU time of the whole machine so far."""
    user, nice, system, _, _, interrupts, soft_interrupts = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + interrupts + soft_interrupts) / os.sysconf("SC_CLK_TCK")


def spread(samples: list[tuple[float, float]]) -> dict[str, float]:
    durations, busy = zip(*samples, strict=True)
    figures = {"median_s": statistics.median(durations), "min_s": min(durations), "max_s": max(durations)}
    return {name: round(value, 3) for name, value in (figures | {"cpu_s": statistics.median(busy)}).items()}


def input_bytes(workload: Workload, runs: int) -> int:
    return runs * workload.chains * (workload.steps + workload.readers) * workload.array_bytes


def moved_bytes(cluster: DevCluster) -> int:
    """The size of all inputs that were not copied. Only a leader counts them."""
    tls = ssl.create_default_context(cafile=cluster.env.get("ANTFARM_CA"))
    headers = {"Authorization": f"Bearer {token}"} if (token := cluster.env.get("ANTFARM_TOKEN")) else {}
    requests = [Request(f"{server}/metrics", headers=headers) for server in cluster.client.servers]
    pages = [urlopen(request, context=tls).read().decode() for request in requests]
    lines = [line.split() for page in pages for line in page.splitlines()]
    return sum(int(line[1]) for line in lines if line and line[0] == "antfarm_moved_input_bytes_total")

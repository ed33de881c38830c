"""HyperQueue from its Python package, whose server and workers are threads of one process."""

import sys
import time
from argparse import Namespace
from importlib.metadata import version
from pathlib import Path

from hyperqueue import Client, Job  # type: ignore[import-not-found]

from .sandbox import start
from .timing import WARM_UP_TASKS, Result, rates, until

# Workers fork for each task, so they run apart from the client's memory.
CLUSTER = """
import os, signal
from hyperqueue.cluster import LocalCluster, WorkerConfig
cluster = LocalCluster(os.getcwd())
for _ in range({workers}):
    cluster.start_worker(WorkerConfig(cores={slots}))
open("ready", "w").close()
signal.pause()
"""


def measure(options: Namespace) -> Result:
    start("cluster", [sys.executable, "-c", CLUSTER.format_map(vars(options))])
    until("the workers", Path("ready").exists)
    client = Client(Path.cwd())

    def run(tasks: int) -> float:
        job, marker = Job(), Path("finished").absolute()
        programs = [job.program(["/bin/true"], stdout=None, stderr=None) for _ in range(tasks)]
        # The client polls only once per second, so a last task records the end.
        job.program(["touch", str(marker)], stdout=None, stderr=None, deps=programs)
        started = time.time()
        client.wait_for_jobs([client.submit(job)])
        return marker.stat().st_mtime - started

    run(min(options.tasks, WARM_UP_TASKS))
    result = rates(options.tasks, [run(options.tasks) for _ in range(options.runs)])
    return {"version": version("hyperqueue"), "workers": options.workers, "slots": options.slots, **result}

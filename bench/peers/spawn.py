"""No scheduler: a C loop that spawns /bin/true on all cores."""

import os
from argparse import Namespace
from pathlib import Path

from .sandbox import output
from .timing import Result, throughput


def measure(options: Namespace) -> Result:
    output("cc", "-O2", "-pthread", "-o", "spawn", str(Path(__file__).with_suffix(".c")))
    threads = options.threads * len(os.sched_getaffinity(0))
    result = throughput(lambda tasks: output("./spawn", str(tasks), str(threads)), options.tasks, options.runs)
    return {"threads": threads, **result}

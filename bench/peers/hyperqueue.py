"""HyperQueue: one server without a journal, and its workers."""

import os
import subprocess
from argparse import Namespace

from .sandbox import output, start
from .timing import Result, throughput, until


def measure(options: Namespace) -> Result:
    os.environ["HQ_SERVER_DIR"] = os.getcwd()
    start("server", ["hq", "server", "start", "--host", "127.0.0.1"])
    until("the server", lambda: subprocess.call(["hq", "server", "info"], stderr=subprocess.DEVNULL) == 0)
    for number in range(options.workers):
        start(f"worker-{number}", ["hq", "worker", "start", "--cpus", str(options.slots)])
    hq("worker", "wait", str(options.workers))

    def run(tasks: int) -> None:
        hq("submit", "--array", f"1-{tasks}", "--stdout", "none", "--stderr", "none", "--wait", "/bin/true")

    result = throughput(run, options.tasks, options.runs)
    return {"version": hq("--version").split()[-1], "workers": options.workers, "slots": options.slots, **result}


def hq(*arguments: str) -> str:
    return output("hq", *arguments)

"""Measures the extra memory and the time that one large local input takes in the caller and in the queens.

    ANTFARM_BIN=target/release/antfarm PYTHONPATH=python/src python3 bench/large_input.py --mib 2048

Each kind of input gets a new secure cluster of three queens, and goes through a follower. The exit status is 1 if a
process needs more than `--max-mib` above what it had before.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import antfarm
from antfarm import Graph, task

KINDS = ("yaml", "path", "bytes", "array")


@task(effects="pure")
def size_of(value: Path | bytes) -> int:
    return value.stat().st_size if isinstance(value, Path) else memoryview(value).nbytes


def status_mib(pid: int, field: str) -> float:
    found = re.search(rf"{field}:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text())
    return int(found[1]) / 1024 if found else 0


def watch(pid: int) -> Callable[[], float]:
    """Returns a function that gives the process's peak resident memory from now on, above its current one."""
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    before = status_mib(pid, "VmRSS")
    return lambda: status_mib(pid, "VmHWM") - before


def pid_of(config: Path) -> int:
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if os.fsencode(config) in (process / "cmdline").read_bytes():
                return int(process.name)
        except OSError:
            continue
    raise LookupError(f"no process runs with {config}")


def submit_yaml(file: Path) -> float:
    """Returns the whole peak memory of `antfarm submit`."""
    graph = file.with_name("graph.yaml")
    graph.write_text(f"{{id: g, nodes: {{size_of: {{run: wc -c < input, output: text, inputs: {{input: ./{file.name}}}}}}}}}")
    peak = 0.0
    with subprocess.Popen([os.environ.get("ANTFARM_BIN", "antfarm"), "submit", "--quiet", graph], stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            peak = max(peak, status_mib(process.pid, "VmHWM"))
            time.sleep(0.02)
    assert process.returncode == 0
    return peak


def measure(kind: str, mib: int, directory: Path) -> float:
    """Prints one row, and returns the most memory that a process needed."""
    file, piece = directory / "input", os.urandom(1 << 20)
    value: Path | bytes = file
    if kind in ("yaml", "path"):
        with file.open("wb") as opened:
            opened.writelines(piece for _ in range(mib))
    elif kind == "bytes":
        value = piece * mib
    else:
        value = __import__("numpy").frombuffer(bytearray(piece) * mib)
    with antfarm.dev(queens=3, foragers=1, secure=True, dir=directory / "cluster", default=False) as cluster:
        leader = cluster.client.request("GET", "/v1/cluster")["leader"]
        os.environ.update(cluster.env, ANTFARM_SERVER=cluster.client.servers[leader % 3])
        queens = [watch(pid_of(cluster.dir / f"queen-{id}/queen.toml")) for id in (leader, leader % 3 + 1)]
        own, began = watch(os.getpid()), time.monotonic()
        if kind == "yaml":
            caller = submit_yaml(file)
        else:
            with Graph("g") as graph:
                size_of(value)
            graph.submit(id="g")
            caller = own()
        sent = time.monotonic() - began
        cluster.client.wait("g")
        assert int(cluster.client.result("g", "size_of")) == mib << 20
        extra = [caller, *(queen() for queen in queens)]
        print(f"{kind:6}", *(f"{one:8.0f} MiB" for one in extra), f"{sent:8.1f} s", f"{time.monotonic() - began:8.1f} s")
    return max(extra)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mib", type=int, default=2048, help="the size of the input")
    parser.add_argument("--max-mib", type=int, default=128)
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS, help="`array` needs numpy")
    options, most = parser.parse_args(), 0.0
    print(f"{'input':6} {'caller':>12} {'leader':>12} {'follower':>12} {'submitted':>10} {'finished':>10}", flush=True)
    for kind in options.kinds:
        with tempfile.TemporaryDirectory() as directory:
            most = max(most, measure(kind, options.mib, Path(directory)))
    return int(most > options.max_mib)


if __name__ == "__main__":
    sys.exit(main())

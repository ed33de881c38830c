"""Measures one system in a fresh network namespace that has only loopback, and prints one JSON line. Needs root."""

import argparse
import importlib
import json
import os

from .sandbox import isolate

FUNCTIONS = ["noop", "chains", "latency"]
SHAPES = ["all", "pure", "guarded", "chains", "pure_map", "guarded_map"]
FAULTS = ["kill", "pause"]
CONSENSUS = {"secure": False, "trials": 20, "seconds": 60, "clients": 64}
# Queens close a connection after 10 s without a request.
MAX_SETTLE_MS = 5000
# For each system: its measurements, and its options with their defaults.
SYSTEMS: dict[str, tuple[list[str], dict[str, int]]] = {
    "ray": (FUNCTIONS, {"tasks": 5000, "runs": 3, "trials": 300}),
    "python": (SHAPES, {"secure": False, "tasks": 10_000, "runs": 3, "workers": 1, "slots": 2}),
    "arrays": (["all", "small_chains", "large_chains", "readers"], {"secure": False, "runs": 3}),
    "dask": (FUNCTIONS, {"tasks": 3000, "runs": 3, "trials": 300}),
    "celery": (FUNCTIONS, {"tasks": 5000, "runs": 3, "trials": 300}),
    "hyperqueue": (["program"], {"tasks": 3000, "runs": 3, "workers": 3, "slots": 8}),
    "hyperqueue_wheel": (["program"], {"tasks": 3000, "runs": 3, "workers": 3, "slots": 8}),
    "commit": (["latency"], {"trials": 600}),
    "spawn": (["program"], {"tasks": 3000, "runs": 3, "threads": 4}),
    "nomad": (["program", "jobs", *FAULTS], {"tasks": 200, "runs": 3, "slots": 24, "trials": 20, "settle": 1000}),
    "etcd": ([*FAULTS, "stability"], {**CONSENSUS, "settle": 1000, "heartbeat": 50, "election": 250}),
    "rclone": (["large", "small"], {"mib": 2048, "files": 10_000, "bytes": 4096, "runs": 3}),
    "antfarm": ([*FAULTS, "stability"], {**CONSENSUS, "settle": 3000}),
}
HELP = {
    "tasks": "tasks per throughput run",
    "runs": "throughput runs",
    "trials": "round trips or faults",
    "workers": "number of workers",
    "slots": "concurrent tasks per worker",
    "threads": "threads per core",
    "secure": "use TLS between members and for clients",
    "settle": "shortest idle time before a fault or the load, in ms",
    "seconds": "duration of the load",
    "clients": "concurrent writers of the load",
    "mib": "size of the large file in MiB",
    "files": "number of small files",
    "bytes": "size of each small file",
    "heartbeat": "heartbeat interval in ms",
    "election": "election timeout in ms, at least five heartbeats",
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python3 -m peers", description=__doc__)
    systems = parser.add_subparsers(dest="system", required=True)
    for name, (measurements, defaults) in SYSTEMS.items():
        system = systems.add_parser(name, help=", ".join(measurements))
        system.add_argument("measurement", choices=measurements)
        for option, default in defaults.items():
            if default is False:
                system.add_argument(f"--{option}", action="store_true", help=HELP[option])
            else:
                system.add_argument(f"--{option}", type=positive, default=default, help=f"{HELP[option]} ({default})")
    options = parser.parse_args()
    if getattr(options, "settle", 0) > MAX_SETTLE_MS:
        parser.error(f"--settle must be at most {MAX_SETTLE_MS}, or the servers close the client's idle connections")
    isolate()
    output = os.fdopen(os.dup(1), "w")
    with open("stdout.log", "wb") as log:  # Some systems print banners.
        os.dup2(log.fileno(), 1)
    result = importlib.import_module(f"peers.{options.system}").measure(options)
    print(json.dumps({"system": options.system, "measurement": options.measurement, **result}), file=output, flush=True)


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be greater than zero")
    return int(text)


if __name__ == "__main__":
    main()

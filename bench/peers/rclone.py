"""rclone and Antfarm: both move the same files to and from one SeaweedFS server, in alternating order."""

import json
import os
import shutil
import statistics
from argparse import Namespace
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path
from subprocess import DEVNULL, check_call, check_output

from .rest import request
from .sandbox import start
from .timing import Result, seconds, until

MIB = 1 << 20
HTTP_PORT, RAFT_PORT = 7101, 7201
WEED_PORTS = {"master": 17301, "volume": 17302, "filer": 17303, "s3": 17304}
GRPC_OFFSET = 10_000
ENDPOINT = f"http://127.0.0.1:{WEED_PORTS['s3']}"
ACCESS_KEY, SECRET_KEY = "bench-access-key", "bench-secret-key"
POLL_S = 0.02
TRANSFER_LIMIT_S = 1800

# The durations of one run in seconds, by step.
Durations = dict[str, float]


def measure(options: Namespace) -> Result:
    files, size = (1, options.mib * MIB) if options.measurement == "large" else (options.files, options.bytes)
    write_source(files, size)
    samples: dict[str, list[float]] = defaultdict(list)
    try:
        start_server()
        antfarm = Antfarm()
        for number in range(options.runs):
            turns: list[Callable[[str], Durations]] = [run_rclone, antfarm.run]
            for run in reversed(turns) if number % 2 else turns:
                for step, duration in run(f"run-{number}").items():
                    samples[step].append(duration)
    finally:
        for service, port in WEED_PORTS.items():  # No option moves these sockets.
            Path(f"/tmp/seaweedfs-{service}-grpc-{port + GRPC_OFFSET}.sock").unlink(missing_ok=True)

    def compare(own: str, other: str) -> Result:
        ratios = [round(ours / theirs, 2) for ours, theirs in zip(samples[own], samples[other])]
        antfarm_s, rclone_s = (round(statistics.median(samples[step]), 2) for step in (own, other))
        ratio = round(statistics.median(ratios), 2)
        return {"antfarm_s": antfarm_s, "rclone_s": rclone_s, "ratio": ratio, "ratios": ratios}

    return {
        "version": check_output(["rclone", "version"], text=True).split()[1],
        "files": files,
        "bytes": files * size,
        "upload": compare("outputs", "rclone up"),
        "download": compare("inputs", "rclone down"),
        "cached": compare("cached", "rclone down") | {"loopback_bytes": antfarm.cached_bytes},
        "node_download": compare("node download", "rclone down"),
        "extra_memory_mib": antfarm.extra_memory_mib(),
    }


def write_source(files: int, size: int) -> None:
    """Writes random bytes, which the server cannot compress."""
    Path("source").mkdir()
    for number in range(files):
        with open(f"source/{number}", "wb") as file:
            file.writelines(os.urandom(min(MIB, size - offset)) for offset in range(0, size, MIB))


def start_server() -> None:
    credentials = [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]
    identity = {"name": "bench", "credentials": credentials, "actions": ["Admin"]}
    Path("s3.json").write_text(json.dumps({"identities": [identity]}))
    Path("weed-data").mkdir()
    options = (
        "-dir=weed-data -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -volume.max=100 "
        "-filer.localSocket=filer.sock -s3 -s3.config=s3.json -s3.localSocket=s3.sock -s3.iam=false -s3.port.iceberg=0"
    )
    ports = [f"-{service}.port={port}" for service, port in WEED_PORTS.items()]
    start("weed", ["weed", "server", *options.split(), *ports])
    for name in [name for name in os.environ if name.startswith(("AWS_", "RCLONE_"))]:
        del os.environ[name]
    remote = f"type = s3\nprovider = SeaweedFS\nendpoint = {ENDPOINT}\n"
    Path("rclone.conf").write_text(f"[s3]\n{remote}access_key_id = {ACCESS_KEY}\nsecret_access_key = {SECRET_KEY}\n")
    until("the S3 server", lambda: "Start Seaweed S3 API Server" in Path("weed.log").read_text())
    rclone("copy", "s3.json", "s3:bench/warm-up")


def rclone(*arguments: str) -> None:
    check_call(["rclone", "--config", "rclone.conf", "--quiet", *arguments])


def run_rclone(name: str) -> Durations:
    up = timed(lambda: rclone("copy", "source", f"s3:bench/rclone/{name}"))
    down = timed(lambda: rclone("copy", f"s3:bench/rclone/{name}", "copy"))
    check_and_remove_copy()
    return {"rclone up": up, "rclone down": down}


def timed(work: Callable[[], object]) -> float:
    """Excludes the write-back of earlier steps."""
    os.sync()
    return seconds(work)


def check_and_remove_copy(path: str = "copy") -> None:
    check_call(["diff", "--recursive", "--brief", "source", path])
    shutil.rmtree("copy")


class Antfarm:
    """One queen and two foragers: `producer` uploads, and `consumer` downloads."""

    def __init__(self) -> None:
        Path("credentials").write_text(
            f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n"
        )
        store = f'[store]\nurl = "s3://bench/antfarm"\nendpoint = "{ENDPOINT}"\ncredentials_file = "credentials"\n'
        member = f'{{ id = 1, http = "127.0.0.1:{HTTP_PORT}", raft = "127.0.0.1:{RAFT_PORT}" }}'
        forager = f'queens = ["http://127.0.0.1:{HTTP_PORT}"]\nallow_shell = true'
        self.pids = {}
        for name, role, settings in [
            ("queen", "queen", f'id = 1\ncluster_id = "peers"\ninitial_members = [{member}]'),
            ("producer", "forager", f'name = "producer"\n{forager}'),
            ("consumer", "forager", f'name = "consumer"\n{forager}'),
        ]:
            Path(f"{name}.toml").write_text(f'data_dir = "{name}"\n{settings}\n{store}')
            self.pids[name] = start(name, ["antfarm", role, "run", "--config", f"{name}.toml"]).pid
        until("the store", lambda: [it["status"] for it in request(HTTP_PORT, "/v1/store")["foragers"]] == ["same"] * 2)
        self.idle_kib = {name: memory_kib(pid, "VmRSS") for name, pid in self.pids.items()}
        self.cached_bytes = 0

    def run(self, graph: str) -> Durations:
        """Each step is timed from the request that starts it until its node has succeeded."""
        # Both programs only rename a directory, so that the time is that of the transfer.
        shutil.copytree("source", "linked", copy_function=os.link)
        here = {"HERE": os.getcwd()}
        nodes = {
            "make": {"run": 'mv "$HERE/linked" data', "args": here, "pin": "producer", "outputs": "data"},
            "use": {"run": 'mv data "$HERE/copy"', "args": here, "pin": "consumer", "inputs": "make"},
        }

        def step(node: str, path: str, body: object) -> float:
            def work() -> None:
                request(HTTP_PORT, path, body)
                until(f"{graph}/{node}", lambda: has_succeeded(graph, node), POLL_S, TRANSFER_LIMIT_S)

            return timed(work)

        request(HTTP_PORT, "/v1/foragers/consumer/drain", {})
        durations = {"outputs": step("make", "/v1/graphs", {"id": graph, "nodes": nodes})}
        durations["inputs"] = step("use", "/v1/foragers/consumer/undrain", {})
        check_and_remove_copy()
        before = loopback_bytes()
        durations["cached"] = step("use", f"/v1/graphs/{graph}/retry", {"run": 1, "from": "use"})
        self.cached_bytes = max(self.cached_bytes, loopback_bytes() - before)
        check_and_remove_copy()
        download = ["antfarm", "node", "download", f"{graph}/make", "--server", f"http://127.0.0.1:{HTTP_PORT}"]
        durations["node download"] = timed(lambda: check_call([*download, "--to", "copy", "--json"], stdout=DEVNULL))
        check_and_remove_copy("copy/data")
        return durations

    def extra_memory_mib(self) -> dict[str, int]:
        """Each process's peak resident memory, minus that before the first transfer."""
        return {name: (memory_kib(pid, "VmHWM") - self.idle_kib[name]) // 1024 for name, pid in self.pids.items()}


def has_succeeded(graph: str, node: str) -> bool:
    view = request(HTTP_PORT, f"/v1/graphs/{graph}/nodes/{node}")
    if view["state"] == "failed":
        raise RuntimeError(f"{graph}/{node} failed: {view['reason']}")
    return bool(view["state"] == "succeeded")


def memory_kib(pid: int, field: str) -> int:
    return int(Path(f"/proc/{pid}/status").read_text().split(f"{field}:")[1].split()[0])


def loopback_bytes() -> int:
    """All traffic in this network namespace so far."""
    return int(Path("/proc/net/dev").read_text().split("lo:")[1].split()[0])

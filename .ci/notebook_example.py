"""Runs examples/python/digits.ipynb in a Jupyter kernel, and kills the leader while its models are trained.

The cluster has TLS, tokens and an S3 store. Each forager has a mount namespace of its own, so this needs root.
"""

import json
import logging
import os
import random
import re
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
from clusters import PATIENCE_SECONDS, wait_until
from jupyter_client.manager import start_new_kernel
from moto.server import ThreadedMotoServer

from antfarm import Client
from antfarm.errors import UnavailableError
from antfarm.local import find_binary

NOTEBOOK = Path(__file__).resolve().parents[1] / "examples/python/digits.ipynb"
QUEENS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
FORAGERS = ["forager-1", "forager-2"]
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "test-access-key", "AWS_SECRET_ACCESS_KEY": "test-secret-key"}
FITS = [f"fit[{index}]" for index in range(6)]

# Hides the checkout and all temporary files, except the current directory and a read-only Python environment.
# The PID namespace ends the forager's keeper and workers with it.
UNSHARE = ["unshare", "--mount", "--propagation=private", "--pid", "--fork", "--kill-child", "--mount-proc"]
ISOLATE = """
    touch antfarm
    mkdir python
    mount --bind "$BINARY" antfarm
    mount --bind -o ro "$PREFIX" python
    for hidden in "$CHECKOUT" "$SITE" /tmp /var/tmp /dev/shm; do mkdir -p "$hidden"; mount -t tmpfs none "$hidden"; done
    mkdir -p "$MACHINE" "$PREFIX"
    mount --no-canonicalize --rbind . "$MACHINE"
    mount --bind "$MACHINE/python" "$PREFIX"
    mount -o remount,bind,ro /
    cd "$MACHINE"
    ./antfarm forager run --config forager.toml &
    wait
"""

# Holds each call of `fit` until the file `go` exists, so that the kill cannot come too late.
SITECUSTOMIZE = """
import os, sys, time

def hold(event, _arguments, machine=os.environ["MACHINE"]):
    if event in ("open", "pickle.find_class") and os.environ.get("ANTFARM_NODE", "").startswith("fit"):
        while not os.path.exists(f"{machine}/go"):
            os.makedirs(f"{machine}/held", exist_ok=True)
            time.sleep(0.05)

sys.addaudithook(hold)
"""


@dataclass
class Site:
    dir: Path
    client: Client
    env: dict[str, str]
    queens: list[subprocess.Popen[bytes]]


@dataclass
class Output:
    """What a cell has shown."""

    text: str = ""
    error: str | None = None


def main() -> None:
    cells = [cell for cell in json.loads(NOTEBOOK.read_text())["cells"] if cell["cell_type"] == "code"]
    assert not any(cell["outputs"] or cell["execution_count"] for cell in cells), "the notebook has stored outputs"
    sources = ["".join(cell["source"]) for cell in cells]
    (failing,) = (index for index, cell in enumerate(cells) if "raises-exception" in cell["metadata"].get("tags", ()))

    with cluster() as site, kernel(site) as execute, ThreadPoolExecutor() as pool:

        def succeed(source: str) -> str:
            output = execute(source)
            assert output.error is None and "Warning" not in output.text, output
            return output.text.strip()

        check_isolation(site)
        for source in sources[:failing]:
            succeed(source)
        killed = pool.submit(kill_leader_during_fits, site)
        failure = execute(sources[failing])
        assert re.match(r"RunFailed: \S+/compare failed: .*feature names", failure.error or "", re.DOTALL), failure
        killed.result()

        graph = succeed("print(run.id)")
        before = attempts(site, graph)
        assert sorted(before) == sorted(["load", "split", *FITS, "compare"]), before
        assert all(len(listed) == 1 for listed in before.values()), before
        assert {before[fit][0][0] for fit in FITS} == set(FORAGERS), before

        shown = [succeed(source) for source in sources[failing + 1 :]][-1]
        after = attempts(site, graph)
        assert [name for name in before | after if before.get(name) != after.get(name)] == ["compare"], after
        succeed("direct = pipeline(); pd.testing.assert_series_equal(run.result(accuracy), direct, check_exact=True)")
        assert shown == succeed("direct")
    print(f"{shown}\nOnly `compare` ran twice, and the result equals that of direct calls.")


def check_isolation(site: Site) -> None:
    """A forager sees neither the other hosts' directories, nor the kernel's, nor this package."""
    script = 'ls "$SITE"; test ! -e "$CHECKOUT/python" && test ! -w "$PREFIX"'
    nodes = {name: {"run": script, "pin": name, "output": "lines"} for name in FORAGERS}
    site.client.submit({"id": "isolation", "nodes": nodes})
    report = site.client.wait("isolation", timeout=PATIENCE_SECONDS)
    assert report["state"] == "succeeded", report
    assert [site.client.result("isolation", name) for name in FORAGERS] == [[name] for name in FORAGERS]


def kill_leader_during_fits(site: Site) -> None:
    """The killed queen stays down."""

    def leader() -> int | None:
        with suppress(UnavailableError):
            found: int | None = site.client.request("GET", "/v1/cluster").get("leader")
            return found
        return None

    try:
        wait_until(lambda: all((site.dir / name / "held").exists() for name in FORAGERS))
        victim = wait_until(leader)
        site.queens[victim - 1].kill()
        wait_until(lambda: leader() not in (None, victim))
    finally:
        for name in FORAGERS:
            (site.dir / name / "go").touch()


def attempts(site: Site, graph: str) -> dict[str, list[tuple[str, int]]]:
    """The forager and the fence of each attempt, by instance."""
    names = [node["id"] for state in ("succeeded", "failed") for node in site.client.nodes(graph, state=state)]
    return {name: [(one["forager"], one["fence"]) for one in site.client.attempts(graph, name)] for name in names}


@contextmanager
def kernel(site: Site) -> Iterator[Callable[[str], Output]]:
    """Yields a function that runs a cell."""
    (home := site.dir / "laptop").mkdir()
    env = site.env | {"HOME": str(home), "PYTHONPATH": os.environ["PYTHONPATH"], "PYTHONDONTWRITEBYTECODE": "1"}
    manager, client = start_new_kernel(startup_timeout=PATIENCE_SECONDS, cwd=home, env=env)

    def execute(source: str) -> Output:
        output = Output()

        def collect(message: dict[str, Any]) -> None:
            content = message["content"]
            output.text += content.get("text", "") + content.get("data", {}).get("text/plain", "")
            if message["msg_type"] == "error":
                output.error = f"{content['ename']}: {content['evalue']}"

        client.execute_interactive(source, output_hook=collect, stop_on_error=False, timeout=3 * PATIENCE_SECONDS)
        return output

    try:
        yield execute
    finally:
        client.stop_channels()
        manager.shutdown_kernel(now=True)


@contextmanager
def cluster() -> Iterator[Site]:
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory())).resolve()
        init = [str(find_binary()), "cluster", "init", "--queen", *QUEENS, "--forager", *FORAGERS, "--out", "."]
        init += ["--store=s3://farm/ants", f"--store-endpoint={start_store(stack)}", "--store-region=us-east-1"]
        http, raft = free_ports(2)
        subprocess.run(
            [*init, f"--http-port={http}", f"--raft-port={raft}"], cwd=directory, check=True, stdout=subprocess.DEVNULL
        )
        env = dict(re.findall(r"export (\w+)=(.*)", (directory / "client.env").read_text()))
        assert env["ANTFARM_SERVER"].startswith("https://") and env["ANTFARM_TOKEN"]

        queens = [start_queen(stack, directory / host) for host in QUEENS]
        for name in FORAGERS:
            start_forager(stack, directory / name)
        client = Client(
            env["ANTFARM_SERVER"], token=env["ANTFARM_TOKEN"], ca=env["ANTFARM_CA"], timeout=PATIENCE_SECONDS
        )
        try:
            with client:
                wait_until(lambda: len(list(client.foragers())) == len(FORAGERS))
                yield Site(directory, client, env, queens)
        except BaseException:
            for log in sorted(directory.glob("*/log")):
                print(f"== {log}", *log.read_text().splitlines()[-8:], sep="\n", file=sys.stderr)
            raise


def start_store(stack: ExitStack) -> str:
    """Returns the endpoint of an S3 server with the bucket `farm`."""
    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    server.start()
    stack.callback(server.stop)
    endpoint = f"http://127.0.0.1:{server.get_host_and_port()[1]}"
    keys = {name.lower(): value for name, value in CREDENTIALS.items()}
    boto3.client("s3", "us-east-1", endpoint_url=endpoint, **keys).create_bucket(Bucket="farm")
    return endpoint


def start_queen(stack: ExitStack, host: Path) -> subprocess.Popen[bytes]:
    configure(host / "queen.toml")
    return start(stack, host, [str(find_binary()), "queen", "run", "--config", "queen.toml"], {})


def start_forager(stack: ExitStack, host: Path) -> None:
    configure(host / "forager.toml", slots="1", prefetch="0", allow_shell="true")
    (host / "hooks").mkdir()
    (host / "hooks/sitecustomize.py").write_text(SITECUSTOMIZE)
    places = {"MACHINE": host, "SITE": host.parent, "CHECKOUT": NOTEBOOK.parents[2], "PREFIX": sys.prefix}
    env = {name: str(path) for name, path in places.items()} | {"BINARY": str(find_binary())}
    env |= {"PATH": f"{sys.prefix}/bin:/usr/bin:/bin", "PYTHONPATH": str(host / "hooks")}
    start(stack, host, [*UNSHARE, "sh", "-euc", ISOLATE], env)


def configure(file: Path, **settings: str) -> None:
    """Replaces top-level keys, and moves the data beside the file."""
    settings["data_dir"] = json.dumps(str(file.with_name("data")))
    kept = [line for line in file.read_text().splitlines() if line.partition(" = ")[0] not in settings]
    file.write_text("\n".join([*(f"{key} = {value}" for key, value in settings.items()), *kept]))


def start(stack: ExitStack, host: Path, command: list[str], env: dict[str, str]) -> subprocess.Popen[bytes]:
    with (host / "log").open("wb") as log:
        process = stack.enter_context(
            subprocess.Popen(command, cwd=host, env=env | CREDENTIALS, stdout=log, stderr=log)
        )
    stack.callback(process.kill)
    return process


def free_ports(count: int) -> list[int]:
    """They are below the ephemeral ports, so no outgoing connection takes one before the queens listen."""
    found = []
    for port in random.sample(range(30_000, 32_000), 100):
        with suppress(OSError):
            for host in QUEENS:
                socket.create_server((host, port)).close()
            found.append(port)
        if len(found) == count:
            return found
    raise AssertionError("found no free ports")


if __name__ == "__main__":
    main()

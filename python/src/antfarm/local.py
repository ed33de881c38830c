"""A cluster on this machine, for development and tests."""

import os
import random
import re
import shlex
import shutil
import socket
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from importlib import metadata
from pathlib import Path
from typing import IO

from antfarm.client import Client
from antfarm.client._settings import VARIABLES, dev_environments
from antfarm.errors import DevClusterError, UnavailableError

_BASE_PORTS = range(12_000, 19_700)  # the range of `antfarm drill --local`, below the ephemeral ports
_RAFT_PORT_OFFSET = 100
_MAX_PORT_TRIES = 50
_MAX_STARTS = 3
_POLL_SECONDS = 0.05
_STOP_SECONDS = 120
_MAX_OUTPUT_BYTES = 16 << 10


@dataclass(frozen=True)
class DevCluster:
    """A running local cluster."""

    client: Client
    dir: Path
    """Holds the data, and a directory with a `log` for each queen and forager."""
    env: dict[str, str] = field(repr=False)
    """The environment variables with which other programs find the cluster."""

    @property
    def dashboard(self) -> str:
        """The dashboard's URL."""
        return f"{self.client.servers[0]}/"


@contextmanager
def dev(
    *,
    queens: int = 3,
    foragers: int = 3,
    slots: int | None = None,
    secure: bool = False,
    dir: str | os.PathLike[str] | None = None,
    args: Sequence[str | os.PathLike[str]] = (),
    timeout: float = 120,
    default: bool = True,
) -> Iterator[DevCluster]:
    """Runs `antfarm dev` on free ports until the block ends or this process dies.

    The foragers run submitted code and install its dependencies, and their `python3` is this interpreter. `dir` keeps
    the data for the next start, and `args` are further flags. With `default`, `Client()` uses this cluster inside the
    block. Raises `DevClusterError` unless all foragers are connected after `timeout` seconds.
    """
    command = [str(find_binary()), "dev", "--allow-shell", "--allow-install"]
    command += [f"--queens={queens}", f"--foragers={foragers}"]
    command += [f"--slots={slots}"] if slots is not None else []
    command += ["--secure"] if secure else []
    command += [os.fspath(argument) for argument in args]
    kept = None if dir is None else Path(dir).resolve()
    with ExitStack() as stack:
        for start in range(1, _MAX_STARTS + 1):
            try:
                cluster = stack.enter_context(_run(command, kept, queens, foragers, timeout))
                break
            except DevClusterError as error:
                # Another process may take a port between the check and the start.
                if start == _MAX_STARTS or "cannot listen on" not in str(error):
                    raise
        if default:
            dev_environments.append(cluster.env)
            stack.callback(dev_environments.remove, cluster.env)
        yield cluster


def find_binary() -> Path:
    """Returns the `antfarm` program that ANTFARM_BIN names, else the wheel's, else the one on PATH."""
    if named := os.environ.get("ANTFARM_BIN"):
        if found := shutil.which(named):
            return Path(found).absolute()
        raise DevClusterError(f"ANTFARM_BIN is {named!r}, which is not an executable file")
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("antfarm-scheduler") or ():
            if file.name == "antfarm" and (found := shutil.which(str(file.locate()))):
                return Path(found).resolve()
    if found := shutil.which("antfarm"):
        return Path(found).absolute()
    raise DevClusterError(
        "cannot find the `antfarm` program, which runs only on Linux: install the Linux wheel of antfarm-scheduler, "
        "put the program on PATH, or set ANTFARM_BIN to its path"
    )


@contextmanager
def _run(command: list[str], kept: Path | None, queens: int, foragers: int, timeout: float) -> Iterator[DevCluster]:
    port = _former_base_port(kept) or _free_base_port(queens)
    with tempfile.TemporaryFile() as output, _supervised([*command, f"--base-port={port}"], kept, output) as started:
        process, directory = started
        deadline = time.monotonic() + timeout

        def pause() -> None:
            if process.poll() is not None:
                raise DevClusterError(f"`antfarm dev` exited:\n{_read(output)}")
            if time.monotonic() > deadline:
                raise DevClusterError(f"the local cluster was not ready after {timeout:g} s:\n{_read(output)}")
            time.sleep(_POLL_SECONDS)

        # This line follows the credentials and the manifests of --tools.
        while "ready; " not in _read(output):
            pause()
        env = _client_environment(directory, port, queens)
        with Client(env["ANTFARM_SERVER"], token=env.get("ANTFARM_TOKEN", ""), ca=env.get("ANTFARM_CA")) as client:
            while not _is_ready(client, foragers):
                pause()
            yield DevCluster(client, directory, env)


@contextmanager
def _supervised(
    command: list[str], kept: Path | None, output: IO[bytes]
) -> Iterator[tuple[subprocess.Popen[bytes], Path]]:
    scratch, caller = Path(tempfile.mkdtemp(prefix="antfarm-dev-")), os.getpid()
    directory = kept or scratch / "cluster"
    supervisor = [sys.executable, "-I", "-S", str(Path(__file__).with_name("_supervisor.py")), str(caller)]
    process = subprocess.Popen(
        [*supervisor, str(scratch), *command, f"--dir={directory}"],
        stdin=subprocess.PIPE,
        stdout=output,
        stderr=output,
        env=_cluster_environment(scratch / "bin"),
        start_new_session=True,  # Ctrl-C reaches only the caller, which may still need the cluster to cancel a graph
    )
    try:
        yield process, directory
    finally:
        if os.getpid() == caller:  # a fork that leaves the block must not stop its parent's cluster
            process.communicate(b"\n", _STOP_SECONDS)


def _cluster_environment(programs: Path) -> dict[str, str]:
    programs.mkdir()
    # Through a symbolic link, the interpreter would not find its virtual environment.
    (programs / "python3").write_bytes(os.fsencode(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} "$@"\n'))
    (programs / "python3").chmod(0o755)
    path = os.pathsep.join([str(programs), *os.get_exec_path(), sysconfig.get_path("scripts")])
    return {name: value for name, value in os.environ.items() if name not in VARIABLES} | {"PATH": path}


def _client_environment(directory: Path, port: int, queens: int) -> dict[str, str]:
    if (credentials := directory / "client.env").exists():
        return dict(word.split("=", 1) for word in shlex.split(credentials.read_text("utf-8")) if "=" in word)
    return {"ANTFARM_SERVER": ",".join(f"http://127.0.0.1:{port + queen}" for queen in range(1, queens + 1))}


def _is_ready(client: Client, foragers: int) -> bool:
    try:
        return sum(forager.get("heard_ms_ago") is not None for forager in client.foragers()) >= foragers
    except UnavailableError:
        return False


def _read(output: IO[bytes]) -> str:
    start = max(0, os.fstat(output.fileno()).st_size - _MAX_OUTPUT_BYTES)
    return os.pread(output.fileno(), _MAX_OUTPUT_BYTES, start).decode(errors="replace").strip()


def _former_base_port(kept: Path | None) -> int | None:
    """A kept cluster must use its ports again, because they are part of its membership."""
    if kept is None or not (config := kept / "queen-1" / "queen.toml").is_file():
        return None
    match = re.search(r'^http = "127\.0\.0\.1:(\d+)"', config.read_text("utf-8"), re.MULTILINE)
    return int(match[1]) - 1 if match else None


def _free_base_port(queens: int) -> int:
    for base in random.SystemRandom().sample(_BASE_PORTS, _MAX_PORT_TRIES):
        with suppress(OSError):
            for queen in range(1, queens + 1):
                for port in (base + queen, base + _RAFT_PORT_OFFSET + queen):
                    socket.create_server(("127.0.0.1", port)).close()
            return base
    raise DevClusterError("found no free ports on 127.0.0.1")

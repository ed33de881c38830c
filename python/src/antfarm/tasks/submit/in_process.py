"""Runs a graph's tasks in the calling thread, so that a debugger stops in them.

A cluster on loopback schedules the graph as usual. Each of its workers only passes its pipes to this process.
"""

from __future__ import annotations

import atexit
import json
import os
import select
import socket
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

from ...client import Client
from ...local import dev
from .. import names
from ..runtime.result import to_json
from ..runtime.worker import QUOTED_TAG, Worker

POLL_SECONDS = 0.05
MAX_PATH_BYTES = 4096
# These select a forager or limit a worker, and a task may pause in the debugger for hours.
IGNORED_FIELDS = ("pin", "requires", "resources", "secrets", "timeout")
TIMEOUT = "24h"


@cache
def cluster() -> Client:
    """It lasts until this process exits, because it holds the results."""
    stack = ExitStack()
    atexit.register(stack.close)
    return stack.enter_context(dev(queens=1, foragers=1, slots=1, default=False)).client


def for_this_process(graph: dict[str, Any]) -> dict[str, Any]:
    """A graph or sub-graph whose tasks any forager can take."""

    def kept(fields: dict[str, Any]) -> dict[str, Any]:
        return {name: value for name, value in fields.items() if name not in IGNORED_FIELDS}

    def adapted(node: dict[str, Any]) -> dict[str, Any]:
        if "graph" in node:
            return node | {"graph": for_this_process(node["graph"])}
        return kept(node) | {"timeout": TIMEOUT} if "run" in node else node

    nodes = {name: adapted(node) for name, node in graph["nodes"].items()}
    return graph | {"defaults": kept(graph.get("defaults") or {}), "nodes": nodes}


class OwnWorker(Worker):
    """Calls the functions that this process has already imported."""

    def find(self, name: str) -> Any:
        return names.bundled_classes.get(name) or names.find_local(name)

    def report(self, error: BaseException) -> dict[str, Any]:
        if isinstance(error, KeyboardInterrupt):
            raise error
        return super().report(error)

    def leftover(self) -> None:
        return None

    def enter(self, directory: str, variables: dict[str, str]) -> None:
        self.variables = {}
        super().enter(directory, self.manifest["env"] | variables)


class Relay:
    """The socket to which workers send their pipes."""

    def __init__(self, stack: ExitStack) -> None:
        self.path = os.path.join(stack.enter_context(tempfile.TemporaryDirectory(prefix="antfarm-")), "relay")
        self.listener = stack.enter_context(socket.socket(socket.AF_UNIX))
        stack.callback(names.bundled_classes.clear)
        self.listener.bind(self.path)
        self.listener.listen()

    def serve(self, is_over: Callable[[], bool]) -> None:
        """The forager has one slot, and so one worker at a time."""
        while wait_for(self.listener, is_over):
            with self.listener.accept()[0] as connection, suppress(BrokenPipeError):
                bundle, pipes, _, _ = socket.recv_fds(connection, MAX_PATH_BYTES, 2)
                if pipes:
                    serve_worker(os.fsdecode(bundle), pipes, is_over)


def serve_worker(bundle: str, pipes: list[int], is_over: Callable[[], bool]) -> None:
    for pipe in pipes:
        os.set_inheritable(pipe, False)
    with open(pipes[0], "rb") as requests, open(pipes[1], "wb") as replies:
        worker = OwnWorker(bundle, json.loads(Path(bundle, "manifest.json").read_bytes()))
        reply: dict[str, Any] = {"ready": True}
        while True:
            replies.write(f"{to_json(reply)}\n".encode(errors="replace"))
            replies.flush()
            if not wait_for(requests, is_over) or not (line := requests.readline().decode()):
                return
            with keeping_directory_and_environment():
                reply = worker.answer(json.loads(line), QUOTED_TAG in line)


def wait_for(readable: Any, is_over: Callable[[], bool]) -> bool:
    while not select.select([readable], [], [], POLL_SECONDS)[0]:
        if is_over():
            return False
    return True


@contextmanager
def keeping_directory_and_environment() -> Iterator[None]:
    directory, variables = os.getcwd(), dict(os.environ)
    try:
        yield
    finally:
        os.chdir(directory)
        for name in os.environ.keys() - variables.keys():
            del os.environ[name]
        os.environ.update(variables)

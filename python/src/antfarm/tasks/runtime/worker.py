"""Serves the requests of a keeper, one at a time."""

from __future__ import annotations

import _thread
import atexit
import json
import os
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, BinaryIO

from .. import marks, names
from ..build.task import function_of, is_declared_idempotent
from ..errors import GraphError, PermanentFailure, StaleFence, TemporaryFailure
from ..values import TAG, decode
from . import attempt
from .function import Function
from .output import flush_output, log, warnings
from .result import to_json

MAX_ERROR_CHARACTERS = 500
EXIT_SECONDS = 2
# A graph can have a closure for each call, and each can hold large values.
MAX_CLOSURES = 16
MAX_WARNINGS = 1000
QUOTED_TAG = f'"{TAG}"'


class Worker:
    """Calls the tasks of one bundle."""

    def __init__(self, bundle: str, manifest: dict[str, Any]) -> None:
        self.bundle, self.manifest = bundle, manifest
        self.modules = set(manifest["modules"])
        self.made_idempotent = set(manifest["made_idempotent"])
        self.calls: dict[str, dict[str, Any]] = manifest["calls"]
        self.pickles: list[Any] = manifest["pickles"]
        self.hints: dict[int, Any] = {}
        self.functions: dict[tuple[str, int | None], Function] = {}
        self.import_errors: dict[str, BaseException] = {}
        self.variables: dict[str, str] = {}
        self.sent_warnings: set[tuple[str, str]] = set()
        self.has_unfinished_work = self.has_classes = False
        self.pid = os.getpid()
        self.own_threads: set[threading.Thread] = set()
        self.had_children = False

    def start(self) -> None:
        """Imports the modules of the tasks, so that what they start belongs to the worker."""
        manifest = self.manifest
        attempt.in_worker = attempt.is_importing = True
        attempt.secrets = [value for name in manifest["secrets"] if (value := os.environb.get(name.encode()))]
        os.environ.update(manifest["env"])
        sys.argv[1:] = manifest["argv"]
        for module in manifest["preload"]:
            try:
                __import__(module)
            except BaseException as error:  # noqa: BLE001 - `find` raises it for the tasks of this module.
                self.import_errors[module] = error
        attempt.is_importing = False
        if logging := sys.modules.get("logging"):
            logging.basicConfig(level=logging.INFO)
        self.own_threads = set(threading.enumerate())
        self.had_children = has_children()

    def serve(self, requests: BinaryIO, replies: BinaryIO) -> None:
        """Returns when the keeper closes `requests`. Exit handlers do not run while an attempt's work is half done."""
        self.start()
        try:
            self.exchange(requests, replies)
        finally:
            if self.has_unfinished_work and os.getpid() == self.pid:
                os._exit(1)

    def exchange(self, requests: BinaryIO, replies: BinaryIO) -> None:
        from_json = json.JSONDecoder().raw_decode
        reply: dict[str, Any] = {"ready": True}
        while True:
            self.has_unfinished_work = has_failed = "error" in reply
            # A 0.2.0 forager sends SIGTERM just before it kills the worker of a failed attempt.
            has_handler = has_failed and callable(signal.getsignal(signal.SIGTERM))
            handler = signal.signal(signal.SIGTERM, signal.SIG_DFL) if has_handler else None
            flush_output()
            replies.write(f"{to_json(reply)}\n".encode(errors="replace"))
            replies.flush()
            line = requests.readline().decode()
            if has_failed and "retire" in reply and not line:
                return
            self.has_unfinished_work = bool(line)
            if has_handler:
                signal.signal(signal.SIGTERM, handler)
            if not line:
                return
            reply = self.answer(from_json(line)[0], QUOTED_TAG in line)

    def answer(self, request: dict[str, Any], has_tags: bool) -> dict[str, Any]:
        reply = {"id": request["id"]}
        name = None
        try:
            self.enter(request["dir"], request["env"])
            if "classes" in self.manifest and not self.has_classes:
                names.bundled_classes.update(self.load(self.manifest["classes"]))
                self.has_classes = True
            target, args, *kwargs = request["args"]
            call = self.call_of(self.variables.get("ANTFARM_NODE", "")) if self.calls else {}
            function, name = self.function(target, call.get("function")), target.removesuffix("+")
            found = tuple(self.marks(call["marks"])) if "marks" in call else ()
            reply["result"] = function.call([args, kwargs[0] if kwargs else {}], found, request, has_tags)
        except BaseException as error:
            if os.getpid() != self.pid:
                raise
            reply |= self.report(error)
            if name and (name in self.made_idempotent or is_declared_idempotent(names.find(name))):
                reply["retire"] = True  # A 0.2.0 forager would keep this worker, with any open transaction.
        if os.getpid() != self.pid:  # The task forked, and its child returned too.
            sys.exit()
        if warnings:
            reply |= self.first_new_warning()
        if leftover := self.leftover():
            log(f"antfarm: the task left {leftover} behind, so its worker is replaced\n")
            reply["retire"] = True
            if "error" not in reply:
                run_exit_handlers()
        return reply

    def first_new_warning(self) -> dict[str, str]:
        """The cluster stores a warning with its attempt, so a map must not repeat one for every item."""
        graph = self.variables.get("ANTFARM_GRAPH", "")
        new = next((message for message in warnings if (graph, message) not in self.sent_warnings), None)
        warnings.clear()
        if new is None or len(self.sent_warnings) >= MAX_WARNINGS:
            return {}
        self.sent_warnings.add((graph, new))
        return {"warning": new}

    def call_of(self, node: str) -> dict[str, Any]:
        """The manifest's entry for a node, whose name has an index after that of each mapped sub-graph."""
        return self.calls.get(".".join(part for part in node.split(".") if not part.isdigit()), {})

    def function(self, target: str, pickle: int | None) -> Function:
        """`target` is `module:name`. A trailing `+` means that the node keeps the files that it returns."""
        if (target, pickle) not in self.functions:
            name = target.removesuffix("+")
            found = function_of(self.find(name)) if pickle is None else self.load(pickle)
            if found is None:
                raise GraphError(f"importing its module does not define {name}")
            taken_as = self.manifest["taken_as"].get(name)
            for key in [key for key in self.functions if key[1] is not None][:-MAX_CLOSURES]:
                del self.functions[key]
            self.functions[target, pickle] = Function(found, target != name, taken_as, self.bundle, self.find)
        return self.functions[target, pickle]

    def marks(self, listed: list[Any]) -> Iterator[marks.Mark]:
        for path, pickle in listed:
            if pickle is not None and pickle not in self.hints:
                self.hints[pickle] = Any
                with suppress(Exception):  # The annotation names a package that this forager lacks.
                    self.hints[pickle] = self.load(pickle)
            yield marks.Mark(path, self.hints.get(pickle))

    def load(self, pickle: int) -> Any:
        return decode(self.pickles[pickle], self.find, lambda it: Path(self.bundle, "data", it["id"], it["name"]))

    def enter(self, directory: str, variables: dict[str, str]) -> None:
        os.chdir(directory)
        previous, self.variables = self.variables, variables
        for name, value in variables.items():
            if previous.pop(name, None) != value:
                os.environ[name] = value
        for name in previous:
            os.environ.pop(name, None)

    def find(self, name: str) -> Any:
        """Imports only modules that the source names, because a parameter or an approval can name a dataclass."""
        module = name.partition(":")[0]
        if module in self.import_errors:
            raise self.import_errors[module]
        if module in self.modules:
            __import__(module)
        return names.bundled_classes.get(name) or names.find(name)

    def report(self, error: BaseException) -> dict[str, Any]:
        """Logs the traceback without this runtime's frames, and returns the fields of the reply."""
        import traceback

        summary = traceback.TracebackException.from_exception(error)
        runtime = os.path.join(self.bundle, "antfarm", "")
        # The cluster finds the end of the cause by the traceback, which therefore keeps one frame.
        summary.stack[:] = [it for it in summary.stack if not it.filename.startswith(runtime)] or summary.stack[-1:]
        log("".join(summary.format()).replace(os.path.join(self.bundle, "src", ""), "").replace(runtime, "antfarm/"))
        headline = next(line for line in summary.format_exception_only() if not line.startswith(" "))
        fields: dict[str, Any] = {"error": headline.partition("\n")[0][:MAX_ERROR_CHARACTERS]}
        if isinstance(error, (PermanentFailure, GraphError)):
            fields["retry"] = False
        elif isinstance(error, (TemporaryFailure, StaleFence)):
            fields["status"] = os.EX_TEMPFAIL if isinstance(error, TemporaryFailure) else os.EX_PROTOCOL
        if error in self.import_errors.values():
            fields["retire"] = True  # A retry imports the module again.
        return fields

    def leftover(self) -> str | None:
        """Daemon threads do not count, because libraries keep idle ones."""
        for thread in threading.enumerate() if _thread._count() else ():
            if thread not in self.own_threads and not thread.daemon:
                return f"the thread {thread.name!r}"
        return "a process" if not self.had_children and has_children() else None


def has_children() -> bool:
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return True


def run_exit_handlers() -> None:
    """Lets libraries stop their process pools and remove their shared memory, before the worker is killed."""

    def run() -> None:
        for handler in reversed(getattr(threading, "_threading_atexits", ())):
            handler()
        atexit._run_exitfuncs()

    # A handler may wait for a process that never ends.
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    thread.join(EXIT_SECONDS)

"""Chaos tests of a graph of Python tasks, through `antfarm chaos`."""

import json
import os
import select
import shlex
import subprocess
import tempfile
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from antfarm.errors import ChaosFailure, DevClusterError, printable
from antfarm.local import _cluster_environment, find_binary
from antfarm.tasks.graph import Graph

Hook = Callable[[], object] | str | None

_POLL_SECONDS = 0.05


def chaos(
    graph: Graph,
    *,
    reset: Hook = None,
    check: Hook = None,
    params: Mapping[str, object] | None = None,
    stubs: Mapping[str, object] | None = None,
    approve: Mapping[str, object] | None = None,
    faults: Sequence[str] = (),
    args: Sequence[str | os.PathLike[str]] = (),
) -> dict[str, Any]:
    """Runs the graph many times on a temporary cluster, with the faults that its effect classes allow.

    `reset` runs before each run, and `check` after it. Each is a function or a shell command. A check fails if it
    raises or returns a false value other than None. `stubs` and `approve` map names of nodes to JSON values, `faults`
    repeats a finding, and `args` are further flags of `antfarm chaos`.

    Returns the report. Raises `ChaosFailure` for a finding, and `DevClusterError` if the test cannot be made, as when
    a run without faults fails.
    """
    __tracebackhide__ = True  # pytest then shows the caller's line
    with ExitStack() as stack:
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="antfarm-chaos-")))
        graph.save(scratch / "graph.yaml", params=params)
        hooks = _Hooks(scratch, {"reset": reset, "check": check}, stack)
        command = [str(find_binary()), "chaos", str(scratch / "graph.yaml"), "--json", "--quiet", "--yes"]
        command += ["--allow-shell", "--allow-install", *hooks.flags(), *(f"--fault={fault}" for fault in faults)]
        for flag, values in (("stub", stubs), ("approve", approve)):
            command += [f"--{flag}={node}={json.dumps(value)}" for node, value in (values or {}).items()]
        with (scratch / "report").open("wb") as report, (scratch / "errors").open("wb") as errors:
            process = subprocess.Popen(
                [*command, *args],
                stdin=subprocess.DEVNULL,
                stdout=report,
                stderr=errors,
                env=_cluster_environment(scratch / "bin"),
            )
        try:
            while process.poll() is None:
                hooks.serve(_POLL_SECONDS)
        finally:
            process.terminate()
            process.wait()
        if process.returncode not in (0, 1):
            raise DevClusterError((scratch / "errors").read_text("utf-8", "replace").strip())
        outcome: dict[str, Any] = json.loads((scratch / "report").read_bytes())
    if outcome["findings"]:
        raise ChaosFailure(printable("\n".join(_explain(outcome["findings"]))), outcome)
    return outcome


class _Hooks:
    """Lets shell commands call functions of this process, through two named pipes."""

    def __init__(self, scratch: Path, hooks: Mapping[str, Hook], stack: ExitStack) -> None:
        self.scratch, self.hooks = scratch, hooks
        self.calls, self.replies = (self.open_pipe(name, stack) for name in ("calls", "replies"))

    def open_pipe(self, name: str, stack: ExitStack) -> int:
        os.mkfifo(self.scratch / name)
        descriptor = os.open(self.scratch / name, os.O_RDWR)  # neither side waits for the other to open it
        stack.callback(os.close, descriptor)
        return descriptor

    def flags(self) -> Iterator[str]:
        for name, hook in self.hooks.items():
            relay = f"cd {shlex.quote(str(self.scratch))}; echo {name} > calls; read status < replies"
            if hook is not None:
                yield f"--{name}={hook}" if isinstance(hook, str) else f"--{name}={relay}; cat message; exit $status"

    def serve(self, timeout: float) -> None:
        if not select.select([self.calls], [], [], timeout)[0]:
            return
        name = os.read(self.calls, 64).decode().strip()
        function, message = self.hooks[name], ""
        try:
            value = function() if callable(function) else None
            if name == "check" and value is not None and not value:
                message = f"it returned {value!r}"
        except (KeyboardInterrupt, SystemExit):
            raise
        except BaseException as error:  # noqa: BLE001 - `pytest.fail` raises no `Exception`
            message = "".join(traceback.format_exception_only(error))
        (self.scratch / "message").write_text(message, "utf-8", "replace")
        os.write(self.replies, b"1\n" if message else b"0\n")


def _explain(findings: list[dict[str, Any]]) -> Iterator[str]:
    """The first finding of each node."""
    for node in dict.fromkeys(finding["node"] for finding in findings):
        finding = next(finding for finding in findings if finding["node"] == node)
        yield f"{node} does not survive {' with '.join(finding['faults'])}"
        yield from (f"  what happened: {text}" for text in finding["happened"])
        yield from (f"  what differed: {text}" for text in finding["differences"])
        yield f"  remedy: {finding['remedy']}"
        yield f"  repeat it: faults={finding['faults']}"

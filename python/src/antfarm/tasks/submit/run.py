"""A submitted graph."""

from __future__ import annotations

import math
import os
import sys
import warnings
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from time import monotonic
from typing import TypeVar, cast

from ...client import Client, views
from ...errors import AntfarmError, NotFoundError, UnavailableError, WaitTimeoutError
from ..build.contents import Entry
from ..build.handles import Condition
from ..build.node import handles_in
from ..build.scope import Scope
from ..errors import GraphError, GraphWarning, RunFailed
from .progress import Progress
from .results import Results

T = TypeVar("T")

OUTAGE_SECONDS = 120
MAX_LOG_CHARACTERS = 16_000
MAX_LINE_CHARACTERS = 1000


class Run:
    """One run of a graph, from `Graph.run` or `Graph.submit`. `id` names it for `client` and the command line."""

    def __init__(self, client: Client, id: str, scope: Scope, local_files: Mapping[str, Entry]) -> None:
        self.client, self.id = client, id
        self._scope, self._local_files = scope, local_files
        self._has_warned = False
        self.plan: views.RetryPlan | None = None
        """What `resume=True` has kept, and what it runs."""

    def __repr__(self) -> str:
        return f"<Run {self.id}>"

    @property
    def state(self) -> views.GraphState:
        """The current state, such as `running` or `succeeded`."""
        return self.client.graph(self.id)["state"]

    def wait(self, *, timeout: float | None = None, check: bool = True, progress: bool | None = None) -> Run:
        """Waits for the end. With `check`, raises RunFailed unless the run succeeded.

        Raises WaitTimeoutError after `timeout` seconds, and the run continues. `progress` defaults to whether standard
        error is a terminal.
        """
        report = self._final_report(timeout, sys.stderr.isatty() if progress is None else progress)
        if check and report["state"] != "succeeded":
            raise self._failure(report)
        return self

    def result(self, handle: T, *, to: str | os.PathLike[str] | None = None) -> T:
        """Waits for the end, and returns the value of a handle, or of each one in a list, tuple, dict or dataclass.

        A missing result is None if the run succeeded, and otherwise raises RunFailed. Files are downloaded below `to`,
        or into a temporary directory that lasts until this process exits.
        """
        handles = list(handles_in(handle))
        if isinstance(handle, Condition) or not (handles or isinstance(handle, (list, tuple, dict))):
            raise GraphError(f"result() takes what a task returned inside `with Graph(...)`, not {handle!r:.60}")
        for one in handles:
            if one._source.scope is not self._scope or one._source.kind != "$ref":
                raise GraphError(f"{one!r} is not the result of a call in this run's graph")
        report = self._final_report(None, False)
        results = Results(self, self._local_files, None if to is None else Path(to))
        return cast(T, results.read(handle, len(handles), report["nodes"]["total"]))

    def cancel(self) -> None:
        """Stops the run without waiting for its attempts to end."""
        self.client.cancel(self.id)

    def retry(self) -> Run:
        """Starts the nodes again that did not succeed, with the submitted source. For a fix, use `resume=True`."""
        self.client.retry(self.id)
        return self

    @contextmanager
    def cancel_on_interrupt(self) -> Iterator[None]:
        """Cancels the run if Ctrl-C interrupts the block."""
        try:
            yield
        except KeyboardInterrupt:
            print(f"antfarm: cancelling {self.id}", file=sys.stderr)
            try:
                self.cancel()
            except AntfarmError as error:
                cause = "its submission has not arrived" if isinstance(error, NotFoundError) else error
                print(f"antfarm: cannot cancel {self.id}: {cause}", file=sys.stderr)
            raise

    def _final_report(self, timeout: float | None, is_shown: bool) -> views.Graph:
        """Uses long polls, which unlike events cost nothing per task."""
        answered = monotonic()
        deadline = math.inf if timeout is None else answered + timeout
        with closing(Progress(self.client, is_shown)) as progress:
            while True:
                with suppress(WaitTimeoutError):
                    report = self.client.wait(self.id, timeout=max(0, min(progress.interval, deadline - monotonic())))
                    progress.draw(report)
                    self._warn_if_masked(report)
                    return report
                if monotonic() >= deadline:
                    raise WaitTimeoutError(f"{self.id} did not finish within {timeout:g} s; it is not cancelled")
                try:
                    progress.update(self.client.graph(self.id))
                    answered = monotonic()
                except UnavailableError:
                    if monotonic() - answered > OUTAGE_SECONDS:
                        raise

    def _warn_if_masked(self, report: views.Graph) -> None:
        masked = report.get("masked_results")
        if masked and not self._has_warned:
            self._has_warned = True
            names = ", ".join(masked["first"]) + (" and others" if masked["count"] > len(masked["first"]) else "")
            message = f"masking changed the result of {names}: a secret was replaced by ***"
            warnings.warn(message, GraphWarning, stacklevel=4)

    def _failure(self, report: views.Graph) -> RunFailed:
        troubles = report.get("troubles", [])
        if not troubles or report["state"] == "cancelled":
            return RunFailed(f"{self.id} ended as {report['state']}", self)
        first, *others = sorted(troubles, key=lambda trouble: trouble["state"] != "failed")
        details = first.get("reason") or ""
        cause = first.get("cause") or details.partition("\n")[0]  # Queens before 0.3.0 send no cause.
        # The reason has only a shortened end of the log, and serves if the log is out of reach.
        with suppress(AntfarmError):
            details = shortened(self.client.log(self.id, first["id"]).rstrip()) or details
        forager = f" (on forager {first['forager']})" if first.get("forager") else ""
        also = f" (see also {', '.join(other['id'] for other in others)})" if others else ""
        headline = f"{self.id}/{first['id']} {first['state']}{also}: {cause}{forager}"
        return RunFailed(headline if details in cause else f"{headline}\n{details}", self, first["id"])


def shortened(log: str) -> str:
    lines = [line[:MAX_LINE_CHARACTERS] + "…" * (len(line) > MAX_LINE_CHARACTERS) for line in log.splitlines()]
    return "\n".join(lines)[-MAX_LOG_CHARACTERS:]

"""A submitted graph."""

from __future__ import annotations

import math
import os
import sys
import warnings
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from time import monotonic
from typing import Any, TypeVar, cast

from ...client import Client, views
from ...errors import (
    AntfarmError,
    ConflictError,
    InvalidError,
    NotFoundError,
    UnavailableError,
    WaitTimeoutError,
    printable,
)
from ..build.contents import Entry
from ..build.handles import Condition, Handle
from ..build.node import handles_in
from ..build.scope import Scope
from ..errors import GraphError, GraphWarning, RunFailed, warn_caller
from .advice import for_python
from .causes import cause_of
from .follow import FINAL_STATES, Logs, changes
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
        self._repeated: set[str] = set()
        self.plan: views.RetryPlan | None = None
        """What `resume=True` has kept, and what it runs."""

    def __repr__(self) -> str:
        return f"<Run {self.id}>"

    @property
    def state(self) -> views.GraphState:
        """The current state, such as `running` or `succeeded`."""
        return self.client.graph(self.id)["state"]

    def wait(
        self, *, timeout: float | None = None, check: bool = True, progress: bool | None = None, logs: bool = False
    ) -> Run:
        """Waits for the end. With `check`, raises RunFailed unless the run succeeded.

        Raises WaitTimeoutError after `timeout` seconds, and the run continues. `progress` defaults to whether standard
        error is a terminal. `logs` replaces it with what the tasks print.
        """
        if logs:
            self._show_logs(timeout)
        report = self._final_report(timeout, not logs and (sys.stderr.isatty() if progress is None else progress))
        if check and report["state"] != "succeeded":
            raise self._failure(report)
        return self

    def result(
        self, handle: T, *, to: str | os.PathLike[str] | None = None, early: bool = False, pickles: bool = True
    ) -> T:
        """Waits for the end, and returns the value of a handle, or of each one in a list, tuple, dict or dataclass.

        A missing result is None if the run succeeded, and otherwise raises RunFailed. Files are downloaded below `to`,
        or into a temporary directory that lasts until this process exits.

        With `early`, it waits only until these nodes have ended. One that a condition has skipped, or that is optional
        and has failed, then gives None whatever becomes of the run.

        Loading a pickled result can run any code here. With `pickles=False`, such a result raises GraphError instead.
        """
        handles, results = self._own_handles(handle), self._results(to, pickles)
        if early:
            self._wait_for_nodes({one._source.target for one in handles}, results)
        else:
            results.prepare(len(handles), self._final_report(None, False)["nodes"]["total"])
        return cast(T, self._read(handle, results))

    def as_completed(
        self, handles: Iterable[T], *, to: str | os.PathLike[str] | None = None, pickles: bool = True
    ) -> Iterator[tuple[int, T]]:
        """Yields the position and the value of each handle in a list, or of each item of a map, as it succeeds.

        Those without a result follow when the run has ended, as None or by raising RunFailed like `result`.
        """
        if isinstance(handles, Handle):
            source = self._own_handles(handles)[0]._source
            if source.path or "for_each" not in self._scope.nodes[source.name]:
                raise GraphError(f"as_completed() takes a list of handles or the result of map(), not {handles!r}")
            return self._completed_items(handles, self._results(to, pickles))
        listed: list[Any] = list(handles)
        if len(self._own_handles(listed)) > len(listed) or not all(isinstance(one, Handle) for one in listed):
            raise GraphError("as_completed() takes a list of handles or the result of map()")
        return self._completed(listed, self._results(to, pickles))

    def _completed(self, handles: list[Handle], results: Results) -> Iterator[tuple[int, Any]]:
        positions: dict[str, list[int]] = {}
        for position, handle in enumerate(handles):
            positions.setdefault(handle._source.target, []).append(position)
        for target in self._succeeded(list(positions), results):
            yield from ((position, results.read(handles[position])) for position in positions.pop(target))
        for position in sorted(position for rest in positions.values() for position in rest):
            yield position, self._read(handles[position], results)

    def _completed_items(self, whole: Handle, results: Results) -> Iterator[tuple[int, Any]]:
        source, done = whole._source._replace(instances=0), set()
        with closing(changes(self.client, self.id)) as stream:
            for node, index, state, _ in (change for batch in stream for change in batch):
                if (node, state) == (source.name, "succeeded") and index is not None and index not in done:
                    try:
                        value = results.read(Handle(source.select(index)))
                    except NotFoundError:  # Events report the success of an empty list as that of item 0.
                        continue
                    done.add(index)
                    yield index, value
        counts = None
        with suppress(NotFoundError):  # Its list is empty, or was never computed.
            counts = self.client.node(self.id, source.name).get("instances")
        if not counts or not counts["total"]:
            self._read(whole, results)
        for index in sorted(set(range(counts["total"] if counts else 0)) - done):
            yield index, self._read(Handle(source.select(index)), results)

    def _succeeded(self, targets: Sequence[str], results: Results) -> Iterator[str]:
        """Yields nodes and instances as they get their results, until all have or the run ends."""
        pending = set(targets)
        with closing(changes(self.client, self.id)) as stream:
            while pending and (batch := next(stream, None)) is not None:
                names = (name for it in batch if it.state == "succeeded" for name in (it.instance, it.node))
                for target in filter(pending.__contains__, dict.fromkeys(names)):
                    # An array has no result until all its items have one, and a large one must be listed.
                    with suppress(ConflictError, InvalidError):
                        results.known[target] = self.client.result(self.id, target)
                    if target in results.known:
                        pending.remove(target)
                        yield target

    def _wait_for_nodes(self, pending: set[str], results: Results) -> None:
        """Waits until each node or instance has ended, or the run has. Raises RunFailed for the first that failed."""
        with closing(changes(self.client, self.id, states=FINAL_STATES)) as stream:
            while pending and (batch := next(stream, None)) is not None:
                names = (name for it in batch if it.state in FINAL_STATES for name in (it.instance, it.node))
                pending -= {name for name in dict.fromkeys(names) if name in pending and self._has_ended(name, results)}

    def _has_ended(self, target: str, results: Results) -> bool:
        try:
            results.known[target] = self.client.result(self.id, target)
            return True
        except InvalidError:  # The list is too large for one response.
            has_succeeded = self.client.node(self.id, target)["state"] == "succeeded"
        except ConflictError:
            has_succeeded = False
        if not has_succeeded:
            if (cause := cause_of(self.client, self.id, target)) is None:
                return False
            if cause.failure:
                raise self._failure(self.client.graph(self.id), cause.failure)
        # An array's last item may have ended after the first read. Its list then has None only for the missing items.
        results.known[target] = results.fetch(target, has_ended=True)
        return True

    def _read(self, value: object, results: Results) -> Any:
        """If the run has failed, the error is about the failure that these results depend on."""
        try:
            return results.read(value)
        except RunFailed as error:
            first_failure = error
        for target in dict.fromkeys(one._source.target for one in handles_in(value)):
            cause = None if target in results.known else cause_of(self.client, self.id, target)
            if cause and cause.failure:
                raise self._failure(self.client.graph(self.id), cause.failure)
        raise first_failure

    def _results(self, to: str | os.PathLike[str] | None, pickles: bool) -> Results:
        return Results(self, self._local_files, None if to is None else Path(to), pickles)

    def _own_handles(self, handle: object) -> list[Handle]:
        handles = list(handles_in(handle))
        if isinstance(handle, Condition) or not (handles or isinstance(handle, (list, tuple, dict))):
            raise GraphError(f"result() takes what a task returned inside `with Graph(...)`, not {handle!r:.60}")
        for one in handles:
            if one._source.scope is not self._scope or one._source.kind != "$ref":
                raise GraphError(f"{one!r} is not the result of a call in this run's graph")
        return handles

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

    def _show_logs(self, timeout: float | None) -> None:
        """Prints logs until the run ends."""
        checked, progress = monotonic(), Progress(self.client, is_shown=False)
        deadline = math.inf if timeout is None else checked + timeout
        for _ in Logs(self.client, self.id).follow(deadline):
            if monotonic() - checked >= progress.interval:
                checked = monotonic()
                with suppress(UnavailableError):
                    progress.update(self.client.graph(self.id))
        if timeout is not None and monotonic() >= deadline and not self.client.graph(self.id).get("finished_at"):
            raise WaitTimeoutError(f"{self.id} did not finish within {timeout:g} s; it is not cancelled")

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
                    self._repeat_warnings(report)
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

    def _repeat_warnings(self, report: views.Graph) -> None:
        for warning in report.get("worker_warnings", []):
            if warning["message"] not in self._repeated:
                self._repeated.add(warning["message"])
                warn_caller(printable(warning["message"]))

    def _failure(self, report: views.Graph, first: views.TroubleView | None = None) -> RunFailed:
        troubles = sorted(report.get("troubles", []), key=lambda trouble: trouble["state"] != "failed")
        if first is None and (not troubles or report["state"] == "cancelled"):
            return RunFailed(f"{self.id} ended as {report['state']}", self)
        first = first or troubles[0]
        others = [trouble for trouble in troubles if trouble["id"] != first["id"]]
        details = first.get("reason") or ""
        cause = first.get("cause") or details.partition("\n")[0]  # Queens before 0.3.0 send no cause.
        condition = self._scope.nodes.get(first["id"].partition("[")[0], {}).get("if", "")
        restated = for_python(cause, condition, partial(self.client.result, self.id))
        # The reason has only a shortened end of the log, and serves if the log is out of reach.
        with suppress(AntfarmError):
            details = shortened(self.client.log(self.id, first["id"]).rstrip()) or details
        forager = f" (on forager {first['forager']})" if first.get("forager") else ""
        also = f" (see also {', '.join(other['id'] for other in others)})" if others else ""
        headline = f"{self.id}/{first['id']} {first['state']}{also}: {restated}{forager}"
        return RunFailed(headline if details in cause else f"{headline}\n{details}", self, first["id"])


def shortened(log: str) -> str:
    lines = [line[:MAX_LINE_CHARACTERS] + "…" * (len(line) > MAX_LINE_CHARACTERS) for line in log.splitlines()]
    return "\n".join(lines)[-MAX_LOG_CHARACTERS:]

"""Follows events, and waits for a graph."""

import math
from collections.abc import Callable, Generator
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from time import monotonic, sleep

from antfarm.client import views
from antfarm.client._events import RECONNECT_PAUSE_SECONDS, batches
from antfarm.client._graphs import Graphs
from antfarm.client._messages import route
from antfarm.errors import GoneError, NotFoundError, UnavailableError, WaitTimeoutError

LONG_POLL_SECONDS = 2  # also the delay before a paused queen is noticed
MIN_QUEUE_PAUSE_SECONDS = 0.2
MAX_QUEUE_PAUSE_SECONDS = 5


class Watch(Graphs):
    def events(self, graph: str | None = None, *, since: int | None = None) -> Generator[views.Event, None, None]:
        """Follows the events after log index `since`, or from this call on, each once and in order.

        Raises `GoneError` if no queen still has the next events, and `UnavailableError` after a two-minute outage.
        """
        self._check_reachable()
        if since is None:
            since = self._send(route("GET /v1/graphs", query={"limit": 1})).index()
        return self._events(graph, since)

    def wait(
        self, graph: str, *, timeout: float | None = None, progress: Callable[[views.Graph], object] | None = None
    ) -> views.Graph:
        """Waits until a graph has finished, and returns it whether or not it succeeded.

        The id may be that of a queued run of a schedule.
        `progress` receives the graph at the start, as events arrive, about every second without any, and at the end.
        Raises `WaitTimeoutError` after `timeout` seconds, and `UnavailableError` after two minutes without a leader.
        """
        deadline, cause = math.inf if timeout is None else monotonic() + timeout, None
        with closing(self._polled(graph, deadline) if progress is None else self._followed(graph, deadline)) as reports:
            try:
                for report in reports:
                    if progress is not None:
                        progress(report)
                    if report.get("finished_at"):
                        return report
                    if monotonic() >= deadline:
                        break
            except UnavailableError as error:
                if monotonic() < deadline or not self._transport.has_responded:
                    raise
                cause = error
        raise WaitTimeoutError(f"the graph {graph} did not finish within {timeout:g} s; it is not cancelled") from cause

    def _events(self, graph: str | None, since: int) -> Generator[views.Event, None, None]:
        with closing(batches(self._transport, graph, since)) as stream:
            for events in stream:
                yield from events

    def _polled(self, graph: str, deadline: float) -> Generator[views.Graph, None, None]:
        """Lets the leader delay each response until the graph finishes, which costs nothing per task."""
        while True:
            yield self._read_graph(graph, deadline, max(0, min(LONG_POLL_SECONDS, deadline - monotonic())))[0]

    def _followed(self, graph: str, deadline: float) -> Generator[views.Graph, None, None]:
        """Counts node events, and reads the graph again after any other event or a gap."""
        while True:
            report, index = self._read_graph(graph, deadline)
            yield report
            with suppress(GoneError), closing(batches(self._transport, graph, index, deadline)) as stream:
                for events in stream:
                    report = {**report, "nodes": report["nodes"].copy()}
                    for event in events:
                        if event["index"] <= index:
                            continue
                        if event["type"] == "node":
                            _recount(report, event)
                        else:
                            report, index = self._read_graph(graph, deadline)
                    yield report
            sleep(RECONNECT_PAUSE_SECONDS)

    def _read_graph(self, graph: str, deadline: float, hold_seconds: float = 0) -> tuple[views.Graph, int]:
        query = {"wait": f"{math.ceil(hold_seconds * 1000)}ms" if hold_seconds else None}
        request = replace(route("GET /v1/graphs/{id}", graph, query=query), hold_seconds=hold_seconds)
        try:
            response = self._through_outage(lambda: self._send(request), deadline)
        except NotFoundError:
            if not (schedules := _schedule_ids_for_run(graph)):
                raise
            for schedule in schedules:
                self._wait_while_queued(graph, schedule, deadline)
            response = self._through_outage(lambda: self._send(request), deadline)
        return response.json(), response.index()

    def _wait_while_queued(self, run: str, schedule: str, deadline: float) -> None:
        """A queued run has no graph yet. A long wait reads less often, because a schedule includes its graph."""
        read, began = partial(self._send, route("GET /v1/schedules/{id}", schedule)), monotonic()
        with suppress(NotFoundError):
            while run in self._through_outage(read, deadline).json().get("queue", ()):
                if (now := monotonic()) >= deadline:
                    raise WaitTimeoutError(f"the run {run} is still queued behind another run of {schedule}")
                sleep(min(max((now - began) / 10, MIN_QUEUE_PAUSE_SECONDS), MAX_QUEUE_PAUSE_SECONDS, deadline - now))


def _schedule_ids_for_run(run: str) -> set[str]:
    """The ids of the schedules whose runs can have this id, as `Schedule::ids_for_run` of the Rust model gives them."""
    start, _, time = run.rpartition("-")
    return {start, start.removesuffix("-manual")} - {""} if time.endswith("Z") else set()


def _recount(report: views.Graph, event: views.NodeEvent) -> None:
    counts, number = report["nodes"], event.get("count") or 1
    for state, change in ((event["from"], -number), (event["state"], number)):
        if state == "ready" and report["state"] == "paused":  # as the queen counts them
            state = "waiting"
        if state in counts:
            counts[state] = max(0, counts[state] + change)

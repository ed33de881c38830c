"""Follows the instances of a run as they start and end, and prints their logs."""

from __future__ import annotations

import base64
import codecs
import math
import sys
from collections.abc import Generator, Iterable
from contextlib import closing, suppress
from dataclasses import dataclass, field
from time import monotonic
from typing import NamedTuple

from ...client import Client, views
from ...client._events import batches
from ...errors import AntfarmError, GoneError, printable

LISTED_STATES: tuple[views.InstanceState, ...] = ("running", "failed", "succeeded")
FINAL_STATES: tuple[views.InstanceState, ...] = ("succeeded", "failed", "expired", "skipped", "cancelled")
# Each log takes a request, so a large map would otherwise delay the end of `run()`.
MAX_LOGS = 2000
# Events can arrive faster than the logs of all running attempts can be read, so those reads have a pause between them.
PAUSE_SECONDS = 0.5


class Change(NamedTuple):
    """An instance's new state. `fence` is that of the attempt that has caused it, if that is known."""

    node: str
    item: int | None
    state: str
    fence: int | None

    @property
    def instance(self) -> str:
        return self.node if self.item is None else f"{self.node}[{self.item}]"


def changes(
    client: Client, graph: str, deadline: float = math.inf, states: Iterable[views.InstanceState] = LISTED_STATES
) -> Generator[list[Change], None, None]:
    """Yields the current states, and then the changes about once a second, until the run ends or the deadline passes.

    Of the current states, it lists only `states`. After a gap in the events, it starts again with them.
    """
    while True:
        report, index = client._read_graph(graph, deadline)
        listed = (node for state in states for node in client.nodes(graph, state=state))
        yield [Change(node["node"], node.get("index"), node["state"], node.get("fence")) for node in listed]
        if report.get("finished_at"):
            return
        with suppress(GoneError), closing(batches(client._transport, graph, index)) as stream:
            for events in stream:
                yield [change for event in events if event["type"] == "node" for change in changes_in(event)]
                if monotonic() >= deadline or any(event["type"] == "graph" and event["finished"] for event in events):
                    return


def changes_in(event: views.NodeEvent) -> Iterable[Change]:
    first = event.get("first")
    indexes = [None] if first is None else range(first, first + (event.get("count") or 1))
    return (Change(event["node"], index, event["state"], event.get("fence")) for index in indexes)


@dataclass
class Log:
    """How far an attempt's log has been printed."""

    offset: int = 0
    rest: str = ""
    has_ended: bool = False
    decoder: codecs.IncrementalDecoder = field(default_factory=lambda: codecs.getincrementaldecoder("utf-8")("replace"))


class Logs:
    """Prints the lines of all attempts to standard output, each after the name of its instance."""

    def __init__(self, client: Client, graph: str) -> None:
        self.client, self.graph = client, graph
        self.open: dict[tuple[str, int], Log] = {}
        self.seen: set[tuple[str, int]] = set()

    def follow(self, deadline: float) -> Generator[None, None, None]:
        """Yields after each round of reads."""
        due = -math.inf
        with closing(changes(self.client, self.graph, deadline)) as stream:
            for batch in stream:
                for change in batch:
                    self.note(change)
                is_due = monotonic() >= due
                self.read_open(only_ended=not is_due)
                if is_due:
                    due = monotonic() + PAUSE_SECONDS
                yield
        self.read_open(only_ended=False)

    def read_open(self, *, only_ended: bool) -> None:
        for attempt, log in list(self.open.items()):
            if log.has_ended or not only_ended:
                self.read(*attempt, log)

    def note(self, change: Change) -> None:
        if change.fence is None and change.state in LISTED_STATES and len(self.seen) <= MAX_LOGS:
            with suppress(AntfarmError):
                for one in self.client.attempts(self.graph, change.instance):
                    self.note(change._replace(fence=one["fence"]))
        if change.fence is None or change.state == "assigned":
            return
        attempt = (change.instance, change.fence)
        if attempt not in self.seen and len(self.seen) <= MAX_LOGS:
            self.seen.add(attempt)
            if len(self.seen) > MAX_LOGS:
                print(f"antfarm: only {MAX_LOGS} logs are shown; `antfarm node logs` has the others", file=sys.stderr)
            else:
                self.open[attempt] = Log()
        if attempt in self.open and change.state != "running":
            self.open[attempt].has_ended = True

    def read(self, instance: str, fence: int, log: Log) -> None:
        with suppress(AntfarmError):  # A missing log must not end the wait.
            while chunk := self.client._log_chunk(self.graph, instance, fence, log.offset):
                data = base64.b64decode(chunk.get("base64") or "") or chunk["text"].encode()
                *lines, log.rest = (log.rest + log.decoder.decode(data)).split("\n")
                log.offset = chunk["next_offset"]
                log.has_ended |= chunk["state"] == "ended"
                self.show(instance, lines)
                if not chunk["more"]:
                    break
        if log.has_ended:
            self.show(instance, [log.rest] if log.rest else [])
            del self.open[instance, fence]

    def show(self, instance: str, lines: list[str]) -> None:
        for line in lines:
            print(printable(f"[{instance}] {line}"), flush=True)

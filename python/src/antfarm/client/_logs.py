"""Reads and follows the logs of attempts."""

import base64
import codecs
from collections.abc import Iterator
from functools import partial
from time import monotonic, sleep

from antfarm.client import views
from antfarm.client._messages import route
from antfarm.client._nodes import Nodes
from antfarm.errors import NotFoundError

POLL_SECONDS = 0.25
FORAGER_SECONDS = 10  # the wait for the forager of an attempt that is over; enough for a failover or a reload
FINAL_STATES = ("succeeded", "failed", "expired", "cancelled", "skipped")


class Logs(Nodes):
    def log(self, graph: str, node: str, *, fence: int | None = None) -> str:
        """Returns the log of the latest attempt, or of the one with this fence. It is empty before any attempt."""
        if fence is None:
            if not (attempts := self.attempts(graph, node)):
                return ""
            fence = attempts[-1]["fence"]
        request = route("GET /v1/graphs/{id}/nodes/{node}/attempts/{fence}/log", graph, node, fence)
        return self._send(request).body.decode(errors="replace")

    def follow_log(self, graph: str, node: str) -> Iterator[str]:
        """Yields the log of the latest attempt and of later ones in pieces, until the instance ends.

        A line that starts with `[antfarm:` marks a part that is missing.
        """
        followed = None
        while True:
            has_ended, fences = self._through_outage(lambda: self._fences(graph, node))
            later: list[int] = fences[-1:] if followed is None else [fence for fence in fences if fence > followed]
            followed = later[0] if later else followed or 0
            if later:
                yield from codecs.iterdecode(self._follow_attempt(graph, node, followed), "utf-8", "replace")
            elif has_ended:
                return
            else:
                sleep(POLL_SECONDS)

    def _fences(self, graph: str, node: str) -> tuple[bool, list[int]]:
        """Reads the state first, so that the list is complete if the instance has ended."""
        try:
            state = self.explain(graph, node)["state"]
        except NotFoundError:
            whole = self.node(graph, node.partition("[")[0])
            if whole["state"] == "waiting" and not whole.get("instances"):  # its `for_each` list is not known yet
                return False, []
            state = self.explain(graph, node)["state"]
        return state in FINAL_STATES, [attempt["fence"] for attempt in self.attempts(graph, node)]

    def _follow_attempt(self, graph: str, node: str, fence: int) -> Iterator[bytes]:
        offset, reached_at, is_closed, is_superseded = 0, monotonic(), False, False
        while chunk := self._through_outage(partial(self._log_chunk, graph, node, fence, offset)):
            if chunk["omitted_bytes"]:
                yield _gap(f"{chunk['omitted_bytes']} bytes omitted")
            yield base64.b64decode(chunk.get("base64") or "") or chunk["text"].encode()
            offset = chunk["next_offset"]
            if chunk["state"] == "unreachable":
                is_over = (is_closed or is_superseded) and monotonic() - reached_at >= FORAGER_SECONDS
            else:
                is_over, reached_at = is_closed or chunk["state"] == "ended", monotonic()
            if chunk["more"]:
                continue
            if is_over:
                if chunk["state"] == "unreachable" or chunk.get("incomplete"):
                    yield _gap(chunk.get("detail") or "the end of the log is missing")
                return
            sleep(POLL_SECONDS)
            attempts = self._through_outage(lambda: self.attempts(graph, node))
            is_closed = not any(attempt["fence"] == fence and attempt["state"] == "open" for attempt in attempts)
            is_superseded = any(attempt["fence"] > fence for attempt in attempts)
        yield _gap(f"the attempt with fencing token {fence} is no longer recorded")

    def _log_chunk(self, graph: str, node: str, fence: int, offset: int) -> views.LogChunk | None:
        template = "GET /v1/graphs/{id}/nodes/{node}/attempts/{fence}/log/chunk"
        try:
            return self._call(views.LogChunk, route(template, graph, node, fence, query={"offset": offset}))
        except NotFoundError:
            if any(attempt["fence"] == fence for attempt in self.attempts(graph, node)):
                raise
            return None


def _gap(cause: str) -> bytes:
    return f"\n[antfarm: {cause}]\n".encode()

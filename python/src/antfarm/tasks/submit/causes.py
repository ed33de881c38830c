"""Finds out why a node has no result."""

from __future__ import annotations

import re
from typing import NamedTuple

from ...client import Client, views

FAILED_STATES: tuple[views.InstanceState, ...] = ("failed", "expired")
# The API names the cause of a skip only in this text. Any other text leaves the cause unknown.
AFTER_FAILURE = re.compile(r"(\S+) (?:failed|expired), (?:which ended the graph|and this node depends on it)")
NOT_NEEDED = re.compile(r"the condition of \S+ is false|no dependency of \S+ has succeeded|\S+ runs only after a fail")


class Cause(NamedTuple):
    """`failure` is the instance whose failure has prevented the result. Without one, the graph allows its absence."""

    failure: views.TroubleView | None


def cause_of(client: Client, graph: str, target: str) -> Cause | None:
    """Why a node or an instance gets no result. None if it has one, may still get one, or the cause is unknown."""
    node = client.node(graph, target)
    counts, is_optional = node.get("instances"), node.get("flow", {}).get("optional")
    if counts and not is_optional and (counts["failed"] or counts["expired"]):
        state = FAILED_STATES[0 if counts["failed"] else 1]
        items = (one for one in client.nodes(graph, parent=target, state=state) if one["node"] == node["node"])
        node = next(items, node)
    if node["state"] in FAILED_STATES:
        return Cause(None if is_optional else trouble(client, graph, node["id"]))
    if node["state"] not in ("skipped", "cancelled"):
        return None
    explanation = client.explain(graph, target)["explanation"]
    if failed := AFTER_FAILURE.match(explanation):
        return Cause(trouble(client, graph, failed[1]))
    return Cause(None) if NOT_NEEDED.match(explanation) else None


def trouble(client: Client, graph: str, instance: str) -> views.TroubleView:
    """For a sub-graph, it is the instance inside that has failed."""
    node = client.node(graph, instance)
    if (child := node.get("flow", {}).get("sub_graph")) and (failure := child.get("failure")):
        return failure
    attempts = client.attempts(graph, instance) if node["state"] == "failed" else []
    return {
        "id": node["id"],
        "state": node["state"],
        "cause": node.get("cause"),
        "reason": node.get("reason"),
        "forager": attempts[-1]["forager"] if attempts else None,
    }

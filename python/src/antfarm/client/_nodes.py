"""Requests about nodes. A `node` argument may also name one instance of an array, such as `fan[3]`."""

from collections.abc import Iterator
from typing import Any

from antfarm.client import views
from antfarm.client._messages import given, route
from antfarm.client._session import Session


class Nodes(Session):
    def nodes(
        self, graph: str, *, state: views.InstanceState | None = None, parent: str | None = None
    ) -> Iterator[views.Node]:
        """Lists nodes, or with `state` single instances. `parent` selects an array or a sub-graph."""
        return self._pages(route("GET /v1/graphs/{id}/nodes", graph, query={"state": state, "parent": parent}), "nodes")

    def node(self, graph: str, node: str) -> views.Node:
        """Returns a node or an instance."""
        return self._call(views.Node, route("GET /v1/graphs/{id}/nodes/{node}", graph, node))

    def result(self, graph: str, node: str) -> Any:
        """Returns a node's result, which is a list for an array. Raises `ConflictError` if it has none."""
        return self._send(route("GET /v1/graphs/{id}/nodes/{node}/result", graph, node)).json()

    def explain(self, graph: str, node: str) -> views.ExplanationView:
        """Explains the state of an instance."""
        return self._call(views.ExplanationView, route("GET /v1/graphs/{id}/nodes/{node}/explain", graph, node))

    def attempts(self, graph: str, node: str) -> list[views.Attempt]:
        """Returns the retained attempts of an instance, oldest first."""
        request = route("GET /v1/graphs/{id}/nodes/{node}/attempts", graph, node)
        return self._call(views.AttemptPage, request)["attempts"]

    def pending(self, graph: str | None = None, *, kind: views.PendingKind | None = None) -> Iterator[views.Pending]:
        """Lists the instances that wait for an approval or a decision."""
        return self._pages(route("GET /v1/pending", query={"graph": graph, "state": kind}), "pending")

    def approve(
        self,
        graph: str,
        node: str,
        value: Any = True,
        *,
        by: str | None = None,
        why: str | None = None,
        run: int | None = None,
    ) -> views.DecidedNode:
        """Approves a node, whose result becomes `value`. With `run`, the answer holds only for that run."""
        body = {"value": value} | given({"by": by, "why": why, "run": run})
        return self._call(views.DecidedNode, route("POST /v1/graphs/{id}/nodes/{node}/approve", graph, node, body=body))

    def reject(
        self, graph: str, node: str, *, by: str | None = None, why: str | None = None, run: int | None = None
    ) -> views.DecidedNode:
        """Rejects an approval, which then fails."""
        body = given({"by": by, "why": why, "run": run})
        return self._call(views.DecidedNode, route("POST /v1/graphs/{id}/nodes/{node}/reject", graph, node, body=body))

    def decide(
        self,
        graph: str,
        node: str,
        verdict: views.Verdict,
        *,
        fence: int,
        result: Any = ...,
        assume_ended: bool = False,
        by: str | None = None,
        why: str | None = None,
    ) -> views.DecidedNode:
        """Resolves an instance in `needs_decision`, or lets a failed one succeed. `fence` names its last attempt."""
        body = given({"verdict": verdict, "fence": fence, "by": by, "why": why})
        body |= {"assume_ended": assume_ended} | ({} if result is ... else {"result": result})
        request = route("POST /v1/graphs/{id}/nodes/{node}/decide", graph, node, body=body)
        return self._call(views.DecidedNode, request, is_safe=True)

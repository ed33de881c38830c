"""Requests about graphs."""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from time import monotonic, sleep
from typing import Any, Literal, TypeVar, cast

from antfarm.client import views
from antfarm.client._bundles import Bundles, Files
from antfarm.client._messages import Repeated, given, route
from antfarm.errors import ConflictError

ATTEMPTS_STOP_SECONDS = 60
RETRY_PAUSE_SECONDS = 0.2


class Graphs(Bundles):
    def submit(
        self,
        document: Mapping[str, Any] | str,
        *,
        id: str | None = None,
        params: Mapping[str, object] | None = None,
        files: Files | None = None,
    ) -> views.Graph:
        """Submits a graph, as a mapping or YAML text. Submitting the same graph again returns the existing one."""
        request = route("POST /v1/graphs", query={"id": id} | param_query(params), body=document)
        return cast(views.Graph, self._send_with_files(request, files, is_safe=True).json())

    def submit_batch(
        self, documents: Iterable[Mapping[str, Any]], *, files: Files | None = None
    ) -> views.SubmittedBatch:
        """Submits up to 1,000 small graphs in one request: all of them, or none if one is refused."""
        graphs = list(documents)
        if not all(isinstance(graph, Mapping) for graph in graphs):
            raise TypeError("a batch is a list of graph documents, each a mapping with `id` and `nodes`")
        request = route("POST /v1/batches", body={"graphs": [dict(graph) for graph in graphs]})
        return cast(views.SubmittedBatch, self._send_with_files(request, files, is_safe=True).json())

    def graph(self, graph: str) -> views.Graph:
        """Returns the current state of a graph."""
        return self._call(views.Graph, route("GET /v1/graphs/{id}", graph))

    def graphs(
        self,
        *,
        state: views.GraphState | None = None,
        search: str | None = None,
        order: Literal["oldest", "newest"] | None = None,
    ) -> Iterator[views.Graph]:
        """Lists graphs by submission time. `search` selects the ids that contain it."""
        return self._pages(route("GET /v1/graphs", query={"state": state, "search": search, "order": order}), "graphs")

    def archived_graphs(self, *, search: str | None = None) -> Iterator[views.Graph]:
        """Lists archived graphs, most recently archived first."""
        return self._pages(route("GET /v1/archive/graphs", query={"search": search}), "graphs")

    def results(self, graph: str) -> Iterator[views.ResultView]:
        """Lists the result of each instance that succeeded, in node order."""
        return self._pages(route("GET /v1/graphs/{id}/results", graph), "results")

    def cancel(self, graph: str, *, cleanup: bool | None = None) -> views.Graph:
        """Cancels a graph. `cleanup` overrides whether its `when: always` nodes still run."""
        return self._call(views.Graph, route("POST /v1/graphs/{id}/cancel", graph, query={"cleanup": cleanup}))

    def pause(self, graph: str) -> views.Graph:
        """Stops assigning a graph's nodes."""
        return self._call(views.Graph, route("POST /v1/graphs/{id}/pause", graph))

    def resume(self, graph: str, *, deadlines: Literal["waive", "expire"] | None = None) -> views.Graph:
        """Resumes a graph. After a restore, `deadlines` decides about those that passed during the pause."""
        return self._call(views.Graph, route("POST /v1/graphs/{id}/resume", graph, query={"deadlines": deadlines}))

    def retry(
        self, graph: str, *, from_node: str | None = None, repeat_irrevocable: bool = False, run: int | None = None
    ) -> views.RetriedGraph:
        """Reruns what did not succeed in a finished graph, and also `from_node` with its successors.

        Does nothing if a run after `run` has begun. Waits up to a minute for cancelled attempts to stop.
        """
        run = self.graph(graph).get("run", 1) if run is None else run
        body = given({"run": run, "from": from_node, "repeat_irrevocable": repeat_irrevocable})
        return once_stopped(
            lambda: self._call(views.RetriedGraph, route("POST /v1/graphs/{id}/retry", graph, body=body))
        )

    def revise(
        self,
        graph: str,
        document: Mapping[str, Any] | str | None = None,
        *,
        params: Mapping[str, object] | None = None,
        files: Files | None = None,
        from_nodes: Sequence[str] = (),
        dry_run: bool = False,
        whole_plan: bool = False,
        repeat_irrevocable: bool = False,
        bypass_approvals: bool = False,
        run: int | None = None,
        by: str | None = None,
    ) -> views.RetriedGraph:
        """Continues a finished graph with a new document and its `files`, or without one, with its own.

        Unchanged nodes keep their results, and parameters that are not given keep their values. The response's `plan`
        says what runs, in at most 1,000 steps unless `whole_plan` is set. With `dry_run`, nothing changes. `run` is
        the run that a dry run has planned for.
        """
        query = param_query(params) | {
            "run": self.graph(graph).get("run", 1) if run is None else run,
            "from": Repeated([from_nodes] if isinstance(from_nodes, str) else from_nodes),
            "dry_run": dry_run,
            "whole_plan": whole_plan,
            "repeat_irrevocable": repeat_irrevocable,
            "bypass_approvals": bypass_approvals,
            "by": os.environ.get("USER") if by is None else by,
        }
        request = route("POST /v1/graphs/{id}/runs", graph, query=query, body=document)
        return once_stopped(lambda: cast(views.RetriedGraph, self._send_with_files(request, files).json()))

    def delete_graph(self, graph: str) -> None:
        """Removes a finished graph with its results and files."""
        self._send(route("DELETE /v1/graphs/{id}", graph))


def param_query(params: Mapping[str, object] | None) -> dict[str, object]:
    return {f"param.{name}": "null" if value is None else value for name, value in (params or {}).items()}


T = TypeVar("T")


def once_stopped(send: Callable[[], T]) -> T:
    """Repeats a request while the graph's cancelled attempts are stopping."""
    deadline = monotonic() + ATTEMPTS_STOP_SECONDS
    while True:
        try:
            return send()
        except ConflictError as error:
            if error.kind != "attempts-stopping" or monotonic() > deadline:
                raise
        sleep(RETRY_PAUSE_SECONDS)

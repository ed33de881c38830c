"""Requests about the cluster, its foragers and its tools."""

from collections.abc import Iterator

from antfarm.client import views
from antfarm.client._messages import route
from antfarm.client._session import Session


class Cluster(Session):
    def overview(self) -> views.Overview:
        """Returns the leader, members, alarms and queues that the responding queen knows."""
        return self._call(views.Overview, route("GET /v1/cluster/overview"))

    def health(self) -> views.ClusterHealth:
        """Returns which queen reaches which, the flaws of each, and why the leader last changed."""
        return self._call(views.ClusterHealth, route("GET /v1/cluster/health"))

    def foragers(self, *, state: views.ForagerState | None = None) -> Iterator[views.Forager]:
        """Lists foragers in registration order."""
        return self._pages(route("GET /v1/foragers", query={"state": state}), "foragers")

    def forager(self, name: str) -> views.Forager:
        """Returns a forager with its open attempts."""
        return self._call(views.Forager, route("GET /v1/foragers/{name}", name))

    def drain(self, name: str) -> views.Forager:
        """Stops assigning work to a forager."""
        return self._call(views.Forager, route("POST /v1/foragers/{name}/drain", name))

    def undrain(self, name: str) -> views.Forager:
        """Ends a forager's drain or quarantine."""
        return self._call(views.Forager, route("POST /v1/foragers/{name}/undrain", name))

    def tools(self) -> Iterator[views.Tool]:
        """Lists tools by name."""
        return self._pages(route("GET /v1/tools"), "tools")

    def tool(self, name: str) -> views.Tool:
        """Returns a tool's manifest."""
        return self._call(views.Tool, route("GET /v1/tools/{name}", name))

    def define_tool(self, manifest: views.Tool) -> views.Tool:
        """Declares a tool, or replaces its whole manifest, for graphs that are submitted later."""
        return self._call(views.Tool, route("PUT /v1/tools/{name}", manifest["name"], body=manifest))

    def delete_tool(self, name: str) -> None:
        """Deletes a manifest that no stored graph uses."""
        self._send(route("DELETE /v1/tools/{name}", name))

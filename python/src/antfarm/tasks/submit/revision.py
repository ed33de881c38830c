"""Reads the bundle of the revision that `resume=True` continues."""

from __future__ import annotations

import io
import json
import shlex
import tarfile
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ...client import Client, views
from ...errors import NotFoundError
from ..build.task import BUNDLE_DIRECTORY
from ..errors import warn_caller
from .datasets import LIST_FILE, Placement

MAX_NAMED_CALLS = 10


class Revision:
    """How a graph's arguments have travelled, and its manifest. Both are empty if the cluster has no bundle."""

    def __init__(self, client: Client, graph: views.Graph) -> None:
        self.placement, self.manifest = Placement(), dict[str, Any]()
        if digest := graph.get("bundle"):
            with suppress(NotFoundError), tarfile.open(fileobj=io.BytesIO(client.bundle(digest))) as archive:
                self.read(archive)

    def read(self, archive: tarfile.TarFile) -> None:
        def content(name: str) -> str:
            file = archive.extractfile(name) if name in names else None
            return file.read().decode() if file else ""

        names = archive.getnames()
        bundled = (name.split("/")[2] for name in names if name.startswith(f"{BUNDLE_DIRECTORY}/data/"))
        self.placement = Placement(frozenset(bundled), frozenset(content(LIST_FILE).split()))
        self.manifest = json.loads(content(f"{BUNDLE_DIRECTORY}/manifest.json") or "{}")

    def warn_about_settings(self, manifest: Mapping[str, Any], plan: views.RetryPlan, nodes: Mapping[str, Any]) -> None:
        """Flags and variables are in the bundle, so the cluster takes a change of them for one of the source."""
        kept = {step["node"].partition(".")[0] for step in plan["steps"] if step["action"] == "keep"}
        calls = [name for name, node in nodes.items() if name in kept and ("run" in node or "graph" in node)]
        if self.manifest and calls and (found := differences(self.manifest, manifest)):
            more = ", ..." if calls[MAX_NAMED_CALLS:] else ""
            warn_caller(
                f"resume=True keeps results that were computed with {' and '.join(found)}. If they depend on that, "
                f"use another id, or rerun=[{', '.join(map(json.dumps, calls[:MAX_NAMED_CALLS]))}{more}]"
            )


def differences(earlier: Mapping[str, Any], manifest: Mapping[str, Any]) -> list[str]:
    """A manifest of 0.2.0 has neither flags nor variables."""
    found, flags, env = [], earlier.get("argv", []), earlier.get("env", {})
    if flags != manifest["argv"]:
        found.append(f"the flags `{shlex.join(flags):.200}` instead of `{shlex.join(manifest['argv']):.200}`")
    if names := sorted({name for name, _ in env.items() ^ manifest["env"].items()}):
        found.append(f"another value of {', '.join(names)}")
    return found

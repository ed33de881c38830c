"""Replaces handles with the results of a finished run."""

from __future__ import annotations

import atexit
import copy
import dataclasses
import shutil
import tempfile
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ...errors import ConflictError, InvalidError
from .. import hints, names
from ..build.contents import Entry
from ..build.handles import Handle, Source
from ..errors import GraphError
from ..values import OUTPUTS, decode
from .bundle import write_files

if TYPE_CHECKING:
    from .run import Run

# One request takes about as long as listing this many results.
RESULTS_PER_REQUEST = 200


class Results:
    """The reads of one call of `Run.result`. `local_files` are the run's Path arguments."""

    def __init__(self, run: Run, local_files: Mapping[str, Entry], directory: Path | None) -> None:
        self.run, self.local_files, self.directory = run, local_files, directory
        self.known: dict[str, Any] = {}
        self.downloads: dict[str, list[str]] = defaultdict(list)

    def read(self, value: Any, handles: int, instances: int) -> Any:
        if (handles - 1) * RESULTS_PER_REQUEST > instances:
            self.list_all()
        value = self.replace(value)
        for node, paths in self.downloads.items():
            self.run.client.download(self.run.id, node, self.root(), paths=paths)
        return value

    def list_all(self) -> None:
        self.known |= {one["id"]: one["result"] for one in self.run.client.results(self.run.id)}

    def replace(self, value: Any) -> Any:
        if isinstance(value, Handle):
            return self.value_of(value._source)
        if isinstance(value, (list, tuple)):
            return getattr(value, "_make", type(value))(map(self.replace, value))
        if isinstance(value, dict):
            return {key: self.replace(item) for key, item in value.items()}
        if dataclasses.is_dataclass(type(value)):
            value = copy.copy(value)
            for field in dataclasses.fields(value):
                object.__setattr__(value, field.name, self.replace(getattr(value, field.name)))
        return value

    def value_of(self, source: Source) -> Any:
        if source.target not in self.known:
            self.known[source.target] = self.fetch(source.target)
        value = self.known[source.target]
        for key in source.keys:
            try:
                value = None if value is None else value[key]
            except (LookupError, TypeError):
                raise GraphError(f"{Handle(source)!r} does not exist: {value!r:.200} has no {key!r}") from None
        return hints.restore(decode(value, find, self.file), source.hint)

    def fetch(self, node: str) -> Any:
        client, graph = self.run.client, self.run.id
        try:
            return client.result(graph, node)
        except ConflictError:
            self.run.wait(progress=False)  # In a run that succeeded, the node was skipped or optional.
            return None
        except InvalidError:  # The list is too large for one response.
            counts = client.node(graph, node).get("instances")
            if not counts:
                raise
        if counts["succeeded"] < counts["total"]:
            self.run.wait(progress=False)
        self.list_all()
        return [self.known.get(f"{node}[{index}]") for index in range(counts["total"])]

    def file(self, file: dict[str, Any]) -> Path:
        folder = f"{OUTPUTS if 'node' in file else 'data'}/{file['id']}"
        if "node" in file:
            self.downloads[file["node"]].append(f"{folder}/{file['name']}")
        else:
            write_files({name: it for name, it in self.local_files.items() if name.startswith(folder)}, self.root())
        return Path(self.root(), folder, file["name"])

    def root(self) -> Path:
        if self.directory is None:
            self.directory = Path(tempfile.mkdtemp(prefix="antfarm-results-"))
            atexit.register(shutil.rmtree, self.directory, ignore_errors=True)
        return self.directory


def find(name: str) -> Any:
    """Finds a definition by the name that workers use. A result never causes an import."""
    module, _, attributes = name.partition(":")
    return names.find(f"__main__:{attributes}" if module == names.main_name() else name)

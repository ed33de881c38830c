"""Replaces handles with the results of a run."""

from __future__ import annotations

import atexit
import copy
import dataclasses
import json
import os
import shutil
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ...errors import ConflictError, InvalidError
from .. import hints, marks, names
from ..build.contents import Entry
from ..build.handles import Handle, Source
from ..build.node import handles_in
from ..errors import GraphError
from ..values import FILE, JSON, OUTPUTS, STORED, TAG, decode, is_attachment, load_pickle, refuse_pickles
from .bundle import write_files

if TYPE_CHECKING:
    from .run import Run

# One request takes about as long as listing this many results.
RESULTS_PER_REQUEST = 200


class Results:
    """The reads of one call of `Run.result`. `local_files` are the run's Path arguments."""

    def __init__(self, run: Run, local_files: Mapping[str, Entry], directory: Path | None, pickles: bool) -> None:
        self.loads_pickles = pickles and os.environ.get("ANTFARM_REFUSE_PICKLES", "") in ("", "0")
        self.run, self.local_files, self.directory = run, local_files, directory
        self.classes = run._scope.contents.own_classes
        self.known: dict[str, Any] = {}
        self.downloaded: set[str] = set()

    def prepare(self, handles: int, instances: int) -> None:
        if (handles - 1) * RESULTS_PER_REQUEST > instances:
            self.list_all()

    def read(self, value: Any) -> Any:
        self.download([self.json_of(handle._source) for handle in handles_in(value)])
        return self.replace(value)

    def download(self, value: Any) -> None:
        """Fetches the files that a JSON value names, with one download for each attempt that has stored some."""
        wanted: dict[str, dict[str, str]] = defaultdict(dict)
        objects = list(tagged_objects(value))
        for one in objects:
            file = {"id": one[STORED]} if is_attachment(one.get(STORED)) else one if one[TAG] == FILE else {"id": ""}
            if is_attachment(name := file["id"]):
                wanted[name.rpartition("-")[0]][name] = name
            elif "node" in file:
                wanted[file["node"]][f"{OUTPUTS}/{file['id']}/{file['name']}"] = file["node"]
        for nodes in wanted.values():
            if paths := sorted(nodes.keys() - self.downloaded):
                self.run.client.download(self.run.id, nodes[paths[0]], self.root(), paths=paths)
                self.downloaded.update(paths)
        # JSON among declared outputs can name further ones, while an attachment has its own inside it.
        if stored := [one[STORED] for one in objects if one[TAG] == JSON and not is_attachment(one[STORED])]:
            self.download([json.loads(self.file(file).read_bytes()) for file in stored])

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
        return hints.restore(decode(self.json_of(source), self.find, self.file, self.load), source.hint)

    def json_of(self, source: Source) -> Any:
        if source.target not in self.known:
            self.known[source.target] = self.fetch(source.target)
        value = self.known[source.target]
        for key in source.keys:
            try:
                value = None if value is None else value[key]
            except (LookupError, TypeError):
                raise GraphError(f"{Handle(source)!r} does not exist: {value!r:.200} has no {key!r}") from None
        for mark in source.foreign:
            marks.replace(value, mark.path, refuse_pickles)
        return value

    def find(self, name: str) -> Any:
        return self.classes.get(name) or names.find_local(name)

    def load(self, header: dict[str, Any]) -> Any:
        if not self.loads_pickles:
            raise GraphError(f"the result has a pickled {header['@type']!r:.100}, and loading pickles is turned off")
        return load_pickle(header, self.classes)

    def fetch(self, node: str, *, has_ended: bool = False) -> Any:
        """`has_ended` means that the graph is known to allow whatever is missing. Otherwise the run's end shows that."""
        client, graph = self.run.client, self.run.id
        try:
            return client.result(graph, node)
        except ConflictError:
            if not has_ended:
                self.run.wait(progress=False)  # In a run that succeeded, the node was skipped or optional.
            return None
        except InvalidError:  # The list is too large for one response.
            counts = client.node(graph, node).get("instances")
            if not counts:
                raise
        if not has_ended and counts["succeeded"] < counts["total"]:
            self.run.wait(progress=False)
        self.list_all()
        return [self.known.get(f"{node}[{index}]") for index in range(counts["total"])]

    def file(self, file: dict[str, Any]) -> Path:
        if is_attachment(file["id"]):
            return Path(self.root(), file["id"], file.get("name", ""))
        folder = f"{OUTPUTS if 'node' in file else 'data'}/{file['id']}"
        if "node" not in file and folder not in self.downloaded:
            write_files({name: it for name, it in self.local_files.items() if name.startswith(folder)}, self.root())
            self.downloaded.add(folder)
        return Path(self.root(), folder, file["name"])

    def root(self) -> Path:
        if self.directory is None:
            self.directory = Path(tempfile.mkdtemp(prefix="antfarm-results-"))
            atexit.register(shutil.rmtree, self.directory, ignore_errors=True)
        return self.directory


def tagged_objects(value: Any) -> Iterator[dict[str, Any]]:
    """The files, pickles and dataclasses in a JSON value."""
    pending = [value]
    for one in pending:
        if type(one) in (list, dict):
            pending += one.values() if type(one) is dict else one
        if type(one) is dict and type(one.get(TAG)) is str:
            yield one

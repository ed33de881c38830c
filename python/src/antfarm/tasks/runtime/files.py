"""Finds the files of an attempt's arguments."""

from __future__ import annotations

import os
import shutil
import stat
from functools import cached_property
from pathlib import Path
from typing import Any

from ..errors import GraphError
from ..values import DATASET, INPUTS, OUTPUTS, is_attachment


class Inputs:
    """Each file is an attachment, or `ID/NAME` below the bundle's `data` or below its producer's outputs."""

    def __init__(self, bundle: str, directory: str) -> None:
        self.bundle, self.directory = Path(bundle), Path(directory).resolve()
        # The copies of the caller's files as they were placed.
        self.local_copies: dict[Path, list[object]] = {}

    def lost_writes(self, returned: list[Path]) -> list[str]:
        """The names of the caller's files whose copies the task has changed, and does not return."""
        return [
            copy.name
            for copy, before in self.local_copies.items()
            if copy.exists() and status_of(copy) != before and not any(it.is_relative_to(copy) for it in returned)
        ]

    def find(self, file: dict[str, Any]) -> Path:
        if is_attachment(file["id"]):
            return self.attachment(file)
        if file["id"].startswith(DATASET):
            return self.dataset(file)
        if "node" not in file:
            # The bundle outlives the attempt, so the task gets a copy that it may change.
            target = Path(self.directory, INPUTS, file["id"], file["name"])
            copy(Path(self.bundle, "data", file["id"], file["name"]), target, self.directory)
            self.local_copies[target] = status_of(target)
            return target
        if file["id"] not in self.declared:
            raise GraphError(f"the file {file['name']!r} of {file['node']} is not among this task's inputs")
        return Path(self.declared[file["id"]], file["name"])

    def attachment(self, file: dict[str, Any]) -> Path:
        path = Path(self.directory, file["id"], file.get("name", ""))
        if not path.exists():
            raise GraphError(f"an argument names the attachment {file['id']}, which no task of this graph has stored")
        # Attachments arrive read-only, but a task may change a Path. The forager notices if it does.
        for one in (path, *path.rglob("*")) if "name" in file else ():
            one.chmod(one.stat().st_mode | stat.S_IWUSR)
        return path

    def dataset(self, file: dict[str, Any]) -> Path:
        """A large argument of the caller arrives like an attachment."""
        path = Path(self.directory, file["id"], file["name"])
        if not path.exists():
            raise GraphError(f"the large argument {file['name']!r} was not sent with this graph")
        self.local_copies[path] = status_of(self.attachment(file))
        return path

    @cached_property
    def declared(self) -> dict[str, Path]:
        patterns = (f"{INPUTS}/*/{OUTPUTS}/*", f"{INPUTS}/*/*/{OUTPUTS}/*")
        return {path.name: path for pattern in patterns for path in self.directory.glob(pattern)}


def copy(source: Path, target: Path, directory: Path) -> None:
    """Copies a file or a directory, unless `target` exists. Files in the attempt's `directory` are linked."""

    def copy_file(source: str | Path, target: str | Path) -> None:
        real = Path(source).resolve()
        if real.is_relative_to(directory):
            os.link(real, target)
        else:
            shutil.copy(real, target)

    if not target.exists():
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.is_dir():
            shutil.copytree(source, target, copy_function=copy_file)
        else:
            copy_file(source, target)


def status_of(root: Path) -> list[object]:
    """Changes if a file at or below `root` is written or added."""
    files = (path for path in (root, *sorted(root.rglob("*"))) if path.is_file() and "__pycache__" not in path.parts)
    return [(path, (status := path.stat()).st_size, status.st_mtime_ns) for path in files]

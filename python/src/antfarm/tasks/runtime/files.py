"""Finds the files of an attempt's arguments, and collects those of its result."""

from __future__ import annotations

import hashlib
import os
import shutil
from functools import cached_property
from pathlib import Path
from typing import Any

from ..errors import GraphError, UnsupportedValue
from ..values import FILE, INPUTS, OUTPUTS, TAG, Encoder, check_text
from .attempt import current_attempt


class AttemptFiles(Encoder):
    """Each file is `ID/NAME`, below the bundle's `data` or below its producer's outputs."""

    def __init__(self, bundle: str, directory: str) -> None:
        self.bundle = Path(bundle)
        self.directory = Path(directory).resolve()

    def find(self, file: dict[str, Any]) -> Path:
        if "node" not in file:
            # The bundle outlives the attempt, so the task gets a copy that it may change.
            target = Path(self.directory, INPUTS, file["id"], file["name"])
            self.copy(Path(self.bundle, "data", file["id"], file["name"]), target)
            return target
        if file["id"] not in self.inputs:
            raise GraphError(f"the file {file['name']!r} of {file['node']} is not among this task's inputs")
        return Path(self.inputs[file["id"]], file["name"])

    @cached_property
    def inputs(self) -> dict[str, Path]:
        patterns = (f"{INPUTS}/*/{OUTPUTS}/*", f"{INPUTS}/*/*/{OUTPUTS}/*")
        return {path.name: path for pattern in patterns for path in self.directory.glob(pattern)}

    def file(self, path: Path) -> Any:
        source, name = path.resolve(), os.path.basename(os.path.abspath(path))
        check_text(name)
        if not source.is_file() and not source.is_dir():
            raise UnsupportedValue(f"there is no file or directory {str(path)!r}")
        if (self.directory / OUTPUTS).is_relative_to(source):
            raise UnsupportedValue("it contains the working directory; return a subdirectory")
        attempt = current_attempt()
        node = attempt.node if attempt.item_index is None else f"{attempt.node}[{attempt.item_index}]"
        # The id is the same in every attempt, because the idempotency keys of a `map` follow its items.
        origin = str(source).removeprefix(f"{self.directory}/")
        identity = hashlib.sha256(os.fsencode(f"{node}/{origin}")).hexdigest()[:16]
        self.copy(source, self.directory / OUTPUTS / identity / name)
        return {TAG: FILE, "id": identity, "name": name, "node": node}

    def copy(self, source: Path, target: Path) -> None:
        if not target.exists():
            target.parent.mkdir(parents=True, exist_ok=True)
            if source.is_dir():
                shutil.copytree(source, target, copy_function=self.copy_file)
            else:
                self.copy_file(source, target)

    def copy_file(self, source: str | Path, target: str | Path) -> None:
        real = Path(source).resolve()
        if real.is_relative_to(self.directory):
            os.link(real, target)
        else:
            shutil.copy(real, target)

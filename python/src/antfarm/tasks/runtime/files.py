"""Finds the files of an attempt's arguments, and collects those of its result."""

from __future__ import annotations

import hashlib
import json
import os
import shutil
from functools import cached_property
from pathlib import Path
from typing import Any

from ..errors import GraphError, UnsupportedValue
from ..values import DATASET, FILE, INPUTS, MAX_INLINE_BYTES, OUTPUTS, PICKLE, TAG, Encoder, check_text
from .attempt import current_attempt
from .output import warn

# By default, a cluster refuses a result of more than 64 KiB.
MAX_RESULT_BYTES = 64 << 10
MAX_PART_BYTES = 16 << 10


class AttemptFiles(Encoder):
    """Each file is `ID/NAME`, below the bundle's `data` or below its producer's outputs."""

    def __init__(self, bundle: str, directory: str) -> None:
        self.bundle = Path(bundle)
        self.directory = Path(directory).resolve()
        # The copies of the caller's files as they were placed, and the files in the result.
        self.local_copies: dict[Path, list[object]] = {}
        self.returned: list[Path] = []
        self.is_too_large = False

    def whole(self, value: Any) -> Any:
        """If the JSON is too large, its large parts become pickles. The others can still be selected."""
        encoded = super().whole(value)
        if size_of(encoded) <= MAX_RESULT_BYTES:
            return encoded
        shutil.rmtree(self.directory / OUTPUTS)
        (self.directory / OUTPUTS).mkdir()
        self.is_too_large = True
        return super().whole(value)

    def encode(self, value: Any, depth: int = 0) -> Any:
        before, conversions = len(self.returned), len(self.converted_ids)
        encoded = super().encode(value, depth)
        may_be_stored = self.is_too_large and isinstance(encoded, (str, list, dict)) and len(self.returned) == before
        if may_be_stored and size_of(encoded) > (MAX_PART_BYTES if depth else MAX_RESULT_BYTES):
            del self.converted_ids[conversions:]
            return self.pickle(value, "")
        return encoded

    def warn(self, message: str) -> None:
        warn(message)

    def can_pickle(self) -> bool:
        return True

    def place_pickle(self, pickled: Any) -> dict[str, Any]:
        if pickled.size <= MAX_INLINE_BYTES and not self.is_too_large:
            return super().place_pickle(pickled)
        target, file = self.new_output(f"/{self.pickles}", PICKLE)
        target.parent.mkdir(parents=True)
        with target.open("wb") as opened:
            opened.writelines(pickled.chunks())
        return dict(pickled.header(), **{"@file": file})

    def lost_writes(self) -> list[str]:
        """The names of the caller's files whose copies the task has changed, and does not return."""
        return [
            copy.name
            for copy, before in self.local_copies.items()
            if copy.exists() and status_of(copy) != before and not any(it.is_relative_to(copy) for it in self.returned)
        ]

    def find(self, file: dict[str, Any]) -> Path:
        if "node" not in file and file["id"].startswith(DATASET):
            target = Path(self.directory, file["id"], file["name"])
            if not target.exists():
                raise GraphError(f"the large argument {file['name']!r} was not sent with this graph")
            self.local_copies[target] = status_of(target)
            return target
        if "node" not in file:
            # The bundle outlives the attempt, so the task gets a copy that it may change.
            target = Path(self.directory, INPUTS, file["id"], file["name"])
            self.copy(Path(self.bundle, "data", file["id"], file["name"]), target)
            self.local_copies[target] = status_of(target)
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
        target, file = self.new_output(str(source).removeprefix(f"{self.directory}/"), name)
        self.copy(source, target)
        self.returned.append(source)
        return file

    def new_output(self, origin: str, name: str) -> tuple[Path, dict[str, Any]]:
        """Where a file of the result belongs, and its JSON."""
        attempt = current_attempt()
        node = attempt.node if attempt.item_index is None else f"{attempt.node}[{attempt.item_index}]"
        # The id is the same in every attempt, because the idempotency keys of a `map` follow its items.
        identity = hashlib.sha256(os.fsencode(f"{node}/{origin}")).hexdigest()[:16]
        return self.directory / OUTPUTS / identity / name, {TAG: FILE, "id": identity, "name": name, "node": node}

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


def size_of(encoded: Any) -> int:
    return len(json.dumps(encoded, ensure_ascii=False, separators=(",", ":")).encode())


def status_of(root: Path) -> list[object]:
    """Changes if a file at or below `root` is written or added."""
    files = (path for path in (root, *sorted(root.rglob("*"))) if path.is_file() and "__pycache__" not in path.parts)
    return [(path, (status := path.stat()).st_size, status.st_mtime_ns) for path in files]

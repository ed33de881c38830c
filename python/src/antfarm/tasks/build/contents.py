"""Records what a graph's bundle must contain."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from ..errors import UnsupportedValue, warn_caller
from ..runtime import attempt
from ..values import FILE, MAX_INLINE_BYTES, PICKLE, TAG, Encoder, check_text

if TYPE_CHECKING:
    from ..pickles import Pickled

# The largest `limits.bundle_bytes` that a cluster can have.
MAX_BUNDLE_BYTES = 256 << 20
MAX_FILES = 100_000


class Entry(NamedTuple):
    """A file, or a directory if `content` is None."""

    content: bytes | None
    is_executable: bool = False


class Contents(Encoder):
    """The modules and local files that a graph uses. As an encoder, it takes plain data, without handles."""

    def __init__(self) -> None:
        self.task_modules: dict[str, None] = {}  # In the order of first use.
        self.class_modules: set[str] = set()
        # The module and name of each function or class that a worker imports, and each task by its name in nodes.
        self.definitions: set[tuple[str, str]] = set()
        self.functions: dict[str, Callable[..., Any]] = {}
        # The classes that no worker can import, and the variables that pickled functions may read. Copies share them.
        self.own_classes: dict[str, type] = {}
        self.variables: set[str] = set()
        # For each task without a return annotation, how other calls take its result.
        self.uses: dict[str, set[str]] = {}
        self.warned: set[str] = set()
        self.files: dict[str, Entry] = {}
        # For errors about size: the argument being encoded, and the bytes of files in each.
        self.place = ""
        self.file_bytes: dict[str, int] = {}

    def copy(self) -> Contents:
        other = Contents()
        other.task_modules, other.class_modules = self.task_modules.copy(), self.class_modules.copy()
        other.definitions, other.functions = self.definitions.copy(), self.functions.copy()
        other.own_classes, other.variables = self.own_classes, self.variables
        other.uses = self.uses
        other.files, other.file_bytes = self.files.copy(), self.file_bytes.copy()
        return other

    def value(self, value: Any, place: str, encoder: Encoder | None = None) -> Any:
        """Encodes a value, which errors name as `place`."""
        self.place = place
        try:
            return (encoder or self).whole(value)
        except UnsupportedValue as error:
            raise error.within(place).with_traceback(None) from None

    def class_tag(self, kind: type) -> dict[str, Any] | None:
        if tag := super().class_tag(kind):
            self.class_modules.add(kind.__module__)
        return tag

    def add_pickle(self, pickled: Pickled, *, is_file: bool = False) -> dict[str, Any]:
        """Records the modules that a pickle needs, and returns its JSON."""
        self.class_modules |= pickled.modules
        self.definitions |= pickled.definitions
        self.variables |= pickled.variables
        if pickled.size <= MAX_INLINE_BYTES and not is_file:
            return pickled.inline()
        if pickled.size > MAX_BUNDLE_BYTES:
            raise UnsupportedValue(f"its pickle has more than {MAX_BUNDLE_BYTES >> 20} MiB; let a task load it")
        return pickled.header() | {"@file": self.add_files(PICKLE, {PICKLE: Entry(b"".join(pickled.chunks()))})}

    def warn_once(self, message: str) -> None:
        if message not in self.warned:
            self.warned.add(message)
            warn_caller(message)

    def file(self, path: Path) -> Any:
        """Reads the file now, so that the caller may change or remove it afterwards."""
        if attempt.is_importing:  # A worker never submits a graph that its module builds.
            return {}
        name = os.path.basename(os.path.abspath(path))
        try:
            entries = dict(read_tree(path, name))
        except OSError as error:
            raise UnsupportedValue(f"{error}; for a path on the forager, pass a str") from None
        return self.add_files(name, entries)

    def add_files(self, name: str, entries: dict[str, Entry]) -> dict[str, Any]:
        import hashlib

        digest = hashlib.sha256()
        for inner, (content, is_executable) in entries.items():
            check_text(inner)
            digest.update(f"{inner}\0{is_executable}\0{-1 if content is None else len(content)}\0".encode())
            digest.update(content or b"")
        identity = digest.hexdigest()[:16]
        if f"data/{identity}/{name}" not in self.files:
            self.files |= {f"data/{identity}/{inner}": entry for inner, entry in entries.items()}
            size = sum(len(entry.content or b"") for entry in entries.values())
            self.file_bytes[self.place] = self.file_bytes.get(self.place, 0) + size
        return {TAG: FILE, "id": identity, "name": name}


def read_tree(root: Path, name: str) -> Iterator[tuple[str, Entry]]:
    """Reads a file or a directory as `name`. It follows links, and leaves out `.git` and `__pycache__`."""
    pending, size = [(root, name)], 0
    for path, inner in pending:
        status = path.stat()
        size += status.st_size
        if size > MAX_BUNDLE_BYTES or len(pending) > MAX_FILES:
            raise OSError(f"{str(root)!r} has more than {MAX_BUNDLE_BYTES >> 20} MiB or {MAX_FILES} files")
        if path.is_dir():
            names = sorted(set(os.listdir(path)) - {".git", "__pycache__"})
            pending += [(path / child, f"{inner}/{child}") for child in names]
            yield inner, Entry(None)
        elif path.is_file():
            yield inner, Entry(path.read_bytes(), bool(status.st_mode & 0o100))
        else:
            raise OSError(f"{str(path)!r} is not a regular file")

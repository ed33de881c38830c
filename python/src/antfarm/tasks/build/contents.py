"""Records what a graph's bundle must contain."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from ..errors import UnsupportedValue, warn_caller
from ..runtime import attempt
from ..values import FILE, MAX_INLINE_BYTES, PICKLE, TAG, Encoder, check_text
from .large import Content, Spool, of_file, pinned
from .sharing import Sharing

if TYPE_CHECKING:
    from ..pickles import Pickled

# The largest `limits.bundle_bytes` that a cluster can have.
MAX_BUNDLE_BYTES = 256 << 20
MAX_FILES = 100_000
# The copies of arguments take this much memory, and then go to a temporary file. Smaller ones always stay in memory.
MAX_MEMORY_BYTES = 16 << 20
MIN_LARGE_BYTES = 64 << 10


class Entry(NamedTuple):
    """A file, or a directory if `content` is None."""

    content: bytes | Content | None
    is_executable: bool = False

    @property
    def size(self) -> int:
        return self.content.size if isinstance(self.content, Content) else len(self.content or b"")

    def chunks(self) -> Iterable[bytes | memoryview]:
        return self.content.chunks() if isinstance(self.content, Content) else [self.content or b""]

    def in_memory(self) -> Entry:
        return self._replace(content=b"".join(self.chunks())) if isinstance(self.content, Content) else self


class Argument(NamedTuple):
    """A file, a directory or a pickle that may travel outside the bundle. Errors name it as `place`."""

    place: str
    size: int
    is_copy: bool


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
        self.sharing = Sharing()
        # How often each task among the definitions is called. A map counts as two calls.
        self.calls: Counter[tuple[str, str]] = Counter()
        self.files: dict[str, Entry] = {}
        # For errors about size: the argument being encoded, and the bytes of files in each.
        self.place = ""
        self.file_bytes: dict[str, int] = {}
        # The data in `files` by its ids, and the total size of what was copied.
        self.arguments: dict[str, Argument] = {}
        self.copied_bytes = 0
        self.spool: Spool | None = None

    def copy(self) -> Contents:
        other = Contents()
        other.task_modules, other.class_modules = self.task_modules.copy(), self.class_modules.copy()
        other.definitions, other.functions = self.definitions.copy(), self.functions.copy()
        other.own_classes, other.variables = self.own_classes, self.variables
        other.uses, other.calls = self.uses, self.calls
        other.files, other.file_bytes = self.files.copy(), self.file_bytes.copy()
        other.arguments, other.copied_bytes = self.arguments.copy(), self.copied_bytes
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
        if pickled.local_path:
            self.warn_once(
                f"{self.place} has the Path {str(pickled.local_path)!r} inside a pickle, so its content does not "
                "travel; pass it as an argument of its own, or in a list, dict or dataclass. For a path on the "
                "forager, use a str",
                subject=self.place,
            )
        if pickled.size <= MAX_INLINE_BYTES and not is_file:
            return pickled.inline()
        if is_file and pickled.size > MAX_BUNDLE_BYTES:
            raise UnsupportedValue(
                f"its pickle has more than {MAX_BUNDLE_BYTES >> 20} MiB; pass the data as an argument"
            )
        # The list refers to the value's buffers, but not to everything that the pickler has seen.
        entry = Entry(Content(pickled.size, list(pickled.chunks()).copy))
        return pickled.header() | {"@file": self.add_files(PICKLE, {PICKLE: entry.in_memory() if is_file else entry})}

    def warn_once(self, message: str, subject: str = "") -> None:
        """Of the messages with one `subject`, only the first is issued."""
        if (subject or message) not in self.warned:
            self.warned.add(subject or message)
            warn_caller(message)

    def file(self, path: Path) -> Any:
        """Copies the file now, so that the caller may change or remove it afterwards, unless it is too large."""
        if attempt.is_importing:  # A worker never submits a graph that its module builds.
            return {}
        name = os.path.basename(os.path.abspath(path))
        try:
            return self.add_files(name, dict(list_tree(path, name)), path)
        except OSError as error:
            raise UnsupportedValue(f"{error}; for a path on the forager, pass a str") from None

    def add_files(self, name: str, entries: dict[str, Entry], root: Path | None = None) -> dict[str, Any]:
        """Takes the entries of a path, or of a pickle. What no bundle could hold is not copied, but only identified."""
        size = sum(entry.size for entry in entries.values())
        is_copy = size < MIN_LARGE_BYTES or self.copied_bytes + size <= MAX_BUNDLE_BYTES
        if size < MIN_LARGE_BYTES or self.copied_bytes + size <= MAX_MEMORY_BYTES:
            entries = {inner: entry.in_memory() for inner, entry in entries.items()}
        identity = identity_of(entries) if size <= MAX_BUNDLE_BYTES else None
        if f"data/{identity}/{name}" not in self.files:
            for inner, entry in entries.items():
                if isinstance(entry.content, Content) and is_copy:
                    self.spool = self.spool or Spool()
                    entries[inner] = entry._replace(content=self.spool.copy(entry.content))
                elif isinstance(entry.content, Content):
                    path = None if root is None else root.joinpath(*inner.split("/")[1:])
                    entries[inner] = entry._replace(content=pinned(entry.content, path))
        identity = identity or identity_of(entries)
        if f"data/{identity}/{name}" not in self.files:
            self.files |= {f"data/{identity}/{inner}": entry for inner, entry in entries.items()}
            self.file_bytes[self.place] = self.file_bytes.get(self.place, 0) + size
            self.arguments[identity] = Argument(self.place, size, is_copy)
            self.copied_bytes += size if is_copy else 0
        return {TAG: FILE, "id": identity, "name": name}


def identity_of(entries: dict[str, Entry]) -> str:
    import hashlib

    digest = hashlib.sha256()
    for inner, entry in entries.items():
        check_text(inner)
        digest.update(f"{inner}\0{entry.is_executable}\0{-1 if entry.content is None else entry.size}\0".encode())
        if isinstance(entry.content, Content) and not entry.content.is_copy:
            digest.update(f"{entry.content.digest}{entry.content.status}".encode())
        else:
            for chunk in entry.chunks():
                digest.update(chunk)
    return digest.hexdigest()[:16]


def read_tree(root: Path, name: str) -> Iterator[tuple[str, Entry]]:
    """Like `list_tree`, for files that must be in the bundle."""
    entries = list(list_tree(root, name))
    if sum(entry.size for _, entry in entries) > MAX_BUNDLE_BYTES:
        raise OSError(f"{str(root)!r} has more than {MAX_BUNDLE_BYTES >> 20} MiB; pass it to a task as a Path")
    return ((inner, entry.in_memory()) for inner, entry in entries)


def list_tree(root: Path, name: str) -> Iterator[tuple[str, Entry]]:
    """Lists a file or a directory as `name`. It follows links, and leaves out `.git` and `__pycache__`."""
    pending = [(root, name)]
    for path, inner in pending:
        status = path.stat()
        if len(pending) > MAX_FILES:
            raise OSError(f"{str(root)!r} has more than {MAX_FILES} files")
        if path.is_dir():
            names = sorted(set(os.listdir(path)) - {".git", "__pycache__"})
            pending += [(path / child, f"{inner}/{child}") for child in names]
            yield inner, Entry(None)
        elif path.is_file():
            yield inner, Entry(of_file(path, status.st_size), bool(status.st_mode & 0o100))
        else:
            raise OSError(f"{str(path)!r} is not a regular file")

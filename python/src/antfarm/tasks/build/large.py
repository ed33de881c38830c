"""The content of arguments that is not copied into memory at the call."""

from __future__ import annotations

import os
import time
import weakref
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

READ_BYTES = 1 << 20
# Reading a larger file at the call would delay the refusal of one that exceeds the cluster's limit.
MAX_HASHED_FILE_BYTES = 4 << 30
# A file's times can be this coarse, so a write soon after the call could leave them unchanged.
TICK_SECONDS = 0.02


class Changed(Exception):
    """Content is no longer what it was at the call."""


class Content(NamedTuple):
    """Bytes that can be read again and again. Unless they are a copy, `digest` or `status` identifies them."""

    size: int
    chunks: Callable[[], Iterable[bytes | memoryview]]
    digest: str | None = None
    status: tuple[int, ...] | None = None

    @property
    def is_copy(self) -> bool:
        return self.digest is None and self.status is None

    def verified_chunks(self) -> Iterator[bytes | memoryview]:
        """Raises Changed after the last chunk."""
        if self.digest is None:
            yield from self.chunks()
            return
        from blake3 import blake3

        hasher = blake3()
        for chunk in self.chunks():
            hasher.update(chunk)
            yield chunk
        if hasher.hexdigest() != self.digest:
            raise Changed


class Spool:
    """A temporary file without a name, which holds copies until nothing refers to them."""

    def __init__(self) -> None:
        import tempfile

        self.file = tempfile.TemporaryFile()  # noqa: SIM115 - it lives as long as this object
        weakref.finalize(self, self.file.close)

    def copy(self, content: Content) -> Content:
        start = self.file.tell()
        self.file.writelines(content.chunks())
        self.file.flush()
        return Content(self.file.tell() - start, partial(self.read, start, self.file.tell()))

    def read(self, start: int, end: int) -> Iterator[bytes]:
        for offset in range(start, end, READ_BYTES):
            yield os.pread(self.file.fileno(), min(READ_BYTES, end - offset), offset)


def of_file(path: Path, size: int) -> Content:
    return Content(size, partial(read_file, path.absolute()))


def pinned(content: Content, path: Path | None = None) -> Content:
    """Records what the content is now, without a copy. `path` is its file, if it has one."""
    if path is not None and content.size > MAX_HASHED_FILE_BYTES:
        time.sleep(TICK_SECONDS)
        status = status_of(path)
        return Content(content.size, partial(read_unchanged, path.absolute(), status), status=status)
    from blake3 import blake3

    hasher = blake3()
    for chunk in content.chunks():
        hasher.update(chunk)
    return content._replace(digest=hasher.hexdigest())


def read_file(path: Path) -> Iterator[bytes]:
    with path.open("rb", buffering=0) as file:
        yield from iter(partial(file.read, READ_BYTES), b"")


def read_unchanged(path: Path, status: tuple[int, ...]) -> Iterator[bytes]:
    for chunk in read_file(path):
        if status_of(path) != status:
            raise Changed
        yield chunk
    if status_of(path) != status:
        raise Changed


def status_of(path: Path) -> tuple[int, ...]:
    status = path.stat()
    return status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns

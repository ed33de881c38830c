"""Lists and downloads the outputs of nodes.

A queen reads them from the store, which may be slow. So these requests go to one queen at a time, and outlast the
client's timeout while that queen is healthy. The queen checks each file's digest before it sends the last byte.
"""

import io
import os
import tarfile
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path, PurePosixPath
from time import monotonic, sleep
from typing import Any, TypeVar

from antfarm.client import _target, views
from antfarm.client._messages import Request, Response, route
from antfarm.client._search import ROUND_PAUSE_SECONDS, unavailable
from antfarm.client._session import Session
from antfarm.client._transport import MAX_RESPONSE_BYTES, NoResponse
from antfarm.errors import ApiError, DownloadError

T = TypeVar("T")

STORE_SECONDS = 300  # how long a healthy queen may take for one chunk
CHUNK_BYTES = 1 << 20
MAX_TRIES = 3
REQUEST_BYTES = 256 << 10  # the cost of one request, as the bytes that could be downloaded instead


class Outputs(Session):
    def files(self, graph: str, node: str) -> Iterator[views.File]:
        """Lists the outputs of an instance. For a whole array, each path starts with the instance's index."""
        request = route("GET /v1/graphs/{id}/nodes/{node}/files", graph, node)
        return self._pages(
            request, "files", lambda page: Response(self._transport.preferred, 200, {}, self._fetch(page, _join))
        )

    def read_file(self, graph: str, node: str, path: str) -> bytes:
        """Returns the content of one output of at most 256 MiB."""
        return self._fetch(_content(graph, node, path), _join)

    def download(
        self, graph: str, node: str, to: str | os.PathLike[str], *, paths: Sequence[str] | None = None
    ) -> list[Path]:
        """Writes the outputs at or below `paths`, or all, to the same paths below `to`, and returns the regular files.

        Existing files are replaced. After an error, each file is either complete or unchanged.
        """
        root, listed = Path(to), list(self.files(graph, node))
        selected = listed if paths is None else _select(listed, [paths] if isinstance(paths, str) else paths)
        files = {entry["path"]: entry for entry in selected if entry["kind"] == "file"}
        root.mkdir(parents=True, exist_ok=True)
        if sum(entry["bytes"] for entry in listed if entry["path"] not in files) < (len(files) - 1) * REQUEST_BYTES:
            archive = route("GET /v1/graphs/{id}/nodes/{node}/files/archive", graph, node)
            self._fetch(archive, partial(_unpack, root, files.copy()))
        else:
            for path, entry in files.items():
                self._fetch(_content(graph, node, path), partial(_write_file, root, entry))
        for entry in selected:
            if entry["kind"] != "file":
                _target.write(root, entry)
        # Two requests may have read two runs. More instances of an array may have ended, which is harmless.
        digests = {entry["path"]: entry.get("digest") for entry in self.files(graph, node)}
        if any(digests.get(path) != entry.get("digest") for path, entry in files.items()):
            raise DownloadError(f"{graph}/{node} ran again during the download; repeat the download")
        return [root / path for path in files]

    def _fetch(self, request: Request, consume: Callable[[Iterator[bytes]], T]) -> T:
        """Passes a response to `consume`. If it breaks off, starts again with the next queen."""
        for _ in range(MAX_TRIES):
            server, chunks = self._open(request)
            try:
                return consume(chunks)
            except (NoResponse, EOFError, tarfile.TarError) as error:
                cause, self._transport.preferred = str(error), self._transport.after(server)
            finally:
                chunks.close()
        raise DownloadError(
            f"the download broke off {MAX_TRIES} times ({cause}). The store may be down, or a stored file may be "
            "damaged: see `antfarm store status` and the queens' logs"
        )

    def _open(self, request: Request) -> tuple[str, Generator[bytes, None, None]]:
        self._check_reachable()
        transport, deadline = self._transport, monotonic() + self._transport.timeout
        while True:
            cause, without_store = "", None
            for server in transport.round():
                chunks = self._chunks(server, request)
                try:
                    next(chunks)
                    transport.preferred = server
                    return server, chunks
                except NoResponse as failure:
                    cause = str(failure)
                except ApiError as error:
                    if error.status != 503:
                        raise
                    cause = f"{server}: {error}"
                    without_store = error if error.kind == "store-unavailable" else without_store
            if without_store or monotonic() >= deadline:
                raise without_store or unavailable(transport, cause)
            sleep(ROUND_PAUSE_SECONDS)

    def _chunks(self, server: str, request: Request) -> Generator[bytes, None, None]:
        # An abandoned thread may still be reading the stream, so it closes with its last reference.
        stream = self._transport.stream(server, request, STORE_SECONDS, CHUNK_BYTES)
        while (chunk := self._transport.while_healthy(server, lambda: next(stream, None), STORE_SECONDS)) is not None:
            yield chunk


def _content(graph: str, node: str, path: str) -> Request:
    return route("GET /v1/graphs/{id}/nodes/{node}/files/content", graph, node, query={"path": path})


def _select(listed: list[views.File], paths: Sequence[str]) -> list[views.File]:
    wanted = {PurePosixPath(path) for path in paths}
    missing, selected = wanted.copy(), []
    for entry in listed:
        path = PurePosixPath(entry["path"])
        if matched := wanted.intersection([path, *path.parents]):
            missing -= matched
            selected.append(entry)
    if missing:
        raise DownloadError(f"the node has no output named {str(min(missing))!r}; `files()` lists its outputs")
    return selected


def _join(chunks: Iterable[bytes]) -> bytes:
    body = bytearray()
    for chunk in chunks:
        body += chunk
        if len(body) > MAX_RESPONSE_BYTES:
            raise DownloadError(f"the response exceeds {MAX_RESPONSE_BYTES} bytes; use `download()` for large files")
    return bytes(body)


def _write_file(root: Path, entry: views.File, chunks: Iterable[bytes]) -> None:
    def counted() -> Iterator[bytes]:
        left = entry["bytes"]
        for chunk in chunks:
            if (left := left - len(chunk)) < 0:
                break
            yield chunk
        if left:
            raise EOFError(f"{entry['path']!r} does not have its listed size of {entry['bytes']} bytes")

    _target.write(root, entry, counted())


def _unpack(root: Path, missing: dict[str, views.File], chunks: Iterator[bytes]) -> None:
    """Writes the files in `missing` and removes them from it. Only their content is taken from the archive."""
    with tarfile.open(fileobj=_Reader(chunks), mode="r|", bufsize=64 << 10, encoding="utf-8") as archive:
        for member in archive:
            if member.name in missing and member.isfile() and (content := archive.extractfile(member)):
                _write_file(root, missing[member.name], iter(partial(content.read, CHUNK_BYTES), b""))
                del missing[member.name]
    if missing:
        raise EOFError(f"the archive lacks {min(missing)!r}")


class _Reader(io.RawIOBase):
    """Presents chunks as a file."""

    def __init__(self, chunks: Iterator[bytes]) -> None:
        self._chunks, self._current = chunks, io.BytesIO()

    def readinto(self, buffer: Any) -> int:
        if count := self._current.readinto(buffer):
            return count
        self._current = io.BytesIO(next(self._chunks, b""))
        return self._current.readinto(buffer)

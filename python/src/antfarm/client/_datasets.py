"""Sends large files to the object store through a queen, block by block."""

import json
import math
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import replace
from functools import partial
from pathlib import Path, PurePosixPath
from time import monotonic, sleep
from typing import Any, NamedTuple

from antfarm.client import views
from antfarm.client._bundles import _entries
from antfarm.client._messages import Request, Response, route
from antfarm.client._search import ROUND_PAUSE_SECONDS
from antfarm.client._session import OUTAGE_SECONDS, Session
from antfarm.client._transport import in_thread
from antfarm.errors import ApiError, OutcomeUnknownError, ProtocolError, UnavailableError, printable

BLOCK_BYTES = 8 << 20  # part of the format
READ_BYTES = 1 << 20
CONCURRENT_BLOCKS = 3
MAX_PASSES = 3  # a second one is needed only if the dataset has expired meanwhile
RENEWAL_SECONDS = 180  # the cluster keeps a dataset for ten minutes until a bundle lists it


class Member(NamedTuple):
    """A file, a link to `target`, or a directory if it has neither that nor `chunks`."""

    path: str
    chunks: Callable[[], Iterable[bytes | memoryview]] | None = None
    is_executable: bool = False
    target: str | None = None


class Listing:
    """Describes files by their digests, which it reads them for. `on_read` gets the number of further bytes."""

    def __init__(self, members: Iterable[Member], on_read: Callable[[int], object] = int) -> None:
        from blake3 import blake3

        self.members = sorted(members, key=lambda member: member.path.encode())
        self.size, self.file_digests = 0, dict[str, str]()
        entries: list[dict[str, Any]] = []
        blocks, block = [], blake3()
        for path, chunks, is_executable, target in self.members:
            if chunks is None:
                kind, fields = ("directory", {"mode": 0o755}) if target is None else ("link", {"target": target})
                entries.append({kind: {"path": path, **fields}})
                continue
            whole, start = blake3(), self.size
            for piece in pieces(chunks(), start):
                whole.update(piece)
                block.update(piece)
                self.size += len(piece)
                on_read(len(piece))
                if self.size % BLOCK_BYTES == 0:
                    blocks.append(block.hexdigest())
                    block = blake3()
            digest, mode = self.file_digests.setdefault(path, whole.hexdigest()), 0o755 if is_executable else 0o644
            entries.append({"file": {"path": path, "mode": mode, "size": self.size - start, "digest": digest}})
        blocks += [block.hexdigest()] if self.size % BLOCK_BYTES else []
        document = {"version": 1, "blocks": blocks, "entries": entries}
        self.json = json.dumps(document, separators=(",", ":"), ensure_ascii=False).encode()
        self.digest = blake3(self.json).hexdigest()

    def blocks(self, wanted: set[int]) -> Iterator[tuple[int, bytes]]:
        """Reads the files again. A queen refuses a block that no longer matches the listing."""
        chunks = (chunk for member in self.members if member.chunks for chunk in member.chunks())
        parts, offset = list[memoryview](), 0
        for piece in pieces(chunks, 0):
            number, offset = offset // BLOCK_BYTES, offset + len(piece)
            if number in wanted:
                parts.append(piece)
                if offset % BLOCK_BYTES == 0 or offset == self.size:
                    block, parts = b"".join(parts), []
                    yield number, block


class Datasets(Session):
    _store_notice_at = -math.inf

    def datasets(self) -> views.Datasets:
        """Returns the number and size of the datasets, and the limit for one. Fails if the cluster takes none."""
        return self._call(views.Datasets, route("GET /v1/datasets"))

    def put_dataset(self, source: str | os.PathLike[str]) -> views.Dataset:
        """Sends a file or a directory to the object store, unless that has it. Its name is its path in the dataset.

        The cluster keeps it for ten minutes, and while a bundle has its digest in the file `.antfarm-datasets`.
        """
        path, members, size = Path(source).resolve(strict=True), [], 0
        for entry, content in _entries(PurePosixPath(path.name), path):
            chunks = partial(read_chunks, content) if isinstance(content, Path) else None
            members.append(Member(entry.name, chunks, bool(entry.mode & 0o100), entry.linkname or None))
            size += entry.size
        if size > (limit := self.datasets()["limit_bytes"]):
            raise ValueError(f"{str(source)!r} has {size} bytes, but limits.dataset_bytes allows {limit}")
        return self._put_datasets([Listing(members)])[0]

    def _put_datasets(self, listings: Sequence[Listing], on_sent: Callable[[int], object] = int) -> list[views.Dataset]:
        """`on_sent` gets the number of further bytes that the store has."""
        complete: list[views.Dataset] = []
        renewed_at = monotonic()

        def advance(size: int) -> None:
            nonlocal renewed_at
            on_sent(size)
            if monotonic() - renewed_at > RENEWAL_SECONDS:
                for earlier in listings[: len(complete)]:
                    self._put_listing(earlier)
                renewed_at = monotonic()

        for listing in listings:
            dataset = self._put_listing(listing)
            advance(max(listing.size - BLOCK_BYTES * len(dataset["missing"]), 0))
            for _ in range(MAX_PASSES):
                if dataset["missing"]:
                    self._put_blocks(listing, set(dataset["missing"]), advance)
                    dataset = self._put_listing(listing)
            if dataset["missing"]:
                raise ProtocolError(f"{listing.members[0].path!r} shrank while it was sent, or the store loses blocks")
            complete.append(dataset)
        return complete

    def _put_listing(self, listing: Listing) -> views.Dataset:
        request = replace(route("POST /v1/datasets", body=listing.json), headers={"Content-Type": "application/json"})
        dataset: views.Dataset = self._send_patiently(request).json()
        return dataset

    def _put_blocks(self, listing: Listing, missing: set[int], on_sent: Callable[[int], object]) -> None:
        """Returns early if the cluster no longer knows the dataset."""

        def put(number: int, block: bytes) -> int:
            self._send_patiently(route("PUT /v1/datasets/{digest}/blocks/{number}", listing.digest, number, body=block))
            return len(block)

        in_flight: set[Future[int]] = set()

        def wait_until_at_most(count: int) -> None:
            while len(in_flight) > count:
                for future in wait(in_flight, return_when=FIRST_COMPLETED).done:
                    in_flight.remove(future)
                    on_sent(future.result())

        try:
            for number, block in listing.blocks(missing):
                in_flight.add(in_thread(partial(put, number, block)))
                wait_until_at_most(CONCURRENT_BLOCKS - 1)
            wait_until_at_most(0)
        except ApiError as error:
            if error.kind != "unknown-bundle":
                raise

    def _send_patiently(self, request: Request) -> Response:
        """Repeats a request whose copies are harmless, while the cluster has no leader, no store or no room for it."""
        deadline = monotonic() + OUTAGE_SECONDS
        while True:
            try:
                return self._send(request)
            except (UnavailableError, OutcomeUnknownError, ApiError) as error:
                is_final = isinstance(error, ApiError) and error.kind not in ("overloaded", "store-unavailable")
                if is_final or monotonic() >= deadline:
                    raise
                if isinstance(error, ApiError) and error.kind == "store-unavailable":
                    self._report_store(error)
            sleep(ROUND_PAUSE_SECONDS)

    def _report_store(self, error: ApiError) -> None:
        """Prints one line for an outage, although several blocks wait for its end."""
        if monotonic() - self._store_notice_at > OUTAGE_SECONDS:
            self._store_notice_at = monotonic()
            print(printable(f"antfarm: {error.detail}; retrying for up to {OUTAGE_SECONDS:g} s"), file=sys.stderr)


def read_chunks(path: Path) -> Iterator[bytes]:
    with path.open("rb", buffering=0) as file:
        yield from iter(partial(file.read, READ_BYTES), b"")


def pieces(chunks: Iterable[bytes | memoryview], offset: int) -> Iterator[memoryview]:
    """Cuts chunks that begin at `offset` so that none crosses the end of a block."""
    for chunk in chunks:
        rest = memoryview(chunk)
        while rest:
            piece = rest[: BLOCK_BYTES - offset % BLOCK_BYTES]
            rest, offset = rest[len(piece) :], offset + len(piece)
            yield piece

"""Takes the arguments that do not fit a bundle out of it, and sends them to the object store as datasets."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from time import monotonic
from typing import Any, NamedTuple

from ...client import Client
from ...client._datasets import Listing, Member
from ...errors import ApiError, InvalidError
from ..build.contents import MIN_LARGE_BYTES, Argument, Entry
from ..build.large import Changed, Content
from ..errors import GraphError, warn_caller
from ..values import FILE, TAG

LIST_FILE = ".antfarm-datasets"
MAX_DATASETS = 8192
TAR_BLOCK_BYTES, TAR_NAME_BYTES = 512, 100
DRAW_SECONDS = 0.25
REFERENCE = re.compile(re.escape(json.dumps({TAG: FILE, "id": ""})[:-2]) + r'([0-9a-f]{16})(?=")')


class Large(NamedTuple):
    """An argument that leaves the bundle, with its entries by their paths below `data/ID`."""

    id: str
    argument: Argument
    entries: dict[str, Entry]


class Placement(NamedTuple):
    """The ids of the arguments in an earlier revision's bundle, and the digests of its datasets."""

    bundled: frozenset[str] = frozenset()
    datasets: frozenset[str] = frozenset()


def split(
    files: Mapping[str, Entry], arguments: Mapping[str, Argument], directory: str, limit: int, earlier: Placement
) -> tuple[dict[str, Entry], list[Large]]:
    """What stays in a bundle of at most `limit` bytes, and what leaves it. At first, nothing does if everything fits.

    A call runs again if its argument moves, so each stays where it was in the `earlier` revision, if it can.
    """
    excess = archive_bytes(files, directory) - limit
    if excess <= 0 and not earlier.datasets and all(argument.is_copy for argument in arguments.values()):
        return dict(files), []
    groups = {id: Large(id, argument, {}) for id, argument in arguments.items()}
    for name, entry in files.items():
        top, id, inner = [*name.split("/", 2), "", ""][:3]
        if top == "data" and id in groups:
            groups[id].entries[inner] = entry
    # All that are large leave, so that the choice for one does not depend on the others.
    leaving = {id for id, one in groups.items() if id not in earlier.bundled and belongs_in_store(one, earlier)}

    def rank(id: str) -> tuple[bool, bool, bool, int]:
        return id not in leaving, id in earlier.bundled, arguments[id].is_copy, -arguments[id].size

    large: dict[str, Large] = {}
    for id in sorted(arguments, key=rank)[:MAX_DATASETS]:
        if id in leaving or excess + (listed_bytes(len(large)) if large else 0) > 0:
            large[id] = groups[id]
            excess -= archive_bytes(groups[id].entries, f"{directory}/data/{id}") - 2 * TAR_BLOCK_BYTES
    if moved := [one.argument.place for id, one in large.items() if id in earlier.bundled]:
        others = f" and {len(moved) - 1} more" if moved[1:] else ""
        warn_caller(
            f"the bundle has no room any more for {moved[0]}{others}, so resume=True repeats the calls that take "
            "it; to keep their results, raise limits.bundle_bytes on the queens"
        )
    if not all(arguments[id].is_copy or id in large for id in leaving):
        raise GraphError(f"more than {MAX_DATASETS} arguments are large; pass a directory, or fewer and larger parts")
    gone = {f"data/{one.id}/{inner}" for one in large.values() for inner in one.entries}
    return {name: entry for name, entry in files.items() if name not in gone}, list(large.values())


def belongs_in_store(one: Large, earlier: Placement) -> bool:
    if one.argument.size >= MIN_LARGE_BYTES:
        return True
    return bool(earlier.datasets) and listing_of(one, Meter("reading", 0, False)).digest in earlier.datasets


def archive_bytes(files: Mapping[str, Entry], directory: str) -> int:
    """The size that a cluster compares with its limit. Its archive has entries only for empty directories."""
    parents = {name.rpartition("/")[0] for name in files}
    total = 2 * TAR_BLOCK_BYTES
    for name, entry in files.items():
        if entry.content is not None or name not in parents:
            length = len(f"{directory}/{name}".encode(errors="replace"))
            long_name = TAR_BLOCK_BYTES + padded(length + 1) if length > TAR_NAME_BYTES else 0
            total += TAR_BLOCK_BYTES + long_name + padded(entry.size)
    return total


def listed_bytes(count: int) -> int:
    return TAR_BLOCK_BYTES + padded(65 * count)


def padded(size: int) -> int:
    return size + -size % TAR_BLOCK_BYTES


def renamed(document: dict[str, Any], names: Mapping[str, str]) -> dict[str, Any]:
    """Replaces the ids of local files."""
    if not names:
        return document
    text = REFERENCE.sub(
        lambda it: it[0].removesuffix(it[1]) + json.dumps(names.get(it[1], it[1]))[1:-1], json.dumps(document)
    )
    return dict(json.loads(text))


def send(large: list[Large], client: Client, progress: bool | None) -> dict[str, str]:
    """Returns the digest for each id. It checks all sizes before it reads anything, and reads all before it sends."""
    largest = max((one.argument for one in large), key=lambda argument: argument.size)
    try:
        limit = client.datasets()["limit_bytes"]
    except ApiError as error:
        if error.kind not in ("no-store", "feature-level-too-low", "not-found"):
            raise
        why = "its queens are older than 0.3.0" if error.kind == "not-found" else error.detail
        raise GraphError(
            f"the arguments do not fit the bundle, and the cluster takes them in no other way: {why}\n"
            f"The largest value is {largest.place}, with {largest.size} bytes"
        ) from None
    if largest.size > limit:
        raise GraphError(
            f"{largest.place} has {largest.size} bytes, but limits.dataset_bytes on the queens allows {limit}; "
            "pass it in parts, let a task fetch it, or raise the limit"
        )
    total, listings = sum(one.argument.size for one in large), []
    with Meter("reading", total, progress) as meter:
        for one in large:
            with unchanged(one.argument.place):
                listings.append(listing_of(one, meter))
    places = largest.place if len(large) == 1 else "a large argument"
    with Meter("sending", total, progress) as meter, unchanged(places):
        try:
            client._put_datasets(listings, meter.add)
        except InvalidError as error:
            raise (Changed if "does not match" in error.detail else error) from None
    return {one.id: listing.digest for one, listing in zip(large, listings, strict=True)}


def listing_of(large: Large, meter: Meter) -> Listing:
    files = large.entries.items()
    listing = Listing(
        (Member(name, None if it.content is None else it.chunks, it.is_executable) for name, it in files), meter.add
    )
    for name, (content, _) in files:
        if isinstance(content, Content) and content.digest not in (None, listing.file_digests[name]):
            raise Changed
    return listing


@contextmanager
def unchanged(place: str) -> Iterator[None]:
    try:
        yield
    except (Changed, FileNotFoundError):
        raise GraphError(
            f"{place} was changed or removed after the call. It is too large to be copied there, so leave it as it is "
            "until the graph is submitted, or pass a copy"
        ) from None


class Meter:
    """Redraws one line on standard error. By default, it does so only on a terminal."""

    def __init__(self, activity: str, total: int, is_shown: bool | None) -> None:
        self.activity, self.total, self.done = activity, total, 0
        self.is_shown = bool(sys.stderr and sys.stderr.isatty()) if is_shown is None else is_shown
        self.drawn_at, self.is_drawn = monotonic(), False

    def __enter__(self) -> Meter:  # noqa: PYI034 - it has no subclass
        return self

    def __exit__(self, *exception: object) -> None:
        if self.is_drawn or (self.is_shown and self.activity == "sending"):
            self.draw(end="\n")

    def add(self, size: int) -> None:
        self.done = min(self.done + size, self.total)
        if self.is_shown and monotonic() - self.drawn_at >= DRAW_SECONDS:
            self.drawn_at, self.is_drawn = monotonic(), True
            self.draw()

    def draw(self, end: str = "") -> None:
        line = f"{self.activity} large arguments: {self.done / 2**20:.0f} of {self.total / 2**20:.0f} MiB"
        print(f"\r{line}", end=end, file=sys.stderr, flush=True)

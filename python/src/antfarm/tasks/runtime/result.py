"""Encodes a task's result, and moves what is too large for JSON into files.

The files are attachments, or declared outputs if the task's annotation or options say that it returns files.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path
from typing import Any

from ..errors import UnsupportedValue
from ..values import (
    FILE,
    JSON,
    MAX_INLINE_BYTES,
    MIN_STORED_BYTES,
    OUTPUTS,
    PICKLE,
    STORED,
    TAG,
    Encoder,
    check_text,
    refuse_secrets,
)
from . import attempt
from .output import warn

# The default limit on a result, for a forager that does not state its own.
DEFAULT_RESULT_BYTES = 64 << 10
# No cluster takes a larger pickle in a result, once it is in base64.
MAX_BASE64_BYTES = 768 << 10
NO_ATTACHMENTS = (
    "which needs an object store on the queens and on this forager. With one, but before version 0.3.0 or feature "
    "level 4, set returns_files=True"
)

to_json = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


class ResultEncoder(Encoder):
    """Takes the request of the attempt. With `keeps_files`, the node has declared its outputs."""

    def __init__(self, request: dict[str, Any], keeps_files: bool) -> None:
        self.request, self.keeps_files = request, keeps_files
        self.prefix: str | None = None if keeps_files else request.get("attach")
        # The paths in the result, and the names of the attachments that have been written.
        self.returned: list[Path] = []
        self.attached: set[str] = set()

    @cached_property
    def directory(self) -> Path:
        return Path(self.request["dir"]).resolve()

    def whole(self, value: Any) -> Any:
        self.result = value
        if self.keeps_files:
            (self.directory / OUTPUTS).mkdir(exist_ok=True)
        encoded = super().whole(value)
        del self.result
        if isinstance(encoded, (str, list, dict)) and (self.prefix or self.keeps_files):
            encoded = self.fit(encoded, self.request.get("result_bytes", DEFAULT_RESULT_BYTES))
        for name in self.attached and self.attached - self.attachments_in(to_json(encoded)):
            remove(self.directory / name)
        return encoded

    def fit(self, encoded: Any, budget: int) -> Any:
        """Stores the largest parts, so that the others can still be selected and lists can be mapped over."""
        size = size_of(encoded)
        if size <= budget:
            return encoded
        is_list, is_map = type(encoded) is list, type(encoded) is dict and encoded.get(TAG) not in (PICKLE, FILE)
        if (is_list or is_map) and len(encoded) < budget:
            keys: Iterable[Any] = range(len(encoded)) if is_list else encoded
            sizes = {key: size_of(encoded[key]) for key in keys}
            least = {key: size if key == TAG else self.least_size(encoded[key], size) for key, size in sizes.items()}
            spare = budget - (size - sum(sizes.values())) - sum(least.values())
            if spare >= 0:
                for done, key in enumerate(sorted(sizes, key=lambda key: sizes[key] - least[key])):
                    encoded[key] = self.fit(encoded[key], least[key] + spare // (len(sizes) - done))
                    spare -= size_of(encoded[key]) - least[key]
                return encoded
        return self.store_json(to_json(encoded))

    def least_size(self, encoded: Any, size: int) -> int:
        may_be_stored = size >= MIN_STORED_BYTES or (self.attached and self.attachments_in(to_json(encoded)))
        return min(size, self.reference_bytes) if may_be_stored else size

    @cached_property
    def reference_bytes(self) -> int:
        return size_of({TAG: JSON, STORED: self.place(identity_of([]), JSON)[1]})

    def store_json(self, text: str) -> dict[str, Any]:
        """The attachments that the text names move into its own, which then is a directory."""
        data = text.encode()
        refuse_secrets(data, "JSON")
        target, file = self.new_file(identity_of([data]), JSON)
        if inner := self.attachments_in(text):
            from .files import copy

            for name in inner:
                copy(self.directory / name, target / name, self.directory)
            target /= JSON
        target.write_bytes(data)
        return {TAG: JSON, STORED: file}

    def attachments_in(self, text: str) -> set[str]:
        return self.attached.intersection(re.findall(r'"(\.attached-[\w-]+)"', text)) if self.attached else set()

    def warn(self, message: str) -> None:
        warn(message)

    def can_pickle(self) -> bool:
        return True

    def pickle(self, value: Any, why_not_json: str) -> Any:
        self.is_whole = value is self.result
        return super().pickle(value, why_not_json)

    def place_pickle(self, pickled: Any) -> dict[str, Any]:
        can_store = self.prefix or self.keeps_files
        if pickled.size <= (MAX_INLINE_BYTES if can_store else MAX_BASE64_BYTES):
            return super().place_pickle(pickled)
        if not can_store:
            raise UnsupportedValue(f"its pickle has {pickled.size} bytes, {NO_ATTACHMENTS}")
        for piece in pickled.stream:  # The pickler never splits a string between two pieces.
            refuse_secrets(piece, pickled.kind.__qualname__)
        # The idempotency keys of a `map` follow its items, so equal names must mean the same item in every attempt.
        target, file = self.new_file(
            identity_of([instance_name().encode()] if self.is_whole else pickled.chunks()), PICKLE
        )
        if not target.exists():
            with target.open("wb") as opened:
                opened.writelines(pickled.chunks())
        return dict(pickled.header(), **{STORED: file})

    def file(self, path: Path) -> Any:
        from .files import copy

        if not self.prefix and not self.keeps_files:
            raise UnsupportedValue(f"it is a file, {NO_ATTACHMENTS}")
        source, name = path.resolve(), os.path.basename(os.path.abspath(path))
        check_text(name)
        if not source.is_file() and not source.is_dir():
            raise UnsupportedValue(f"there is no file or directory {str(path)!r}")
        if (self.directory / OUTPUTS).is_relative_to(source):
            raise UnsupportedValue("it contains the working directory; return a subdirectory")
        origin = re.sub(r"^\.attached-\d+-\d+-\d+-", "", str(source).removeprefix(f"{self.directory}/"))
        target, file = self.new_file(identity_of([os.fsencode(f"{instance_name()}/{origin}")]), name)
        if self.prefix:
            target, file = target / name, {TAG: FILE, "id": file, "name": name}
        copy(source, target, self.directory)
        self.returned.append(source)
        return file

    def new_file(self, identity: str, name: str) -> tuple[Path, Any]:
        target, file = self.place(identity, name)
        if self.prefix:
            self.attached.add(file)
        else:
            target.parent.mkdir(exist_ok=True)
        return target, file

    def place(self, identity: str, name: str) -> tuple[Path, Any]:
        """Where a file of the result belongs, and its JSON. An attachment's own name is its identity."""
        if self.prefix:
            return self.directory / (self.prefix + identity), self.prefix + identity
        file = {TAG: FILE, "id": identity, "name": name, "node": instance_name()}
        return self.directory / OUTPUTS / identity / name, file


def instance_name() -> str:
    current = attempt.current_attempt()
    return current.node if current.item_index is None else f"{current.node}[{current.item_index}]"


def identity_of(chunks: Iterable[bytes | memoryview]) -> str:
    import hashlib

    digest = hashlib.sha256()
    for chunk in chunks:
        digest.update(chunk)
    return digest.hexdigest()[:16]


def size_of(encoded: Any) -> int:
    text = to_json(encoded)
    return len(text) if text.isascii() else len(text.encode())


def remove(path: Path) -> None:
    import shutil

    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink()

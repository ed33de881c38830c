"""Packs and uploads the files that travel with a graph."""

import io
import os
import tarfile
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path, PurePosixPath
from typing import TypeAlias

from antfarm.client import views
from antfarm.client._messages import Request, Response, route
from antfarm.client._session import Session
from antfarm.errors import ConflictError

Files: TypeAlias = Mapping[str, bytes | os.PathLike[str]] | bytes
"""A tar archive, or a map from each path in the bundle to its content or to a local file or directory."""

MAX_PACKED_BYTES = 1 << 30  # protects this process; the cluster applies `limits.bundle_bytes`
SKIPPED_NAMES = (".git", "__pycache__")


class Bundles(Session):
    def put_bundle(self, files: Files) -> views.Bundle:
        """Uploads a bundle. The cluster keeps it for ten minutes, and while a graph or schedule uses it."""
        return self._call(views.Bundle, route("POST /v1/bundles", body=pack(files)))

    def bundle(self, digest: str) -> bytes:
        """Returns a bundle as a tar archive."""
        return self._send(route("GET /v1/bundles/{digest}", digest)).body

    def _send_with_files(self, request: Request, files: Files | None, *, is_safe: bool = False) -> Response:
        if files is not None:
            archive = pack(files)
            request = replace(request, query={**request.query, "bundle": self.put_bundle(archive)["digest"]})
            try:
                return self._send(request, is_safe=is_safe)
            except ConflictError as error:
                if error.kind != "unknown-bundle":
                    raise
            self.put_bundle(archive)  # it expired before the request arrived
        return self._send(request, is_safe=is_safe)


def pack(files: Files) -> bytes:
    """Returns a tar archive that does not depend on times, owners or the umask."""
    if isinstance(files, bytes):
        return files
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.GNU_FORMAT, encoding="utf-8") as archive:
        for name, source in sorted(files.items()):
            if not isinstance(source, bytes | os.PathLike):
                raise TypeError(f"files[{name!r}] must be bytes or a Path, not {type(source).__name__}")
            resolved = source if isinstance(source, bytes) else Path(source).resolve(strict=True)
            for entry, content in _entries(PurePosixPath(name), resolved):
                if buffer.tell() + entry.size > MAX_PACKED_BYTES:
                    raise ValueError(f"with {entry.name!r}, the bundle exceeds {MAX_PACKED_BYTES} bytes")
                with io.BytesIO(content) if isinstance(content, bytes) else content.open("rb") as reader:
                    archive.addfile(entry, reader)
    return buffer.getvalue()


def _entries(name: PurePosixPath, source: bytes | Path) -> Iterator[tuple[tarfile.TarInfo, bytes | Path]]:
    entry = tarfile.TarInfo(str(name))
    if isinstance(source, bytes):
        entry.size = len(source)
        yield entry, source
    elif source.is_symlink():
        entry.type, entry.linkname = tarfile.SYMTYPE, os.readlink(source)
        yield entry, b""
    elif source.is_file():
        entry.size, entry.mode = source.stat().st_size, 0o755 if source.stat().st_mode & 0o100 else 0o644
        yield entry, source
    elif source.is_dir():
        entry.type, entry.mode = tarfile.DIRTYPE, 0o755
        yield entry, b""
        for child in sorted(source.iterdir()):
            if child.name not in SKIPPED_NAMES:
                yield from _entries(name / child.name, child)
    else:
        raise ValueError(f"cannot pack {str(source)!r}: it is not a file, a directory or a symbolic link")

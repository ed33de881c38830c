"""Writes outputs below one directory. Programs choose the names and link targets, so none is trusted."""

import itertools
import os
import secrets
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from antfarm.client import views
from antfarm.errors import DownloadError

KEPT_MODE = 0o755  # a program must not make a file here setuid, or writable by other users
FORBIDDEN_CHARACTERS = frozenset("\0\\:" if os.name == "nt" else "\0")


def write(root: Path, entry: views.File, content: Iterable[bytes] = ()) -> None:
    """Writes a file, a directory or a link without following links. A file gets its name once it is complete."""
    names = entry["path"].split("/")
    if {"", ".", ".."} & set(names) or FORBIDDEN_CHARACTERS & set(entry["path"]):
        raise _refused(entry, "its path is not a plain relative path")
    directory = root
    for name in names if entry["kind"] == "directory" else names[:-1]:
        directory /= name
        if directory.is_symlink():
            raise _refused(entry, f"{directory} is a symbolic link")
        directory.mkdir(KEPT_MODE, exist_ok=True)
    if entry["kind"] == "file":
        mode = entry["mode"] & KEPT_MODE
        with (
            _replacing(directory / names[-1]) as partial,
            open(partial, "xb", opener=lambda path, flags: os.open(path, flags, mode)) as file,
        ):
            file.writelines(content)
    elif entry["kind"] == "link":
        with _replacing(directory / names[-1]) as partial:
            partial.symlink_to(_link_target(entry))
    elif entry["kind"] != "directory":
        raise _refused(entry, "its kind is unknown")


def _link_target(entry: views.File) -> str:
    """Allows `..` only at the start, because after another link it could lead anywhere."""
    target = entry.get("target") or "/"
    names = [name for name in target.split("/") if name not in ("", ".")]
    rest = list(itertools.dropwhile(lambda name: name == "..", names))
    climbs_out = ".." in rest or len(names) - len(rest) > entry["path"].count("/")
    if climbs_out or target.startswith("/") or FORBIDDEN_CHARACTERS & set(target):
        raise _refused(entry, "it is a link that may lead out of the directory")
    return target


@contextmanager
def _replacing(path: Path) -> Iterator[Path]:
    partial = path.with_name(f".antfarm-{secrets.token_hex(8)}.part")
    try:
        yield partial
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)


def _refused(entry: views.File, why: str) -> DownloadError:
    return DownloadError(f"the output {entry['path']!r} is refused: {why}")

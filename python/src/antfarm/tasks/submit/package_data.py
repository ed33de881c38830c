"""Finds the small data files of the packages in a bundle."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

MAX_FILE_BYTES = 256 << 10
MAX_TOTAL_BYTES = 2 << 20
MAX_FILES = 1000
GIT_TIMEOUT_SECONDS = 30


def data_files(package: Path) -> tuple[list[Path], list[Path]]:
    """The files that travel, and those that are too large or too many. Neither has hidden or ignored files."""
    found = list(islice(files_below(package), 2 * MAX_FILES))
    ignored = ignored_by_git(package, found)
    small: list[Path] = []
    left_out: list[Path] = []
    total = 0
    for size, file in sorted((file.stat().st_size, file) for file in found if file not in ignored):
        total += size
        (small if size <= MAX_FILE_BYTES and total <= MAX_TOTAL_BYTES and len(small) < MAX_FILES else left_out).append(
            file
        )
    return small, left_out


def files_below(package: Path) -> Iterator[Path]:
    for directory, directories, names in os.walk(package):
        is_environment = "pyvenv.cfg" in names or "_start.py" in names
        directories[:] = [] if is_environment else sorted(it for it in directories if not it.startswith((".", "__")))
        for name in [] if is_environment else sorted(names):
            file = Path(directory, name)
            if not name.startswith(".") and file.suffix not in (".py", ".pyc", ".pyi") and file.is_file():
                yield file


def ignored_by_git(directory: Path, files: list[Path]) -> set[Path]:
    """Such files are often results or credentials."""
    with suppress(OSError, subprocess.TimeoutExpired):
        if files:
            done = subprocess.run(
                ["git", "check-ignore", "--stdin", "-z"],
                input=b"\0".join(os.fsencode(file.relative_to(directory)) for file in files),
                cwd=directory,
                capture_output=True,
                timeout=GIT_TIMEOUT_SECONDS,
                check=False,
            )
            return {directory / os.fsdecode(name) for name in done.stdout.split(b"\0")}
    return set()

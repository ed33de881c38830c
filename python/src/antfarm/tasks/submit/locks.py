"""Reads lock files, and checks that they have each package from its declared source."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from ..errors import GraphError
from .toml import parse
from .uv_settings import PYPI, Settings, address, package_of, pinned_indexes, searched

UV_TIMEOUT_S = 120


def export(lock: Path) -> dict[str, Any]:
    """Converts uv's own format, which is usable only beside its project or script, to that of pylock.toml."""
    subject = "--no-default-groups" if lock.name == "uv.lock" else f"--script={lock.stem}"
    done = run_uv(lock, "export", "--frozen", "--format=pylock.toml", subject)
    if done.returncode:
        raise GraphError(f"uv cannot read {lock}: {done.stderr.decode(errors='replace').strip()}")
    return parse(done.stdout.decode(), lock)


def is_current(lock: Path) -> bool:
    """Whether uv can confirm, without a network, that a script's lock file matches its block."""
    return run_uv(lock, "lock", "--check", f"--script={lock.stem}").returncode == 0


def run_uv(lock: Path, *words: str) -> subprocess.CompletedProcess[bytes]:
    uv = shutil.which("uv") or shutil.which("uv", path=Path(sys.executable).parent)
    if not uv:
        raise GraphError(f"reading {lock} needs uv on PATH")
    command = [uv, *words, "--offline"]
    return subprocess.run(command, cwd=lock.parent, capture_output=True, timeout=UV_TIMEOUT_S, check=False)


def indexes_in(lock: dict[str, Any]) -> dict[str, set[str]]:
    """The indexes of each package for which the lock file shows one."""
    found: dict[str, set[str]] = {}
    for package in lock.get("packages", []):
        urls = [one.get("url", "") for one in (*package.get("wheels", []), package.get("sdist", {}))]
        is_public = any(url.startswith("https://files.pythonhosted.org/") for url in urls)
        if index := package.get("index", PYPI if is_public else None):
            found.setdefault(package_of(package["name"]), set()).add(address(index))
    return found


def check_sources(lock: dict[str, Any], path: Path, settings: Settings) -> None:
    """Raises GraphError if `settings` rule out the index of a locked package."""
    locked = indexes_in(lock)
    declared = {address(one["url"]) for one in settings.get("index", [])}
    declared |= set(map(address, settings.get("find-links", [])))
    replaces_pypi = settings.get("no-index") or any(one.get("default") for one in searched(settings))
    for name, indexes in locked.items():
        sources = [] if settings.get("no-sources") else settings.get("sources", {}).get(name, [])
        if any("index" in one or "marker" not in one for one in sources):
            is_allowed = bool(indexes & pinned_indexes(settings, name))
        else:
            # Another private index can come from the configuration of the machine that wrote the file.
            is_allowed = not replaces_pypi or PYPI not in indexes - declared
        if not is_allowed:
            raise GraphError(
                f"{path} has {name} from {min(indexes)}, but tool.uv declares another source. "
                "Declare the package and that source in the locked script or project, and lock it again"
            )

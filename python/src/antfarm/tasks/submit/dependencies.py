"""Turns a graph's dependencies into one file from which uv installs them."""

from __future__ import annotations

import codecs
import json
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ..errors import GraphError

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib  # type: ignore[import-not-found, unused-ignore]

# Workers get this package from the bundle, so it is never installed.
OWN_NAME = "antfarm-scheduler"
OWN_REQUIREMENT = re.compile(r"\s*antfarm[-_.]scheduler(?![\w.-])", re.IGNORECASE)
SUPPORTED_PYTHON = ">=3.10"
EXPORT_TIMEOUT_S = 120
METADATA_KEYS = ("dependencies", "requires-python", "tool")
LOCAL_REFERENCE = re.compile(r"\s*(?:(?:-[rc]|--requirement|--constraint)(?![\s=]*\w+://)|\.)")


class Installation(NamedTuple):
    """A file whose name shows its format to uv, and the versions of Python that it allows."""

    file: str
    text: str
    python: str


def resolve(declared: Sequence[str] | Path | None, scripts: Sequence[Path]) -> Installation | None:
    """Uses what the graph declares, or else the PEP 723 blocks of `scripts`. None means nothing to install."""
    if isinstance(declared, (str, Path)):
        return from_lock_file(Path(declared))
    if declared is not None:
        return from_metadata({"dependencies": declared})
    blocks = {script: block for script in scripts if (block := read_block(script))}
    if not blocks:
        return None
    script, first = next(iter(blocks.items()))
    merged = from_metadata(first | {"dependencies": [one for it in blocks.values() for one in it["dependencies"]]})
    lock = script.with_name(f"{script.name}.lock")
    return from_lock_file(lock) if merged and lock.exists() else merged


def read_block(script: Path) -> dict[str, Any]:
    text = script.read_text(encoding="utf-8-sig", errors="replace")
    block = re.search(r"^# /// script\n((?:#.*\n)*?)# ///$", text, re.MULTILINE)
    if not block:
        if re.search(r"^#\s*///\s*script\s*$", text, re.MULTILINE):
            raise GraphError(
                f"{script}: the PEP 723 block is malformed. Its first line must be exactly `# /// script` and its last "
                "`# ///`, without trailing spaces, and each line between them must start with #"
            )
        return {}
    metadata: dict[str, Any] = {"dependencies": []} | parse(re.sub(r"(?m)^# ?", "", block[1]), script)
    if unknown := sorted(metadata.keys() - METADATA_KEYS):
        raise GraphError(f"{script}: the PEP 723 block has the key {unknown[0]!r}; use {', '.join(METADATA_KEYS)}")
    if not isinstance(metadata["dependencies"], list) or not all(type(one) is str for one in metadata["dependencies"]):
        raise GraphError(f"{script}: dependencies must be a list of strings")
    return metadata


def from_metadata(metadata: dict[str, Any]) -> Installation | None:
    """Writes a script that has only a PEP 723 block, so that uv also applies its `tool.uv` settings."""
    requirements = sorted({one for one in metadata["dependencies"] if not OWN_REQUIREMENT.match(one)})
    if not requirements:
        return None
    metadata = metadata | {"dependencies": requirements, "requires-python": python_of(metadata)}
    return Installation(
        "dependencies.py", f"# /// script\n{to_toml(metadata, '# ')}# ///\n", metadata["requires-python"]
    )


def from_lock_file(path: Path) -> Installation:
    if not path.is_file():
        raise GraphError(f"dependencies: there is no lock file {str(path)!r}; pass requirements as a list")
    if path.name == "uv.lock" or path.name.endswith(".py.lock"):
        text = export(path)
    elif path.match("pylock*.toml"):
        text = read_text(path)
    elif path.suffix in (".txt", ".in") or path.match("requirements*.lock"):
        lines = read_text(path).replace("\\\n", " ").splitlines()
        # Editable packages are local, so their source is in the bundle.
        kept = [line for line in lines if not OWN_REQUIREMENT.match(line) and not line.startswith("-e .")]
        if local := next(filter(LOCAL_REFERENCE.match, kept), None):
            raise GraphError(f"{path}: {local!r} names a file that foragers do not have; list its packages instead")
        return Installation("requirements.txt", "\n".join(kept), SUPPORTED_PYTHON)
    else:
        raise GraphError(f"dependencies: {path} is not uv.lock, SCRIPT.py.lock, pylock.toml or a requirements.txt")
    lock = parse(text, path)
    lock["packages"] = [one for one in lock.get("packages", []) if one["name"] != OWN_NAME and "directory" not in one]
    return Installation("pylock.toml", to_toml(lock), python_of(lock))


def read_text(path: Path) -> str:
    """Accepts UTF-16 too, which is what a redirection writes in Windows PowerShell."""
    is_utf_16 = path.read_bytes().startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    try:
        return path.read_text(encoding="utf-16" if is_utf_16 else "utf-8-sig")
    except UnicodeDecodeError as error:
        raise GraphError(f"{path}: invalid text at byte {error.start}; save the file as UTF-8") from None


def export(lock: Path) -> str:
    """Converts uv's own format, which is usable only beside its project or script."""
    uv = shutil.which("uv") or shutil.which("uv", path=Path(sys.executable).parent)
    if not uv:
        raise GraphError(f"reading {lock} needs uv on PATH")
    subject = ["--no-default-groups"] if lock.name == "uv.lock" else [f"--script={lock.stem}"]
    command = [uv, "export", "--frozen", "--offline", "--format=pylock.toml", *subject]
    done = subprocess.run(command, cwd=lock.parent, capture_output=True, timeout=EXPORT_TIMEOUT_S, check=False)
    if done.returncode:
        raise GraphError(f"uv cannot read {lock}: {done.stderr.decode(errors='replace').strip()}")
    return done.stdout.decode()


def python_of(metadata: dict[str, Any]) -> str:
    return ",".join(filter(None, [metadata.get("requires-python"), SUPPORTED_PYTHON]))


def parse(text: str, origin: Path) -> dict[str, Any]:
    try:
        return dict(tomllib.loads(text))
    except tomllib.TOMLDecodeError as error:
        raise GraphError(f"{origin}: the dependencies are not valid TOML: {error}") from None


def to_toml(table: dict[str, Any], prefix: str = "") -> str:
    return "".join(f"{prefix}{inline(key)} = {inline(value)}\n" for key, value in table.items())


def inline(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{inline(key)} = {inline(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(inline, value)) + "]"
    return str(value.isoformat()) if hasattr(value, "isoformat") else json.dumps(value, ensure_ascii=False)

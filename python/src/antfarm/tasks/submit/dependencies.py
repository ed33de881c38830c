"""Turns a graph's dependencies into one file from which uv installs them."""

from __future__ import annotations

import codecs
import hashlib
import json
import re
import warnings
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ..errors import GraphError, GraphWarning
from . import locks, uv_settings
from .toml import parse, to_toml
from .uv_settings import Settings, address, package_of

# Workers get this package from the bundle, so it is never installed.
OWN_NAME = "antfarm-scheduler"
OWN_REQUIREMENT = re.compile(r"\s*antfarm[-_.]scheduler(?![\w.-])", re.IGNORECASE)
SUPPORTED_PYTHON = ">=3.10"
METADATA_KEYS = ("dependencies", "requires-python", "tool")
INDEX_KEYS = ("name", "url", "default", "explicit", "publish-url")
LOCAL_REFERENCE = re.compile(r"\s*(?:(?:-[rc]|--requirement|--constraint)(?![\s=]*\w+://)|\.)")
INDEX_OPTION = re.compile(r"""\s*(-i|--index-url|--extra-index-url)[\s=]*["']?([^\s"']+)""")
BLOCK = re.compile(r"^# /// script\n((?:#.*\n)*?)# ///$", re.MULTILINE)
MENTIONS_SETTINGS = re.compile(rb"(?m)^#\s*///\s*script\s*\n(?:#.*\n|\r?\n)*?#[\s\[]*tool\b")


class Installation(NamedTuple):
    """A file whose name shows its format to uv, the versions of Python that it allows, and uv's settings."""

    file: str
    text: str
    python: str
    settings: Settings
    indexes_in_file: Sequence[Settings] = ()

    def manifest(self) -> dict[str, Any]:
        """What a worker needs to start uv. The digest names the environment."""
        return {
            "file": self.file,
            "python": self.python,
            "digest": hashlib.sha256(json.dumps([self.files(), self.python]).encode()).hexdigest()[:32],
            "settings": sorted(self.settings),
            "indexes": [
                *(index | {"in_file": True} for index in self.indexes_in_file),
                *(
                    {key: one[key] for key in INDEX_KEYS if key in one} | {"has_options": bool(one.keys() - INDEX_KEYS)}
                    for one in self.settings.get("index", [])
                ),
            ],
        }

    def files(self) -> dict[str, str]:
        """The directory in which uv runs. Only a script can hold its own settings."""
        has_config = self.settings and not self.file.endswith(".py")
        return {self.file: self.text} | ({"uv.toml": to_toml(self.settings)} if has_config else {})


class Block(NamedTuple):
    """The contents of a PEP 723 block."""

    requirements: list[str]
    python: str | None
    settings: Settings


def resolve(
    declared: Sequence[str] | Path | None, scripts: Sequence[Path], modules: Sequence[Path] = ()
) -> Installation | None:
    """Uses what the graph declares, or else the PEP 723 blocks of `scripts`. None means nothing to install.

    The blocks of other `modules` add no packages, but may declare where one comes from.
    """
    if isinstance(declared, (str, Path)):
        return from_file(Path(declared), scripts, modules)
    blocks = {script: block for script in scripts if declared is None and (block := read_block(script))}
    listed = declared or [one for block in blocks.values() for one in block.requirements]
    requirements = sorted({one for one in listed if not OWN_REQUIREMENT.match(one)})
    if not requirements:
        return None
    settings = settings_for(blocks, requirements, scripts, modules, uv_settings.of_projects(scripts))
    python = python_of(*(block.python for block in blocks.values()))
    return from_script_lock(blocks, requirements, settings, python) or from_list(requirements, settings, python)


def settings_for(
    blocks: Mapping[Path, Block],
    requirements: Sequence[str],
    scripts: Sequence[Path],
    modules: Sequence[Path],
    projects: Mapping[Path, Settings],
) -> Settings:
    """Merges the settings of `blocks` with those that other blocks and project files have for `requirements`."""
    found = {script: block.settings for script, block in blocks.items()}
    for file in dict.fromkeys([*scripts, *modules]):
        if (
            file not in blocks
            and MENTIONS_SETTINGS.search(file.read_bytes().removeprefix(codecs.BOM_UTF8))
            and (block := read_block(file))
        ):
            pinned = {name for script in scripts for name in found.get(script, {}).get("sources", {})}
            shared = set(map(package_of, requirements)) & set(map(package_of, block.requirements))
            if file in scripts or shared - pinned:
                found[file] = uv_settings.inherit({}, block.settings, file, requirements)
    settings = uv_settings.merge(found)
    for file, outer in projects.items():
        settings = uv_settings.inherit(settings, outer, file, requirements)
    return settings


def read_block(script: Path) -> Block | None:
    text = script.read_text(encoding="utf-8-sig", errors="replace")
    block = BLOCK.search(text)
    if not block:
        if re.search(r"^#\s*///\s*script\s*$", text, re.MULTILINE):
            raise GraphError(
                f"{script}: the PEP 723 block is malformed. Its first line must be exactly `# /// script` and its last "
                "`# ///`, without trailing spaces, and each line between them must start with #"
            )
        return None
    if MENTIONS_SETTINGS.search(text[block.end() :].encode()):
        raise GraphError(f"{script} has a second PEP 723 block; move its settings into the first")
    metadata: dict[str, Any] = {"dependencies": []} | parse(re.sub(r"(?m)^# ?", "", block[1]), script)
    if unknown := sorted(metadata.keys() - METADATA_KEYS):
        raise GraphError(f"{script}: the PEP 723 block has the key {unknown[0]!r}; use {', '.join(METADATA_KEYS)}")
    if not isinstance(metadata["dependencies"], list) or not all(type(one) is str for one in metadata["dependencies"]):
        raise GraphError(f"{script}: dependencies must be a list of strings")
    tool = metadata.get("tool", {})
    settings = uv_settings.read(tool.get("uv", {}) if isinstance(tool, dict) else tool, script)
    return Block(metadata["dependencies"], metadata.get("requires-python"), settings)


def from_list(requirements: list[str], settings: Settings, python: str) -> Installation:
    """Writes a script that has only a PEP 723 block, so that uv also applies its `tool.uv` settings."""
    # uv ignores the source of a package that only another package requires, unless a constraint has a version.
    if indirect := sorted(settings.get("sources", {}).keys() - map(package_of, [*requirements, OWN_NAME])):
        settings = uv_settings.union(settings, {"constraint-dependencies": [f"{name}>=0" for name in indirect]})
    metadata = {"dependencies": requirements, "requires-python": python, "tool": {"uv": settings}}
    return Installation("dependencies.py", f"# /// script\n{to_toml(metadata, '# ')}# ///\n", python, settings)


def from_script_lock(
    blocks: Mapping[Path, Block], requirements: Sequence[str], settings: Settings, python: str
) -> Installation | None:
    """Uses the first lock file beside a block that has all the packages. Lock files cannot be merged."""
    found = {path: locks.export(path) for script in blocks if (path := Path(f"{script}.lock")).exists()}
    problem = None
    for path, lock in found.items():
        script = path.with_suffix("")
        own = blocks[script]
        names = {one["name"] for one in lock.get("packages", [])}
        # A marker can exclude one of the script's own requirements from its lock file.
        needed = [one for one in requirements if ";" not in one or one not in own.requirements]
        if missing := sorted(set(map(package_of, needed)) - names):
            problem = (
                problem or f"{path} lacks {missing[0]}; list it in {script.name}, and run `uv lock --script {script}`"
            )
            continue
        installation = from_lock(lock, path, settings, python)
        for message in doubts(path, lock, blocks):
            warn(message)
        for other in found.keys() - {path}:
            warn(f"{other} is not used, because {path} has all the packages")
        return installation
    if problem:
        # A lock file may be the only record of a private index.
        known = {uv_settings.PYPI, *(address(one["url"]) for one in settings.get("index", []))}
        has_other_index = any(it - known for lock in found.values() for it in locks.indexes_in(lock).values())
        if has_other_index or Path(f"{next(iter(blocks))}.lock") in found:
            raise GraphError(problem)
        warn(f"no lock file is used, because {problem}")
    return None


def doubts(path: Path, lock: dict[str, Any], blocks: Mapping[Path, Block]) -> Iterator[str]:
    """Describes what a script's lock file may not follow. Only a new resolution could decide that."""
    script = path.with_suffix("")
    own = blocks[script]
    if not locks.is_current(path):
        yield f"{path} is used, but may be out of date; run `uv lock --script {script}`"
    used = {index for indexes in locks.indexes_in(lock).values() for index in indexes}
    for index in uv_settings.searched(own.settings):
        if (url := address(index["url"])) not in used and not index.get("default"):
            yield f"{path} has no package from {url}; remove that index, or run `uv lock --upgrade --script {script}`"
    covered = {*own.requirements, *(one["name"] for one in lock.get("packages", []))}
    for file, block in blocks.items():
        is_covered = all(one in covered or OWN_REQUIREMENT.match(one) for one in block.requirements)
        if not is_covered or uv_settings.union(own.settings, block.settings) != own.settings:
            yield f"{path} is used, but was locked without the PEP 723 block of {file}; copy that to {script.name}"


def from_file(path: Path, scripts: Sequence[Path], modules: Sequence[Path]) -> Installation:
    if not path.is_file():
        raise GraphError(f"dependencies: there is no lock file {str(path)!r}; pass requirements as a list")
    if path.name == "uv.lock" or path.name.endswith(".py.lock"):
        lock = locks.export(path)
    elif path.match("pylock*.toml"):
        lock = parse(read_text(path), path)
    elif path.suffix in (".txt", ".in") or path.match("requirements*.lock"):
        return from_requirements(path, scripts, modules)
    else:
        raise GraphError(f"dependencies: {path} is not uv.lock, SCRIPT.py.lock, pylock.toml or a requirements.txt")
    if path.name.endswith(".py.lock"):
        scripts = [path.with_suffix(""), *scripts]
    return from_lock(lock, path, settings_for({}, [], scripts, [], uv_settings.of_projects([path])))


def from_lock(lock: dict[str, Any], path: Path, settings: Settings, python: str | None = None) -> Installation:
    """The settings still select credentials, and the packages with which uv builds a source distribution."""
    packages = [one for one in lock.get("packages", []) if one["name"] != OWN_NAME and "directory" not in one]
    lock = lock | {"packages": packages}
    locks.check_sources(lock, path, settings)
    python = python_of(lock.get("requires-python"), python)
    return Installation("pylock.toml", to_toml(lock), python, uv_settings.general(settings))


def from_requirements(path: Path, scripts: Sequence[Path], modules: Sequence[Path]) -> Installation:
    lines = read_text(path).replace("\\\n", " ").splitlines()
    # Editable packages are local, so their source is in the bundle.
    kept = [line for line in lines if not OWN_REQUIREMENT.match(line) and not line.startswith("-e .")]
    if local := next(filter(LOCAL_REFERENCE.match, kept), None):
        raise GraphError(f"{path}: {local!r} names a file that foragers do not have; list its packages instead")
    options = [match for line in kept if (match := INDEX_OPTION.match(line))]
    indexes = [{"url": one[2], "default": one[1] != "--extra-index-url"} for one in options]
    requirements = [line.partition("#")[0] for line in kept]
    outer = settings_for({}, requirements, scripts, modules, uv_settings.of_projects([path], with_pip=True))
    order = uv_settings.searched(uv_settings.union({"index": indexes}, outer))
    first = address(order[0]["url"]) if order else uv_settings.PYPI
    for name in (package_of(one) for one in requirements if "@" not in one):
        if name in outer.get("sources", {}) and first not in uv_settings.pinned_indexes(outer, name):
            raise GraphError(
                f"{path} cannot keep the source that tool.uv.sources declares for {name}. "
                "Use uv.lock or a list, or make that index the file's first --extra-index-url"
            )
    return Installation("requirements.txt", "\n".join(kept), SUPPORTED_PYTHON, uv_settings.general(outer), indexes)


def read_text(path: Path) -> str:
    """Accepts UTF-16 too, which is what a redirection writes in Windows PowerShell."""
    is_utf_16 = path.read_bytes().startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    try:
        return path.read_text(encoding="utf-16" if is_utf_16 else "utf-8-sig")
    except UnicodeDecodeError as error:
        raise GraphError(f"{path}: invalid text at byte {error.start}; save the file as UTF-8") from None


def python_of(*ranges: str | None) -> str:
    return ",".join(dict.fromkeys(filter(None, [*ranges, SUPPORTED_PYTHON])))


def warn(message: str) -> None:
    warnings.warn(message, GraphWarning, stacklevel=8)

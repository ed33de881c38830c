"""Combines the `tool.uv` settings of PEP 723 blocks and project files, so that each package keeps its source."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from itertools import combinations
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from ..errors import GraphError
from .sources import is_installed
from .toml import parse

Settings = dict[str, Any]

# The settings that select where packages come from.
LOCATIONS = ("index", "sources", "find-links", "no-index", "index-strategy", "keyring-provider", "allow-insecure-host")
# The settings that select versions or control builds. The rest of a project file describes the project or the machine.
POLICIES = re.compile(
    r"(exclude-newer|prerelease|config-settings|no-(build|build-isolation|binary|sources))(-package)?"
    r"|resolution|fork-strategy|dependency-metadata|extra-build-(dependencies|variables)"
)
# In one block, these would disable or weaken the indexes of another.
OVERRIDING = ("no-index", "no-sources", "no-sources-package", "index-strategy")
CREDENTIALS = re.compile(r"(?:(?<=^http://)|(?<=^https://)|(?<=^git\+https://))[^/]*@")
PYPI = "https://pypi.org/simple"


def read(table: Any, file: Path) -> Settings:
    """Returns the settings in one spelling: `index` has all indexes, and each package has a list of sources."""
    try:
        settings = {**table}
        indexes = settings.pop("index", []) + [{"url": url} for url in settings.pop("extra-index-url", []) + []]
        if url := settings.pop("index-url", None):
            indexes.append({"url": url, "default": True})
        settings["index"] = [one | {"url": absolute(one["url"], file)} for one in indexes]
        settings["find-links"] = [absolute(one, file) for one in settings.get("find-links", []) + []]
        settings["sources"] = {
            package_of(name): [{**one} for one in (source if isinstance(source, list) else [source])]
            for name, source in settings.get("sources", {}).items()
        }
    except (AttributeError, KeyError, TypeError):
        raise GraphError(
            f"{file}: uv's settings are malformed; `index` must be a list of tables with a url, `sources` a table of "
            "tables, and `extra-index-url` and `find-links` lists of strings"
        ) from None
    return {key: value for key, value in settings.items() if value not in ([], {})}


def merge(blocks: Mapping[Path, Settings]) -> Settings:
    """Returns the settings of all blocks. Raises GraphError if one environment cannot follow them all."""
    for (one_file, one), (other_file, other) in combinations(blocks.items(), 2):
        if key := next(conflicts(one, other), None):
            raise GraphError(
                f"{one_file} and {other_file} disagree on tool.uv.{key}, but a graph has one environment. "
                "Give their PEP 723 blocks the same value"
            )
    merged: Settings = {}
    for settings in blocks.values():
        merged = union(merged, settings)
    return merged


def conflicts(one: Settings, other: Settings) -> Iterator[str]:
    # uv takes a package from the first index that has it, so no index may move ahead of a block's own.
    if any(address(a["url"]) != address(b["url"]) for a, b in zip(searched(one), searched(other), strict=False)):
        yield "index"
    if all(settings.keys() & {*LOCATIONS, *OVERRIDING} for settings in (one, other)):
        yield from (key for key in OVERRIDING if (one.get(key) or None) != (other.get(key) or None))
    for key in sorted(one.keys() & other.keys()):
        a, b = (named(one), named(other)) if key == "index" else (one[key], other[key])
        if isinstance(a, dict) and isinstance(b, dict):
            yield from (f"{key}.{name}" for name in a if a[name] != b.get(name, a[name]))
        elif a != b and not (isinstance(a, list) and isinstance(b, list)):
            yield key


def union(first: Settings, second: Settings) -> Settings:
    """Where both have a value or an index with the same name, `first` decides."""
    merged = second | first
    for key in first.keys() & second.keys():
        a, b = first[key], second[key]
        if key == "index":
            has_default = any(one.get("default") for one in a)
            b = [one for one in b if one.get("name") not in named(first) and one not in a]
            # uv allows one default index, but a source may still name the other.
            b = [
                one | {"default": False, "explicit": True} if has_default and one.get("default") else one
                for one in b
                if "name" in one or not (has_default and one.get("default"))
            ]
        if isinstance(a, dict) and isinstance(b, dict):
            merged[key] = b | a
        elif isinstance(a, list) and isinstance(b, list):
            merged[key] = a + [one for one in b if one not in a]
    return merged


def inherit(settings: Settings, outer: Settings, file: Path, requirements: Iterable[str]) -> Settings:
    """Adds what `settings` leaves open from `file`, which declares other requirements than the graph's."""
    is_url = {package_of(one): "@" in one for one in requirements}
    sources = {}
    for name, choices in outer.get("sources", {}).items():
        if name in settings.get("sources", {}) or is_url.get(name):
            continue
        if not any(one.keys() & {"path", "workspace", "extra", "group"} for one in choices):
            sources[name] = choices
        elif name in is_url:
            raise GraphError(
                f"{file}: the source of {name} is local or needs an extra or a group, so foragers would search an "
                "index for it. Give it a source in the script's PEP 723 block, or remove it from the dependencies"
            )
    return union(settings, general(outer) | ({"sources": sources} if sources else {}))


def general(settings: Settings) -> Settings:
    """The settings that apply to any requirements, and that a uv.toml may have."""
    return {
        key: it for key, it in settings.items() if (key in LOCATIONS and key != "sources") or POLICIES.fullmatch(key)
    }


def of_projects(files: Iterable[Path], *, with_pip: bool = False) -> dict[Path, Settings]:
    """The settings in the nearest directory with any above each file, and in the root of its workspace."""
    found = {}
    for file in files:
        nearest = None
        for directory in () if is_installed(file) else file.resolve().parents:
            tables = dict(tables_in(directory))
            members = tables.get(directory / "pyproject.toml", {}).get("workspace", {}).get("members", [])
            if tables and (nearest is None or any(nearest.match(str(directory / one)) for one in members)):
                nearest = directory
                for path, table in tables.items():
                    pip = table.get("pip", {}) if with_pip else {}
                    pip = {key: value for key, value in pip.items() if "index" in key or key in LOCATIONS}
                    found[path] = without_credentials(union(read(pip, path), read(table, path)))
    return found


def tables_in(directory: Path) -> Iterator[tuple[Path, Settings]]:
    for file in (directory / "uv.toml", directory / "pyproject.toml"):
        text = file.read_text(encoding="utf-8-sig", errors="replace") if file.is_file() else None
        if text is not None and file.name == "uv.toml":
            yield file, parse(text, file)
        elif text and "uv" in text and (table := parse(text, file).get("tool", {}).get("uv")) is not None:
            yield file, table


def without_credentials(settings: Settings) -> Settings:
    """Keeps the passwords of a project file out of the bundle. A forager then must have its own."""
    for index in settings.get("index", []):
        if CREDENTIALS.search(index["url"]):
            index.update(url=CREDENTIALS.sub("", index["url"]), authenticate="always")
    for choices in settings.get("sources", {}).values():
        for source in choices:
            source.update({key: CREDENTIALS.sub("", source[key]) for key in ("git", "url") if key in source})
    if "find-links" in settings:
        settings["find-links"] = [CREDENTIALS.sub("", one) for one in settings["find-links"]]
    return settings


def searched(settings: Settings) -> list[Settings]:
    """The indexes for packages without a source, in the order in which uv searches them."""
    indexes = [one for one in settings.get("index", []) if not one.get("explicit")]
    return [one for one in indexes if not one.get("default")] + [one for one in indexes if one.get("default")][:1]


def named(settings: Settings) -> dict[str, Settings]:
    return {one["name"]: one for one in settings.get("index", []) if "name" in one}


def pinned_indexes(settings: Settings, package: str) -> set[str]:
    """The addresses of the indexes that a package's sources name."""
    names = [one.get("index") for one in settings.get("sources", {}).get(package, [])]
    return {address(index["url"]) for name, index in named(settings).items() if name in names}


def absolute(location: str, file: Path) -> str:
    """uv resolves a relative path against the file that has it, which a forager does not see."""
    path = file.parent / location
    return path.resolve().as_uri() if "://" not in location and path.exists() else location


def address(url: str) -> str:
    """A form of an index's URL to compare and to show."""
    return unquote(CREDENTIALS.sub("", url)).removeprefix("file://").rstrip("/")


def package_of(requirement: str) -> str:
    """The normalized name at the start of a requirement."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement.strip())[0]).lower()

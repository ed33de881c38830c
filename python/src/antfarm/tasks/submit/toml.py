"""Reads and writes TOML."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

from ..errors import GraphError

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib  # type: ignore[import-not-found, unused-ignore]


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

"""Converts values to JSON and back.

A dataclass is an object with its fields and `"@py": "module:Class"`, so pointers and conditions can read the fields.
A file is an object with `"@py": "file"`. A dict that has the key `@py` keeps its value inside a list.
"""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Callable
from enum import Enum
from pathlib import Path
from typing import Any

from .errors import GraphError, UnsupportedValue
from .hints import fields_of, restore
from .names import name_of

TAG = "@py"
FILE = "file"
# The directories of an attempt that hold the files of its arguments and of its result.
INPUTS, OUTPUTS = "_in", "_out"
# A graph document may nest 64 levels, including those of its sub-graphs.
MAX_DEPTH = 40
# Python refuses to convert longer integers to and from text.
MAX_DIGITS = 4300
INT_BOUND = 10**MAX_DIGITS


class Encoder:
    """Checks a value and converts it to plain JSON types. Subclasses add files and references."""

    def encode(self, value: Any, depth: int = 0) -> Any:
        """Raises UnsupportedValue, with the place of the error inside `value`."""
        if value is None or (type(value) is int and abs(value) < INT_BOUND) or type(value) is bool:
            return value
        if isinstance(value, (str, int, float)):
            return self.scalar(value)
        if depth >= MAX_DEPTH:
            raise UnsupportedValue(f"it contains itself, or is nested more than {MAX_DEPTH} levels deep")
        if isinstance(value, (list, tuple, range)):
            items: list[Any] = []
            try:
                for item in value:
                    items.append(self.encode(item, depth + 1))
            except UnsupportedValue as error:
                raise error.within(f"[{len(items)}]") from None
            return items
        if isinstance(value, dict):
            return self.mapping(value, depth)
        if isinstance(value, Path):
            return self.file(value)
        if dataclasses.is_dataclass(type(value)):
            fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
            return self.class_tag(type(value)) | self.entries(fields, ".{}", depth)
        return self.other(value)

    def scalar(self, value: str | float) -> Any:
        if isinstance(value, Enum):
            return self.other(value)
        if isinstance(value, str):
            check_text(value)
        elif isinstance(value, float):
            if not math.isfinite(value):
                raise UnsupportedValue(f"JSON has no {value}; use None or a string")
        elif abs(value) >= INT_BOUND:
            raise UnsupportedValue(f"the integer has more than {MAX_DIGITS} digits; use hex()")
        return value

    def mapping(self, value: dict[Any, Any], depth: int) -> Any:
        for key in value:
            if not isinstance(key, str):
                raise UnsupportedValue(f"the key {key!r:.60} is not a string")
            check_text(key)
        entries = self.entries(value, "[{!r:.60}]", depth)
        if TAG in entries:
            entries[TAG] = [entries[TAG]]
        return entries

    def entries(self, value: dict[str, Any], place: str, depth: int) -> dict[str, Any]:
        entries = {}
        for key, item in value.items():
            try:
                entries[key] = self.encode(item, depth + 1)
            except UnsupportedValue as error:
                raise error.within(place.format(key)) from None
        return entries

    def class_tag(self, kind: type) -> dict[str, Any]:
        try:
            return {TAG: name_of(kind)}
        except GraphError as error:
            raise UnsupportedValue(str(error)) from None

    def file(self, path: Path) -> Any:
        raise UnsupportedValue("only tasks take files")

    def other(self, value: Any) -> Any:
        advice = "use its .value" if isinstance(value, Enum) else "use JSON values, dataclasses or a Path"
        raise UnsupportedValue(f"it has the type {type(value).__qualname__}; {advice}")


def check_text(text: str) -> None:
    if not text.isascii():
        try:
            text.encode()
        except UnicodeEncodeError:
            raise UnsupportedValue(f"{text!r:.60} is not valid Unicode") from None


def decode(value: Any, find_class: Callable[[str], Any], find_file: Callable[[dict[str, Any]], Path]) -> Any:
    """Reverses `Encoder.encode`. Like `copy.copy`, it sets a dataclass's fields without calling `__init__`."""
    if type(value) is list:
        return [decode(item, find_class, find_file) for item in value]
    if type(value) is not dict:
        return value
    fields = {key: decode(item, find_class, find_file) for key, item in value.items()}
    tag = fields.get(TAG)
    if isinstance(tag, list) and len(tag) == 1:
        return fields | {TAG: tag[0]}
    if not isinstance(tag, str):
        return fields
    if tag == FILE:
        if any(fields[key] in ("", ".", "..") or "/" in fields[key] for key in ("id", "name")):
            raise GraphError(f"{fields!r:.200} does not name a file")
        return find_file(fields)
    kind = find_class(tag)
    if not isinstance(kind, type) or not dataclasses.is_dataclass(kind):
        raise GraphError(f"cannot find the dataclass {tag!r}; define or import it at the top level of a module")
    instance = object.__new__(kind)
    for name, hint in fields_of(kind).items():
        object.__setattr__(instance, name, restore(fields[name], hint))
    return instance

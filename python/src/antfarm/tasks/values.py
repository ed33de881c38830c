"""Converts values to JSON and back.

A dataclass is an object with its fields and `"@py": "module:Class"`, so pointers and conditions can read the fields.
A file is an object with `"@py": "file"`, and any other value one with `"@py": "pickle"`. A dict that has the key `@py`
keeps its value inside a list. A part of a result that is too large is in a file, and has `"@py": "json"` in its place.
"""

from __future__ import annotations

import copy
import dataclasses
import json
import math
from collections.abc import Callable
from enum import Enum
from functools import cached_property
from pathlib import Path
from typing import Any

from .errors import GraphError, UnsupportedValue, warn_caller
from .hints import fields_of, is_numpy_scalar, restore
from .names import bundled_classes, is_importable, name_in, name_of
from .runtime import attempt

TAG = "@py"
FILE, PICKLE, MAPPING, JSON = "file", "pickle", "mapping", "json"
# The file of a pickle or of large JSON: a file's object, or the name of an attachment.
STORED = "@file"
# A pickle of the attributes of a dataclass that are not fields, or of a mapping without its items.
STATE = "@state"
# The directories of an attempt that hold the files of its arguments and of its result.
INPUTS, OUTPUTS = "_in", "_out"
# How the id of a local file begins if it is a dataset, which the forager places in a directory of that name.
DATASET = ".dataset-"
# A graph document may nest 64 levels, including those of its sub-graphs.
MAX_DEPTH = 40
# Python refuses to convert longer integers to and from text.
MAX_DIGITS = 4300
INT_BOUND = 10**MAX_DIGITS
# A larger pickle is a file, where that is possible.
MAX_INLINE_BYTES = 4096
# Smaller JSON in a result is not stored on its own, so that conditions can compare it.
MIN_STORED_BYTES = 1024


class TooDeep(UnsupportedValue):
    """Only a pickle of the whole value can carry it."""


class Encoder:
    """Checks a value and converts it to plain JSON types. Subclasses add files, pickles and references."""

    # The ids of the objects that `whole` has turned into a plainer type, and the number of pickles so far.
    converted_ids: list[int]
    pickles = 0

    def whole(self, value: Any) -> Any:
        """Raises UnsupportedValue, with the place of the error inside `value`."""
        self.converted_ids = []
        try:
            return self.encode(value)
        except TooDeep as error:
            self.converted_ids = []
            return self.pickle(value, error.reason)

    def encode(self, value: Any, depth: int = 0) -> Any:
        kind = type(value)
        if value is None or (kind is int and abs(value) < INT_BOUND) or kind is bool:
            return value
        if kind in (str, int, float):
            return self.scalar(value)
        if depth >= MAX_DEPTH:
            raise TooDeep(f"it contains itself, or is nested more than {MAX_DEPTH} levels deep")
        if kind is list:
            return self.items(value, depth)
        if kind is dict:
            return self.mapping(value, depth)
        if isinstance(value, Path):
            return self.file(value)
        if isinstance(value, (str, int, float, list, tuple, range, dict)) or is_numpy_scalar(kind):
            return self.converted(value, depth)
        if dataclasses.is_dataclass(kind):
            return self.dataclass(value, depth)
        return self.other(value)

    def scalar(self, value: str | float) -> Any:
        if isinstance(value, str):
            if not is_text(value):
                return self.pickle(value, f"{value!r:.60} is not valid Unicode")
        elif isinstance(value, float):
            if not math.isfinite(value):
                return self.pickle(value, f"JSON has no {value}; use None or a string")
        elif abs(value) >= INT_BOUND:
            return self.pickle(value, f"the integer has more than {MAX_DIGITS} digits; use hex()")
        return value

    def converted(self, value: Any, depth: int) -> Any:
        """A tuple, a range, a numpy scalar or a subclass of a JSON type."""
        if isinstance(value, Enum):
            return self.other(value)
        if self.can_pickle() and has_attributes(value):
            return self.mapping_with_attributes(value, depth) if isinstance(value, dict) else self.other(value)
        pickles, conversions = self.pickles, len(self.converted_ids)
        if isinstance(value, (list, tuple, range)):
            plain = self.items(value, depth)
        elif isinstance(value, dict):
            plain = self.mapping(value, depth)
        elif is_numpy_scalar(type(value)):
            if value.dtype.kind not in "biuf" or value.itemsize > 8 or not math.isfinite(value):
                return self.other(value)
            plain = value.item()
        else:
            plain = self.scalar(value)
        # A tuple stays a list, so that its items can be selected.
        if self.pickles > pickles and isinstance(value, (list, dict)) and not is_pickle(plain):
            del self.converted_ids[conversions:]
            return self.other(value)
        if not is_pickle(plain):
            self.converted_ids.append(id(value))
        return plain

    def mapping_with_attributes(self, value: dict[Any, Any], depth: int) -> Any:
        """Its items stay readable, unless the class may keep its attributes in step with them."""
        own_classes = [kind for kind in type(value).__mro__ if kind.__module__ not in ("builtins", "collections")]
        has_hooks = any(name in vars(kind) for kind in own_classes for name in ("__copy__", "__setitem__", "clear"))
        is_plain = all(type(key) is str and is_text(key) and key[:1] not in "@$" and "{{" not in key for key in value)
        if has_hooks or not is_plain:
            return self.other(value)
        empty = copy.copy(value)
        empty.clear()
        state = self.state(empty, f"the attributes of a {type(value).__qualname__}")
        return ({TAG: MAPPING} | state if state else {}) | self.mapping(value, depth)

    def state(self, state: Any, description: str) -> dict[str, Any]:
        """The JSON is useful without such attributes, so one like an open connection only gives a warning."""
        try:
            return {STATE: self.pickle(state, "")}
        except UnsupportedValue as error:
            self.warn(f"{description} will be missing: {error.reason.rpartition('pickle says: ')[2]}")
            return {}

    def warn(self, message: str) -> None:
        warn_caller(message)

    def items(self, value: Any, depth: int) -> list[Any]:
        items: list[Any] = []
        try:
            for item in value:
                items.append(self.encode(item, depth + 1))
        except UnsupportedValue as error:
            raise error.within(f"[{len(items)}]") from None
        return items

    def mapping(self, value: dict[Any, Any], depth: int) -> Any:
        for key in value:
            if not isinstance(key, str) or not is_text(key) or (isinstance(key, Enum) and self.can_pickle()):
                return self.pickle(value, f"the key {key!r:.60} is not a string of valid Unicode")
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

    def dataclass(self, value: Any, depth: int) -> Any:
        if (tag := self.class_tag(type(value))) is None:
            name = type(value).__qualname__
            return self.pickle(value, f"a worker cannot import {name}; define it at the top level of a module")
        fields = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        kind, attributes = type(value), getattr(value, "__dict__", {})
        others = [name for name in attributes if name not in fields and self.can_pickle()]
        state = {
            name: attributes[name] for name in others if not isinstance(getattr(kind, name, None), cached_property)
        }
        extra = self.state(state, f"the attributes {', '.join(state)} of a {kind.__qualname__}") if state else {}
        return tag | self.entries(fields, ".{}", depth) | extra

    def class_tag(self, kind: type) -> dict[str, Any] | None:
        name = name_of(kind) if is_importable(kind) else self.can_pickle() and name_in(bundled_classes, kind)
        return {TAG: name} if name else None

    def file(self, path: Path) -> Any:
        raise UnsupportedValue("only tasks take files")

    def other(self, value: Any) -> Any:
        advice = "use its .value" if isinstance(value, Enum) else "use JSON values, dataclasses or a Path"
        return self.pickle(value, f"it has the type {type(value).__qualname__}; {advice}")

    def can_pickle(self) -> bool:
        return False

    def pickle(self, value: Any, why_not_json: str) -> Any:
        if not self.can_pickle():
            raise UnsupportedValue(why_not_json)
        from .pickles import Pickled

        self.pickles += 1
        return self.place_pickle(Pickled(value, self.classes()))

    def classes(self) -> dict[str, type] | None:
        """The classes of the bundle that is being built, if any."""
        return None

    def place_pickle(self, pickled: Any) -> dict[str, Any]:
        """Puts a `Pickled` into the JSON or into a file."""
        return dict(pickled.inline())


def is_text(text: str) -> bool:
    try:
        return text.isascii() or bool(text.encode())
    except UnicodeEncodeError:
        return False


def check_text(text: str) -> None:
    if not is_text(text):
        raise UnsupportedValue(f"{text!r:.60} is not valid Unicode")


def has_attributes(value: Any) -> bool:
    slots = (name for kind in type(value).__mro__ for name in getattr(kind, "__slots__", ()))
    return bool(getattr(value, "__dict__", None)) or any(hasattr(value, name) for name in slots if name[:2] != "__")


def is_pickle(value: Any) -> bool:
    return type(value) is dict and value.get(TAG) == PICKLE


def may_hold_pickle(value: Any) -> bool:
    return type(value) is dict and value.get(TAG) in (PICKLE, JSON)


def refuse_secrets(data: bytes | bytearray, kind: str) -> None:
    """The forager masks secrets only in the text of a result."""
    if any(secret in data for secret in attempt.secrets):
        raise UnsupportedValue(f"the {kind} contains a secret, which cannot be masked in a pickle or in the store")


def is_attachment(name: Any) -> bool:
    return type(name) is str and name.startswith(".attached-")


def refuse_pickles(value: Any) -> Any:
    """Checks a JSON value that comes from outside the graph's tasks, and returns it."""
    if may_hold_pickle(value):
        raise GraphError("a parameter, an approval or a tool's result has the form of a pickle, and is never loaded")
    for part in value.values() if type(value) is dict else value if type(value) is list else ():
        refuse_pickles(part)
    return value


def load_pickle(header: dict[str, Any], classes: dict[str, type] = bundled_classes) -> Any:
    from .pickles import load

    return load(header, classes)


def decode(
    value: Any,
    find_class: Callable[[str], Any],
    find_file: Callable[[dict[str, Any]], Path],
    load: Callable[[dict[str, Any]], Any] = load_pickle,
) -> Any:
    """Reverses `Encoder.encode`. Like `copy.copy`, it sets a dataclass's fields without calling `__init__`."""
    if type(value) is list:
        return [decode(item, find_class, find_file, load) for item in value]
    if type(value) is not dict:
        return value
    fields = {key: decode(item, find_class, find_file, load) for key, item in value.items()}
    tag = value.get(TAG)
    if isinstance(tag, list) and len(tag) == 1:
        return fields | {TAG: fields[TAG][0]}
    if not isinstance(tag, str):
        return fields
    if tag in (PICKLE, JSON) and is_attachment(value.get(STORED)):
        fields[STORED] = find_file({"id": value[STORED]})
    if tag == PICKLE:
        return load(fields)
    if tag == JSON:
        return decode_stored(value[STORED], fields[STORED], find_class, find_file, load)
    if tag == MAPPING and may_hold_pickle(value.get(STATE)):
        mapping = {} if fields[STATE] is None else fields[STATE]
        for key in [key for key in fields if key not in (TAG, STATE)]:
            mapping[key] = fields[key]
        return mapping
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
    if may_hold_pickle(value.get(STATE)):
        vars(instance).update(fields[STATE] or {})
    return instance


def decode_stored(
    name: Any,
    path: Path,
    find_class: Callable[[str], Any],
    find_file: Callable[[dict[str, Any]], Path],
    load: Callable[[dict[str, Any]], Any],
) -> Any:
    """Decodes a file of JSON. If that names attachments, it is in a directory with them."""
    if not path.is_dir():
        return decode(json.loads(path.read_bytes()), find_class, find_file, load)

    def find_inside(file: dict[str, Any]) -> Path:
        return find_file(file | {"id": f"{name}/{file['id']}"})

    return decode(json.loads((path / JSON).read_bytes()), find_class, find_inside, load)

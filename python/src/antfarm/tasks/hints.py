"""Reads type annotations, which show where a value has files, tuples or dataclasses."""

from __future__ import annotations

import dataclasses
import inspect
import sys
from collections import abc
from functools import lru_cache
from pathlib import Path, PurePath
from types import NoneType, SimpleNamespace, UnionType
from typing import Any, Union, get_args, get_origin, get_type_hints, is_typeddict

SEQUENCES = (list, abc.Sequence, abc.Iterable, abc.Collection)
MAPPINGS = (dict, abc.Mapping)


@lru_cache(maxsize=1024)
def hints_of(definition: Any) -> dict[str, Any]:
    """The annotations of a function or class. One that cannot be evaluated, as under TYPE_CHECKING, is Any."""
    hints: dict[str, Any] = {}
    for owner in reversed(definition.__mro__) if isinstance(definition, type) else [inspect.unwrap(definition)]:
        names = {"Path": Path} | getattr(sys.modules.get(owner.__module__), "__dict__", {})
        for name, hint in inspect.get_annotations(owner).items():
            try:
                hints |= get_type_hints(SimpleNamespace(__annotations__={name: hint}), names)
            except (NameError, AttributeError, TypeError, SyntaxError):
                hints[name] = Any
    return hints


def fields_of(hint: Any) -> dict[str, Any]:
    """The annotations of a dataclass, named tuple or typed dict; empty for other types."""
    kind = get_origin(hint) or hint
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return {field.name: hints_of(kind).get(field.name, Any) for field in dataclasses.fields(kind)}
    if is_tuple(kind):
        return {name: hints_of(kind).get(name, Any) for name in getattr(kind, "_fields", ())}
    return hints_of(kind) if is_typeddict(kind) else {}


def is_tuple(hint: Any) -> bool:
    kind = get_origin(hint) or hint
    return isinstance(kind, type) and issubclass(kind, tuple)


def is_path(hint: Any) -> bool:
    return get_origin(hint) is None and isinstance(hint, type) and issubclass(hint, PurePath)


def is_restored(hint: Any) -> bool:
    """Whether `restore` converts values of this type."""
    return is_tuple(hint) or dataclasses.is_dataclass(hint)


def contains(hint: Any, test: abc.Callable[[Any], bool], outer: tuple[Any, ...] = ()) -> bool:
    """Whether the type, or one inside it, passes the test."""
    if hint in outer:
        return False
    outer, hint = (*outer, hint), required(hint)
    return test(hint) or any(contains(inner, test, outer) for inner in (*get_args(hint), *fields_of(hint).values()))


def required(hint: Any) -> Any:
    """Resolves an alias, and turns `X | None` into `X`."""
    hint = getattr(hint, "__value__", hint)
    if get_origin(hint) not in (Union, UnionType):
        return hint
    choices = [choice for choice in get_args(hint) if choice is not NoneType]
    return choices[0] if len(choices) == 1 else hint


def tuple_items(hint: Any) -> list[Any]:
    """The types in a tuple of fixed length; empty for other types."""
    items = list(fields_of(hint).values() or get_args(hint)) if is_tuple(hint) else []
    return [] if ... in items else items


def part(hint: Any, key: str | int) -> Any:
    """The type of a field or an item, or Any."""
    hint = required(hint)
    origin, arguments = get_origin(hint), get_args(hint)
    if isinstance(key, str):
        return arguments[-1] if origin in MAPPINGS and arguments else fields_of(hint).get(key, Any)
    if items := tuple_items(hint):
        return items[key] if key < len(items) else Any
    return arguments[0] if origin in (*SEQUENCES, tuple) and arguments else Any


def restore(value: Any, hint: Any) -> Any:
    """Turns lists into tuples, and dicts into dataclasses, where the annotation has these."""
    if type(value) is list:
        hint = required(hint)
        if contains(hint, is_restored):
            value = [restore(item, part(hint, index)) for index, item in enumerate(value)]
        return getattr(hint, "_make", tuple)(value) if is_tuple(hint) else value
    if type(value) is dict:
        hint = required(hint)
        value = {key: restore(item, part(hint, key)) for key, item in value.items()}
        return hint(**value) if isinstance(hint, type) and dataclasses.is_dataclass(hint) else value
    return value

"""Reads type annotations, which show where a value has files, and what JSON would convert."""

from __future__ import annotations

import ast
import dataclasses
import inspect
import sys
from collections import abc, defaultdict
from contextlib import suppress
from enum import Enum
from functools import lru_cache
from pathlib import Path, PurePath
from types import NoneType, SimpleNamespace, UnionType
from typing import Annotated, Any, ForwardRef, Union, get_args, get_origin, get_type_hints

SEQUENCES = (list, abc.Sequence, abc.Iterable, abc.Collection)
MAPPINGS = (dict, abc.Mapping)
JSON_TYPES = (list, dict, str, bool, int, float)
# How a call takes a result, which decides whether a conversion of that result deserves a warning.
AS_IT_IS, ANNOTATED, IN_PARTS = "as it is", "annotated", "in parts"


@lru_cache(maxsize=1024)
def hints_of(definition: Any) -> dict[str, Any]:
    """The annotations of a function or class. A part that cannot be evaluated, as under TYPE_CHECKING, is Any."""
    hints: dict[str, Any] = {}
    for owner in reversed(definition.__mro__) if isinstance(definition, type) else [inspect.unwrap(definition)]:
        known = {"Path": Path} | getattr(sys.modules.get(getattr(owner, "__module__", "")), "__dict__", {})
        hints |= {name: evaluate(hint, known) for name, hint in inspect.get_annotations(owner).items()}
    return hints


def signature_of(function: abc.Callable[..., Any]) -> inspect.Signature:
    """A built-in such as `max` has no signature, and checks its arguments only when it is called."""
    try:
        return inspect.signature(function)
    except ValueError:
        return inspect.signature(lambda *args, **kwargs: None)


def evaluate(hint: Any, known: dict[str, Any]) -> Any:
    """With an unknown `Local`, `tuple[Local, int]` gives `tuple[Any, int]`."""
    if hint in (..., "..."):
        return ...
    with suppress(NameError, AttributeError, TypeError, SyntaxError):
        return get_type_hints(SimpleNamespace(__annotations__={"hint": hint}), known)["hint"]
    with suppress(TypeError, SyntaxError):
        origin, arguments = split(hint, known)
        parts = tuple(evaluate(argument, known) for argument in arguments)
        if origin is not Any and parts:
            return parts[0] if origin is Annotated else origin[parts if len(parts) > 1 else parts[0]]
    return Any


def split(hint: Any, known: dict[str, Any]) -> tuple[Any, abc.Sequence[Any]]:
    """The generic type and the unevaluated arguments of an annotation, which may be text."""
    text = hint.__forward_arg__ if isinstance(hint, ForwardRef) else hint
    if not isinstance(text, str):
        return Union if isinstance(hint, UnionType) else get_origin(hint), get_args(hint)
    match ast.parse(text, mode="eval").body:
        case ast.Constant(value=str(quoted)):
            return split(quoted, known)
        case ast.BinOp(left, ast.BitOr(), right):
            return Union, [ast.unparse(left), ast.unparse(right)]
        case ast.Subscript(generic, inside):
            # `get_type_hints` refuses a bare `Optional`.
            with suppress(NameError, AttributeError):
                origin = eval(ast.unparse(generic), known)
                return origin, [ast.unparse(one) for one in getattr(inside, "elts", [inside])]
    return Any, ()


def fields_of(hint: Any) -> dict[str, Any]:
    """The annotations of a dataclass, named tuple or typed dict; empty for other types."""
    kind = get_origin(hint) or hint
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return {field.name: hints_of(kind).get(field.name, Any) for field in dataclasses.fields(kind)}
    if is_tuple(kind):
        return {name: hints_of(kind).get(name, Any) for name in getattr(kind, "_fields", ())}
    return hints_of(kind) if is_typeddict(kind) else {}


def is_typeddict(kind: Any) -> bool:
    """Also knows those of typing_extensions."""
    return isinstance(kind, type) and hasattr(kind, "__required_keys__")


def is_tuple(hint: Any) -> bool:
    kind = get_origin(hint) or hint
    return isinstance(kind, type) and issubclass(kind, tuple)


def is_path(hint: Any) -> bool:
    return get_origin(hint) is None and isinstance(hint, type) and issubclass(hint, PurePath)


def class_of(hint: Any) -> type | None:
    kind = get_origin(hint) or hint
    return kind if isinstance(kind, type) and kind not in (Any, object, UnionType) else None


def is_numpy_scalar(kind: type) -> bool:
    numpy = sys.modules.get("numpy")
    return numpy is not None and issubclass(kind, (numpy.bool_, numpy.integer, numpy.floating))


def is_converted(hint: Any) -> bool:
    """Whether JSON carries values of this type as a plainer one."""
    kind = class_of(hint)
    if kind is None or kind in JSON_TYPES or issubclass(kind, Enum) or is_typeddict(kind):
        return False
    return issubclass(kind, (*JSON_TYPES, tuple, range)) or is_numpy_scalar(kind)


def is_restored(hint: Any) -> bool:
    """Whether `restore` converts values of this type."""
    return is_converted(hint) or dataclasses.is_dataclass(hint)


def is_pickled(hint: Any) -> bool:
    """Whether all values of this type travel as pickles."""
    kind = class_of(hint)
    if kind is None or kind is NoneType or is_path(kind) or getattr(kind, "_is_protocol", False):
        return False
    is_json = kind in JSON_TYPES or is_restored(kind) or is_typeddict(kind)
    return not is_json and not inspect.isabstract(kind) and kind.__module__ != "numbers"


def has_files(hint: Any) -> bool:
    """Whether a task with this result declares outputs. Other files and large values travel as attachments."""
    return contains(hint, is_path)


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
        is_mapping = isinstance(origin, type) and issubclass(origin, MAPPINGS) and len(arguments) == 2
        return arguments[-1] if is_mapping else fields_of(hint).get(key, Any)
    if items := tuple_items(hint):
        return items[key] if key < len(items) else Any
    return arguments[0] if origin in (*SEQUENCES, tuple) and arguments else Any


def restore(value: Any, hint: Any) -> Any:
    """Undoes the conversions of JSON, and turns dicts into dataclasses, where the annotation has such types."""
    if type(value) not in JSON_TYPES or hint in JSON_TYPES or not contains(hint, is_restored):
        return value
    hint = required(hint)
    if type(value) is list:
        value = [restore(item, part(hint, index)) for index, item in enumerate(value)]
    elif type(value) is dict:
        value = {key: restore(item, part(hint, key)) for key, item in value.items()}
        if isinstance(hint, type) and dataclasses.is_dataclass(hint):
            return hint(**value)
    return convert(value, class_of(hint)) if is_converted(hint) else value


def convert(value: Any, kind: Any) -> Any:
    """Like `copy.copy`, it calls no `__init__` of a subclass. A value that does not fit the type stays as it is."""
    if type(value) is list and issubclass(kind, tuple):
        return getattr(kind, "_make", tuple)(value)
    with suppress(TypeError, ValueError, OverflowError):
        if kind is range and type(value) is list:
            step = value[1] - value[0] if len(value) > 1 else 1
            numbers = range(value[0], value[-1] + step, step) if value else range(0)
            return numbers if len(numbers) == len(value) and list(numbers) == value else value
        if is_numpy_scalar(kind):
            scalar = kind(value)
            return scalar if type(scalar.item()) is type(value) and scalar.item() == value else value
        if not issubclass(kind, type(value)) or issubclass(kind, defaultdict):
            return value
        if type(value) not in (list, dict):
            return type(value).__new__(kind, value)
        instance = kind.__new__(kind)
        if type(value) is list:
            instance.extend(value)
        else:
            for key, item in value.items():
                instance[key] = item
        return instance
    return value


def unannotated_conversion(value: Any, hint: Any, converted_ids: set[int]) -> type | None:
    """The first type in a value that was converted, although no annotation says what should arrive."""
    kind, hint = type(value), required(hint)
    is_unknown = hint in (Any, object) or (issubclass(kind, defaultdict) and is_converted(hint))
    if is_unknown and id(value) in converted_ids and not (is_numpy_scalar(kind) and issubclass(kind, float)):
        return kind
    parts: abc.Iterable[tuple[Any, Any]] = ()
    if isinstance(value, (list, tuple, dict)):
        parts = value.items() if isinstance(value, dict) else enumerate(value)
    elif dataclasses.is_dataclass(kind):
        hint, parts = kind, ((name, getattr(value, name)) for name in fields_of(kind))
    found = (
        unannotated_conversion(item, part(hint, key), converted_ids)
        for key, item in parts
        if isinstance(key, (str, int))
    )
    return next(filter(None, found), None)


def describe_conversion(kind: type) -> str:
    plain = next((one.__name__ for one in JSON_TYPES if issubclass(kind, one)), None)
    plain = plain or ("Python number" if is_numpy_scalar(kind) else "list")
    advice = "convert it to a dict" if issubclass(kind, defaultdict) else "annotate it with the type that should arrive"
    return f"has a {kind.__name__}, which arrives as a plain {plain}; {advice}"

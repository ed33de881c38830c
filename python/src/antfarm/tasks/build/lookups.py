"""Finds the set or dict for which a frame hashes a key. Python does not pass it to `__hash__`, so this reads the source."""

from __future__ import annotations

import ast
import builtins
import inspect
import linecache
from collections import ChainMap
from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import islice
from types import CodeType, FrameType

CONSTRUCTORS = (set, frozenset, dict)


def searched_keys(frame: FrameType) -> Iterable[object] | None:
    """The keys of the collection that the frame's current expression searches or fills, or None if they are unknown."""
    match current_expression(frame.f_code, frame.f_lasti):
        case ast.Compare(ops=[ast.In() | ast.NotIn()], comparators=[ast.Set(elts=keys)]):
            return [value_of(key, frame) for key in keys]
        case ast.Compare(ops=[ast.In() | ast.NotIn()], comparators=[place]) | ast.Subscript(value=place):
            found = value_of(place, frame)
        case ast.Call(func=ast.Attribute(value=place) | (ast.Name() as place)):
            found = value_of(place, frame)
        case _:
            return None
    if any(found is constructor for constructor in CONSTRUCTORS):
        return ()
    return found if isinstance(found, CONSTRUCTORS) else None


@lru_cache(maxsize=256)
def current_expression(code: CodeType, offset: int) -> ast.expr | None:
    """Python 3.10 records no columns, and code from `exec` has no source."""
    positions: Iterable[Sequence[int | None]] = getattr(code, "co_positions", tuple)()
    first, last, start, end = next(islice(positions, offset // 2, None), [None] * 4)
    if first is None or last is None or start is None or end is None:
        return None
    lines = [linecache.getline(code.co_filename, number).encode() for number in range(first, last + 1)]
    source = b"".join([*lines[:-1], lines[-1][:end]])[start:]
    try:
        return ast.parse(b"(" + source + b")", mode="eval").body
    except (SyntaxError, ValueError):
        return None


def value_of(expression: ast.expr, frame: FrameType) -> object:
    """The value of a name, or of its attributes, without running any code. Other expressions give None."""
    if isinstance(expression, ast.Attribute):
        return inspect.getattr_static(value_of(expression.value, frame), expression.attr, None)
    if isinstance(expression, ast.Name):
        return ChainMap(frame.f_locals, frame.f_globals, vars(builtins)).get(expression.id)
    return None

"""Warns when calls share a value that one of them changes. Direct calls see the change, but each task gets a copy."""

from __future__ import annotations

import ast
import inspect
import sys
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from types import CodeType
from typing import Any

from ..errors import warn_caller
from ..runtime import attempt
from .handles import Handle

# A call of one of these counts only as a statement of its own, because `DataFrame.add` and others return a new value.
MUTATORS = ("add", "append", "clear", "discard", "extend", "insert", "remove", "reverse", "sort", "update")
MUTATORS_WITH_RESULT = ("pop", "popitem", "popleft", "setdefault")
GENERATORS = (("random", "Random"), ("numpy.random", "Generator"), ("numpy.random", "RandomState"))
IMMUTABLE = (type(None), str, bytes, int, float, Path)


class Sharing:
    """Follows the arguments of a graph's calls, in the order of those calls."""

    def __init__(self) -> None:
        self.warned: set[str] = set()
        # The warning for a further use of each changed value, and the value, so that no other takes its id.
        self.changed: dict[tuple[object, ...], tuple[str, Any]] = {}

    def note_use(self, value: Any) -> None:
        key = key_of(value)
        for length in range(1, len(key) + 1):  # A part of a result changes with the whole.
            if found := self.changed.get(key[:length]):
                self.warn(found[0])

    def note_argument(self, title: str, function: Any, parameter: str, value: Any, *, is_repeated: bool) -> None:
        """`function` is None unless it is a task's. With `is_repeated`, all items of a map get this value."""
        if isinstance(value, IMMUTABLE) or attempt.in_worker:
            return
        if is_generator(value):
            message = (
                f"{title}(): argument {parameter} is a random generator that several calls share. Each gets a copy, "
                "and draws the same numbers; give each call its own seed or generator"
            )
        elif parameter in changed_parameters(getattr(inspect.unwrap(function), "__code__", None)):
            message = (
                f"{title}() changes its argument {parameter} in place, but gets a copy, so other calls that take the "
                "same value do not see the change; return the changed value, or copy it in the task"
            )
        else:
            return
        if is_repeated:
            self.warn(message)
        elif function is not None:
            self.changed.setdefault(key_of(value), (message, value))

    def warn(self, message: str) -> None:
        if message not in self.warned:
            self.warned.add(message)
            warn_caller(message)


def key_of(value: Any) -> tuple[object, ...]:
    if isinstance(value, Handle) and (source := value._source).kind != "$item":
        return (source.scope, source.kind, source.name), *source.path
    return (id(value),)


def is_generator(value: Any) -> bool:
    return any(isinstance(value, getattr(sys.modules.get(module), name, ())) for module, name in GENERATORS)


@lru_cache(maxsize=1024)
def changed_parameters(code: CodeType | None) -> frozenset[str]:
    """The parameters that a function's source visibly changes, before it binds their names to something else."""
    if code is None or code.co_name == "<lambda>":
        return frozenset()
    import textwrap

    try:
        function = ast.parse(textwrap.dedent(inspect.getsource(code))).body[0]
    except (OSError, SyntaxError, IndexError):
        return frozenset()
    nodes = [node for statement in getattr(function, "body", ()) for node in ast.walk(statement)]
    rebound = [binding for node in nodes for binding in bound_by(node)]
    changed = {
        root.id
        for root in (root_of(target) for node in nodes for target in changed_by(node))
        if isinstance(root, ast.Name) and not any(name == root.id and line <= root.lineno for name, line in rebound)
    }
    return frozenset(changed.intersection(code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]))


def bound_by(node: ast.AST) -> Iterator[tuple[str, int]]:
    """A name with its line."""
    if isinstance(node, ast.arg):
        yield node.arg, node.lineno
    elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
        yield node.id, node.lineno


def changed_by(node: ast.AST) -> Iterator[ast.AST]:
    match node:
        case ast.Attribute(ctx=ast.Store() | ast.Del()) | ast.Subscript(ctx=ast.Store() | ast.Del()):
            yield node.value
        case ast.Expr(ast.Call(ast.Attribute(owner, method))) if method in MUTATORS:
            yield owner
        case ast.Call(ast.Attribute(owner, method), keywords=keywords):
            if method in MUTATORS_WITH_RESULT or "inplace=True" in map(ast.unparse, keywords):
                yield owner


def root_of(node: ast.AST) -> ast.AST:
    """The `a` in `a.b[c]`."""
    while isinstance(node, (ast.Attribute, ast.Subscript)):
        node = node.value
    return node

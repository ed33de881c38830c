"""The graph or sub-graph to which calls add their nodes."""

from __future__ import annotations

import json
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, NamedTuple

from .. import hints
from ..errors import GraphError
from ..marks import Marks
from ..values import MIN_STORED_BYTES, STORED, Encoder
from .contents import Contents
from .handles import Condition, Handle, Source

if TYPE_CHECKING:
    from .node import Node

active: ContextVar[Scope | None] = ContextVar("antfarm_scope", default=None)
# The graphs whose `with` blocks run in any thread.
open_graphs: list[str] = []

# Reading this key of a pickle fails the node with a message that quotes it.
UNREADABLE = "a condition cannot read a pickled or large value"


class Call(NamedTuple):
    """What the bundle says about a task's node: the marks of `[args, kwargs]`, and its function if that is pickled."""

    marks: Marks
    function: dict[str, Any] | None


class Scope:
    """Nodes by name. A sub-graph has an `owner`: its node in the enclosing scope."""

    def __init__(self, contents: Contents, owner: Node | None = None) -> None:
        self.contents, self.owner = contents, owner
        self.nodes: dict[str, dict[str, Any]] = {}
        self.uses_of_name: dict[str, int] = {}
        self.captured: dict[str, str] = {}
        # By node name. Those of sub-graphs have their parents' names in front, without indexes.
        self.calls: dict[str, Call] = {}

    def add(self, base: str, fields: dict[str, Any]) -> str:
        """Adds a node as `base`, `base-2` and so on, and returns that name."""
        while True:
            number = self.uses_of_name[base] = self.uses_of_name.get(base, 0) + 1
            name = base if number == 1 else f"{base}-{number}"
            if name not in self.nodes and not self.may_import(name):
                self.nodes[name] = fields
                return name

    def may_import(self, name: str) -> bool:
        """Whether `inputs` could mean an outer node by this name."""
        if self.owner is None:
            return False
        outer = self.owner.scope
        return not {"outputs", "graph"}.isdisjoint(outer.nodes.get(name, ())) or outer.may_import(name)

    def outer_node(self, source: Source) -> Node:
        """The node through which a value from outside this scope comes in."""
        if self.owner is None:
            raise GraphError(f"{Handle(source)!r} belongs to another graph, or to a sub-graph that did not return it")
        return self.owner

    def localize(self, source: Source) -> Source:
        """Turns a value of an enclosing scope into a parameter of this one."""
        if source.scope is self:
            return source
        owner = self.outer_node(source)
        reference = owner.scope.reference(source)
        name = self.captured.setdefault(repr(reference), f"arg{len(self.captured) + 1}")
        owner.fields.setdefault("args", {})[name] = reference
        return Source(self, "$param", name)

    def reference(self, source: Source) -> dict[str, str]:
        source = self.localize(source)
        if not source.keys:
            return {source.kind: source.target}
        if source.kind == "$param":
            raise GraphError(f"{Handle(source)!r} is part of a parameter; pass the whole parameter to a task")
        pointer = "".join("/" + str(key).replace("~", "~0").replace("/", "~1") for key in source.keys)
        return {source.kind: f"{source.target}#{pointer}" if source.kind == "$ref" else pointer}

    def expression(self, value: Any, *, may_be_large: bool = False) -> str:
        """Writes a condition, or one of its operands, in CEL. A stored value is true, and equals no short literal."""
        if isinstance(value, Condition):
            may_be_large = len(value.operands) > 1 and not any(map(is_short_literal, value.operands))
            return value.template.format(*(self.expression(one, may_be_large=may_be_large) for one in value.operands))
        if not isinstance(value, Handle):
            return literal(self.contents.value(value, "a value in if_", Encoder()))
        hint = hints.required(value._source.hint)
        if hints.is_pickled(hint):
            raise GraphError(f"{value!r} travels as a pickle, so a condition cannot read it; return a bool from a task")
        source = self.localize(value._source)
        if source.kind == "$failures":
            raise GraphError('a condition cannot read failures(); use when="failure"')
        variable = {"$ref": "results", "$param": "params", "$item": "item"}[source.kind]
        keys = (source.name, *source.path) if source.name else source.path
        text = variable + "".join(f"[{self.expression(key)}]" for key in keys)
        if value._source.foreign or (hints.class_of(hint) and not (may_be_large and hint not in (bool, int, float))):
            return text
        # Otherwise an empty set would be true, and a Decimal unequal to every number.
        return (
            f'(type({text}) == map && ("@python" in {text} || "{STORED}" in {text}) ? {text}["{UNREADABLE}"] : {text})'
        )


def is_short_literal(value: Any) -> bool:
    return not isinstance(value, Handle) and len(repr(value)) < MIN_STORED_BYTES // 4


def literal(value: Any) -> str:
    """Writes a JSON value in CEL."""
    if isinstance(value, list):
        return f"[{', '.join(map(literal, value))}]"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{literal(key)}: {literal(item)}" for key, item in value.items()) + "}"
    if isinstance(value, int) and not -(2**63) <= value < 2**63:
        if not 0 < value < 2**64:
            raise GraphError("a condition cannot compare an integer of more than 64 bits; use a float or a string")
        return f"{value}u"
    # Two braces in a string could be taken for a parameter.
    return json.dumps(value, ensure_ascii=False).replace("{{", r"\u007b\u007b")

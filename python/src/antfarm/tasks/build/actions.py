"""The parts of a graph that are not Python functions."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..errors import GraphError
from ..marks import FOREIGN
from ..values import Encoder
from .handles import Handle, Source
from .node import Node
from .options import FlowOptions, ToolOptions, read
from .scope import Scope, active

if TYPE_CHECKING:
    from typing_extensions import Unpack


def approval(prompt: str, *, tokens: Sequence[str] = (), **options: Unpack[FlowOptions]) -> Any:
    """Adds a node that waits for a person or a webhook, and returns the handle of the answer."""
    node = Node(active_scope("approval"))
    node.fields["approval"] = {"prompt": prompt if isinstance(prompt, str) else node.value(prompt, "prompt")}
    if tokens:
        node.fields["approval"]["tokens"] = node.value(tokens, "tokens")
    return node.finish("approval", read(options, FlowOptions))


def tool(name: str, args: object = None, /, **options: Unpack[ToolOptions]) -> Any:
    """Adds a node that calls a declared tool, and returns the handle of its result."""
    node = ToolNode(active_scope("tool"))
    node.fields.update(tool=name, args={} if args is None else node.value(args, f"tool {name}: args"))
    return node.finish(name, read(options, ToolOptions))


def failures() -> Any:
    """The first failures, as dicts with `node`, `state` and `error`, for a call with `when="failure"` or `"always"`."""
    return Handle(Source(active_scope("failures"), "$failures", foreign=FOREIGN))


class ToolNode(Node):
    """A tool gets plain JSON."""

    def class_tag(self, kind: type) -> dict[str, Any] | None:
        return {}

    def file(self, path: Path) -> Any:
        return Encoder.file(self, path)


def active_scope(function: str) -> Scope:
    scope = active.get()
    if scope is None:
        raise GraphError(f"{function}() works only inside `with Graph(...)`")
    return scope

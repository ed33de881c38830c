"""Tasks and sub-graphs: functions whose calls become nodes.

For type checkers, a call returns the function's own result type, although inside a graph it returns a handle.
One signature therefore checks both direct calls and the connections between nodes.
"""

from __future__ import annotations

import functools
import inspect
import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, TypeVar, cast

from .. import hints, names
from ..errors import GraphError
from ..values import OUTPUTS
from .handles import Handle
from .node import Node, handles_in, item_of, single_files, walk
from .options import FlowOptions, Policies, SubGraphOptions, TaskOptions, read
from .scope import Scope, active

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

P = ParamSpec("P")
Rest = ParamSpec("Rest")
R = TypeVar("R")
T = TypeVar("T")

BUNDLE_DIRECTORY = "_py"
COMMAND = f"exec python3 {BUNDLE_DIRECTORY}/_start.py"
# A node may have 4,096 inputs, so one can still take the files of two such maps.
MAX_SEPARATE_NODES = 2000
MAX_NAME_LENGTH = 64


class Step(ABC, Generic[P, R]):
    """A function that adds a node when it is called inside `with Graph(...)`, and otherwise runs."""

    def __init__(self, function: Callable[P, Any], options: dict[str, Any]) -> None:
        if not callable(function):
            raise TypeError(f"expected a function, not {function!r}; options need their names")
        functools.update_wrapper(self, function, updated=())
        self.function, self._options = function, options
        self._title: str = getattr(function, "__name__", "task")
        self._name = re.sub(r"[^A-Za-z0-9_]", "_", self._title).strip("_")[:MAX_NAME_LENGTH] or "task"
        self._places: dict[tuple[object, ...], list[str]] = {}

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        scope = active.get()
        if scope is not None:
            return cast(R, self._add(Node(scope), args, kwargs))
        if any(isinstance(value, Handle) for value in (*args, *kwargs.values())):
            raise GraphError(f"{self._title}() got a handle outside `with Graph(...)`; move the call into that block")
        return cast(R, self.function(*args, **kwargs))

    def map(
        self: Step[Concatenate[T, Rest], R], items: Iterable[T], /, *args: Rest.args, **kwargs: Rest.kwargs
    ) -> list[R]:
        """Calls the function with each item as its first argument. The results have the order of the items."""
        scope = active.get()
        if scope is None:
            return [self(item, *args, **kwargs) for item in items]
        return cast("list[R]", self._map(scope, items if isinstance(items, Handle) else list(items), args, kwargs))

    def _map(self, scope: Scope, items: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if isinstance(items, list) and next(handles_in(items), None) is not None:
            # A literal `for_each` cannot contain references.
            if "if_" not in self._options:
                return [self._add(Node(scope), (item, *args), kwargs) for item in items]
            items = collected(items)
        node = Node(scope)
        item = node.repeat(items, f"{self._title}.map(): argument {self._parameters(len(args) + 1, kwargs)[0]}: items")
        return self._add(node, (item, *args), kwargs)

    def _parameters(self, count: int, kwargs: Mapping[str, Any]) -> list[str]:
        """Checks a call against the signature, and returns the name of each positional argument."""
        shape = (count, *kwargs)
        if shape not in self._places:
            try:
                bound = inspect.signature(self.function).bind(*range(count), **dict.fromkeys(kwargs))
            except TypeError as error:
                raise TypeError(f"{self._title}(): {error}") from None
            places = self._places[shape] = []
            for name, value in bound.arguments.items():
                places += [f"{name}[{index}]" for index in range(len(value))] if isinstance(value, tuple) else [name]
        return self._places[shape]

    def _with(self, options: dict[str, Any]) -> Self:
        other = object.__new__(type(self))
        other.__dict__ |= self.__dict__ | {"_options": options}
        return other

    def __reduce__(self) -> str:
        """Lets a task pass another one to `multiprocessing` by name, like a plain function."""
        return self.function.__qualname__

    @abstractmethod
    def _add(self, node: Node, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """Completes the node of a call, and returns its handle."""


class Task(Step[P, R]):
    """A function that runs in a worker. `function` is the undecorated one."""

    def options(self, **options: Unpack[TaskOptions]) -> Task[P, R]:
        """Returns this task with further or changed options."""
        return self._with(self._options | read(options, TaskOptions))

    def _add(self, node: Node, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        target, hint, has_files = describe(self.function)
        has_files = self._options.get("returns_files", has_files)
        node.scope.contents.task_modules[self.function.__module__] = None
        call: list[Any] = [target + "+" if has_files else target]
        node.fields.update(run=COMMAND, persistent=True, args=call)
        place, parameters = f"{self._title}(): argument ", self._parameters(len(args), kwargs)
        call.append([node.value(value, place + name) for name, value in zip(parameters, args, strict=False)])
        if kwargs and all(name.isidentifier() for name in kwargs):
            call.append({name: node.value(value, place + name) for name, value in kwargs.items()})
        elif kwargs:
            call.append(node.value(kwargs, place + "**"))
        if has_files:
            node.fields["outputs"] = [OUTPUTS]
        return node.finish(self._name, self._options, hint, has_files)

    def _map(self, scope: Scope, items: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """All instances of a node have the same inputs, so items with files get nodes of their own if possible."""
        if isinstance(items, Handle) and items._source.producer:
            if 0 < (items._source.instances or 0) <= MAX_SEPARATE_NODES and "if_" not in self._options:
                items = list(items)
            elif single_files(item_of(items._source, scope)):
                outer = {name: value for name, value in self._options.items() if name in FlowOptions.__annotations__}
                inner = {name: value for name, value in self._options.items() if name not in outer}
                each: SubGraph[P, R] = SubGraph(self._with(inner), outer)
                return each._map(scope, items, args, kwargs)
        return super()._map(scope, items, args, kwargs)


class SubGraph(Step[P, R]):
    """A function that calls tasks. It runs while the graph is built, and its calls form a sub-graph."""

    def options(self, **options: Unpack[SubGraphOptions]) -> SubGraph[P, R]:
        """Returns this sub-graph with further or changed options."""
        return self._with(self._options | read(options, SubGraphOptions))

    def _add(self, node: Node, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        scope = Scope(node.scope.contents, node)
        token = active.set(scope)
        try:
            result = cast(Any, self.function)(*args, **kwargs)
            hint = (
                result._source.hint if isinstance(result, Handle) else hints.hints_of(self.function).get("return", Any)
            )
            producers = [handle._source.producer for handle in handles_in(result) if handle._source.producer]
            # A sub-graph has the outputs of only one plain node of its own.
            if producers and not (
                isinstance(result, Handle) and producers == [(scope, result._source.name, False, None)]
            ):
                result = collected(result)
        finally:
            active.reset(token)
        if not scope.nodes:
            raise GraphError(f"the sub-graph {self._title}() calls no task")
        options, inside = dict(self._options), Node(scope)
        graph = {name: inside.value(options.pop(name), name) for name in Policies.__annotations__ if name in options}
        node.fields["graph"] = graph | {
            "result": inside.value(result, f"{self._title}(): result"),
            "nodes": scope.nodes,
        }
        for handle in handles_in((args, kwargs)):
            if handle._source.kind == "$ref":
                node.wait_for(handle._source)
        return node.finish(self._name, options, hint, bool(producers))


@functools.lru_cache(maxsize=1024)
def describe(function: Callable[..., Any]) -> tuple[str, Any, bool]:
    """A function's name for workers, the type of its result, and whether that has files."""
    name = names.name_of(function)
    found = names.find(f"{function.__module__}:{function.__qualname__}")
    if inspect.unwrap(found, stop=lambda one: one is function) is not function:
        raise GraphError(f"a worker would find another function as {name}; give each task its own top-level name")
    hint = hints.hints_of(function).get("return", Any)
    return name, hint, hints.contains(hint, hints.is_path)


def is_declared_idempotent(function: object) -> bool:
    """Whether its decorator sets that effect class. A call's options and a graph's defaults can set it too."""
    return isinstance(function, Task) and function._options.get("effects") == "idempotent"


def collect(value: Any) -> Any:
    """The task that makes one result of several."""
    return value


def collected(value: Any) -> Any:
    has_files = any(isinstance(one, Path) or (isinstance(one, Handle) and one._source.producer) for one in walk(value))
    task: Task[[Any], Any] = Task(collect, {"effects": "pure", "returns_files": has_files})
    return task(value)

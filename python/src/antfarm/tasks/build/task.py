"""Tasks and sub-graphs: functions whose calls become nodes.

For type checkers, a call returns the function's own result type, although inside a graph it returns a handle.
One signature therefore checks both direct calls and the connections between nodes.
"""

from __future__ import annotations

import functools
import inspect
import json
import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, TypeVar, cast

from .. import hints, marks, names
from ..errors import GraphError, UnsupportedValue, warn_caller
from ..runtime import attempt
from ..values import OUTPUTS
from .handles import Handle
from .node import Node, handles_in, item_of, single_files, walk
from .options import FlowOptions, Policies, SubGraphOptions, TaskOptions, read
from .scope import Call, Scope, active, open_graphs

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
# By default, a cluster refuses a node with more than 512 KiB of arguments.
MAX_ARGUMENT_BYTES = 256 << 10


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
        if open_graphs:
            warn_caller(
                f"{self._title}() runs here and now, and is not part of the graph {open_graphs[-1]}, because another "
                "thread has opened that; make the calls in that thread, for example with map()"
            )
        return cast(R, self.function(*args, **kwargs))

    def map(
        self: Step[Concatenate[T, Rest], R], items: Iterable[T], /, *args: Rest.args, **kwargs: Rest.kwargs
    ) -> list[R]:
        """Calls the function with each item as its first argument. The results have the order of the items."""
        scope = active.get()
        if scope is None:
            return [self(item, *args, **kwargs) for item in items]
        return cast("list[R]", self._map(scope, items if isinstance(items, Handle) else list(items), args, kwargs))

    def map_zip(self, /, *lists: Iterable[Any], **kwargs: Any) -> list[R]:
        """Calls the function with the first item of each list, then with the second ones, and so on.

        The lists must have the same length. Each call also gets `kwargs`.
        """
        scope, call = active.get(), cast("Callable[..., R]", self)
        if not lists:
            raise TypeError(f"{self._title}.map_zip() needs at least one list")
        is_known = not any(isinstance(one, Handle) and one._length() is None for one in lists)
        rows: Any = rows_of(*lists) if is_known or scope is None else internal(rows_of, lists)
        if scope is None:
            return [call(*row, **kwargs) for row in rows]
        test = self._options.get("if_")
        step = (
            self._with(self._options | {"if_": lambda row: test(*(row[at] for at in range(len(lists))))})
            if callable(test)
            else self
        )
        return cast("list[R]", Step._map(step, scope, rows, (), kwargs, len(lists)))

    def _map(self, scope: Scope, items: Any, args: tuple[Any, ...], kwargs: dict[str, Any], width: int = 0) -> Any:
        """With a `width`, each item is a list of that many arguments."""

        def arguments(item: Any) -> tuple[Any, ...]:
            return tuple(item[index] for index in range(width)) if width else (item, *args)

        if isinstance(items, list) and next(handles_in(items), None) is not None:
            # A literal `for_each` cannot contain references.
            if "if_" not in self._options:
                return [self._add(Node(scope), arguments(item), kwargs) for item in items]
            items = internal(collect, (items,))
        node, parameters = Node(scope), self._parameters(width or len(args) + 1, kwargs)
        node.takes_pickles = True
        item = node.repeat(items, f"{self._title}.map(): argument {parameters[0]}: items")
        self._note_use(parameters[0], items)
        if converted := set(node.converted_ids):
            for one in items:
                for name, value in zip(parameters, arguments(one)[: width or 1], strict=False):
                    self._warn_if_converted(scope, name, value, converted)
        return self._add(node, arguments(item), kwargs)

    def _annotation(self, parameter: str) -> tuple[str, Any]:
        name = parameter.partition("[")[0]
        name = name if name in self._signature.parameters else list(self._signature.parameters)[-1]  # **kwargs
        return name, hints.hints_of(self.function).get(name, Any)

    def _note_use(self, parameter: str, value: Any) -> None:
        if type(value) is Handle and isinstance(self, Task):
            value._source.note_use(hints.AS_IT_IS if self._annotation(parameter)[1] is Any else hints.ANNOTATED)

    def _warn_if_converted(self, scope: Scope, parameter: str, value: Any, converted: set[int]) -> None:
        if self.function in (collect, rows_of):
            return
        name, hint = self._annotation(parameter)
        if kind := hints.unannotated_conversion(value, hint, converted):
            scope.contents.warn_once(f"{self._title}(): argument {name} {hints.describe_conversion(kind)}")

    def _parameters(self, count: int, kwargs: Mapping[str, Any]) -> list[str]:
        """Checks a call against the signature, and returns the name of each positional argument."""
        shape = (count, *kwargs)
        if shape not in self._places:
            try:
                bound = self._signature.bind(*range(count), **dict.fromkeys(kwargs))
            except TypeError as error:
                raise TypeError(f"{self._title}(): {error}") from None
            places = self._places[shape] = []
            for name, value in bound.arguments.items():
                places += [f"{name}[{index}]" for index in range(len(value))] if isinstance(value, tuple) else [name]
        return self._places[shape]

    @functools.cached_property
    def _signature(self) -> inspect.Signature:
        return hints.signature_of(self.function)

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
        scope, (target, hint, has_files) = node.scope, describe(self.function)
        has_files, function = self._options.get("returns_files", has_files), None
        if target is None:
            target, function = self._pickle(scope)
        else:
            scope.contents.task_modules[self.function.__module__] = None
            scope.contents.definitions.add((self.function.__module__, self.function.__qualname__))
        scope.contents.functions[target] = self.function
        call: list[Any] = [target + "+" if has_files else target]
        node.fields.update(run=COMMAND, persistent=True, args=call)
        node.takes_pickles, parameters = True, self._parameters(len(args), kwargs)
        call.append([self._argument(node, name, value) for name, value in zip(parameters, args, strict=False)])
        if kwargs and all(name.isidentifier() for name in kwargs):
            call.append({name: self._argument(node, name, value) for name, value in kwargs.items()})
        elif kwargs:
            call.append(node.value(kwargs, f"{self._title}(): argument **"))
        if has_files:
            node.fields["outputs"] = [OUTPUTS]
        handle = node.finish(self._name, self._options, hint, has_files, foreign=())
        if node.has_marks or function:
            scope.calls[handle._source.name] = Call(tuple(marks.found_in(call[1:])), function)
        return handle

    def _argument(self, node: Node, name: str, value: Any) -> Any:
        node.converted_ids, before = [], (node.references, node.local_files)
        encoded = node.value(value, f"{self._title}(): argument {name}")
        self._note_use(name, value)
        is_plain = isinstance(encoded, (str, list, dict)) and before == (node.references, node.local_files)
        if is_plain and len(json.dumps(encoded)) > MAX_ARGUMENT_BYTES:
            return node.pickle(value, "")
        if node.converted_ids:
            self._warn_if_converted(node.scope, name, value, set(node.converted_ids))
        return encoded

    def _pickle(self, scope: Scope) -> tuple[str, dict[str, Any] | None]:
        """Names a function that workers cannot import by what it has captured, and puts it into the bundle."""
        if attempt.is_importing:  # A worker submits no graph.
            return self._name, None
        from ..pickles import Captures, Pickled

        scope.contents.place = f"{self._title}(): the function with what it captures"
        try:
            function = scope.contents.add_pickle(Pickled(self.function, scope.contents.own_classes), is_file=True)
        except UnsupportedValue as error:
            raise error.within(scope.contents.place) from None
        return f"{Captures(self.function).digest}:{self._name}", function

    def _map(self, scope: Scope, items: Any, args: tuple[Any, ...], kwargs: dict[str, Any], width: int = 0) -> Any:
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
                result = internal(collect, (result,))
        finally:
            active.reset(token)
        if not scope.nodes:
            raise GraphError(f"the sub-graph {self._title}() calls no task")
        options, inside = dict(self._options), Node(scope)
        graph = {name: inside.value(options.pop(name), name) for name in Policies.__annotations__ if name in options}
        inside.takes_pickles = True
        encoded = inside.value(result, f"{self._title}(): result")
        node.fields["graph"] = graph | {"result": encoded, "nodes": scope.nodes}
        for handle in handles_in((args, kwargs)):
            if handle._source.kind == "$ref":
                node.wait_for(handle._source)
        foreign = tuple(mark for mark in marks.found_in(encoded) if mark.hint is None)
        whole = node.finish(self._name, options, hint, bool(producers), foreign)
        node.scope.calls |= {f"{whole._source.name}.{name}": call for name, call in scope.calls.items()}
        return whole


@functools.lru_cache(maxsize=1024)
def describe(function: Callable[..., Any]) -> tuple[str | None, Any, bool]:
    """A function's name if workers can import it, the type of its result, and whether that has files."""
    hint = hints.hints_of(function).get("return", Any)
    return names.name_of(function) if names.is_importable(function, function_of) else None, hint, hints.has_files(hint)


def step_in(found: Any) -> Any:
    """The task below any further decorators, which have run in the caller. Without a task, `found` itself."""
    step = inspect.unwrap(found, stop=lambda one: isinstance(one, Step))
    return step if isinstance(step, Step) else found


def function_of(found: Any) -> Any:
    """The function that a worker calls for a definition that it has imported."""
    step = step_in(found)
    return step.function if isinstance(step, Step) else found


def is_declared_idempotent(function: object) -> bool:
    """Whether its decorator sets that effect class. A call's options and a graph's defaults can set it too."""
    function = step_in(function)
    return isinstance(function, Task) and function._options.get("effects") == "idempotent"


def collect(value: Any) -> Any:
    """The task that makes one result of several."""
    return value


def rows_of(*lists: Iterable[Any]) -> list[Any]:
    """The task that prepares `map_zip` over computed lists."""
    columns = [list(one) for one in lists]
    if len(set(map(len, columns))) > 1:
        raise GraphError(f"map_zip() needs lists of one length, not of {', '.join(str(len(it)) for it in columns)}")
    return [list(row) for row in zip(*columns, strict=True)]


def internal(function: Callable[..., Any], args: tuple[Any, ...]) -> Any:
    """Adds a call of one of the tasks above, which pass their arguments on."""
    has_files = any(isinstance(one, Path) or (isinstance(one, Handle) and one._source.producer) for one in walk(args))
    task: Task[..., Any] = Task(function, {"effects": "pure", "returns_files": has_files})
    return task(*args)

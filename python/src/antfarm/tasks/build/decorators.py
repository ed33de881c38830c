"""`@task` and `@subgraph`, each with or without options."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Protocol, overload

from .options import SubGraphOptions, TaskOptions, read
from .task import P, R, SubGraph, Task

if TYPE_CHECKING:
    from typing_extensions import Unpack


class TaskDecorator(Protocol):
    @overload
    def __call__(self, function: Callable[P, Coroutine[Any, Any, R]], /) -> Task[P, R]: ...
    @overload
    def __call__(self, function: Callable[P, R], /) -> Task[P, R]: ...


@overload
def task(function: Callable[P, Coroutine[Any, Any, R]], /, **options: Unpack[TaskOptions]) -> Task[P, R]: ...
@overload
def task(function: Callable[P, R], /, **options: Unpack[TaskOptions]) -> Task[P, R]: ...
@overload
def task(**options: Unpack[TaskOptions]) -> TaskDecorator: ...
def task(function: Any = None, /, **options: Any) -> Any:
    """Makes a function a task. The options are the fields of its node."""
    options = read(options, TaskOptions)
    return (lambda function: Task(function, options)) if function is None else Task(function, options)


@overload
def subgraph(function: Callable[P, R], /, **options: Unpack[SubGraphOptions]) -> SubGraph[P, R]: ...
@overload
def subgraph(**options: Unpack[SubGraphOptions]) -> Callable[[Callable[P, R]], SubGraph[P, R]]: ...
def subgraph(function: Any = None, /, **options: Any) -> Any:
    """Makes a function that calls tasks a sub-graph. With `map`, each item runs through it on its own."""
    options = read(options, SubGraphOptions)
    return (lambda function: SubGraph(function, options)) if function is None else SubGraph(function, options)

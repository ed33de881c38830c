"""Durable task graphs from Python functions, and the client of the Antfarm scheduler."""

from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import errors
from .tasks.build.actions import approval, failures, tool
from .tasks.build.decorators import subgraph, task
from .tasks.build.task import SubGraph, Task
from .tasks.errors import (
    MISSING_GUARD,
    GraphError,
    GraphWarning,
    PermanentFailure,
    RunFailed,
    StaleFence,
    TemporaryFailure,
    UnsupportedValue,
)
from .tasks.graph import Graph
from .tasks.runtime import attempt as _attempt
from .tasks.runtime.attempt import Attempt, current_attempt

__all__ = [
    "Attempt",
    "Client",
    "DevCluster",
    "Graph",
    "GraphError",
    "GraphWarning",
    "PermanentFailure",
    "Run",
    "RunFailed",
    "StaleFence",
    "SubGraph",
    "Task",
    "TemporaryFailure",
    "UnsupportedValue",
    "approval",
    "chaos",
    "current_attempt",
    "dev",
    "errors",
    "failures",
    "subgraph",
    "task",
    "tool",
]

_LAZY = {"chaos": ".trials", "Client": ".client", "DevCluster": ".local", "dev": ".local", "Run": ".tasks.submit.run"}


def _load(name: str) -> Any:
    """Imports what needs httpx on first use. A script may import these names even in a worker that lacks them."""
    if name not in _LAZY:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    try:
        return getattr(import_module(_LAZY[name], __name__), name)
    except ImportError as error:
        # The child process of a task has the bundle's part of this package too.
        if not _attempt.in_worker and not Path(__file__).parents[1].joinpath("_start.py").exists():
            raise
        cause = str(error)

    def refuse(*_: object, **__: object) -> None:
        raise GraphError(
            f"antfarm.{name} is not available in this worker: {MISSING_GUARD if _attempt.is_importing else cause}"
        )

    return type(name, (), {"__init__": refuse})


if TYPE_CHECKING:
    from .client import Client
    from .local import DevCluster, dev
    from .tasks.submit.run import Run
    from .trials import chaos
else:
    __getattr__ = _load

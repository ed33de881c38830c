"""The errors of building and running a graph of tasks."""

from __future__ import annotations

import sys
import warnings
from typing import TYPE_CHECKING

from ..errors import AntfarmError, printable
from .runtime import attempt

if TYPE_CHECKING:
    from .submit.run import Run

MISSING_GUARD = 'workers import this module, so move this call below `if __name__ == "__main__":`'


class GraphError(AntfarmError):
    """The code does not describe a graph that a cluster can run."""


class UnsupportedValue(GraphError, TypeError):
    """An argument or a result cannot travel between processes."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason
        self.place = ""

    def within(self, outer: str) -> UnsupportedValue:
        """Puts the name of the enclosing value before the place of the error."""
        self.place = outer + self.place
        return self

    def __str__(self) -> str:
        return printable(f"{self.place} cannot travel: {self.reason}")


class RunFailed(AntfarmError):
    """A run did not succeed. `node` is the first instance that failed, and the message has its cause and its log."""

    def __init__(self, message: str, run: Run, node: str | None = None) -> None:
        super().__init__(message)
        self.run = run
        self.node = node


class GraphWarning(UserWarning):
    """A graph is valid, but has a likely mistake, may differ from direct calls, or cannot run now."""


def warn_caller(message: str) -> None:
    """Issues a GraphWarning for the line that has called this package. Workers build graphs too, and stay silent."""
    frame, level = sys._getframe(), 1
    while frame.f_back and frame.f_globals.get("__name__", "").startswith("antfarm."):
        frame, level = frame.f_back, level + 1
    if not attempt.in_worker:
        warnings.warn(printable(message), GraphWarning, stacklevel=level)


class TemporaryFailure(Exception):
    """Raised by a task that had no effect. It uses a retry, even if the task is irrevocable."""


class PermanentFailure(Exception):
    """Raised by a task to fail its node without a retry."""


class StaleFence(Exception):
    """Raised by a task whose target has seen a higher fence."""

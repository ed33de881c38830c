"""The options of nodes and graphs, which have the names and values of the graph format."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Literal, TypedDict

from ..errors import GraphError

# Text such as "5m", a timedelta, or seconds.
Duration = str | timedelta | float
TIMES = ("timeout", "backoff", "initial", "max", "deadline", "not_before", "every", "expect_within")
PARAM_TYPES = {str: "string", bool: "boolean", int: "number", float: "number", list: "list", dict: "map", Path: "map"}


class FlowOptions(TypedDict, total=False):
    """The options of every node."""

    name: str
    description: str
    after: object
    if_: object
    when: Literal["success", "failure", "always", "none_failed", "any_succeeded"]
    optional: bool
    not_before: Duration | datetime
    deadline: Duration | datetime


class AttemptOptions(TypedDict, total=False):
    """The options of every node's attempts, which a graph can also set for all its nodes."""

    timeout: Duration
    retries: int
    backoff: Duration | Mapping[str, Duration]
    resources: Mapping[str, float | str]
    near_inputs: bool


class Defaults(AttemptOptions, total=False):
    """The options that a graph can set for all its nodes. `secrets` and `read_only_inputs` apply only to tasks."""

    secrets: Sequence[str]
    read_only_inputs: bool


class ToolOptions(FlowOptions, AttemptOptions, total=False):
    """The options of a node that runs on a forager."""

    pin: str
    requires: Mapping[str, str]
    inputs: object
    outputs: Sequence[str]


class TaskOptions(ToolOptions, total=False):
    """The options of a task."""

    effects: Literal["pure", "idempotent", "guarded", "irrevocable"]
    cost_class: Literal["cpu", "io", "model"]
    returns_files: bool
    keep_on_failure: str | Sequence[str]
    read_only_inputs: bool
    secrets: Sequence[str]


class Policies(TypedDict, total=False):
    """The options that graphs and sub-graphs share."""

    defaults: Defaults
    on_failure: Literal["fail_graph", "continue"]
    on_deadline: Literal["fail_graph", "skip_successors", "continue"]


class SubGraphOptions(FlowOptions, Policies, total=False):
    """The options of a sub-graph."""


class GraphOptions(Policies, total=False):
    """The options of a graph."""

    max_parallel: int
    on_cancel: Literal["stop", "cleanup"]
    deadline: Duration | datetime


class ResumeOptions(TypedDict, total=False):
    """`rerun` names nodes that run again with all that follows them. The other two are the flags of `graph retry`."""

    rerun: Sequence[str]
    repeat_irrevocable: bool
    bypass_approvals: bool


class ScheduleOptions(TypedDict, total=False):
    """The timing of a schedule."""

    cron: str
    every: Duration
    timezone: str
    overlap: Literal["skip", "queue", "allow"]
    catch_up: Literal["latest", "all", "none"]
    expect_within: Duration


def read(options: Mapping[str, Any], allowed: type) -> dict[str, Any]:
    """Checks the names and spells out times. The cluster checks the values."""
    for name in options.keys() - allowed.__annotations__.keys():
        raise TypeError(f"unknown option {name!r}; the options are {', '.join(sorted(allowed.__annotations__))}")
    return {name: spell(name, value) for name, value in options.items()}


def spell(name: str, value: Any) -> Any:
    if name in ("defaults", "backoff") and isinstance(value, Mapping):
        return {key: spell(key, item) for key, item in value.items()}
    if name == "secrets" and value is not None:
        return secret_names(value)
    if name not in TIMES:
        return value
    if isinstance(value, datetime):
        if value.utcoffset() is None:
            raise GraphError(f"{name} needs a time zone")
        return value.isoformat(timespec="milliseconds")
    seconds = value.total_seconds() if isinstance(value, timedelta) else value
    return f"{round(seconds * 1000)}ms" if isinstance(seconds, (int, float)) else value


def secret_names(names: Any) -> list[str]:
    """Checks the names here, so that a value given by mistake is neither sent to the cluster nor shown."""
    if not isinstance(names, (list, tuple, set, frozenset)) or not all(
        isinstance(name, str) and name.isascii() and name.isidentifier() for name in names
    ):
        raise GraphError(
            'secrets takes a list of names, such as ["DB_PASSWORD"], and no values; '
            "a value belongs in a file that the forager lists under [secrets]"
        )
    return sorted(names)

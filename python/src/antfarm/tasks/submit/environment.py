"""Decides which flags and variables of the caller reach its tasks, and warns about those that do not."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ..errors import GraphError, warn_caller
from .module_state import ModuleState

Env = Sequence[str] | Mapping[str, str | None]

# These describe a machine, so a task is meant to see those of its forager.
MACHINE_VARIABLES = ("HOME", "HOSTNAME", "LANG", "LOGNAME", "PATH", "PWD", "SHELL", "TERM", "TMPDIR", "USER")
MACHINE_PREFIXES = ("ANTFARM_", "CUDA_VISIBLE_", "LC_", "XDG_", "PYTHON", "VIRTUAL_ENV")


def settings_for_workers(
    state: ModuleState, read: set[str], env: Env, secrets: Iterable[str], *, is_local: bool
) -> dict[str, Any]:
    """The manifest's `env`, `secrets` and `argv`. `read` are the variables on which tasks depend."""
    values = dict(env) if isinstance(env, Mapping) else {name: os.environ.get(name) for name in names_in(env)}
    for name, value in values.items():
        if not isinstance(name, str) or not (name.isascii() and name.isidentifier()) or name.startswith("ANTFARM_"):
            raise GraphError("env takes names of letters, digits and '_' that do not start with ANTFARM_")
        if not isinstance(value, str | None) or "\0" in (value or ""):
            raise GraphError(f"env: the value of {name} must be text without NUL, or None")
    secrets = set(secrets)
    if both := secrets & values.keys():
        raise GraphError(f"{min(both)} is in both env and secrets; env would store its value with the graph")
    if not is_local:
        warn_about_lost_state(state, read.difference(values, secrets))
    elif others := sorted(name for name in read if values.get(name) not in (None, os.environ.get(name))):
        warn_caller(
            f"with local=True, env cannot change what a module has already read from {others[0]}; set it before the script starts"
        )
    variables = {name: value for name, value in sorted(values.items()) if value is not None}
    return {"env": variables, "secrets": sorted(secrets), "argv": sys.argv[1:] if state.reads_flags() else []}


def warn_about_lost_state(state: ModuleState, read: set[str]) -> None:
    for name in sorted((read & os.environ.keys()).difference(MACHINE_VARIABLES)):
        if not name.startswith(MACHINE_PREFIXES):
            warn_caller(
                f'a task depends on the variable {name}, which is set here but does not travel. Pass Graph(env=["{name}"]) '
                f'to send its value, secrets=["{name}"] for a password, or env={{"{name}": None}} to use the forager\'s'
            )
    for name in sorted(state.assigned_by_caller()):
        warn_caller(
            f"a task reads the global {name}, but does not see what this script's main code assigns to it; pass it as an argument"
        )
    for name, path in sorted(set(state.relative_paths())):
        warn_caller(
            f"a task reads the global {name}, but runs in an empty directory, where {str(path)!r} does not exist; "
            "pass the Path as an argument"
        )


def names_in(env: Sequence[str]) -> Sequence[str]:
    return [env] if isinstance(env, str) else env

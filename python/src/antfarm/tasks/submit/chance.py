"""Warns about seeds and module-level values that do not carry over, because each worker imports a module anew."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from ..errors import warn_caller
from .module_state import Global, ModuleState

# The modules with a global generator. Their classes, and these functions, draw nothing from it.
GENERATORS = ("random", "numpy.random")
NO_DRAWS = ("seed", "default_rng", "getstate", "setstate", "get_state", "set_state")
CHANGING = re.compile(
    r"time\.time(_ns)?|datetime\.date(time)?\.(now|utcnow|today)|pandas\.Timestamp\.(now|today)|uuid\.uuid[1467]"
    r"|secrets\.token_\w+|os\.urandom"
)


def warn_about_chance(state: ModuleState, calls: Mapping[Global, int]) -> None:
    """`calls` says how often each task is called. A map counts as several calls."""
    on_import, in_main = state.calls_in(state.on_import(), calls), state.calls_in(state.in_main(), calls)
    for generator in GENERATORS:
        seed = f"{generator}.seed"
        if seed not in on_import | in_main:
            continue
        made = {task: state.calls_of(task) for task in calls}
        drawing = [task for task in calls if seed not in made[task] and draws(made[task], generator)]
        advice = "seed a generator inside the task, from an argument"
        if drawing and seed not in on_import:
            warn_caller(
                f"{drawing[0][1]}() draws from {generator}, but no worker runs the {seed}() of this script's main "
                f"code; {advice}"
            )
        elif sum(calls[task] for task in drawing) > 1:
            warn_caller(
                f"{drawing[0][1]}() draws from {generator}, but each worker runs the module's {seed}() again, so "
                f"calls can get the same numbers; {advice}"
            )
    unseeded = [generator for generator in GENERATORS if f"{generator}.seed" not in on_import]
    for name, sources in sorted(state.calls_behind_globals()):
        if found := [it for it in sources if CHANGING.fullmatch(it) or any(draws([it], one) for one in unseeded)]:
            warn_caller(
                f"a task reads the global {name}, which comes from {found[0]}(), so each worker computes another "
                "value; pass it as an argument"
            )


def draws(calls: Iterable[str], generator: str) -> bool:
    parts = (call.rpartition(".") for call in calls)
    return any(module == generator and name.islower() and name not in NO_DRAWS for module, _, name in parts)

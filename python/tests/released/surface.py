"""Describes the package's public names. Run it with a release on PYTHONPATH to print that release's `api.json`."""

import inspect
import json
from typing import Literal, get_args, get_origin, get_type_hints

import antfarm
from antfarm import client, errors
from antfarm.tasks.build import options

# Users do not import these types, but their keys are keyword arguments.
OPTIONS = ("FlowOptions", "ToolOptions", "TaskOptions", "SubGraphOptions", "GraphOptions", "ScheduleOptions")
SPECIAL_METHODS = ("__init__", "__call__", "__enter__", "__exit__")
# Only the package itself calls these.
INTERNAL = {
    "antfarm.DevCluster.__init__",
    "antfarm.Run.__init__",
    "antfarm.Run.cancel_on_interrupt",
    "antfarm.SubGraph.__init__",
    "antfarm.Task.__init__",
    "antfarm.UnsupportedValue.within",
    "antfarm.errors.ApiError.from_problem",
    "antfarm.errors.printable",
}


def surface():
    """Maps a function to its signature, and any other name to the list of its fields, bases or values."""
    found = {}
    for module in (antfarm, errors, client.views):
        for name in getattr(module, "__all__", None) or defined_in(module):
            found.update(describe(f"{module.__name__}.{name}", getattr(module, name)))
    found["antfarm.client"] = client.__all__
    for name in OPTIONS:
        hints = get_type_hints(getattr(options, name))
        found[name] = [*hints, *(f"{key}={value}" for key, hint in hints.items() for value in literals(hint))]
    return {name: found[name] for name in sorted(found.keys() - INTERNAL)}


def defined_in(module):
    public = {name: value for name, value in vars(module).items() if not name.startswith("_")}
    return [name for name, it in public.items() if literals(it) or getattr(it, "__module__", "") == module.__name__]


def literals(hint):
    return list(get_args(hint)) if get_origin(hint) is Literal else []


def describe(path, value):
    if inspect.isfunction(value):
        parameters = inspect.signature(value).parameters.values()
        yield path, str(inspect.Signature([it.replace(annotation=it.empty) for it in parameters]))
    elif inspect.isclass(value):
        is_error = issubclass(value, Exception)
        bases = [base.__name__ for base in value.__mro__[1:] if is_error and issubclass(base, Exception)]
        yield path, [*bases, *(name for name in value.__annotations__ if not name.startswith("_"))]
        for name, member in inspect.getmembers(value, lambda it: inspect.isfunction(it) or isinstance(it, property)):
            is_inherited_by_error = is_error and name not in vars(value)
            if (name in SPECIAL_METHODS or not name.startswith("_")) and not is_inherited_by_error:
                yield from describe(f"{path}.{name}", member)
    else:
        yield path, literals(value)


if __name__ == "__main__":
    lines = ",\n".join(f"  {json.dumps(name)}: {json.dumps(value)}" for name, value in surface().items())
    print(f"{{\n{lines}\n}}")

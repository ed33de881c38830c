"""Names functions and classes as `module:name`, in the same way for the caller and for workers."""

from __future__ import annotations

import os
import sys
from functools import lru_cache
from typing import Any

from .errors import GraphError


@lru_cache(maxsize=1024)
def name_of(definition: Any) -> str:
    """Returns the name under which a worker finds a function or class. Raises GraphError if it has none."""
    name = getattr(definition, "__qualname__", None)
    if (
        name is None
        or "<" in name
        or hasattr(definition, "__self__")
        or find(f"{definition.__module__}:{name}") is None
    ):
        raise GraphError(f"a worker cannot import {name or definition}; define it at the top level of a module")
    file = getattr(sys.modules.get(definition.__module__), "__file__", None)
    if not file or not os.path.isfile(file):
        raise GraphError(f"{name} has no source file, as in a notebook or at a prompt; import it from a .py file")
    return f"{main_name() if definition.__module__ == '__main__' else definition.__module__}:{name}"


def main_name() -> str:
    """The name under which workers import the main module, so that its `__main__` block does not run."""
    main = sys.modules["__main__"]
    if main.__spec__ and main.__spec__.name != "__main__":
        return main.__spec__.name
    stem = os.path.basename(getattr(main, "__file__", "")).removesuffix(".py")
    is_package = hasattr(sys.modules.get(stem), "__path__")
    is_taken = is_package or stem in sys.stdlib_module_names or stem == "__main__"
    return stem if stem.isidentifier() and not is_taken else "_script"


def find(name: str) -> Any:
    """Returns the definition with this name, or None. It imports nothing."""
    module, _, attributes = name.partition(":")
    found: Any = sys.modules.get(module)
    for attribute in attributes.split("."):
        found = getattr(found, attribute, None)
    return found

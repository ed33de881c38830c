"""Names functions and classes as `module:name`, in the same way for the caller and for workers."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from functools import lru_cache
from typing import Any

from .runtime import attempt

GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")

# In a worker, the classes that its bundle has as a pickle, because no module defines them on import. Values name such
# a class too, so that editing it is like editing source: arguments stay equal, and kept results get the new methods.
bundled_classes: dict[str, type] = {}


def name_in(classes: dict[str, type], kind: type) -> str | None:
    return next((name for name, one in classes.items() if one is kind), None)


def add_class(classes: dict[str, type], kind: type) -> str:
    """Gives a class a name among those of one bundle."""
    name = name_in(classes, kind) or f":{kind.__qualname__}"
    while classes.setdefault(name, kind) is not kind:
        name += "'"
    return name


def name_of(definition: Any) -> str:
    """The name under which a worker finds a function or class that `is_importable`."""
    return f"{main_name() if definition.__module__ == '__main__' else definition.__module__}:{definition.__qualname__}"


def is_importable(definition: Any, unwrap: Callable[[Any], Any] = lambda found: found) -> bool:
    """Whether a worker that imports the definition's module finds it there, or finds what `unwrap` turns into it."""
    module, name = getattr(definition, "__module__", None), getattr(definition, "__qualname__", "<unnamed>")
    if "<" in name or unwrap(find(f"{module}:{name}")) is not definition:
        return False
    file = getattr(sys.modules.get(module or ""), "__file__", None)
    if not file or not os.path.isfile(file):
        return False
    return module != "__main__" or name.partition(".")[0] in defined_on_import(file)


@lru_cache(maxsize=16)
def defined_on_import(file: str) -> set[str]:
    """The names that a script defines, unless its `__main__` block defines them again."""
    import ast

    with open(file, "rb") as script:
        statements = ast.parse(script.read()).body
    names: set[str] = set()
    for statement in statements:
        definitions = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
        nodes = [statement] if isinstance(statement, definitions) else list(ast.walk(statement))
        defined = {node.name for node in nodes if isinstance(node, definitions)}
        assigned = {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
        names = names - defined if is_guard(statement) else names | defined | assigned
    return names


def is_guard(statement: Any) -> bool:
    """Whether a statement of a syntax tree is `if __name__ == "__main__":`."""
    import ast

    return isinstance(statement, ast.If) and ast.unparse(statement.test) in GUARDS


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


def local_name(module: str) -> str:
    """The name that a worker's module has in this process."""
    is_script = hasattr(sys.modules["__main__"], "__file__") and not attempt.in_worker
    return "__main__" if is_script and module == main_name() else module


def find_local(name: str) -> Any:
    """Finds a definition by the name that workers use. It imports nothing."""
    module, _, attributes = name.partition(":")
    return find(f"{local_name(module)}:{attributes}")


def load(name: str) -> Any:
    """Imports a definition of the main script for a pickle."""
    __import__(local_name(name.partition(":")[0]))
    return find_local(name)

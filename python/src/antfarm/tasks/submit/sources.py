"""Finds the source files that a graph's tasks need."""

from __future__ import annotations

import ast
import os
import sys
import sysconfig
import traceback
from collections.abc import Container, Iterable, Iterator
from functools import lru_cache
from importlib.machinery import EXTENSION_SUFFIXES, PathFinder
from importlib.util import find_spec, resolve_name
from pathlib import Path

from ..errors import MISSING_GUARD, GraphError
from ..names import main_name

STANDARD_LIBRARY = sysconfig.get_path("stdlib")


class Sources:
    """The modules of tasks, and the local modules that they import, each with its whole package.

    A module is local unless it is in the standard library or in site-packages, or its package has compiled code.
    """

    def __init__(self, task_modules: Iterable[str], class_modules: Iterable[str], declaring: Container[str]) -> None:
        """`declaring` are the modules that make their own functions tasks, unlike numpy in `task(numpy.mean)`."""
        self.files: dict[str, Path] = {}
        self.visited: set[str] = set()
        self.pending = list(class_modules)
        own: list[str] = []
        for name in task_modules:
            if not name.startswith("antfarm."):
                (own if name in declaring or can_travel(name) else self.pending).append(name)
        if "__main__" in self.pending and "__main__" not in own and hasattr(sys.modules["__main__"], "__file__"):
            own.append("__main__")
        self.preload = [main_name() if name == "__main__" else name for name in own]
        self.task_packages = {name.partition(".")[0] for name in self.preload}
        for name, name_in_worker in zip(own, self.preload, strict=True):
            self.add(name_in_worker, Path(sys.modules[name].__file__ or ""))
        self.pending += self.preload
        while self.pending:
            self.visit(self.pending.pop())

    def visit(self, name: str) -> None:
        top, parent = name.partition(".")[0], name.rpartition(".")[0]
        if name in self.visited or top in ("", "antfarm", "cloudpickle", "__main__"):
            return
        self.visited.add(name)
        self.pending.append(parent)
        file = locate(name)[0]
        if file is None or file.suffix != ".py":
            return
        if top not in self.task_packages and (is_installed(file) or has_compiled_code(top)):
            return
        self.add(name, file)
        if file.name == "__init__.py":
            for inner in file.parent.iterdir():
                if inner.stem.isidentifier() and inner.stem != "__init__" and is_module(inner):
                    self.pending.append(f"{name}.{inner.stem}")

    def add(self, name: str, file: Path) -> None:
        if name not in self.files:
            self.files[name] = file
            self.pending += imports(file.read_bytes(), name if file.name == "__init__.py" else name.rpartition(".")[0])

    def path(self, name: str) -> str:
        """A module's path below the directory from which it is imported."""
        return name.replace(".", "/") + ("/__init__.py" if self.files[name].name == "__init__.py" else ".py")

    def root(self) -> Path:
        """The directory from which the first task's module is imported."""
        if not self.preload:
            return Path(getattr(sys.modules["__main__"], "__file__", "notebook")).absolute().parent
        return self.files[self.preload[0]].absolute().parents[self.path(self.preload[0]).count("/")]

    def check_guard(self) -> None:
        """Raises GraphError if importing a task's module would reach the current call again."""
        files = {os.path.abspath(self.files[name]) for name in self.preload}
        for frame, line in traceback.walk_stack(sys._getframe()):
            file = frame.f_code.co_filename
            if frame.f_code.co_name == "<module>" and os.path.abspath(file) in files:
                branches = [node for node in ast.walk(ast.parse(Path(file).read_bytes())) if isinstance(node, ast.If)]
                if not any(node.lineno <= line <= (node.end_lineno or line) for node in branches):
                    raise GraphError(f"{file}:{line}: {MISSING_GUARD}")


def locate(name: str) -> tuple[Path | None, list[str]]:
    """A module's file and the directories of its submodules, without importing it."""
    if name in sys.modules:
        attributes = getattr(sys.modules[name], "__dict__", {})
        file, directories = attributes.get("__file__"), attributes.get("__path__")
    else:
        parent, _, last = name.rpartition(".")
        spec = PathFinder.find_spec(last, locate(parent)[1]) if parent else find_spec(name)
        file, directories = (spec.origin, spec.submodule_search_locations) if spec else (None, None)
    return Path(file) if file and os.path.isfile(file) else None, list(directories or ())


def can_travel(name: str) -> bool:
    """A copy would hide the forager's own standard library, or a package's compiled code."""
    top, file = name.partition(".")[0], locate(name)[0]
    if top == "__main__" or file is None or not is_installed(file):
        return True
    return top not in sys.stdlib_module_names and not has_compiled_code(top)


def is_module(path: Path) -> bool:
    return path.suffix == ".py" or (path / "__init__.py").is_file()


def is_installed(file: Path) -> bool:
    return bool({"site-packages", "dist-packages"} & set(file.parts)) or file.is_relative_to(STANDARD_LIBRARY)


@lru_cache(maxsize=1024)
def has_compiled_code(package: str) -> bool:
    file, directories = locate(package)
    inside = (path for directory in directories for path in Path(directory).rglob("*"))
    return file is not None and any(path.name.endswith(tuple(EXTENSION_SUFFIXES)) for path in inside)


@lru_cache(maxsize=1024)
def imports(source: bytes, package: str) -> tuple[str, ...]:
    """The names that may be modules in all import statements, including those inside functions."""
    try:
        tree = ast.parse(source)
    except (SyntaxError, ValueError):  # Importing it reports the error, if anything does import it.
        return ()
    return tuple(name for node in ast.walk(tree) for name in imported_by(node, package))


def imported_by(node: ast.AST, package: str) -> Iterator[str]:
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom) and node.level <= (package.count(".") + 1 if package else 0):
        base = resolve_name("." * node.level + (node.module or ""), package)
        yield from (f"{base}.{alias.name}" for alias in node.names)

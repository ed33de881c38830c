"""Finds the state of the caller that tasks read through their modules: flags, variables and assigned globals.

A worker imports each module again, without the caller's command line, environment and `__main__` block. This reads
only the source, and follows names from one definition to the next.
"""

from __future__ import annotations

import ast
import os
import sys
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from importlib.util import resolve_name
from pathlib import Path
from typing import Any

from ..build.sharing import root_of
from ..names import is_guard, local_name

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
DEFINITIONS = (*FUNCTIONS, ast.ClassDef)
MUTATORS = ("add", "append", "clear", "extend", "insert", "pop", "remove", "setdefault", "update")
WRITERS = ("mkdir", "touch", "write_bytes", "write_text")
FLAG_READERS = ("argv", "parse_args", "parse_known_args", "parse_intermixed_args")

# A module, and a name in it. An empty name stands for the whole module.
Global = tuple[str, str]
Imports = Mapping[str, Global]


@dataclass
class Uses:
    """What some code reads. A name comes with the attribute that follows it, or with an empty one."""

    names: set[tuple[str, str]] = field(default_factory=set)
    variables: set[str] = field(default_factory=set)
    # The imported functions that it calls, by their full names.
    calls: set[str] = field(default_factory=set)
    has_flags: bool = False

    def add(self, code: ast.AST, imports: Imports) -> None:
        own = local_names(code)
        nodes = list(walk(code))
        attributes = {id(node.value): node.attr for node in nodes if isinstance(node, ast.Attribute)}
        for node in nodes:
            if isinstance(node, ast.Name) and node.id not in own:
                self.names.add((node.id, attributes.get(id(node), "")))
                self.has_flags |= node.id == "argv"
            self.has_flags |= isinstance(node, ast.Attribute) and node.attr in FLAG_READERS
            self.variables.update(variable_in(node, imports))
            self.calls.update(imported_call(node, imports))


class Module:
    """The names at the top level of a source file."""

    def __init__(self, source: bytes, package: str) -> None:
        self.uses: defaultdict[str, Uses] = defaultdict(Uses)
        self.on_import, self.in_main = Uses(), Uses()
        self.imports: dict[str, Global] = {}
        # What the `__main__` block assigns, and which functions assign each global.
        self.assigned_in_main: set[str] = set()
        self.assigned_by: defaultdict[str, set[str]] = defaultdict(set)
        self.assigned_by_methods_of: defaultdict[str, set[str]] = defaultdict(set)
        self.own_variables: set[str] = set()
        # The functions and classes, and the imported functions that the assignment of each global calls.
        self.definitions: set[str] = set()
        self.computed_by: dict[str, list[str]] = {}
        try:
            tree = ast.parse(source)
        except (SyntaxError, ValueError):
            return
        self.imports.update(pair for node in ast.walk(tree) for pair in imported_names(node, package))
        for statement in tree.body:
            if is_guard(statement):
                self.assigned_in_main.update(name for one in getattr(statement, "body", ()) for name in assigned(one))
                self.in_main.add(statement, self.imports)
                continue
            for name in {*assigned(statement), *receiver(statement)}:
                self.uses[name].add(statement, self.imports)
            if isinstance(statement, DEFINITIONS):
                self.definitions.add(statement.name)
            elif isinstance(statement, (ast.Assign, ast.AnnAssign)):
                calls = [call for node in evaluated(statement) for call in imported_call(node, self.imports)]
                self.computed_by.update((name, calls) for name in assigned(statement) if name not in self.imports)
            if isinstance(statement, FUNCTIONS):
                changed = {name for one in statement.body for name in assigned(one)} - local_names(statement)
                for name in changed:
                    self.assigned_by[name].add(statement.name)
            elif isinstance(statement, ast.ClassDef):
                for name in declared_global(statement):
                    self.assigned_by_methods_of[name].add(statement.name)
            else:
                self.on_import.add(statement, self.imports)
                self.own_variables.update(
                    it for node in ast.walk(statement) for it in variable_set_by(node, self.imports)
                )


@lru_cache(maxsize=1024)
def parse(source: bytes, package: str) -> Module:
    return Module(source, package)


class ModuleState:
    """What the `definitions` reach in the bundled modules. `main` and `script` are the main script's name and file."""

    def __init__(self, files: Mapping[str, Path], definitions: Iterable[Global], main: str, script: Path) -> None:
        self.modules = {
            name: parse(file.read_bytes(), name if file.name == "__init__.py" else name.rpartition(".")[0])
            for name, file in files.items()
        }
        self.main, self.bundled = main, dict(self.modules)
        if main not in files and script.is_file() and script.suffix == ".py":
            self.modules[main] = parse(script.read_bytes(), main.rpartition(".")[0])
        self.reached = self.reach(map(self.global_of, definitions))

    def global_of(self, definition: Global) -> Global:
        return self.main if definition[0] == "__main__" else definition[0], definition[1].partition(".")[0]

    def reach(
        self, starts: Iterable[Global], *, only_code: bool = False, without: Container[Global] = ()
    ) -> set[Global]:
        """With `only_code`, it leaves out values, which the import has computed, and what those use."""
        pending, reached = list(starts), set()
        for one in pending:
            if one in reached or one in without or (module := self.modules.get(one[0])) is None:
                continue
            reached.add(one)
            if not one[1]:
                pending += [(one[0], name) for name in module.uses]
            elif one[1] in module.imports:
                pending.append(module.imports[one[1]])
            if one[1] in (module.definitions if only_code else module.uses):
                pending += self.globals_in(one[0], module.uses[one[1]])
        return {one for one in reached if not only_code or one[1] in self.modules[one[0]].definitions}

    def globals_in(self, name: str, uses: Uses) -> Iterator[Global]:
        for used, attribute in uses.names:
            target = self.modules[name].imports.get(used)
            inner = ".".join(filter(None, target or ()))
            if target and inner in self.modules:
                yield (f"{inner}.{attribute}", "") if f"{inner}.{attribute}" in self.modules else (inner, attribute)
            else:
                yield name, used

    def uses_of(self, reached: Iterable[Global]) -> Iterator[Uses]:
        return (self.modules[module].uses[name] for module, name in reached if name in self.modules[module].uses)

    def on_import(self) -> dict[str, Uses]:
        """The top-level code that workers run, by its module."""
        return {name: module.on_import for name, module in self.bundled.items()}

    def in_main(self) -> dict[str, Uses]:
        """The top-level code that only the caller runs. Workers import a script only if tasks need it."""
        if (module := self.modules.get(self.main)) is None:
            return {}
        if self.main in self.bundled:
            return {self.main: module.in_main}
        top, guarded = module.on_import, module.in_main
        return {self.main: Uses(top.names | guarded.names, calls=top.calls | guarded.calls)}

    def named_by(self, code: Mapping[str, Uses]) -> Iterator[Global]:
        return (one for name, uses in code.items() for one in self.globals_in(name, uses))

    def calls_in(self, code: Mapping[str, Uses], tasks: Iterable[Global]) -> set[str]:
        """The imported functions that top-level code may call, other than through the tasks."""
        called = self.reach(self.named_by(code), only_code=True, without=set(map(self.global_of, tasks)))
        return {call for uses in (*code.values(), *self.uses_of(called)) for call in uses.calls}

    def calls_of(self, definition: Global) -> set[str]:
        """The imported functions that a task may call."""
        called = self.reach([self.global_of(definition)], only_code=True)
        return {call for uses in self.uses_of(called) for call in uses.calls}

    def calls_behind_globals(self) -> Iterator[tuple[str, list[str]]]:
        """Each global that tasks read, with the imported functions that its assignment calls."""
        return ((name, self.modules[module].computed_by.get(name, [])) for module, name in self.reached)

    def relative_paths(self) -> Iterator[tuple[str, Path]]:
        """The globals that tasks read, and that name something in the caller's directory which tasks do not write."""
        written = {name for uses in self.uses_of(self.reached) for name, method in uses.names if method in WRITERS}
        for module, name in self.reached:
            value: Any = getattr(sys.modules.get(local_name(module)), "__dict__", {}).get(name)
            is_read = isinstance(value, Path) and name not in written
            if is_read and value.parts and not value.is_absolute() and os.path.exists(value):
                yield name, value

    def reads_flags(self) -> bool:
        """Whether a task or the import of a module reads the command line."""
        on_import = self.on_import()
        called = self.reach(self.named_by(on_import))
        return any(uses.has_flags for uses in (*on_import.values(), *self.uses_of(called | self.reached)))

    def variables(self) -> set[str]:
        """The environment variables on which tasks depend, unless an import sets them."""
        read = {name for uses in self.uses_of(self.reached) for name in uses.variables}
        return read.difference(*(module.own_variables for module in self.bundled.values()))

    def assigned_by_caller(self) -> set[str]:
        """The globals that tasks read, and that only code outside them and the import assigns."""
        runs = self.reached | self.reach(self.named_by(self.on_import()))
        named_in_main = set(self.named_by(self.in_main()))
        in_main = self.reach(named_in_main)
        found = set()
        for owner, name in self.reached:
            module, is_main = self.modules[owner], owner == self.main
            functions = {(owner, function) for function in module.assigned_by.get(name, ())}
            by_others = functions and not functions & runs and (is_main or functions & in_main)
            by_methods = any((owner, kind) in named_in_main for kind in module.assigned_by_methods_of.get(name, ()))
            if name not in module.imports and (
                by_others or by_methods or (is_main and name in module.assigned_in_main)
            ):
                found.add(name if is_main else f"{owner}.{name}")
        return found


def walk(code: ast.AST) -> Iterator[ast.AST]:
    """Leaves out the options of `@task`, which only the caller uses."""
    parts = [*code.body, code.args] if isinstance(code, FUNCTIONS) else [code]
    return (node for part in parts for node in ast.walk(part))


def evaluated(node: ast.AST) -> Iterator[ast.AST]:
    """The parts of a statement, without those inside a lambda."""
    yield node
    for child in () if isinstance(node, ast.Lambda) else ast.iter_child_nodes(node):
        yield from evaluated(child)


def declared_global(code: ast.AST) -> set[str]:
    return {name for node in ast.walk(code) if isinstance(node, ast.Global) for name in node.names}


def local_names(code: ast.AST) -> set[str]:
    """The names that the functions and comprehensions in the code bind."""
    scopes = [node for node in ast.walk(code) if isinstance(node, (*FUNCTIONS, ast.Lambda, ast.comprehension))]
    names = set()
    for node in (node for scope in scopes for node in ast.walk(scope)):
        if isinstance(node, ast.arg):
            names.add(node.arg)
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            names.add(node.id)
        elif isinstance(node, (*DEFINITIONS, ast.ExceptHandler)) and node is not code:
            names.add(node.name or "")
    return names - declared_global(code)


def assigned(node: ast.AST) -> Iterator[str]:
    """The globals that a statement binds, or visibly changes."""
    if isinstance(node, DEFINITIONS):
        yield node.name
    elif (
        isinstance(getattr(node, "ctx", None), ast.Store)
        and not isinstance(node, (ast.Tuple, ast.List, ast.Starred))
        or isinstance(node, ast.Attribute)
        and node.attr in MUTATORS
    ):
        yield from root(node)
    elif not isinstance(node, (ast.comprehension, ast.Lambda)):
        for child in ast.iter_child_nodes(node):
            yield from assigned(child)


def receiver(statement: ast.AST) -> Iterator[str]:
    """The object that a statement such as `parser.add_argument(…)` changes."""
    call = statement.value if isinstance(statement, ast.Expr) else None
    if isinstance(call, ast.Call) and isinstance(call.func, ast.Attribute):
        yield from root(call.func)


def root(node: ast.AST) -> Iterator[str]:
    if isinstance(found := root_of(node), ast.Name):
        yield found.id


def imported_names(node: ast.AST, package: str) -> Iterator[tuple[str, Global]]:
    if isinstance(node, ast.Import):
        for alias in node.names:
            top = alias.name.partition(".")[0]
            yield alias.asname or top, (alias.name if alias.asname else top, "")
    elif isinstance(node, ast.ImportFrom) and node.level <= (package.count(".") + 1 if package else 0):
        base = resolve_name("." * node.level + (node.module or ""), package)
        yield from ((alias.asname or alias.name, (base, alias.name)) for alias in node.names)


def full_name(node: ast.AST, imports: Imports) -> str:
    """Turns `np.random.seed` into `numpy.random.seed`. It is empty for anything but a name with attributes."""
    if isinstance(node, ast.Attribute):
        owner = full_name(node.value, imports)
        return owner and f"{owner}.{node.attr}"
    return ".".join(filter(None, imports.get(node.id, [node.id]))) if isinstance(node, ast.Name) else ""


def imported_call(node: ast.AST, imports: Imports) -> Iterator[str]:
    if isinstance(node, ast.Call) and any(name in imports for name in root(node.func)):
        yield full_name(node.func, imports)


def variable_in(node: ast.AST, imports: Imports) -> Iterator[str]:
    """The name in `os.getenv("NAME")`, `os.environ["NAME"]`, `os.environ.get("NAME")` or `"NAME" in os.environ`."""
    if isinstance(node, ast.Call) and node.args:
        yield from key_of(node.func, node.args[0], ("getenv", "environ.get", "environ.setdefault"), imports)
    elif isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Load):
        yield from key_of(node.value, node.slice, ("environ",), imports)
    elif isinstance(node, ast.Compare):
        yield from key_of(node.comparators[0], node.left, ("environ",), imports)


def variable_set_by(node: ast.AST, imports: Imports) -> Iterator[str]:
    if isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store):
        yield from key_of(node.value, node.slice, ("environ",), imports)


def key_of(owner: ast.AST, key: ast.AST, spellings: tuple[str, ...], imports: Imports) -> Iterator[str]:
    if isinstance(key, ast.Constant) and isinstance(key.value, str):
        names = (ast.unparse(owner), full_name(owner, imports))
        yield from [key.value] if any(name.removeprefix("os.") in spellings for name in names) else []

"""Finds the state of the caller that tasks read through their modules: flags, variables and assigned globals.

A worker imports each module again, without the caller's command line, environment and `__main__` block. This reads
only the source, and follows names from one definition to the next.
"""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from importlib.util import resolve_name
from pathlib import Path

from ..names import is_guard

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
DEFINITIONS = (*FUNCTIONS, ast.ClassDef)
MUTATORS = ("add", "append", "clear", "extend", "insert", "pop", "remove", "setdefault", "update")
FLAG_READERS = ("argv", "parse_args", "parse_known_args", "parse_intermixed_args")

# A module, and a name in it. An empty name stands for the whole module.
Global = tuple[str, str]


@dataclass
class Uses:
    """What some code reads. A name comes with the attribute that follows it, or with an empty one."""

    names: set[tuple[str, str]] = field(default_factory=set)
    variables: set[str] = field(default_factory=set)
    has_flags: bool = False

    def add(self, code: ast.AST) -> None:
        own = local_names(code)
        nodes = list(walk(code))
        attributes = {id(node.value): node.attr for node in nodes if isinstance(node, ast.Attribute)}
        for node in nodes:
            if isinstance(node, ast.Name) and node.id not in own:
                self.names.add((node.id, attributes.get(id(node), "")))
                self.has_flags |= node.id == "argv"
            self.has_flags |= isinstance(node, ast.Attribute) and node.attr in FLAG_READERS
            self.variables.update(variable_in(node))


class Module:
    """The names at the top level of a source file."""

    def __init__(self, source: bytes, package: str) -> None:
        self.uses: defaultdict[str, Uses] = defaultdict(Uses)
        self.on_import = Uses()
        self.imports: dict[str, Global] = {}
        # What the `__main__` block assigns, and which functions assign each global.
        self.assigned_in_main: set[str] = set()
        self.assigned_by: defaultdict[str, set[str]] = defaultdict(set)
        self.own_variables: set[str] = set()
        try:
            tree = ast.parse(source)
        except (SyntaxError, ValueError):
            return
        self.imports.update(pair for node in ast.walk(tree) for pair in imported_names(node, package))
        for statement in tree.body:
            if is_guard(statement):
                self.assigned_in_main.update(name for one in getattr(statement, "body", ()) for name in assigned(one))
                continue
            for name in {*assigned(statement), *receiver(statement)}:
                self.uses[name].add(statement)
            if isinstance(statement, FUNCTIONS):
                changed = {name for one in statement.body for name in assigned(one)} - local_names(statement)
                for name in changed:
                    self.assigned_by[name].add(statement.name)
            elif not isinstance(statement, ast.ClassDef):
                self.on_import.add(statement)
                self.own_variables.update(name for node in ast.walk(statement) for name in variable_set_by(node))


@lru_cache(maxsize=1024)
def parse(source: bytes, package: str) -> Module:
    return Module(source, package)


class ModuleState:
    """What the `definitions` reach in the bundled modules. `main` is the main script's name among those."""

    def __init__(self, files: Mapping[str, Path], definitions: Iterable[Global], main: str) -> None:
        self.modules = {
            name: parse(file.read_bytes(), name if file.name == "__init__.py" else name.rpartition(".")[0])
            for name, file in files.items()
        }
        self.main = main
        self.reached = self.reach(
            (main if module == "__main__" else module, name.partition(".")[0]) for module, name in definitions
        )

    def reach(self, starts: Iterable[Global]) -> set[Global]:
        pending, reached = list(starts), set()
        for one in pending:
            if one in reached or (module := self.modules.get(one[0])) is None:
                continue
            reached.add(one)
            if not one[1]:
                pending += [(one[0], name) for name in module.uses]
            elif one[1] in module.imports:
                pending.append(module.imports[one[1]])
            if one[1] in module.uses:
                pending += self.globals_in(one[0], module.uses[one[1]])
        return reached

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

    def reads_flags(self) -> bool:
        """Whether a task or the import of a module reads the command line."""
        on_import = {name: module.on_import for name, module in self.modules.items()}
        called = self.reach(one for name, uses in on_import.items() for one in self.globals_in(name, uses))
        return any(uses.has_flags for uses in (*on_import.values(), *self.uses_of(called | self.reached)))

    def variables(self) -> set[str]:
        """The environment variables on which tasks depend, unless an import sets them."""
        read = {name for uses in self.uses_of(self.reached) for name in uses.variables}
        return read.difference(*(module.own_variables for module in self.modules.values()))

    def assigned_by_caller(self) -> set[str]:
        """The globals of the main script that tasks read, and that only code outside them and the import assigns."""
        if (module := self.modules.get(self.main)) is None:
            return set()
        on_import = self.reach(self.globals_in(self.main, module.on_import))
        read = {name for owner, name in self.reached if owner == self.main} - module.imports.keys()
        runs = {name for owner, name in self.reached | on_import if owner == self.main}
        by_others = {name for name, functions in module.assigned_by.items() if not functions & runs}
        return read & (module.assigned_in_main | by_others)


def walk(code: ast.AST) -> Iterator[ast.AST]:
    """Leaves out the options of `@task`, which only the caller uses."""
    parts = [*code.body, code.args] if isinstance(code, FUNCTIONS) else [code]
    return (node for part in parts for node in ast.walk(part))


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
    while isinstance(node, (ast.Attribute, ast.Subscript)):
        node = node.value
    if isinstance(node, ast.Name):
        yield node.id


def imported_names(node: ast.AST, package: str) -> Iterator[tuple[str, Global]]:
    if isinstance(node, ast.Import):
        for alias in node.names:
            top = alias.name.partition(".")[0]
            yield alias.asname or top, (alias.name if alias.asname else top, "")
    elif isinstance(node, ast.ImportFrom) and node.level <= (package.count(".") + 1 if package else 0):
        base = resolve_name("." * node.level + (node.module or ""), package)
        yield from ((alias.asname or alias.name, (base, alias.name)) for alias in node.names)


def variable_in(node: ast.AST) -> Iterator[str]:
    """The name in `os.getenv("NAME")`, `os.environ["NAME"]`, `os.environ.get("NAME")` or `"NAME" in os.environ`."""
    if isinstance(node, ast.Call) and node.args:
        yield from key_of(node.func, node.args[0], ("getenv", "environ.get", "environ.setdefault"))
    elif isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Load):
        yield from key_of(node.value, node.slice, ("environ",))
    elif isinstance(node, ast.Compare):
        yield from key_of(node.comparators[0], node.left, ("environ",))


def variable_set_by(node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store):
        yield from key_of(node.value, node.slice, ("environ",))


def key_of(owner: ast.AST, key: ast.AST, spellings: tuple[str, ...]) -> Iterator[str]:
    is_text = isinstance(key, ast.Constant) and isinstance(key.value, str)
    if is_text and ast.unparse(owner).removeprefix("os.") in spellings:
        yield ast.literal_eval(key)

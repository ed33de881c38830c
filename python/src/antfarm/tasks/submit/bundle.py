"""The files that travel with a graph, all below one directory.

_start.py, manifest.json    start a worker
antfarm/, cloudpickle/      the part of this package that workers need, and its one dependency there
src/                        the user's modules, and the graph's `files`
data/ID/NAME                Path arguments, and pickled arguments and functions, unless they are datasets
install/                    the dependencies
"""

from __future__ import annotations

import io
import json
import re
import sys
import tarfile
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Any, NamedTuple

from ..build.contents import Contents, Entry, read_tree
from ..build.large import Content
from ..build.scope import Call
from ..build.task import Step, step_in
from ..errors import GraphError, UnsupportedValue, warn_caller
from ..hints import AS_IT_IS
from ..names import find, main_name
from . import dependencies, package_data
from .datasets import unchanged
from .environment import Env, settings_for_workers
from .module_state import ModuleState
from .sources import Sources

PACKAGE = Path(__file__).parents[2]
START = PACKAGE / "tasks/runtime/start.py"
RUNTIME = ("__init__.py", "errors.py", "tasks/*.py", "tasks/build/*.py", "tasks/runtime/*.py")
USES_CLIENT = re.compile(rb"\bClient\b|antfarm\.client")


class Needs(NamedTuple):
    """The options of a graph that go into its bundle. `relay` is the socket of a caller that runs the tasks itself."""

    files: Sequence[str]
    dependencies: Sequence[str] | Path | None
    env: Env
    relay: str | None = None


class Bundle:
    """Equal source and arguments give equal files, so that a later run finds its workers alive."""

    def __init__(
        self,
        contents: Contents,
        calls: Mapping[str, Call],
        needs: Needs,
        made_idempotent: Sequence[str],
        secrets: Iterable[str],
    ) -> None:
        described = describe_calls(calls, contents)
        declaring = {
            module for module, name in contents.definitions if isinstance(step_in(find(f"{module}:{name}")), Step)
        }
        sources = Sources(contents.task_modules, contents.class_modules, declaring)
        sources.check_guard()
        code = {f"src/{sources.path(name)}": file.read_bytes() for name, file in sources.files.items()}
        for pattern in (*RUNTIME, "client/*.py") if any(map(USES_CLIENT.search, code.values())) else RUNTIME:
            for file in PACKAGE.glob(pattern):
                code["_start.py" if file == START else file.relative_to(PACKAGE.parent).as_posix()] = file.read_bytes()
        if spec := find_spec("cloudpickle"):
            code |= {f"cloudpickle/{it.name}": it.read_bytes() for it in Path(spec.origin or "").parent.glob("*.py")}
        main = Path(getattr(sys.modules["__main__"], "__file__", None) or "")
        scripts = [main, *(sources.files[name] for name in sources.preload)]
        installation = dependencies.resolve(
            needs.dependencies, [script for script in scripts if script.is_file()], sorted(sources.files.values())
        )
        self.installs, install = installation is not None, None
        if installation:
            code |= {f"install/{name}": text.encode() for name, text in installation.files().items()}
            install = installation.manifest()
        state = ModuleState(sources.files, contents.definitions, main_name())
        variables = state.variables() | contents.variables
        manifest = {
            "preload": sorted(sources.preload),
            "modules": sorted(sources.visited),
            "install": install,
            "made_idempotent": made_idempotent,
            "taken_as": {task: max(uses) for task, uses in sorted(contents.uses.items()) if AS_IT_IS not in uses},
            **described,
            **({"relay": needs.relay} if needs.relay else {}),
            **settings_for_workers(state, variables, needs.env, secrets, is_local=needs.relay is not None),
        }
        code["manifest.json"] = json.dumps(manifest).encode()
        self.files = contents.files | {name: Entry(content) for name, content in code.items()}
        for pattern in needs.files:
            self.add_matches(sources.root(), pattern)
        for name, file in sources.files.items():
            if file.name == "__init__.py" and name.rpartition(".")[0] not in sources.files:
                self.add_package_data(file.parent, Path("src", sources.path(name)).parent)

    def add_package_data(self, package: Path, place: Path) -> None:
        small, left_out = package_data.data_files(package)
        for file in small:
            self.files.update(read_tree(file, (place / file.relative_to(package)).as_posix()))
        if missing := [it for it in left_out if (place / it.relative_to(package)).as_posix() not in self.files]:
            others = f" and {len(missing) - 1} more files" if missing[1:] else ""
            warn_caller(
                f"{missing[0]}{others} would make the bundle large, and must be named in Graph(files=...) to travel"
            )

    def add_matches(self, root: Path, pattern: str) -> None:
        parts = Path(pattern).parts
        if Path(pattern).is_absolute() or ".." in parts:
            raise GraphError(f"files: {pattern!r} must be a relative path below {root}")
        matches = list(root.glob(str(Path(pattern)))) if parts else [root]
        if not matches:
            raise GraphError(f"files: {pattern!r} matches nothing in {root}")
        for path in matches:
            self.files.update(read_tree(path, ("src" / path.relative_to(root)).as_posix()))


def archive(files: Mapping[str, Entry]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.GNU_FORMAT, encoding="utf-8") as opened:
        for name, entry in sorted(files.items()):
            header, content = tarfile.TarInfo(name), b"".join(entry.chunks())
            header.type = tarfile.DIRTYPE if entry.content is None else tarfile.REGTYPE
            header.size, header.mode = len(content), 0o755 if entry.is_executable else 0o644
            opened.addfile(header, io.BytesIO(content))
    return buffer.getvalue()


def describe_calls(calls: Mapping[str, Call], contents: Contents) -> dict[str, Any]:
    """The manifest's `calls`, in which functions and annotations are indexes into its `pickles`."""
    pickles: dict[str, int] = {}
    hints: dict[int, int | None] = {}

    def index_of(pickle: dict[str, Any]) -> int:
        contents.arguments.pop(pickle.get("@file", {}).get("id"), None)  # A worker loads it from the bundle.
        return pickles.setdefault(json.dumps(pickle), len(pickles))

    def index_of_hint(hint: Any) -> int | None:
        from ..pickles import Pickled

        if id(hint) not in hints:
            hints[id(hint)] = None
            with suppress(UnsupportedValue):
                hints[id(hint)] = index_of(contents.add_pickle(Pickled(hint, contents.own_classes)))
        return hints[id(hint)]

    described: dict[str, dict[str, Any]] = {}
    for node, (marks, function) in calls.items():
        # Workers look a node up without the parts of its name that could be indexes.
        entry = described.setdefault(".".join(part for part in node.split(".") if not part.isdigit()), {})
        for path, hint in marks:
            index = None if hint is None else index_of_hint(hint)
            if hint is None or index is not None:
                entry.setdefault("marks", []).append([path, index])
        if function and entry.setdefault("function", index_of(function)) != index_of(function):
            raise GraphError(f"give the node {node} a name that is not a number")
    classes = {"classes": index_of(pickle_classes(contents))} if contents.own_classes else {}
    return classes | {"calls": described, "pickles": list(map(json.loads, pickles))}


def pickle_classes(contents: Contents) -> dict[str, Any]:
    from ..pickles import Pickled

    contents.place = f"one of the classes {', '.join(kind.__qualname__ for kind in contents.own_classes.values())}"
    try:
        Pickled(dict(contents.own_classes), contents.own_classes, defines_all=True)  # This adds those that they use.
        return contents.add_pickle(Pickled(contents.own_classes, defines_all=True), is_file=True)
    except UnsupportedValue as error:
        raise error.within(contents.place) from None


def write_files(files: Mapping[str, Entry], root: Path) -> None:
    for name, (content, is_executable) in files.items():
        path = root / name
        (path if content is None else path.parent).mkdir(parents=True, exist_ok=True)
        if isinstance(content, Content):
            with unchanged(f"the argument {path.name!r}"), path.open("wb") as file:
                file.writelines(content.verified_chunks())
        elif content is not None:
            path.write_bytes(content)
        if is_executable:
            path.chmod(path.stat().st_mode | 0o100)

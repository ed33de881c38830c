"""The files that travel with a graph, all below one directory.

_start.py, manifest.json    start a worker
antfarm/                    the part of this package that workers need
src/                        the user's modules, and the graph's `files`
data/ID/NAME                Path arguments
install/                    the dependencies
"""

from __future__ import annotations

import io
import json
import re
import sys
import tarfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from ..build.contents import Contents, Entry, read_tree
from ..errors import GraphError
from . import dependencies
from .sources import Sources

PACKAGE = Path(__file__).parents[2]
START = PACKAGE / "tasks/runtime/start.py"
RUNTIME = ("__init__.py", "errors.py", "tasks/*.py", "tasks/build/*.py", "tasks/runtime/*.py")
USES_CLIENT = re.compile(rb"\bClient\b|antfarm\.client")


class Bundle:
    """Equal source and arguments give equal files, so that a later run finds its workers alive."""

    def __init__(
        self,
        contents: Contents,
        patterns: Sequence[str],
        declared: Sequence[str] | Path | None,
        made_idempotent: Sequence[str],
    ) -> None:
        sources = Sources(contents.task_modules, contents.class_modules)
        sources.check_guard()
        code = {f"src/{sources.path(name)}": file.read_bytes() for name, file in sources.files.items()}
        for pattern in (*RUNTIME, "client/*.py") if any(map(USES_CLIENT.search, code.values())) else RUNTIME:
            for file in PACKAGE.glob(pattern):
                code["_start.py" if file == START else file.relative_to(PACKAGE.parent).as_posix()] = file.read_bytes()
        main = Path(getattr(sys.modules["__main__"], "__file__", None) or "")
        scripts = [main, *(sources.files[name] for name in sources.preload)]
        installation = dependencies.resolve(
            declared, [script for script in scripts if script.is_file()], sorted(sources.files.values())
        )
        self.installs, install = installation is not None, None
        if installation:
            code |= {f"install/{name}": text.encode() for name, text in installation.files().items()}
            install = installation.manifest()
        manifest = {
            "preload": sorted(sources.preload),
            "modules": sorted(sources.visited),
            "install": install,
            "made_idempotent": made_idempotent,
        }
        code["manifest.json"] = json.dumps(manifest).encode()
        self.files = contents.files | {name: Entry(content) for name, content in code.items()}
        for pattern in patterns:
            self.add_matches(sources.root(), pattern)

    def add_matches(self, root: Path, pattern: str) -> None:
        parts = Path(pattern).parts
        if Path(pattern).is_absolute() or ".." in parts:
            raise GraphError(f"files: {pattern!r} must be a relative path below {root}")
        matches = list(root.glob(str(Path(pattern)))) if parts else [root]
        if not matches:
            raise GraphError(f"files: {pattern!r} matches nothing in {root}")
        for path in matches:
            self.files.update(read_tree(path, ("src" / path.relative_to(root)).as_posix()))

    def archive(self, directory: str) -> bytes:
        buffer = io.BytesIO()
        with tarfile.open(fileobj=buffer, mode="w", format=tarfile.GNU_FORMAT, encoding="utf-8") as archive:
            for name, (content, is_executable) in sorted(self.files.items()):
                header = tarfile.TarInfo(f"{directory}/{name}")
                header.type = tarfile.DIRTYPE if content is None else tarfile.REGTYPE
                header.size, header.mode = len(content or b""), 0o755 if is_executable else 0o644
                archive.addfile(header, io.BytesIO(content or b""))
        return buffer.getvalue()


def write_files(files: Mapping[str, Entry], root: Path) -> None:
    for name, (content, is_executable) in files.items():
        path = root / name
        (path if content is None else path.parent).mkdir(parents=True, exist_ok=True)
        if content is not None:
            path.write_bytes(content)
        if is_executable:
            path.chmod(path.stat().st_mode | 0o100)

"""Pickles the values that JSON cannot carry, and the functions that a worker cannot import.

The bytes of a pickle are the number of its parts, their sizes, and the parts: the stream of protocol 5, and then its
large buffers. Those are aligned, so that an array can use a mapping of the file.
"""

from __future__ import annotations

import base64
import dis
import hashlib
import io
import mmap
import os
import pickle
import struct
import sys
from collections.abc import Iterator, Mapping
from functools import lru_cache, partial
from pathlib import Path
from types import CodeType, FunctionType, ModuleType, SimpleNamespace
from typing import Any
from weakref import WeakSet

from . import names
from .build.handles import Deferred
from .build.task import Step
from .errors import GraphError, UnsupportedValue
from .runtime import attempt
from .values import PICKLE, STORED, TAG, refuse_secrets

try:
    from cloudpickle import Pickler as BasePickler
except ImportError:  # The package was put on the path without its dependencies.
    from pickle import Pickler as BasePickler

PYTHON = sys.version.split()[0]
ALIGNMENT = 64
MIN_BUFFER_BYTES = 64 << 10
CACHED: Any = type(lru_cache(len))
DEFINITIONS: Any = (type, FunctionType, Step, CACHED)
# Loading a pickle that defines one of these again would reset its attributes, and freeze the globals of its methods.
OWN_CLASSES: WeakSet[type] = WeakSet()


class Pickled(BasePickler):  # type: ignore[misc]  # cloudpickle has no annotations
    """A pickled value, with the modules that loading it imports. Raises UnsupportedValue.

    A class that no worker can import is added to `classes`. Without that, the pickle defines it, unless the running
    bundle has it or `defines_all` is set.
    """

    def __init__(self, value: Any, classes: dict[str, type] | None = None, *, defines_all: bool = False) -> None:
        # The pickler writes a large `bytes` or `bytearray` as the object itself, so the list holds no copy of it.
        self.stream: list[bytes | bytearray] = []
        self.parts: list[memoryview] = []
        # A method as the callback would form a cycle, which keeps large values until the next garbage collection.
        file = SimpleNamespace(write=self.stream.append)
        super().__init__(file, protocol=5, buffer_callback=partial(stays_in_stream, self.parts))
        self.kind, self.classes, self.defines_all = type(value), classes, defines_all
        self.variables: set[str] = set()
        self.modules: set[str] = set()
        self.definitions: set[tuple[str, str]] = set()
        self.has_code = False
        # The first path in the value that exists on the caller's machine.
        self.local_path: Path | None = None
        try:
            self.dump(OrderedSet(value) if type(value) in (set, frozenset) else value)
        except UnsupportedValue:
            raise
        except Exception as error:
            raise UnsupportedValue(f"it has the type {self.kind.__qualname__}, and pickle says: {error}") from error
        self.size = sum(map(len, self.chunks()))

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, Deferred):
            raise UnsupportedValue(f"{value!r} is inside a pickled object or a closure; pass it as an argument")
        if isinstance(value, Path) and attempt.in_worker and is_in_working_directory(value):
            raise UnsupportedValue(f"{str(value)!r} is inside a pickled object; return it in a list, dict or dataclass")
        if isinstance(value, Path) and not (attempt.in_worker or self.local_path) and os.path.exists(value):
            self.local_path = value
        if isinstance(value, ModuleType):
            self.modules.add(value.__name__)
        if not isinstance(value, DEFINITIONS):
            return NotImplemented
        if names.is_importable(value):
            self.modules.add(value.__module__)
            self.definitions.add((value.__module__, names.name_of(value).partition(":")[2]))
            # A worker imports the main script under another name.
            return (names.load, (names.name_of(value),)) if value.__module__ == "__main__" else NotImplemented
        if isinstance(value, Step):
            return type(value), (value.function, {})
        if isinstance(value, CACHED):
            return cached, (value.__wrapped__, value.cache_parameters())
        reduced = getattr(super(), "reducer_override", lambda _: NotImplemented)(value)
        if isinstance(value, type) and reduced is not NotImplemented and value.__module__ != "builtins":
            OWN_CLASSES.add(value)
            known = names.name_in(names.bundled_classes, value)
            name = known if self.classes is None else names.add_class(self.classes, value)
            if name and not self.defines_all:
                return bundled_class, (name,)
        self.has_code |= reduced is not NotImplemented and value.__module__ != "builtins"
        if reduced is NotImplemented:
            self.modules.add(value.__module__)
        elif isinstance(value, FunctionType):
            self.modules.update(operands(value.__code__, "IMPORT_NAME"))
            self.variables.update(variables_in(value.__code__))
        return reduced

    def chunks(self) -> Iterator[bytes | memoryview]:
        stream = [memoryview(piece).cast("B") for piece in self.stream if piece]
        sizes = [sum(map(len, stream)), *map(len, self.parts)]
        header = struct.pack(f"<{len(sizes) + 1}Q", len(sizes), *sizes)
        yield header
        yield from stream
        offset = len(header) + sizes[0]
        for part in self.parts:
            yield from (bytes(-offset % ALIGNMENT), part)
            offset += -offset % ALIGNMENT + len(part)

    def header(self) -> dict[str, Any]:
        """What people and `load` need to know. No key is an identifier, so `handle.field` never selects one."""
        module = names.main_name() if self.kind.__module__ == "__main__" else self.kind.__module__
        kind = f"{module}.{self.kind.__qualname__}".removeprefix("builtins.")
        header = {TAG: PICKLE, "@type": kind, "@bytes": self.size, "@python": PYTHON}
        packages = sorted({module.partition(".")[0] for module in self.modules if module})
        if libraries := {name: version for name in packages if (version := version_of(name))}:
            header["@libraries"] = libraries
        return header | ({"@code": True} if self.has_code else {})

    def inline(self) -> dict[str, Any]:
        data = b"".join(self.chunks())
        refuse_secrets(data, self.kind.__qualname__)
        return self.header() | {"@data": base64.b64encode(data).decode()}


def stays_in_stream(parts: list[memoryview], buffer: pickle.PickleBuffer) -> bool:
    if buffer.raw().nbytes < MIN_BUFFER_BYTES:
        return True
    parts.append(buffer.raw())
    return False


class OrderedSet:
    """Gives equal sets equal bytes in every process, so that a continued run finds its arguments unchanged."""

    def __init__(self, items: set[Any] | frozenset[Any]) -> None:
        self.items = items

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self.items), (sorted(self.items, key=repr),)


class Captures(BasePickler):  # type: ignore[misc]
    """Digests what a function captures, but not its code. Like arguments, that decides whether a call runs again."""

    def __init__(self, function: Any) -> None:
        digest = hashlib.sha256()
        super().__init__(SimpleNamespace(write=digest.update), protocol=5)
        self.seen: set[int] = set()
        self.dump(function)
        self.digest = digest.hexdigest()[:16]

    def persistent_id(self, value: Any) -> Any:
        if type(value) in (set, frozenset):
            return sorted(value, key=repr)
        if not isinstance(value, DEFINITIONS):
            return None
        if isinstance(value, type) or id(value) in self.seen or names.is_importable(value):
            return getattr(value, "__qualname__", "")
        self.seen.add(id(value))
        if isinstance(value, (Step, CACHED)):
            return [vars(value)["__wrapped__"]]
        used = sorted(operands(value.__code__, "LOAD_GLOBAL") & value.__globals__.keys())
        captured = [*(value.__closure__ or ()), *(value.__globals__[name] for name in used)]
        return [value.__defaults__, value.__kwdefaults__, *captured]


@lru_cache(maxsize=1024)
def operands(code: CodeType, operation: str) -> frozenset[str]:
    """The names that a function, and those inside it, use with this operation."""
    inner = (operands(constant, operation) for constant in code.co_consts if isinstance(constant, CodeType))
    return frozenset(one.argval for one in dis.get_instructions(code) if one.opname == operation).union(*inner)


def variables_in(code: CodeType) -> Iterator[str]:
    """The texts in a function that reads the environment, among which are the names of its variables."""
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from variables_in(constant)
        elif isinstance(constant, str) and {"getenv", "environ"} & set(code.co_names):
            yield constant


def bundled_class(name: str, classes: Mapping[str, type] = names.bundled_classes) -> type:
    if name not in classes:
        raise GraphError(f"a pickle needs the class {name.strip(':')}, which no task of this graph uses any more")
    return classes[name]


def cached(function: Any, parameters: dict[str, Any]) -> Any:
    """Rebuilds a function with `functools.cache` that a worker cannot import."""
    return lru_cache(**parameters)(function)


def is_in_working_directory(path: Path) -> bool:
    """Such a file is removed with its attempt."""
    return path.is_file() and path.resolve().is_relative_to(Path.cwd())


def version_of(package: str) -> str | None:
    """The version of an installed package that has been imported. Local modules travel in the bundle."""
    attributes = getattr(sys.modules.get(package), "__dict__", {})
    version = attributes.get("__version__")
    is_installed = "-packages" in str(attributes.get("__file__")) and package not in ("antfarm", "cloudpickle")
    return version if is_installed and isinstance(version, str) else None


class Unpickler(pickle.Unpickler):
    classes: Mapping[str, type]

    def find_class(self, module: str, name: str) -> Any:
        found = super().find_class(names.local_name(module), name)
        if module.startswith("cloudpickle") and name == "_class_setstate":
            return lambda kind, state: kind if kind in OWN_CLASSES else found(kind, state)
        return partial(bundled_class, classes=self.classes) if found is bundled_class else found


def load(header: Mapping[str, Any], classes: Mapping[str, type] = names.bundled_classes) -> Any:
    """Loads a pickle whose `@file`, if it has one, is a path by now."""
    check_versions(header, is_exact=False)
    file: Path | None = header.get(STORED)
    if file is None:
        data = memoryview(bytearray(base64.b64decode(header["@data"])))
    else:
        with file.open("rb") as opened:
            data = memoryview(mmap.mmap(opened.fileno(), 0, access=mmap.ACCESS_COPY))
    (count,) = struct.unpack_from("<Q", data)
    parts: list[memoryview] = []
    offset = 8 * (count + 1)
    for size in struct.unpack_from(f"<{count}Q", data, 8):
        offset += -offset % ALIGNMENT if parts else 0
        parts.append(data[offset : offset + size])
        offset += size
    unpickler = Unpickler(io.BytesIO(parts[0]), buffers=parts[1:])
    unpickler.classes = classes
    try:
        return unpickler.load()
    except Exception:
        check_versions(header, is_exact=True)
        raise


def check_versions(header: Mapping[str, Any], *, is_exact: bool) -> None:
    """Compares the major and minor versions, or the whole ones. Only code depends on Python's minor version."""
    versions = {"Python": (header["@python"], PYTHON)} if is_exact or header.get("@code") else {}
    for name, version in header.get("@libraries", {}).items():
        try:
            __import__(name)
        except ImportError as error:
            raise GraphError(f"a {header['@type']} was pickled with {name} {version}, but here: {error}") from None
        versions[name] = (version, getattr(sys.modules[name], "__version__", version))
    length = None if is_exact else 2
    for name, (theirs, ours) in versions.items():
        if theirs.split(".")[:length] != ours.split(".")[:length]:
            raise GraphError(
                f"a {header['@type']} was pickled with {name} {theirs}, and cannot be loaded with {name} {ours}; use "
                "the same version in the caller and on all foragers, for example through `dependencies`"
            )

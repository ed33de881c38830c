"""Calls a task's function with the arguments of a request."""

from __future__ import annotations

import inspect
import os
from collections.abc import Callable
from pathlib import Path
from types import CoroutineType
from typing import Any

from .. import hints
from ..build.task import Task
from ..errors import GraphError, UnsupportedValue
from ..values import OUTPUTS, Encoder, decode


class Function:
    """The function with the name `module:name`. A trailing `+` means that its node keeps the files that it returns."""

    def __init__(self, name: str, bundle: str, find: Callable[[str], Any]) -> None:
        self.name, self.keeps_files, self.bundle = name.removesuffix("+"), name.endswith("+"), bundle
        self.find = find
        found = find(self.name)
        if found is None:
            raise GraphError(f"importing its module does not define {self.name}; move it out of the `__main__` block")
        self.function: Callable[..., Any] = found.function if isinstance(found, Task) else found
        self.signature = inspect.signature(self.function)
        self.restored = {
            parameter: hint
            for parameter, hint in hints.hints_of(self.function).items()
            if parameter != "return" and hints.contains(hint, hints.is_restored)
        }

    def call(self, args: Any, kwargs: Any, directory: str, has_tags: bool) -> Any:
        """Takes and returns plain JSON types."""
        encoder: Encoder = WITHOUT_FILES
        if has_tags or self.keeps_files:
            from .files import AttemptFiles

            files = AttemptFiles(self.bundle, directory)
            args, kwargs = decode([args, kwargs], self.find, files.find)
            if self.keeps_files:
                encoder = files
        if self.restored:
            args, kwargs = self.restore(args, kwargs)
        result = self.function(*args, **kwargs)
        if type(result) is CoroutineType:
            import asyncio

            result = asyncio.run(result)
        if self.keeps_files:
            os.makedirs(os.path.join(directory, OUTPUTS), exist_ok=True)
        try:
            return encoder.encode(result)
        except UnsupportedValue as error:
            raise error.within(f"{self.name.partition(':')[2]}(): result") from None

    def restore(self, args: Any, kwargs: Any) -> tuple[Any, Any]:
        bound = self.signature.bind(*args, **kwargs)
        for name in self.restored.keys() & bound.arguments.keys():
            hint, value, kind = self.restored[name], bound.arguments[name], self.signature.parameters[name].kind
            if kind is inspect.Parameter.VAR_POSITIONAL:
                bound.arguments[name] = [hints.restore(item, hint) for item in value]
            elif kind is inspect.Parameter.VAR_KEYWORD:
                bound.arguments[name] = {key: hints.restore(item, hint) for key, item in value.items()}
            else:
                bound.arguments[name] = hints.restore(value, hint)
        return bound.args, bound.kwargs


class WithoutFiles(Encoder):
    def file(self, path: Path) -> Any:
        raise UnsupportedValue("to return a file, put Path into the return annotation, or set returns_files=True")


WITHOUT_FILES = WithoutFiles()

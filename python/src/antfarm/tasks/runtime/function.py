"""Calls a task's function with the arguments of a request."""

from __future__ import annotations

import inspect
import os
from collections.abc import Callable
from functools import partial
from pathlib import Path
from types import CoroutineType
from typing import TYPE_CHECKING, Any

from .. import hints, marks
from ..build.task import collect, rows_of
from ..errors import UnsupportedValue
from ..values import OUTPUTS, Encoder, decode, refuse_pickles
from .output import warn

if TYPE_CHECKING:
    from .files import AttemptFiles

# No cluster takes a larger result, once it is in base64.
MAX_INLINE_BYTES = 768 << 10
LARGE_BYTES = 32 << 10
STORE_ADVICE = "to pass it through the object store, annotate the result with its type, or set returns_files=True"


class Function:
    """A task. `find` gives the definitions that a worker imports."""

    def __init__(
        self, function: Callable[..., Any], keeps_files: bool, bundle: str, find: Callable[[str], Any]
    ) -> None:
        self.function, self.keeps_files, self.bundle, self.find = function, keeps_files, bundle, find
        self.title = getattr(function, "__name__", "task")
        self.signature = inspect.signature(function)
        annotations = hints.hints_of.__wrapped__(function)  # The cache would keep closures alive.
        self.result_hint = annotations.get("return", Any)
        self.restored = {
            parameter: hint
            for parameter, hint in annotations.items()
            if parameter != "return" and hints.contains(hint, hints.is_restored)
        }
        self.has_warned = function in (collect, rows_of)

    def call(self, call: list[Any], found: marks.Marks, directory: str, has_tags: bool) -> Any:
        """Takes `[args, kwargs]` with its marks. It and the result have plain JSON types."""
        files: AttemptFiles | None = None
        if has_tags or self.keeps_files:
            from . import files as module

            for mark in found:
                if mark.hint is None:
                    marks.replace(call, mark.path, refuse_pickles)
            files = module.AttemptFiles(self.bundle, directory)
            call = decode(call, self.find, files.find)
        for path, hint in found:
            if hint is not None:
                marks.replace(call, path, partial(hints.restore, hint=hint))
        args, kwargs = self.restore(*call) if self.restored else call
        result = self.function(*args, **kwargs)
        if type(result) is CoroutineType:
            from .event_loop import run

            result = run(result)
        if self.keeps_files:
            os.makedirs(os.path.join(directory, OUTPUTS), exist_ok=True)
        encoded = self.encode(result, files if files and self.keeps_files else WithoutFiles())
        for name in files.lost_writes() if files else ():
            warn(f"{self.title}() has changed its copy of {name!r}, which is discarded; to keep it, return the Path")
        return encoded

    def encode(self, result: Any, encoder: Encoder) -> Any:
        try:
            encoded = encoder.whole(result)
        except UnsupportedValue as error:
            raise error.within(f"{self.title}(): result") from None
        is_due = encoder.converted_ids and not self.has_warned
        if is_due and (kind := hints.unannotated_conversion(result, self.result_hint, set(encoder.converted_ids))):
            self.has_warned = True
            warn(f"{self.title}(): result {hints.describe_conversion(kind)}")
        return encoded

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

    def warn(self, message: str) -> None:
        warn(message)

    def can_pickle(self) -> bool:
        return True

    def place_pickle(self, pickled: Any) -> dict[str, Any]:
        if pickled.size > MAX_INLINE_BYTES:
            raise UnsupportedValue(f"its pickle has {pickled.size} bytes; {STORE_ADVICE}")
        if pickled.size > LARGE_BYTES:
            warn(f"the result has a pickle of {pickled.size} bytes, which may exceed the limit; {STORE_ADVICE}")
        return super().place_pickle(pickled)

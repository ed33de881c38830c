"""Calls a task's function with the arguments of a request."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import partial
from types import CoroutineType
from typing import TYPE_CHECKING, Any

from .. import hints, marks
from ..build.task import collect, rows_of
from ..errors import UnsupportedValue
from ..values import Encoder, decode, refuse_pickles
from .output import warn
from .result import ResultEncoder

if TYPE_CHECKING:
    from .files import Inputs


class Function:
    """A task. `find` gives the definitions that a worker imports, and `taken_as` how other calls take its result."""

    def __init__(
        self,
        function: Callable[..., Any],
        keeps_files: bool,
        taken_as: str | None,
        bundle: str,
        find: Callable[[str], Any],
    ) -> None:
        self.function, self.keeps_files, self.bundle, self.find = function, keeps_files, bundle, find
        self.title = getattr(function, "__name__", "task")
        self.signature = hints.signature_of(function)
        annotations = hints.hints_of.__wrapped__(function)  # The cache would keep closures alive.
        self.result_hint = annotations.get("return", tuple if taken_as == hints.IN_PARTS else Any)
        self.restored = {
            parameter: hint
            for parameter, hint in annotations.items()
            if parameter != "return" and hints.contains(hint, hints.is_restored)
        }
        self.has_warned = function in (collect, rows_of) or taken_as == hints.ANNOTATED

    def call(self, call: list[Any], found: marks.Marks, request: dict[str, Any], has_tags: bool) -> Any:
        """Takes `[args, kwargs]` with its marks. It and the result have plain JSON types."""
        files: Inputs | None = None
        if has_tags:
            from . import files as module

            for mark in found:
                if mark.hint is None:
                    marks.replace(call, mark.path, refuse_pickles)
            files = module.Inputs(self.bundle, request["dir"])
            call = decode(call, self.find, files.find)
        for path, hint in found:
            if hint is not None:
                marks.replace(call, path, partial(hints.restore, hint=hint))
        args, kwargs = self.restore(*call) if self.restored else call
        result = self.function(*args, **kwargs)
        if type(result) is CoroutineType:
            from .event_loop import run

            result = run(result)
        encoder = ResultEncoder(request, self.keeps_files)
        encoded = self.encode(result, encoder)
        for name in files.lost_writes(encoder.returned) if files else ():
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

"""Writes one node of a graph document."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Mapping
from pathlib import Path
from types import GenericAlias
from typing import Any

from .. import hints, marks, names
from ..errors import GraphError, UnsupportedValue
from ..runtime import attempt
from ..values import INPUTS, OUTPUTS, TAG, Encoder
from .handles import Condition, Handle, Producer, Source, truth
from .scope import Scope


class Node(Encoder):
    """As an encoder, it turns handles into references, and escapes data that looks like one."""

    is_in_literal = False

    def __init__(self, scope: Scope) -> None:
        self.scope = scope
        self.fields: dict[str, Any] = {}
        self.item: Handle | None = None
        self.references = self.local_files = 0
        self.converted_ids = []
        # Whether any reference has marks, and whether the node's values may be pickled.
        self.has_marks = self.takes_pickles = False

    def value(self, value: Any, place: str) -> Any:
        return self.reference(value._source) if type(value) is Handle else self.scope.contents.value(value, place, self)

    def scalar(self, value: str | float) -> Any:
        value = super().scalar(value)
        is_special = isinstance(value, str) and "{" in value and ("{{" in value or "$" in value)
        return literal(value) if is_special and not self.is_in_literal else value

    def mapping(self, value: dict[Any, Any], depth: int) -> Any:
        is_special = any(isinstance(key, str) and (key.startswith("$") or "{{" in key) for key in value)
        if self.is_in_literal or not is_special:
            return super().mapping(value, depth)
        if next(handles_in(value), None) is not None:
            raise UnsupportedValue("a dict with a key such as '$ref' cannot contain a handle; build it in a task")
        self.is_in_literal = True
        try:
            return literal(super().mapping(value, depth))
        finally:
            self.is_in_literal = False

    def can_pickle(self) -> bool:
        return self.takes_pickles

    def pickle(self, value: Any, why_not_json: str) -> Any:
        return {} if attempt.is_importing else super().pickle(value, why_not_json)  # A worker submits no graph.

    def place_pickle(self, pickled: Any) -> dict[str, Any]:
        return self.scope.contents.add_pickle(pickled)

    def class_tag(self, kind: type) -> dict[str, Any] | None:
        contents = self.scope.contents
        return contents.class_tag(kind) or (
            {TAG: names.add_class(contents.own_classes, kind)} if self.takes_pickles else None
        )

    def classes(self) -> dict[str, type]:
        return self.scope.contents.own_classes

    def warn(self, message: str) -> None:
        self.scope.contents.warn_once(message)

    def file(self, path: Path) -> Any:
        self.local_files += 1
        return self.entries(self.scope.contents.file(path), "", 0)

    def other(self, value: Any) -> Any:
        if isinstance(value, Condition):
            raise UnsupportedValue("a comparison of handles works only in if_")
        return self.reference(value._source) if isinstance(value, Handle) else super().other(value)

    def reference(self, source: Source) -> dict[str, str]:
        reference = self.scope.reference(source)
        self.references += 1
        found = source.foreign
        if source.hint not in (Any, *hints.JSON_TYPES) and hints.contains(source.hint, hints.is_converted):
            found += (marks.Mark((), source.hint),)
        if found:
            reference = marks.Reference(reference)
            reference.marks, self.has_marks = found, True
        if source.producer:
            self.take_files(source, source.producer)
        return reference

    def take_files(self, source: Source, producer: Producer) -> None:
        """Adds the inputs that hold a value's files. A sub-graph's parameters can select only those of its item."""
        inputs, name = self.fields.setdefault("inputs", {}), self.input_name(source, producer)
        place = f"{INPUTS}/{name.replace('[', '@').rstrip(']')}"
        files = single_files(source) if source.kind == "$item" and source.scope is not self.scope else None
        if files is None:
            inputs[place] = name
            return
        for file in files:
            parameter = self.scope.localize(file.select("id")).name
            path = f"{OUTPUTS}/{{{{ {parameter} }}}}"
            inputs[f"{place}@{parameter}/{path}"] = f"{name}/{path}"

    def input_name(self, source: Source, producer: Producer) -> str:
        """Lets each sub-graph between the producer and this node import it."""
        scope = self.scope
        if producer.scope is scope and producer.instance is not None:
            return f"{producer.node}[{producer.instance}]"
        while scope is not producer.scope:
            owner = scope.outer_node(source)
            owner.fields["inputs"] = sorted({*owner.fields.get("inputs", ()), producer.node})
            scope = owner.scope
        return producer.node

    def repeat(self, items: Handle | list[Any], place: str) -> Handle:
        """Gives the node an instance for each item, and returns the handle of the item."""
        if isinstance(items, Handle):
            self.fields["for_each"] = self.scope.reference(items._source)
            self.item = Handle(item_of(items._source, self.scope))
        else:
            self.fields["for_each"] = self.value(items, place)
            self.item = Handle(Source(self.scope, "$item"))
        return self.item

    def is_repeated(self) -> bool:
        """Whether the node, or a sub-graph around it, is a map."""
        return self.item is not None or (self.scope.owner is not None and self.scope.owner.is_repeated())

    def wait_for(self, source: Source) -> None:
        if source.scope is self.scope:
            self.fields.setdefault("after", []).append(source.target)
        else:
            self.scope.outer_node(source).wait_for(source)

    def set_option(self, name: str, value: Any) -> None:
        if name == "if_":
            if callable(value):
                if self.item is None:
                    raise GraphError("if_ takes a function only with map(), which passes it the item")
                value = value(self.item)
            self.fields["if"] = value if isinstance(value, str) else self.scope.expression(truth(value))
        elif value is None:
            return
        elif name == "after":
            for source in results_in(value, name):
                self.wait_for(source)
        elif name == "inputs":
            self.add_inputs(value)
        elif name == "outputs":
            self.fields.setdefault(name, []).extend([value] if isinstance(value, str) else value)
        elif name not in ("name", "returns_files"):
            self.fields[name] = value if type(value) is str else self.value(value, f"option {name}")

    def add_inputs(self, value: Any) -> None:
        inputs = [self.fields["inputs"]] if "inputs" in self.fields else []
        for place, handles in value.items() if isinstance(value, Mapping) else [(None, value)]:
            for source in results_in(handles, "inputs"):
                name = self.input_name(source, Producer(source.scope, source.name, False, source.instance))
                inputs.append(name if place is None else {place: name})
        self.fields["inputs"] = inputs

    def finish(
        self,
        name: str,
        options: Mapping[str, Any],
        hint: Any = Any,
        has_files: bool = False,
        foreign: marks.Marks = marks.FOREIGN,
    ) -> Handle:
        """Adds the node to its scope, and returns the handle of its result."""
        self.takes_pickles = False
        for option, value in options.items():
            self.set_option(option, value)
        name = self.scope.add(options.get("name", name), self.fields)
        items = self.fields.get("for_each")
        producer = Producer(self.scope, name, items is not None) if has_files else None
        if items is None:
            return Handle(Source(self.scope, "$ref", name, hint, producer, foreign=foreign))
        # Naming a filtered instance would skip the node that does, while a pointer gives it None.
        instances = len(items) if isinstance(items, list) and "if" not in self.fields else None
        foreign = marks.below((None,), foreign)
        return Handle(Source(self.scope, "$ref", name, GenericAlias(list, hint), producer, instances, foreign=foreign))


def literal(value: Any) -> dict[str, Any]:
    return {"$ref": {"$literal": value}}


def item_of(items: Source, scope: Scope) -> Source:
    hint = Any if hints.tuple_items(items.hint) else hints.part(items.hint, 0)
    return Source(scope, "$item", hint=hint, producer=items.producer, foreign=marks.select(items.foreign, None))


def single_files(source: Source) -> list[Source] | None:
    """The files in a value, if its type fixes their places and an input can select them."""
    producer = source.producer
    if producer is None:
        return []
    if producer.is_array or producer.instance is not None:
        return None
    if hints.is_path(source.hint):
        return [source]
    keys = range(len(hints.tuple_items(source.hint))) if hints.is_tuple(source.hint) else hints.fields_of(source.hint)
    parts = [single_files(source.select(key)) for key in keys]
    return None if not parts or None in parts else [file for part in parts for file in part or ()]


def results_in(value: Any, option: str) -> Iterator[Source]:
    if isinstance(value, (list, tuple)):
        for item in value:
            yield from results_in(item, option)
    elif isinstance(value, Handle) and value._source.kind == "$ref":
        yield value._source
    else:
        raise GraphError(f"{option} takes the results of calls, not {value!r:.60}")


def handles_in(value: Any) -> Iterator[Handle]:
    return (one for one in walk(value) if isinstance(one, Handle))


def walk(value: Any) -> Iterator[Any]:
    """The parts of a value, other than text and numbers. The value may contain itself."""
    pending, seen = [value], set()
    for one in pending:
        if not isinstance(one, (str, int, float)) and id(one) not in seen:
            seen.add(id(one))
            yield one
            if isinstance(one, (list, tuple, dict)):
                pending += one.values() if isinstance(one, dict) else one
            elif dataclasses.is_dataclass(type(one)):
                pending += [getattr(one, field.name) for field in dataclasses.fields(one)]

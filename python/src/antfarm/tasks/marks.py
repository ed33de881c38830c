"""What a worker must know about the parts of a call's arguments, which their JSON does not show.

The marks are in the bundle, so no value that reaches a node while the graph runs can change them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

Key = str | int | None  # None stands for every item of a list.


class Mark(NamedTuple):
    """The part at `path` has the annotation `hint` in its producer. Without one, it comes from outside the tasks."""

    path: tuple[Key, ...]
    hint: Any = None


Marks = tuple[Mark, ...]
# The marks of a parameter, an approval's answer or a tool's result.
FOREIGN: Marks = (Mark(()),)


class Reference(dict[str, str]):
    """A reference in a document, with the marks of the value that will replace it."""

    marks: Marks = ()


def found_in(document: Any, path: tuple[Key, ...] = ()) -> Iterator[Mark]:
    """The marks of all references in a JSON value."""
    if isinstance(document, Reference):
        yield from below(path, document.marks)
    elif isinstance(document, (list, dict)):
        for key, part in document.items() if isinstance(document, dict) else enumerate(document):
            if isinstance(part, (list, dict)):
                yield from found_in(part, (*path, key))


def below(path: tuple[Key, ...], marks: Iterable[Mark]) -> Marks:
    return tuple(mark._replace(path=(*path, *mark.path)) for mark in marks)


def select(marks: Marks, key: Key) -> Marks:
    """The foreign parts of a value's part. A JSON pointer does not tell the index 0 from the key "0"."""
    matching = (it for it in marks if not it.path or None in (key, it.path[0]) or str(key) == str(it.path[0]))
    return tuple(dict.fromkeys(Mark(mark.path[1:]) for mark in matching))


def replace(value: Any, path: Sequence[Key], change: Callable[[Any], Any]) -> Any:
    """Changes the parts at a path in place. A part can be missing, as after a skipped node."""
    if not path:
        return change(value)
    key, rest = path[0], path[1:]
    if type(value) is list:
        for index in range(len(value)) if key is None else [key]:
            if isinstance(index, int) and index < len(value):
                value[index] = replace(value[index], rest, change)
    elif type(value) is dict and key in value:
        value[key] = replace(value[key], rest, change)
    return value

"""Placeholders for values that exist only when the graph runs, and conditions on them."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from opcode import opname
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn

from .. import hints, marks
from ..errors import GraphError

if TYPE_CHECKING:
    from .scope import Scope

INSERTIONS = ("BUILD_MAP", "BUILD_SET", "MAP_ADD", "SET_ADD", "STORE_SUBSCR")


class Producer(NamedTuple):
    """The node, or the instance, whose outputs hold the files of a value."""

    scope: Scope
    node: str
    is_array: bool
    instance: int | None = None


class Source(NamedTuple):
    """Where a value comes from. `kind` is its key in a document: `$ref`, `$param`, `$item` or `$failures`."""

    scope: Scope
    kind: str
    name: str = ""
    hint: Any = Any
    producer: Producer | None = None
    instances: int | None = None  # Set for a whole node whose instances can be named.
    instance: int | None = None
    keys: tuple[str | int, ...] = ()
    foreign: marks.Marks = ()  # The parts that come from outside the tasks.

    @property
    def target(self) -> str:
        return self.name if self.instance is None else f"{self.name}[{self.instance}]"

    @property
    def path(self) -> tuple[str | int, ...]:
        """The keys below the whole node's result."""
        return self.keys if self.instance is None else (self.instance, *self.keys)

    def note_use(self, use: str) -> None:
        """Records how a task's whole result is taken."""
        node = self.scope.nodes[self.name] if self.kind == "$ref" and not self.keys else {}
        is_map = "for_each" in node and self.instance is None
        is_unannotated = (hints.part(self.hint, 0) if is_map else self.hint) is Any
        if "run" in node and is_unannotated and not (is_map and use == hints.IN_PARTS):
            self.scope.contents.uses.setdefault(node["args"][0].removesuffix("+"), set()).add(use)

    def select(self, key: str | int) -> Source:
        hint, producer = hints.part(self.hint, key), self.producer
        if producer and hint is not Any and hints.contains(self.hint, hints.is_path):
            producer = producer if hints.has_files(hint) else None
        part = self._replace(hint=hint, foreign=self.foreign and marks.select(self.foreign, key))
        if self.instances is not None and isinstance(key, int):
            producer = producer._replace(is_array=False, instance=key) if producer else None
            return part._replace(producer=producer, instances=None, instance=key)
        return part._replace(producer=producer, keys=(*self.keys, key))


def operator(template: str, *, is_logical: bool = False) -> Callable[..., Any]:
    def build(*operands: Any) -> Condition:
        return Condition(template, tuple(map(truth, operands)) if is_logical else operands)

    return build


class Deferred:
    """Comparisons, `&`, `|` and `~` give conditions. Operations that need the value raise GraphError."""

    __slots__ = ()
    __eq__, __ne__ = operator("({} == {})"), operator("({} != {})")
    __lt__, __le__ = operator("({} < {})"), operator("({} <= {})")
    __gt__, __ge__ = operator("({} > {})"), operator("({} >= {})")
    __and__ = __rand__ = operator("({} && {})", is_logical=True)
    __or__ = __ror__ = operator("({} || {})", is_logical=True)
    __invert__ = operator("(!{})", is_logical=True)
    __hash__ = object.__hash__

    def __bool__(self) -> NoReturn:
        raise GraphError(
            f"{self!r} has no value until the graph runs, so Python cannot branch on it; "
            "use task.options(if_=...), and combine conditions with &, | and ~"
        )

    def _refuse(self, *_: Any) -> NoReturn:
        raise GraphError(f"{self!r} has no value until the graph runs; pass it to a task, map() or Run.result()")

    __add__ = __radd__ = __sub__ = __rsub__ = __mul__ = __rmul__ = __truediv__ = __rtruediv__ = _refuse
    __floordiv__ = __mod__ = __neg__ = __index__ = __float__ = __contains__ = __fspath__ = __format__ = _refuse
    __str__ = _refuse


class Condition(Deferred):
    """A CEL expression with a `{}` for each operand."""

    def __init__(self, template: str, operands: tuple[Any, ...]) -> None:
        self.template, self.operands = template, operands

    def __repr__(self) -> str:
        return self.template.format(*map(repr, self.operands))


def truth(value: Any) -> Condition:
    """The condition that the value is true by Python's rules."""
    if isinstance(value, Handle):
        return Condition('(!({} in [false, null, 0, "", [], {{}}]))', (value,))
    if not isinstance(value, Condition):
        raise GraphError(
            f"the condition is the constant {value!r:.60}. Python decides `is` and isinstance() before a handle has a "
            'value, so compare with == or !=. For a constant, write if_="true" or if_="false"'
        )
    return value


def instruction_of_caller() -> tuple[str, int]:
    """The name and the operand of the bytecode instruction that has called a special method."""
    frame = sys._getframe(2)
    code = frame.f_code.co_code
    return opname[code[frame.f_lasti]], code[frame.f_lasti + 1]


class Handle(Deferred):
    """A result, parameter or item. `handle.field` and `handle[key]` select a part, so it has no public attribute."""

    __slots__ = ("_is_key", "_source")

    def __init__(self, source: Source) -> None:
        self._source, self._is_key = source, False

    def __hash__(self) -> int:
        """A handle can be a key. Looking it up among values, as in `handle in {"a", "b"}`, never finds one."""
        from .scope import active

        self._is_key |= instruction_of_caller()[0] in INSERTIONS
        if not self._is_key and (scope := active.get()):
            scope.contents.warn_once(
                f"{self!r} has no value until the graph runs, so a set or dict cannot contain it; look it up in a task"
            )
        return id(self) >> 4

    def __repr__(self) -> str:
        source = self._source
        name = {"$ref": f"result of {source.name}", "$param": f"parameter {source.name}"}.get(source.kind)
        return f"<{name or source.kind[1:]}{''.join(f'[{key!r}]' for key in source.path)}>"

    def __getitem__(self, key: str | int) -> Handle:
        if hints.is_pickled(hints.required(self._source.hint)):
            raise GraphError(f"{self!r} travels as a pickle, so only a task can select {key!r} from it")
        if not isinstance(key, (str, int)) or (isinstance(key, int) and key < 0 and self._length() is None):
            raise GraphError(f"{self!r} takes only a string or an index from 0, not {key!r}; select it in a task")
        if isinstance(key, int) and (length := self._length()) is not None:
            if not -length <= key < length:
                raise IndexError(f"{self!r} has {length} items, so there is no item {key}")
            key %= length
        if isinstance(key, int):
            self._source.note_use(hints.IN_PARTS)
        return Handle(self._source.select(key))

    def __getattr__(self, name: str) -> Handle:
        if name.startswith("_"):
            raise AttributeError(name)
        hint = hints.required(self._source.hint)
        fields = list(hints.fields_of(hint))
        if name not in fields and hint is not Any and isinstance(hint, type):
            raise AttributeError(f"{self!r} has no field {name!r}; only a task can use methods and properties")
        return self[fields.index(name) if name in fields and hints.is_tuple(hint) else name]

    def __len__(self) -> int:
        length = self._length()
        return self._refuse() if length is None else length

    def __iter__(self) -> Iterator[Handle]:
        operation, count = instruction_of_caller()
        is_unpacked = operation == "UNPACK_SEQUENCE" and self._length() is None
        return (self[index] for index in range(count if is_unpacked else len(self)))

    def _length(self) -> int | None:
        return len(hints.tuple_items(hints.required(self._source.hint))) or self._source.instances

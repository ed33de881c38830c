"""Annotations that name something which cannot be found when they are read."""

from __future__ import annotations

import typing
from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, Optional

import pytest

from antfarm import Graph, task
from antfarm.tasks.hints import evaluate

if TYPE_CHECKING:
    import decimal


@pytest.mark.parametrize(
    ("written", "expected"),
    [
        ("tuple[Missing, int]", tuple[Any, int]),
        ("tuple[missing.Frame, ...]", tuple[Any, ...]),
        ("dict[str, tuple[Missing[int], Counter[str]]]", dict[str, tuple[Any, Counter[str]]]),
        ("tuple[Missing | None, int] | None", tuple[Any | None, int] | None),
        ("typing.Optional[tuple['Missing', int]]", tuple[Any, int] | None),
        ("Annotated[tuple[Missing, int], missing(1)]", tuple[Any, int]),
        ("'list[Missing]'", list[Any]),
        (tuple["Missing", int] | None, tuple[Any, int] | None),  # noqa: F821
        (Optional["tuple[Missing, int]"], tuple[Any, int] | None),  # noqa: F821
        ("Missing[tuple[int, int]]", Any),
        ("a pair of numbers", Any),
    ],
)
def test_only_the_unknown_part_of_an_annotation_is_lost(written, expected):
    assert evaluate(written, {"Annotated": Annotated, "Counter": Counter, "typing": typing}) == expected


@pytest.mark.filterwarnings("error::antfarm.GraphWarning")
@pytest.mark.usefixtures("cluster")
def test_a_tuple_with_a_local_or_unimported_class_arrives_as_a_tuple():
    @dataclass
    class Local:
        number: int

    @task
    def make() -> tuple[Local, int]:
        return Local(1), 2

    @task
    def kinds(made, given: list[tuple[decimal.Decimal | None, int]]):
        return [type(made).__name__, type(given[0]).__name__]

    with Graph("unknown") as graph:
        made = make()
        seen = kinds(made, [(None, 3)])
    assert graph.run().result([made, made[-1], seen]) == [(Local(1), 2), 2, ["tuple", "tuple"]]

"""Restates the cluster's failures whose advice is meant for a YAML graph."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ...errors import AntfarmError
from ..build.scope import UNREADABLE
from ..values import is_pickle, may_hold_pickle

# The stored formats hold these causes as text, and a released wording never changes. Any other text stays as it is.
NOT_A_LIST = re.compile(r"for_each needs a list, but the value from (\S+) is (not one|in an attachment).*")
MISSING_PART = re.compile(r"the result of (\S+) has nothing at (/.*), which the (?:arguments refer|sub-graph's).*")
TOO_LARGE = re.compile(r"(the arguments exceed limits\.args_bytes \(\d+ bytes\)).*")
BAD_CONDITION = "the condition in `if` cannot be evaluated"
COMPARED_RESULT = re.compile(r'results\["([\w-]+)"\]')
FLOAT_TYPE = re.compile(r"float|numpy\.float\d+")

Read = Callable[[str], Any]


def for_python(cause: str, condition: str, read: Read) -> str:
    """`condition` is the `if` of the failed node, and `read` gives the JSON of a node's result."""
    if found := NOT_A_LIST.search(cause):
        text = not_a_list(found[1], result_of(found[1], read), is_stored=found[2] != "not one")
    elif found := MISSING_PART.search(cause):
        text = missing_part(found[1], result_of(found[1], read), found[2])
    elif found := TOO_LARGE.search(cause):
        text = (
            f"{found[1]}, because the results that they gather are JSON. Return those as bytes or as a Path, which "
            "travel through the object store, or combine them in batches, or raise the setting on the queens"
        )
    elif BAD_CONDITION in cause:
        for node in COMPARED_RESULT.findall(condition):
            if is_pickle(value := result_of(node, read)) and FLOAT_TYPE.fullmatch(str(value.get("@type"))):
                return f"{BAD_CONDITION}: the result of {node} is NaN or infinite; compare it in a task"
        return cause + "; NaN and infinity are pickled too" * (UNREADABLE in cause)
    else:
        return cause
    return cause[: found.start()] + text


def result_of(node: str, read: Read) -> Any:
    with suppress(AntfarmError):
        return read(node)
    return None


def not_a_list(node: str, value: Any, *, is_stored: bool) -> str:
    if is_pickle(value):
        return f"map() needs a list, but the result of {node} is {kind_of(value)}; let that task return list(...) of it"
    if is_stored:
        return (
            f"map() needs a list, but the value from {node} is pickled or too large for a result; return a list with "
            "fewer items, such as batches, or raise limits.result_bytes"
        )
    return f"map() needs a list, but the value from {node} is not one; return a list, or select one from the result"


def missing_part(node: str, value: Any, pointer: str) -> str:
    keys = [key.replace("~1", "/").replace("~0", "~") for key in pointer.split("/")[1:]]
    part = "".join(f"[{key}]" if key.isdecimal() else f"[{key!r}]" for key in keys)
    with suppress(LookupError, TypeError, ValueError):
        for key in keys:
            if may_hold_pickle(value):
                return (
                    f"only a task can select {part} from the result of {node}, because it is inside {kind_of(value)}; "
                    "pass the whole value, or return a dict with the parts"
                )
            value = value[int(key) if isinstance(value, list) else key]
    return f"the result of {node} has no part {part}"


def kind_of(stored: dict[str, Any]) -> str:
    return f"a pickled {stored.get('@type')!s:.100}" if is_pickle(stored) else "a large value in the object store"

"""Writes a document as YAML: graphs and nodes in block style, and their values as JSON."""

import json
import re
from typing import Any

PLAIN_KEY = re.compile(r"(?!(?:null|true|false)\Z)[a-z][\w-]*", re.ASCII | re.IGNORECASE)
# JSON allows these in a string, but YAML refuses them or may take them for line breaks.
UNPRINTABLE = re.compile("[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")


def to_yaml(fields: dict[str, Any], indent: str = "", *, are_nodes: bool = False) -> str:
    lines = []
    for key, value in fields.items():
        start = f"{indent}{key if PLAIN_KEY.fullmatch(key) else inline(key)}:"
        if are_nodes or key in ("graph", "nodes"):
            lines.append(f"{start}\n{to_yaml(value, indent + '  ', are_nodes=key == 'nodes' and not are_nodes)}")
        else:
            lines.append(f"{start} {inline(value)}\n")
    return "".join(lines)


def inline(value: Any) -> str:
    return UNPRINTABLE.sub(lambda match: f"\\u{ord(match[0]):04x}", json.dumps(value, ensure_ascii=False))

"""Writes src/antfarm/client/views.py: the types of the OpenAPI document that the client's methods name."""

import json
import keyword
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
VIEWS = ROOT / "python/src/antfarm/client/views.py"
SCHEMAS = json.loads((ROOT / "crates/api/openapi.json").read_text("utf-8"))["components"]["schemas"]
SCALARS = {"string": "str", "integer": "int", "number": "float", "boolean": "bool", "null": "None", None: "Any"}
HEADER = '''"""The types of responses. Written by python/generate_views.py from the OpenAPI document, which describes each field.

A newer queen may send further fields, states and event types.
"""

from typing import Any, Literal

from typing_extensions import NotRequired, TypedDict
'''
# The names of release 0.2.0 that the document no longer has.
RELEASED = """
# Deprecated names of earlier releases.
AttemptReportPage = AttemptPage
AttemptReport = Attempt
ForagerDetails = Forager
ForagerStatus = Forager
GraphDetails = Graph
GraphReport = Graph
ListedGraph = Graph
ListedNode = Node
NodeDetails = Node
NodeReport = Node
OverviewDetails = Overview
ScheduleDetails = Schedule
ScheduleReport = Schedule

class FlowCounts(TypedDict):
    approvals: NotRequired[int]
    failed_parents: NotRequired[int]
    tolerated: NotRequired[int]
class Requirements(TypedDict):
    requires: NotRequired[dict[str, str]]
class StoredFiles(TypedDict):
    outputs: NotRequired[Outputs | None]
"""

Schema = dict[str, Any]


class Module:
    """Collects definitions, each after those that it uses."""

    def __init__(self) -> None:
        self.definitions: dict[str, str] = {}

    def named(self, name: str) -> str:
        if name not in self.definitions:
            annotation = self.events() if name == "Event" else self.annotation(SCHEMAS[name], name)
            self.definitions.setdefault(name, f"{name} = {annotation}")
        return name

    def events(self) -> str:
        common = SCHEMAS["Event"]["allOf"][1]
        variants = {variant["properties"]["type"]["enum"][0]: variant for variant in SCHEMAS["Change"]["oneOf"]}
        return " | ".join(self.record([common, one], f"{camel(kind)}Event") for kind, one in variants.items())

    def annotation(self, schema: Schema, name: str) -> str:
        """`name` is used if the schema needs a definition of its own."""
        kind = schema.get("type")
        if "$ref" in schema:
            return self.named(schema["$ref"].rpartition("/")[2])
        if "oneOf" in schema or isinstance(kind, list):
            variants = schema.get("oneOf") or [schema | {"type": one} for one in schema["type"]]
            return " | ".join(sorted((self.annotation(one, name) for one in variants), key=lambda one: one == "None"))
        if "allOf" in schema or "properties" in schema:
            return self.record(schema.get("allOf", [schema]), name)
        if "enum" in schema:
            return f"Literal{schema['enum']}"
        if kind == "array":
            return f"list[{self.annotation(schema['items'], name)}]"
        if kind == "object":
            return f"dict[str, {self.annotation(schema.get('additionalProperties', {}), name)}]"
        return SCALARS[kind]

    def record(self, parts: list[Schema], name: str) -> str:
        bases, fields = [self.annotation(part, name) for part in parts if "$ref" in part], {}
        for part in parts:
            for field, schema in part.get("properties", {}).items():
                annotation = self.annotation(schema, name + camel(field))
                fields[field] = annotation if field in part.get("required", ()) else f"NotRequired[{annotation}]"
        if any(map(keyword.iskeyword, fields)):
            assert not bases, f"{name} cannot have both a base and a keyword as a field"
            items = ", ".join(f"{field!r}: {annotation}" for field, annotation in fields.items())
            self.definitions[name] = f"{name} = TypedDict({name!r}, {{{items}}})"
        else:
            lines = [f"{field}: {annotation}" for field, annotation in fields.items()] or ["pass"]
            self.definitions[name] = "\n    ".join([f"class {name}({', '.join(bases) or 'TypedDict'}):", *lines])
        return name


def camel(name: str) -> str:
    return name.title().replace("_", "")


def generate() -> str:
    module, sources = Module(), "".join(path.read_text("utf-8") for path in VIEWS.parent.glob("_*.py"))
    for name in sorted(SCHEMAS.keys() & re.findall(r"\bviews\.(\w+)", sources)):
        module.named(name)
    return "\n".join([HEADER, *module.definitions.values(), RELEASED])


if __name__ == "__main__":
    VIEWS.write_text(generate(), "utf-8")
    subprocess.run([sys.executable, "-m", "ruff", "format", "--no-cache", "--quiet", VIEWS], check=True)

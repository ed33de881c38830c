"""Checks the client's routes, parameters, bodies and types against the OpenAPI document."""

import ast
import inspect
import json
import re
import typing
from collections.abc import Iterator
from urllib.parse import parse_qsl

import generate_views
import jsonschema
import pytest
from generate_views import ROOT, SCHEMAS, VIEWS
from scripted import ok, queens

from antfarm.client import Client, _bundles, _search, views

DOCUMENT = json.loads((ROOT / "crates/api/openapi.json").read_text("utf-8"))
METHODS = [name for name, _ in inspect.getmembers(Client, inspect.isfunction) if not name.startswith("_")]
DIGEST = "0" * 64

# A value for each parameter whose annotation does not suggest one.
ARGUMENTS = {
    "document": {"nodes": {}},
    "documents": [{"id": "a", "nodes": {}}],
    "params": {"NAME": 1},
    "files": {"a": b""},
    "source": ".",
    "manifest": {"name": "a", "cost_class": "io"},
    "digest": DIGEST,
    "progress": None,
    "paths": None,
    "from_nodes": ["a"],
}

# One response that satisfies most methods. Each list holds its own name, which shows the field that a method reads.
LISTS = ["graphs", "results", "nodes", "pending", "schedules", "foragers", "tools", "files", "attempts"]
RESPONSE = {name: [name] for name in LISTS} | {"digest": DIGEST, "finished_at": "now"}
ENDED = [ok({"state": "failed"}), ok({"attempts": [{"fence": 1}]})]
FILES = ok({"files": [{"path": path, "kind": "file", "mode": 0o644, "bytes": 0} for path in "ab"]})
SCRIPTS = {
    "put_dataset": [ok({"limit_bytes": 1}), ok({"missing": []})],
    "events": [ok(b'id: 2\ndata: {"index": 2}\n\n')],
    "follow_log": [*ENDED, ok({"omitted_bytes": 0, "text": "a"})],
    "download": [FILES, ok(_bundles.pack({"a": b"", "b": b""})), FILES],
}


def values(name, annotation):
    """Every value of a literal type, and one of any other."""
    if name in ARGUMENTS:
        return [ARGUMENTS[name]]
    if typing.get_origin(annotation) is typing.Literal:
        return list(typing.get_args(annotation))
    if variants := typing.get_args(annotation):
        return values(name, variants[0])
    return [{str: "a", int: 1, float: 60, bool: True, typing.Any: [1]}[annotation]]


def validate(value, schema):
    jsonschema.Draft202012Validator(schema | {"components": DOCUMENT["components"]}).validate(value)


def check_request(request):
    """Returns the request's operation."""
    path, _, query = request.path.partition("?")
    [template] = [one for one in DOCUMENT["paths"] if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", one), path)]
    operation = DOCUMENT["paths"][template][request.method.lower()]
    declared = {one["name"]: one for one in operation.get("parameters", ()) if one["in"] != "path"}
    sent = dict(parse_qsl(query)) | ({"Idempotency-Key": request.key} if request.key else {})
    assert {name for name, one in declared.items() if one.get("required") or name == "Idempotency-Key"} <= set(sent)
    for name, text in sent.items():
        schema = declared[name]["schema"]
        schema = schema["items"] if schema["type"] == "array" else schema  # a parameter that is repeated
        validate(text if "string" in schema["type"] else json.loads(text), schema)
    if request.body or operation.get("requestBody", {}).get("required"):
        content = operation["requestBody"]["content"][request.media_type]
        if request.media_type == "application/json":
            validate(json.loads(request.body), content["schema"])
    return operation


def result_type(operation, result):
    """The type that a method must declare if it returned `result` from this operation."""
    if "204" in operation["responses"]:
        return type(None)
    [(media_type, content)] = operation["responses"]["200"]["content"].items()
    if media_type != "application/json":
        return str if media_type.startswith("text/") else bytes
    name = content["schema"].get("$ref", "").rpartition("/")[2]
    if not isinstance(result, list):
        return getattr(views, name) if name else typing.Any
    fields = SCHEMAS[name]["properties"]
    item = getattr(views, fields[result[0]]["items"]["$ref"].rpartition("/")[2])
    return Iterator[item] if "next" in fields else list[item]


@pytest.mark.parametrize("method", sorted(set(METHODS) - {"close", "request"}))
def test_a_method_matches_its_operation(method, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    if method == "apply_schedule":
        monkeypatch.setitem(ARGUMENTS, "document", {"graph": {}})
    annotations = typing.get_type_hints(getattr(Client, method))
    declared = annotations.pop("return")
    choices = {name: values(name, annotation) for name, annotation in annotations.items()}
    with queens(SCRIPTS.get(method, [ok(RESPONSE | {"next": "1"}), ok(RESPONSE)])) as (client, queen):
        for turn in range(max(map(len, choices.values()), default=1)):
            result = getattr(client, method)(**{name: one[turn % len(one)] for name, one in choices.items()})
            if isinstance(result, Iterator):
                result = next(result) if method in SCRIPTS else list(result)
    *_, operation = map(check_request, queen.requests)
    assert method in SCRIPTS or declared == result_type(operation, result)


def test_every_route_in_the_source_exists():
    source = "".join(path.read_text("utf-8") for path in VIEWS.parent.glob("*.py"))
    used = set(re.findall(r'"(GET|POST|PUT|DELETE) (/[^"]*)"', source))
    assert used and used <= {(method.upper(), path) for path, item in DOCUMENT["paths"].items() for method in item}


def test_the_views_are_current():
    is_current = ast.dump(ast.parse(VIEWS.read_text("utf-8"))) == ast.dump(ast.parse(generate_views.generate()))
    assert is_current, "run python/generate_views.py"


def test_the_final_refusals_are_those_that_the_cluster_remembers():
    table = re.findall(r"^\| `([a-z-]+)` \| 4\d\d \| no \|", (ROOT / "docs/api.md").read_text("utf-8"), re.MULTILINE)
    assert set(table) - {"unauthorized", "forbidden"} == _search.FINAL_FOR_ALL_COPIES


def test_the_manual_names_every_method():
    manual = (ROOT / "docs/python-client.md").read_text("utf-8")
    assert [method for method in METHODS if not re.search(rf"`{method}[`(]", manual)] == []

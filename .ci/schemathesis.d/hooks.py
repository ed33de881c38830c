"""Keeps generated requests inside the test cluster, and points some of them at resources that exist."""

import re
import zlib

import schemathesis

ADDRESSES = {"http": "127.0.0.1:7102", "raft": "127.0.0.1:7202"}
NODES = ["one", "fan", "fan%5B1%5D", "bad", "skipped", "sub", "sub.bad"]


@schemathesis.hook
def before_call(context, case, kwargs):
    path, parameters = case.operation.path, case.path_parameters or {}
    if path == "/v1/cluster/members":
        case.body = confined(case.body)
    elif path == "/v1/cluster/members/{id}":
        if case.method.upper() == "PUT":
            case.body = confined(case.body)
        if re.fullmatch(r"(\+|%2B)?0*[123]", str(parameters.get("id"))):
            parameters["id"] = 4  # keep all three queens
    elif path == "/v1/foragers/{name}/revoke":
        if parameters.get("name") == "forager-1":
            parameters["name"] = "forager-2"  # keep the only forager
    elif path == "/v1/tokens/{name}":
        if parameters.get("name") == "bootstrap":
            parameters["name"] = "other"  # keep the token that the requests use
    elif case.method.upper() == "DELETE":
        if parameters.get("id") == "fixture":
            parameters["id"] = "hello"
    elif all(isinstance(value, str) and value.isalnum() for value in parameters.values()):
        use_existing(path, parameters)
        parent = (case.query or {}).get("parent")
        if isinstance(parent, str) and parent.isalnum():
            case.query["parent"] = "sub"


def confined(value, key=None):
    """Replaces every string that could be an address with one of queen 2. Queens reject addresses without a colon."""
    if isinstance(value, dict):
        return {name: confined(item, name) for name, item in value.items()}
    if isinstance(value, list):
        return [confined(item) for item in value]
    if isinstance(value, str) and ":" in value:
        return ADDRESSES.get(key, ADDRESSES["http"])
    if isinstance(value, bytes):
        return value.replace(b":", b";")  # sent verbatim; without a colon it has no JSON field
    return value


def use_existing(path, parameters):
    """Random names only produce 404, which would leave the response schemas untested."""
    if path.endswith(("/approve", "/reject")):
        parameters.update(id="asking", node=f"go%5B{zlib.crc32(parameters.get('node', '').encode()) % 100}%5D")
    elif path.startswith("/v1/graphs/") and parameters.get("id") != "hello":
        parameters["id"] = "fixture"
        if "node" in parameters:
            parameters["node"] = NODES[zlib.crc32(parameters["node"].encode()) % len(NODES)]
    elif path.startswith("/v1/foragers/"):
        parameters["name"] = "forager-1"
    elif path.startswith("/v1/schedules/"):
        parameters["id"] = "fixture"

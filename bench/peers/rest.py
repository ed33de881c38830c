"""Sends JSON requests to servers on loopback."""

import json
from contextlib import closing
from http.client import HTTPConnection
from typing import Any


def request(port: int, path: str, body: object = None, timeout_s: float = 2) -> Any:
    """Sends a POST if there is a body, otherwise a GET. Raises OSError unless the status is 2xx."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=timeout_s)) as connection:
        if body is None:
            connection.request("GET", path)
        else:
            connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        if response.status // 100 != 2:
            raise OSError(f"{path}: status {response.status}: {response.read()!r}")
        return json.load(response)

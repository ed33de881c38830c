"""Requests and responses, apart from how they are sent."""

import json
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote, urlencode

from antfarm.errors import ApiError, ProtocolError

MAX_QUOTED_BYTES = 200


class Repeated(tuple[str, ...]):
    """The values of a query parameter that appears once for each."""


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    query: Mapping[str, object] = field(default_factory=dict)
    body: bytes = b""
    headers: Mapping[str, str] = field(default_factory=dict)
    hold_seconds: float = 0
    """How long the request asks the queen to delay its response."""

    @property
    def is_write(self) -> bool:
        return self.method != "GET"

    @property
    def target(self) -> str:
        pairs = [
            (name, v) for name, it in given(self.query).items() for v in (it if isinstance(it, Repeated) else [it])
        ]
        values = [(name, v if isinstance(v, str) else json.dumps(v)) for name, v in pairs]
        return f"{self.path}?{urlencode(values, quote_via=quote)}" if values else self.path


def route(
    template: str,
    *names: str | int,
    query: Mapping[str, object] | None = None,
    body: Mapping[str, Any] | str | bytes | None = None,
    key: str | None = None,
) -> Request:
    """Builds the request for a template such as `GET /v1/graphs/{id}`. A text body is YAML, and bytes are a tar."""
    method, path = template.split(" ", 1)
    for name in names:
        if not isinstance(name, str | int) or name in ("", ".", ".."):  # these would select another route
            raise ValueError(f"{name!r} is not a valid name")
        path = re.sub(r"\{\w+\}", quote(str(name), safe=""), path, count=1)
    headers = {}
    if key is not None:
        if not re.fullmatch(r"[ -~]{1,255}", key) or key != key.strip():
            raise ValueError("an idempotency key has 1 to 255 printable ASCII characters, and no space at either end")
        headers["Idempotency-Key"] = key
    if isinstance(body, bytes):
        headers["Content-Type"] = "application/octet-stream"
    elif isinstance(body, str):
        headers["Content-Type"], body = "application/yaml", body.encode()
    elif body is not None:
        headers["Content-Type"] = "application/json"
        body = json.dumps(dict(body), separators=(",", ":"), ensure_ascii=False, allow_nan=False).encode()
    return Request(method, path, query or {}, body or b"", headers)


def given(fields: Mapping[str, object]) -> dict[str, object]:
    """Leaves out the fields that are `None`."""
    return {name: value for name, value in fields.items() if value is not None}


@dataclass(frozen=True)
class Response:
    server: str
    status: int
    headers: Mapping[str, str]
    body: bytes

    def json(self) -> Any:
        try:
            return json.loads(self.body)
        except ValueError as error:
            raise ProtocolError(f"cannot parse the response from {self.server} ({error}): is it a queen?") from None

    def index(self) -> int:
        """The log index that the response reflects."""
        if not (index := self.headers.get("Antfarm-Index", "")).isdecimal():
            raise ProtocolError(f"the response from {self.server} has no Antfarm-Index header")
        return int(index)

    def error(self) -> ApiError | None:
        if self.status < 300:
            return None
        with suppress(ValueError, LookupError, TypeError, AttributeError):
            return ApiError.from_problem(self.status, json.loads(self.body))
        text = " ".join(self.body[:MAX_QUOTED_BYTES].decode(errors="replace").split())
        if text.startswith("<"):
            text = "a web page; check the URL's scheme and path, and the proxy's log"
        return ApiError.from_problem(self.status, {"detail": f"{self.server} returned status {self.status}: {text}"})

"""The base of the client: reads, pages, and writes that take effect at most once (see crates/client/src/once.rs)."""

import math
import os
import secrets
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from time import monotonic, sleep
from typing import Any, TypeVar, cast

from typing_extensions import Self

from antfarm.client._messages import Request, Response, route
from antfarm.client._search import ROUND_PAUSE_SECONDS, Copies, Search, outcome_unknown
from antfarm.client._settings import resolve
from antfarm.client._transport import Transport
from antfarm.errors import ConfigurationError, OverloadedError, UnavailableError

T = TypeVar("T")

PAGE_ITEMS = 1000
POSITION_TTL_SECONDS = 2  # a key with an older position would expire sooner on a busy cluster
MAX_KEYS = 3  # for a write that is safe to repeat, and whose key expires in transit
OUTAGE_SECONDS = 120  # how long an established wait continues without a leader


class Session:
    def __init__(
        self,
        servers: str | Sequence[str] | None = None,
        *,
        token: str | None = None,
        ca: str | os.PathLike[str] | None = None,
        timeout: float = 10,
    ) -> None:
        """Creates a client, which connects with its first request.

        `servers` are the queens' URLs, as a list or separated by commas. Without them, the client uses the innermost
        `antfarm.dev()`. Other defaults come from ANTFARM_SERVER, ANTFARM_TOKEN and ANTFARM_CA. A request waits
        `timeout` seconds for a leader.
        """
        if not 0 < timeout < math.inf:
            raise ConfigurationError(f"timeout must be a finite number of seconds greater than zero, not {timeout}")
        self._transport = Transport(resolve(servers, token, ca), timeout)
        self._position: tuple[str | None, float] = (None, -math.inf)
        weakref.finalize(self, self._transport.close).atexit = False

    @property
    def servers(self) -> tuple[str, ...]:
        """The queens' URLs."""
        return self._transport.servers

    def close(self) -> None:
        """Closes the connections."""
        self._transport.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def request(
        self,
        method: str,
        path: str,
        *,
        query: Mapping[str, object] | None = None,
        body: Mapping[str, Any] | None = None,
        key: str | None = None,
    ) -> Any:
        """Calls any route, and returns its JSON, other content as bytes, or `None`. `key` is an idempotency key."""
        if not path.startswith("/") or "?" in path:
            raise ValueError(f"the path {path!r} must start with / and have no query")
        response = self._send(route(f"{method.upper()} {path}", query=query, body=body, key=key))
        return response.json() if "json" in response.headers.get("Content-Type", "") else response.body or None

    def _call(self, view: type[T], request: Request, *, is_safe: bool = False) -> T:
        return cast(T, self._send(request, is_safe=is_safe).json())

    def _pages(self, request: Request, field: str, send: Callable[[Request], Response] | None = None) -> Iterator[Any]:
        after = None
        while True:
            query = {**request.query, "limit": PAGE_ITEMS, "after": after}
            page = (send or self._send)(replace(request, query=query)).json()
            yield from page[field]
            if (after := page.get("next")) is None:
                return

    def _send(self, request: Request, *, is_safe: bool = False) -> Response:
        """Returns a successful response. `is_safe` marks a write whose late duplicate is harmless."""
        deadline = monotonic() + self._transport.timeout + request.hold_seconds
        if request.is_write and not request.path.startswith(("/v1/bundles", "/v1/datasets")):  # named by digest
            response = self._write(request, is_safe, deadline)
        else:
            response = self._search(request, Copies.HARMLESS, deadline)
        if error := response.error():
            raise error
        return response

    def _write(self, request: Request, is_safe: bool, deadline: float) -> Response:
        expired = None
        for _ in range(MAX_KEYS if is_safe and "Idempotency-Key" not in request.headers else 1):
            try:
                response = self._write_with_new_key(request, is_safe, deadline)
            except UnavailableError:
                if expired is None:
                    raise
                break  # a copy with the earlier key may have been applied
            if (error := response.error()) is None or error.kind != "request-expired":
                return response
            expired, self._position = error, (None, -math.inf)
        raise outcome_unknown(str(expired))

    def _write_with_new_key(self, request: Request, is_safe: bool, deadline: float) -> Response:
        (position, known_at), responsive, now = self._position, None, monotonic()
        # Below feature level 3 there are no keys. An unsafe write is then sent once, to a queen that just responded.
        if now - known_at > POSITION_TTL_SECONDS or (position is None and not is_safe):
            response = self._search(route("GET /v1/cluster/position"), Copies.HARMLESS, deadline)
            position, responsive = None if response.error() else response.json().get("position"), response.server
            self._position = (position, now)
        if position is None:
            return self._search(request, Copies.HARMLESS if is_safe else Copies.ONE, deadline, responsive)
        headers = {"Idempotency-Key": f"antfarm.{position}.{secrets.token_hex(16)}", **request.headers}
        return self._search(replace(request, headers=headers), Copies.KEYED, deadline)

    def _search(self, request: Request, copies: Copies, deadline: float, first: str | None = None) -> Response:
        sent_at = monotonic()
        response = Search(self._transport, request, copies, deadline).run(first)
        if (position := response.headers.get("Antfarm-Position", "")).isdecimal() and response.status < 300:
            self._position = (position, sent_at)
        return response

    def _check_reachable(self) -> None:
        """Precedes a stream, because an ordinary request gives the clearer error for a wrong address or CA."""
        if not self._transport.has_responded:
            self._send(route("GET /healthz"))

    def _through_outage(self, read: Callable[[], T], deadline: float = math.inf) -> T:
        """Repeats a read while a cluster that has responded before has no leader or is overloaded."""
        deadline = min(deadline, monotonic() + OUTAGE_SECONDS)
        while True:
            try:
                return read()
            except (UnavailableError, OverloadedError):
                if monotonic() >= deadline or not self._transport.has_responded:
                    raise
            sleep(ROUND_PAUSE_SECONDS)

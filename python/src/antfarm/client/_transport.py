"""Sends one request to one queen."""

import os
import ssl
import threading
import time
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager
from functools import partial
from typing import TypeVar

import httpx

from antfarm.client._messages import Request, Response, route
from antfarm.client._settings import Settings
from antfarm.errors import ConfigurationError, ProtocolError

T = TypeVar("T")

MAX_RESPONSE_BYTES = 256 << 20
WRITE_BYTES = 256 << 10
MAX_IDLE_CONNECTIONS = 64
BALANCER_TRIES = 3
PROBE_INTERVAL_SECONDS = 0.5
PROBE_TIMEOUT_SECONDS = 3


class NoResponse(Exception):
    """A queen did not respond, or its response broke off."""

    def __init__(self, server: str, why: str, *, may_have_arrived: bool = True, is_untrusted: bool = False) -> None:
        super().__init__(f"{server}: {why}")
        self.may_have_arrived, self.is_untrusted = may_have_arrived, is_untrusted


class Transport:
    def __init__(self, settings: Settings, timeout: float) -> None:
        self.servers, self.timeout = settings.servers, timeout
        self.preferred = self.servers[0]
        self.has_responded = False
        headers = {"User-Agent": "antfarm-python", "Accept-Encoding": "identity"}
        if settings.token:
            headers["Authorization"] = f"Bearer {settings.token}"
        limits = httpx.Limits(max_connections=None, max_keepalive_connections=MAX_IDLE_CONNECTIONS)
        # Like the command line, ignore HTTP_PROXY, which would receive the token.
        self._new_pool = partial(httpx.Client, headers=headers, verify=settings.tls, limits=limits, trust_env=False)
        self._pool, self._pid = self._new_pool(), os.getpid()

    def close(self) -> None:
        self._pool.close()

    def round(self, first: str | None = None) -> list[str]:
        """The servers in the order to try. One with a path or a default port counts as a load balancer."""
        count, start = len(self.servers), self.servers.index(first or self.preferred)
        has_balancer = any(url.count("/") > 2 or url.endswith((":80", ":443")) for url in self.servers)
        return [self.servers[(start + step) % count] for step in range(max(count, BALANCER_TRIES * has_balancer))]

    def after(self, server: str) -> str:
        return self.servers[(self.servers.index(server) + 1) % len(self.servers)]

    def send(self, server: str, request: Request, timeout: float) -> Response:
        """Returns the whole response, which may be a problem. `timeout` applies to each read and write."""
        if self._pid != os.getpid():  # on inherited connections, a fork would receive its parent's responses
            self._pool, self._pid = self._new_pool(), os.getpid()
        with self._open(self._pool, server, request, timeout) as response:
            return _read(server, request, response)

    def stream(
        self, server: str, request: Request, timeout: float, size: int | None = None
    ) -> Generator[bytes, None, None]:
        """Yields an empty chunk when a successful response starts, and then its body. Raises a problem."""
        # The garbage collector may close an abandoned stream while this thread holds the shared pool's lock.
        with self._new_pool() as pool, self._open(pool, server, request, timeout) as response:
            if not response.is_success and (error := _read(server, request, response).error()):
                raise error
            yield b""
            yield from response.iter_bytes(size)

    def while_healthy(self, server: str, work: Callable[[], T], limit: float) -> T:
        """Waits for slow work for up to `limit` seconds, as long as the queen responds to probes."""
        future, deadline = in_thread(work), time.monotonic() + limit
        while not wait([future], PROBE_INTERVAL_SECONDS).done:
            if (time.monotonic() > deadline or not self._is_healthy(server)) and not future.done():
                raise NoResponse(server, "no response")
        return future.result()

    def _is_healthy(self, server: str) -> bool:
        try:
            self.send(server, route("GET /healthz"), min(PROBE_TIMEOUT_SECONDS, self.timeout))
        except NoResponse:
            return False
        return True

    @contextmanager
    def _open(self, pool: httpx.Client, server: str, request: Request, timeout: float) -> Iterator[httpx.Response]:
        if self._pool.is_closed:
            raise ConfigurationError("the client is closed; use it inside its `with` block")
        content: bytes | Iterator[bytes] = request.body
        headers = request.headers
        if len(request.body) > WRITE_BYTES:
            content, headers = _in_pieces(request.body), {**headers, "Content-Length": str(len(request.body))}
        try:
            with pool.stream(
                request.method, server + request.target, content=content, headers=headers, timeout=timeout
            ) as response:
                self.has_responded = True
                yield response
        except (httpx.ConnectError, httpx.ConnectTimeout) as error:
            raise NoResponse(server, str(error), may_have_arrived=False, is_untrusted=_is_untrusted(error)) from None
        except (httpx.RequestError, OSError) as error:
            raise NoResponse(server, str(error) or type(error).__name__) from None
        except httpx.InvalidURL as error:
            raise ConfigurationError(f"cannot build a URL for {server}: {error}") from None


def in_thread(work: Callable[[], T]) -> Future[T]:
    """Starts work that may be abandoned. An executor's threads would delay the exit of the interpreter."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except Exception as error:  # noqa: BLE001 (the future raises it again)
            future.set_exception(error)

    threading.Thread(target=run, name="antfarm-request", daemon=True).start()
    return future


def _in_pieces(body: bytes) -> Iterator[bytes]:
    """httpx would copy a whole body, and keep it in a reference cycle until the next garbage collection."""
    for offset in range(0, len(body), WRITE_BYTES):
        yield body[offset : offset + WRITE_BYTES]


def _read(server: str, request: Request, response: httpx.Response) -> Response:
    body, status = bytearray(), response.status_code
    for chunk in response.iter_bytes():
        body += chunk
        if len(body) > MAX_RESPONSE_BYTES:
            raise ProtocolError(f"the response from {server} exceeds {MAX_RESPONSE_BYTES} bytes")
        if status == 503 and str(len(body)) == response.headers.get("Content-Length"):
            break  # closes the connection, so that a TCP load balancer can choose another queen
    whole = Response(server, status, response.headers, bytes(body))
    if (error := whole.error()) and not error.kind and (502 <= status <= 504 or (request.is_write and status >= 500)):
        raise NoResponse(server, f"a proxy returned status {status}")
    return whole


def _is_untrusted(error: BaseException | None) -> bool:
    while error is not None and not isinstance(error, ssl.SSLError):
        error = error.__cause__ or error.__context__
    return isinstance(error, ssl.SSLCertVerificationError)

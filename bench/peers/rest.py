"""Sends JSON requests to servers on loopback."""

import json
from contextlib import closing
from dataclasses import dataclass, field
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from ssl import SSLContext
from typing import Any


def request(port: int, path: str, body: object = None, timeout_s: float = 2) -> Any:
    """Sends one request without TLS."""
    return Server(port, timeout_s=timeout_s).request(path, body)


@dataclass
class Server:
    """An address and its credentials. Each request uses its own connection, so threads may share this."""

    port: int
    host: str = "127.0.0.1"
    tls: SSLContext | None = None
    token: str | None = None
    timeout_s: float = 2
    spare: list[HTTPConnection] = field(default_factory=list)

    def request(self, path: str, body: object = None) -> Any:
        """Sends a POST if there is a body, otherwise a GET. Raises OSError unless the status is 2xx."""
        try:
            connection = self.spare.pop()
        except IndexError:
            connection = self.connect()
        method, text = ("GET", None) if body is None else ("POST", json.dumps(body))
        with closing(connection):
            try:
                connection.request(method, path, text, self.headers())
                response = connection.getresponse()
                content = response.read()
            except HTTPException as error:
                raise OSError(f"{path}: {error!r}") from error
        if response.status // 100 != 2:
            raise OSError(f"{path}: status {response.status}: {content!r}")
        return json.loads(content)

    def open_spares(self, count: int) -> None:
        """Replaces the spare connections, so that the next `count` requests need no handshake."""
        stale, self.spare = self.spare, [self.connect() for _ in range(count)]
        for connection in stale:
            connection.close()

    def connect(self) -> HTTPConnection:
        connection = (
            HTTPSConnection(self.host, self.port, timeout=self.timeout_s, context=self.tls)
            if self.tls
            else HTTPConnection(self.host, self.port, timeout=self.timeout_s)
        )
        connection.connect()
        return connection

    def headers(self) -> dict[str, str]:
        return {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {self.token}"} if self.token else {})

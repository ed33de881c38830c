"""The event stream. It delivers each event once and in order, and continues on another queen after a failure."""

import json
import math
from collections.abc import Generator, Iterable, Iterator
from contextlib import closing, suppress
from time import monotonic, sleep

from antfarm.client import views
from antfarm.client._messages import route
from antfarm.client._search import unavailable
from antfarm.client._session import OUTAGE_SECONDS
from antfarm.client._transport import NoResponse, Transport
from antfarm.errors import ApiError, ProtocolError

SILENCE_SECONDS = 3  # queens send their position every second
RECONNECT_PAUSE_SECONDS = 0.2
AFTER_REFUSAL_SECONDS = 5  # a queen that is not ready may still have the events that another has discarded
MAX_LINE_BYTES = 4 << 20
MAX_ENTRY_EVENTS = 65_536


def batches(
    transport: Transport, graph: str | None, since: int | None, deadline: float = math.inf
) -> Generator[list[views.Event], None, None]:
    """Yields the events after log index `since` as they arrive, and an empty list when only the position arrives."""
    server, heard_at = transport.preferred, monotonic()
    while True:
        server, chunks = _connect(transport, server, graph, since, min(deadline, heard_at + OUTAGE_SECONDS))
        with closing(chunks), suppress(NoResponse):
            for position, events in _parse(server, chunks):
                yield [event for event in events if since is None or event["index"] > since]
                since, heard_at = max(position, since or 0), monotonic()
        if monotonic() >= min(deadline, heard_at + OUTAGE_SECONDS):
            raise unavailable(transport, f"{server}: the event stream broke off")
        server = transport.after(server)
        sleep(RECONNECT_PAUSE_SECONDS)


def _connect(
    transport: Transport, first: str, graph: str | None, since: int | None, deadline: float
) -> tuple[str, Generator[bytes, None, None]]:
    request, began = route("GET /v1/events", query={"graph": graph, "since": since}), monotonic()
    while True:
        refusal, cause, is_one_unready = None, "", False
        for server in transport.round(first):
            chunks = transport.stream(server, request, SILENCE_SECONDS)
            try:
                next(chunks)
                return server, chunks
            except NoResponse as failure:
                cause = str(failure)
            except ApiError as error:
                if error.status in (429, 503):
                    cause, is_one_unready = f"{server}: {error}", True
                else:
                    refusal = refusal or error
        if refusal and (not is_one_unready or monotonic() - began > AFTER_REFUSAL_SECONDS):
            raise refusal
        if monotonic() >= deadline:
            raise refusal or unavailable(transport, cause)
        sleep(RECONNECT_PAUSE_SECONDS)


def _parse(server: str, chunks: Iterable[bytes]) -> Iterator[tuple[int, list[views.Event]]]:
    """Yields the log entries that each chunk completes, as the last one's index and all their events."""
    rest, message_id = b"", None
    entry: list[bytes] = []
    for chunk in chunks:
        *lines, rest = (rest + chunk).split(b"\n")
        position, complete = None, []
        for line in lines:
            if line.startswith(b"data:"):
                entry.append(line[5:])
            elif line.startswith(b"id:"):
                message_id = line[3:]
            elif line in (b"", b"\r") and message_id is not None:  # only an entry's last message has an id
                complete += entry
                position, message_id, entry = message_id, None, []
        if len(rest) > MAX_LINE_BYTES or len(entry) > MAX_ENTRY_EVENTS:
            raise ProtocolError(f"the event stream from {server} has an oversized line or log entry")
        if position is not None:
            try:
                yield int(position), json.loads(b"[" + b",".join(complete) + b"]")
            except ValueError as error:
                raise ProtocolError(f"cannot parse the event stream from {server}: {error}") from None

"""Sends a request to the queens in turn, by the rules of crates/client/src/search.rs."""

import enum
import math
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from functools import partial
from time import monotonic, sleep

from antfarm.client._messages import Request, Response
from antfarm.client._transport import NoResponse, Transport, in_thread
from antfarm.errors import AntfarmError, ApiError, ConfigurationError, OutcomeUnknownError, UnavailableError

HEDGE_SECONDS = 0.3  # without a response, the request then also goes to the next queen
AFTER_NO_QUORUM_SECONDS = 2
ROUND_PAUSE_SECONDS = 0.1
LARGE_BODY_BYTES = 64 << 10  # larger requests go to one queen at a time
SECONDS_PER_BYTE = 24e-6  # allows for upload, forwarding and replication at 1 Mbit/s
LONG_UPLOAD_SECONDS = 6.5  # longer than it takes to detect an unresponsive queen

# The refusals that the cluster remembers with an idempotency key, so that they hold for every copy of a request.
FINAL_FOR_ALL_COPIES = {
    *("bad-request", "not-found", "method-not-allowed", "conflict", "quorum-at-risk", "feature-level-too-low"),
    *("confirmation-required", "unknown-bundle", "no-store", "gone", "request-expired", "request-applied"),
    *("files-gone", "too-large", "invalid", "key-reused", "upgrade-required", "approval-bypassed"),
}


class Copies(enum.Enum):
    """Whether a request may be resent after an earlier copy may have arrived."""

    HARMLESS = enum.auto()
    KEYED = enum.auto()
    ONE = enum.auto()


class Search:
    """The retry state of one request."""

    def __init__(self, transport: Transport, request: Request, copies: Copies, deadline: float) -> None:
        self._transport, self._request, self._copies, self._deadline = transport, request, copies, deadline
        self._first_no_quorum = self._no_quorum_until = math.inf
        self._may_have_arrived = self._was_extended = False
        self._refusal: Response | None = None  # of one copy, so it is final only if no other can take effect
        self._untrusted: NoResponse | None = None
        self._cause = "no response"

    def run(self, first: str | None = None) -> Response:
        """Returns the final response, which may be a problem, and makes its leader the preferred queen."""
        transport = self._transport
        try_each = self._large_round if len(self._request.body) > LARGE_BODY_BYTES else self._round
        while True:
            if response := try_each(transport.round(first)) or (None if self._may_have_arrived else self._refusal):
                leader = f"://{response.headers.get('Antfarm-Leader')}"
                transport.preferred = next((url for url in transport.servers if url.endswith(leader)), response.server)
                return response
            if self._untrusted and not transport.has_responded and not self._may_have_arrived:
                raise ConfigurationError(f"{self._untrusted}; check the address, and `ca` or ANTFARM_CA")
            if not self._may_send() or self._seconds_left() <= ROUND_PAUSE_SECONDS:
                raise self._give_up()
            sleep(ROUND_PAUSE_SECONDS)

    def _round(self, waiting: list[str]) -> Response | None:
        """While one queen is silent, those that failed are tried again, because they may be about to replace it."""
        in_flight: dict[Future[Response], tuple[str, float]] = {}
        failed: list[str] = []
        while (left := self._seconds_left()) > 0:
            if waiting and self._may_send() and not (self._copies is Copies.ONE and in_flight):
                server = waiting.pop(0)
                in_flight[in_thread(partial(self._transport.send, server, self._request, left))] = server, monotonic()
            if not in_flight:
                break
            patience = min(left, HEDGE_SECONDS + self._request.hold_seconds)
            done = wait(in_flight, patience, FIRST_COMPLETED).done
            for future in done:
                server, sent_at = in_flight.pop(future)
                if response := self._final(future.result, sent_at):
                    return response
                if not self._untrusted or self._transport.has_responded:  # the end of the round reports a wrong CA
                    failed.append(server)
            if failed and not (done or waiting):
                waiting.append(failed.pop(0))
        self._may_have_arrived |= bool(in_flight)
        return None

    def _large_round(self, servers: list[str]) -> Response | None:
        transport = self._transport
        limit = transport.timeout + SECONDS_PER_BYTE * len(self._request.body)
        for server in servers:
            send, sent_at = partial(transport.send, server, self._request, limit), monotonic()
            if response := self._final(partial(transport.while_healthy, server, send, limit), sent_at):
                return response
            # Extend the deadline once, so that a long upload that a failover interrupts is still repeated.
            if monotonic() - sent_at > max(transport.timeout, LONG_UPLOAD_SECONDS) and not self._was_extended:
                self._deadline, self._was_extended = monotonic() + transport.timeout, True
            if self._seconds_left() <= 0 or not self._may_send():
                break
        return None

    def _final(self, receive: Callable[[], Response], sent_at: float) -> Response | None:
        """Returns one queen's response if it is final, and otherwise records the failure."""
        try:
            response = receive()
        except NoResponse as failure:
            self._may_have_arrived |= failure.may_have_arrived
            self._untrusted = failure if failure.is_untrusted else self._untrusted
            if self._first_no_quorum == math.inf:  # a report about the quorum explains more
                self._cause = str(failure)
            return None
        if (error := response.error()) is None:
            return response
        if error.kind in ("no-quorum", "outcome-unknown"):
            self._record_no_quorum(error, monotonic() - sent_at)
        elif error.kind not in ("no-leader", "not-ready"):
            if not self._request.is_write or (self._copies is Copies.KEYED and error.kind in FINAL_FOR_ALL_COPIES):
                return response
            self._refusal = response
        self._cause = f"{response.server}: {error}"
        return None

    def _record_no_quorum(self, error: ApiError, took: float) -> None:
        self._first_no_quorum = min(self._first_no_quorum, monotonic())
        if error.kind == "no-quorum" and self._no_quorum_until == math.inf:
            self._no_quorum_until = self._first_no_quorum + max(AFTER_NO_QUORUM_SECONDS, took)
        self._may_have_arrived |= error.kind == "outcome-unknown" or "may or may not take effect" in error.detail

    def _may_send(self) -> bool:
        return self._refusal is None and not (self._copies is Copies.ONE and self._may_have_arrived)

    def _seconds_left(self) -> float:
        return min(self._deadline, self._no_quorum_until) - monotonic()

    def _give_up(self) -> AntfarmError:
        cause = f"{self._refusal.server}: {self._refusal.error()}" if self._refusal else self._cause
        if self._may_have_arrived and self._request.is_write:
            return outcome_unknown(cause)
        return unavailable(self._transport, cause)


def outcome_unknown(cause: str) -> OutcomeUnknownError:
    return OutcomeUnknownError(f"the request may or may not take effect ({cause})")


def unavailable(transport: Transport, cause: str) -> UnavailableError:
    if transport.has_responded:
        return UnavailableError(f"no leader responded, and nothing was changed ({cause})")
    return UnavailableError(
        f"cannot reach a cluster at {', '.join(transport.servers)} ({cause})\n"
        "To start one, put this code inside `with antfarm.dev():`, or run `antfarm dev --allow-shell` in another "
        "terminal. To use an existing one, set ANTFARM_SERVER to its URLs."
    )

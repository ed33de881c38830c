"""The exceptions of the package. This module needs only the standard library."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any


class AntfarmError(Exception):
    """The base of all errors of the package. Its message holds no terminal control characters."""

    def __str__(self) -> str:
        return printable(super().__str__())


class ConfigurationError(AntfarmError, ValueError):
    """An address, the token or the CA is invalid, or the queens' certificates are not trusted."""


class UnavailableError(AntfarmError):
    """No leader responded in time. Nothing was changed, so a retry is safe."""


class OutcomeUnknownError(AntfarmError):
    """No final response arrived in time, and the change may or may not take effect."""


class ProtocolError(AntfarmError):
    """A response is not one that a queen sends."""


class WaitTimeoutError(AntfarmError, TimeoutError):
    """A graph did not finish in time. It keeps running."""


class DownloadError(AntfarmError):
    """Outputs could not be read completely, or cannot be written safely."""


class DevClusterError(AntfarmError):
    """A local cluster could not be started, or a chaos test could not be made on it."""


class ChaosFailure(AntfarmError, AssertionError):
    """A graph did not survive a fault of `antfarm.chaos`. `report` is the JSON of the whole test."""

    def __init__(self, message: str, report: dict[str, Any]) -> None:
        super().__init__(message)
        self.report = report


@dataclass(frozen=True)
class Fault:
    """One error in a submitted document."""

    path: str
    message: str
    line: int | None = None
    column: int | None = None


class ApiError(AntfarmError):
    """A queen refused the request. `kind` names the problem, such as `not-found`, and is empty for a proxy's error."""

    def __init__(self, status: int, kind: str, detail: str, faults: tuple[Fault, ...] = ()) -> None:
        super().__init__(status, kind, detail, faults)
        self.status, self.kind, self.detail, self.faults = status, kind, detail, faults

    def __str__(self) -> str:
        faults = [f"{fault.path}: {fault.message}" if fault.path else fault.message for fault in self.faults]
        return printable("\n  ".join([self.detail, *(fault for fault in faults if fault not in self.detail)]))

    @staticmethod
    def from_problem(status: int, problem: Mapping[str, Any]) -> "ApiError":
        """Converts a problem document to the subclass for its status."""
        kind = problem.get("type", "").partition("urn:antfarm:problem:")[2]
        faults = [Fault(f["path"], f["message"], f.get("line"), f.get("column")) for f in problem.get("faults", ())]
        return _BY_STATUS.get(status, ApiError)(status, kind, str(problem["detail"]), tuple(faults))


class InvalidError(ApiError):
    """The request is malformed or too large, or its document has errors, which `faults` lists."""


class UnauthorizedError(ApiError):
    """The token is missing, unknown, expired or revoked."""


class ForbiddenError(ApiError):
    """The token does not allow the request."""


class NotFoundError(ApiError):
    """The graph, node or other subject does not exist."""


class ConflictError(ApiError):
    """The request conflicts with the current state."""


class GoneError(ApiError):
    """The events, the files or the subject of a repeated request no longer exist."""


class OverloadedError(ApiError):
    """The queen has too many requests, or the cluster is short of memory or disk space."""


_BY_STATUS: dict[int, type[ApiError]] = {
    400: InvalidError,
    401: UnauthorizedError,
    403: ForbiddenError,
    404: NotFoundError,
    409: ConflictError,
    410: GoneError,
    413: InvalidError,
    422: InvalidError,
    429: OverloadedError,
    507: OverloadedError,
}


def printable(text: str) -> str:
    """Escapes the characters that a terminal would interpret, except line breaks and tabs."""
    return "".join(c if c.isprintable() or c in "\n\t" else ascii(c)[1:-1] for c in text)

"""Writes to the log of the running attempt."""

from __future__ import annotations

import sys
from contextlib import suppress

# The warnings of the running attempt, for its reply.
warnings: list[str] = []


def warn(message: str) -> None:
    warnings.append(message)
    log(f"antfarm: warning: {message}\n")


def log(text: str) -> None:
    flush_output()
    with suppress(OSError), open(2, "wb", closefd=False) as stream:
        stream.write(text.encode(errors="backslashreplace"))


def flush_output() -> None:
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except (AttributeError, OSError, ValueError):  # A task closed or replaced it.
            continue

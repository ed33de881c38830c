"""Writes to the log of the running attempt."""

from __future__ import annotations

import sys
from contextlib import suppress

# The caller looks for this in some logs.
WARNING = "antfarm: warning: "


def warn(message: str) -> None:
    log(f"{WARNING}{message}\n")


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

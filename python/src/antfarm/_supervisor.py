"""Runs `antfarm dev` for `antfarm.dev()`, and cleans up even if the caller is killed.

Arguments: the caller's pid, a directory to remove at the end, and the command. Input or its end requests a stop.
"""

import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys

POLL_SECONDS = 0.25

# Each signal with the seconds to wait after it. The first SIGTERM drains the foragers, and the second ends their tasks.
STOP_STEPS = ((signal.SIGTERM, 1), (signal.SIGTERM, 30), (signal.SIGKILL, 10))


def supervise(caller: int, command: list[str]) -> None:
    cluster = subprocess.Popen(command, stdin=subprocess.DEVNULL)
    try:
        # A fork of the caller may keep the pipe open, so also check the parent.
        while cluster.poll() is None and os.getppid() == caller:
            if select.select([sys.stdin], [], [], POLL_SECONDS)[0]:
                break
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        for stop, seconds in STOP_STEPS:
            cluster.send_signal(stop)
            with contextlib.suppress(subprocess.TimeoutExpired):
                cluster.wait(seconds)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    try:
        supervise(int(sys.argv[1]), sys.argv[3:])
    except OSError as error:
        sys.exit(str(error))
    finally:
        shutil.rmtree(sys.argv[2], ignore_errors=True)

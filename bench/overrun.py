"""Measures how long a program outlives its memory limit.

Run it as a node with a `memory` request. The last line of its log is the time in seconds from passing the
limit to the kill, and the MiB that it allocated meanwhile.
"""

import mmap
import os
import time
from pathlib import Path

MIB = 1 << 20


def anonymous_bytes() -> int:
    _, resident, files, *_ = Path("/proc/self/statm").read_text().split()
    return (int(resident) - int(files)) * mmap.PAGESIZE


def main() -> None:
    held = []
    while anonymous_bytes() <= int(os.environ["ANTFARM_MEMORY_BYTES"]):
        held.append(b"x" * MIB)
    passed = time.monotonic()
    for excess in range(2048):
        print(f"{time.monotonic() - passed:.3f} {excess}", flush=True)
        held.append(b"x" * MIB)


if __name__ == "__main__":
    main()

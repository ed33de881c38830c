"""No consensus: three C processes that do only the I/O of a commit."""

from argparse import Namespace
from pathlib import Path

from .sandbox import output
from .timing import Result


def measure(options: Namespace) -> Result:
    output("cc", "-O2", "-o", "commit", str(Path(__file__).with_suffix(".c")))
    commit, sync = map(float, output("./commit", str(options.trials)).split())
    return {"commit_ms": commit, "fsync_ms": sync}

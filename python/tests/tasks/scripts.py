"""Writes and runs a user's scripts, and plays the keeper for one worker."""

import json
import os
import signal
import subprocess
import sys
import textwrap
from contextlib import contextmanager, suppress
from pathlib import Path

from clusters import PATIENCE_SECONDS

ROOT = Path(__file__).parents[3]


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(textwrap.dedent(text))


def command(*words, cwd=None, status=0):
    done = subprocess.run(words, cwd=cwd, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done


def python(*words, **options):
    return command(sys.executable, *words, **options)


@contextmanager
def started(*words, **options):
    with subprocess.Popen([sys.executable, *words], text=True, start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            if process.returncode is None:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def worker(bundle, **variables):
    """Yields a function that sends a request and returns the reply. `-I -S` hides all but the standard library."""
    (request_in, request_out), (reply_in, reply_out) = os.pipe(), os.pipe()
    env = os.environ | {"ANTFARM_REQUEST_FD": str(request_in), "ANTFARM_REPLY_FD": str(reply_out)} | variables
    with (
        open(request_out, "w") as requests,
        open(reply_in) as replies,
        started("-I", "-S", bundle / "_start.py", env=env, pass_fds=[request_in, reply_out]),
    ):
        os.close(request_in)
        os.close(reply_out)

        def call(name, *args, attach=None, **env):
            request = {"id": 7, "args": [name, args], "dir": str(bundle.parent), "env": env}
            request |= {"attach": attach} if attach else {}
            print(json.dumps(request), file=requests, flush=True)
            reply = next(reply for reply in map(json.loads, replies) if reply != {"ready": True})
            assert reply.pop("id") == 7
            return reply

        yield call

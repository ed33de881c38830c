"""Starts a worker. A bundle has this file at its top, beside `manifest.json`, `antfarm` and `src`.

It also runs on a Python that is too old for the worker, to report that or to let uv select another.
"""

from __future__ import annotations

import io
import json
import os
import sys

BUNDLE = os.path.dirname(os.path.abspath(__file__))
OLDEST_PYTHON = (3, 10)


def main() -> None:
    with open(os.path.join(BUNDLE, "manifest.json"), "rb") as file:
        manifest = json.load(file)
    problem = None
    if manifest["install"] and "--installed" not in sys.argv:
        try:
            enter_environment(manifest["install"])
        except OSError as error:
            problem = f"cannot install the dependencies: {error}"
    elif sys.version_info < OLDEST_PYTHON:
        problem = f"tasks need Python 3.10 or later, but {sys.executable} is {sys.version.split()[0]}"
    request_fd, reply_fd = int(os.environ["ANTFARM_REQUEST_FD"]), int(os.environ["ANTFARM_REPLY_FD"])
    os.set_inheritable(request_fd, False)
    os.set_inheritable(reply_fd, False)
    with open(request_fd, "rb") as requests, open(reply_fd, "wb") as replies:
        if problem:
            refuse(requests, replies, problem)
        else:
            from antfarm.tasks.runtime.worker import Worker

            prepare_interpreter()
            Worker(BUNDLE, manifest).serve(requests, replies)


def prepare_interpreter() -> None:
    sys.path.insert(0, os.path.join(BUNDLE, "src"))
    del sys.argv[1:]
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding="utf-8", errors="backslashreplace", line_buffering=True)


def refuse(requests: io.BufferedReader, replies: io.BufferedWriter, problem: str) -> None:
    """Fails the first attempt, so that its caller sees the cause."""
    replies.write(b'{"ready":true}\n')
    replies.flush()
    for line in requests:
        reply = {"id": json.loads(line)["id"], "error": problem, "status": os.EX_TEMPFAIL, "retire": True}
        replies.write(f"{json.dumps(reply)}\n".encode())
        replies.flush()


def enter_environment(install: dict[str, str]) -> None:
    """Installs the dependencies unless this forager has them, and starts again with their interpreter."""
    import fcntl

    root = os.environ.get("ANTFARM_INSTALL_DIR")
    if not root:
        raise OSError("this forager does not set allow_install")
    environment = os.path.join(root, f"python-{sys.implementation.cache_tag}-{install['digest']}")
    python, marker = os.path.join(environment, "bin", "python"), os.path.join(environment, "complete")
    os.environ["VIRTUAL_ENV"] = environment
    with open(f"{environment}.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (os.path.exists(marker) and os.path.exists(python)):
            create_environment(environment, install, lock.fileno())
            open(marker, "wb").close()
    os.environ["PATH"] = os.pathsep.join([os.path.dirname(python), *os.get_exec_path()])
    os.execv(python, [python, os.path.abspath(__file__), "--installed"])


def create_environment(environment: str, install: dict[str, str], lock: int) -> None:
    """Replaces what a killed installation left. uv inherits the lock, in case it outlives this process."""
    import shutil
    import subprocess

    if not shutil.which("uv"):
        raise OSError("uv is not on the forager's PATH")
    print(f"antfarm: installing dependencies into {environment}", file=sys.stderr, flush=True)
    shutil.rmtree(environment, ignore_errors=True)
    file = install["file"]
    fill = ["sync", "--active", "--script", file] if file.endswith(".py") else ["pip", "install", "-r", file]
    variables = {"UV_CACHE_DIR": os.path.join(os.path.dirname(environment), "uv-cache"), **os.environ}
    for command in (
        ["uv", "venv", "--quiet", "--no-project", "--python", install["python"], environment],
        ["uv", *fill, "--python", environment],
        ["sync", "-f", environment],  # The marker must not reach the disk before the packages.
    ):
        status = subprocess.call(command, cwd=os.path.join(BUNDLE, "install"), env=variables, pass_fds=[lock])
        if status:
            raise OSError(f"`{' '.join(command[:2])}` exited with status {status}")


if __name__ == "__main__":
    sys.path.insert(0, BUNDLE)  # PYTHONSAFEPATH leaves it out.
    main()

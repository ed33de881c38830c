"""Starts a worker. A bundle has this file at its top, beside `manifest.json`, `antfarm` and `src`.

It also runs on a Python that is too old for the worker, to report that or to let uv select another.
"""

from __future__ import annotations

import io
import json
import os
import sys
from typing import Any

BUNDLE = os.path.dirname(os.path.abspath(__file__))
OLDEST_PYTHON = (3, 10)
DEFAULT_INDEX_VARIABLES = ("UV_DEFAULT_INDEX", "UV_INDEX_URL")
EXTRA_INDEX_VARIABLES = ("UV_INDEX", "UV_EXTRA_INDEX_URL")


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
    if "relay" in manifest:
        return relay(manifest["relay"], [request_fd, reply_fd])
    with open(request_fd, "rb") as requests, open(reply_fd, "wb") as replies:
        if problem:
            refuse(requests, replies, problem)
        else:
            from antfarm.tasks.runtime.worker import Worker

            prepare_interpreter()
            Worker(BUNDLE, manifest).serve(requests, replies)


def prepare_interpreter() -> None:
    sys.path.insert(0, os.path.join(BUNDLE, "src"))
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding="utf-8", errors="backslashreplace", line_buffering=True)


def relay(path: str, pipes: list[int]) -> None:
    """Lets the caller of `run(local=True)` serve this worker's pipes, and ends when it does."""
    import socket

    with socket.socket(socket.AF_UNIX) as caller:
        caller.connect(path)
        socket.send_fds(caller, [os.fsencode(BUNDLE)], pipes)
        caller.recv(1)


def refuse(requests: io.BufferedReader, replies: io.BufferedWriter, problem: str) -> None:
    """Fails the first attempt, so that its caller sees the cause."""
    replies.write(b'{"ready":true}\n')
    replies.flush()
    for line in requests:
        reply = {"id": json.loads(line)["id"], "error": problem, "status": os.EX_TEMPFAIL, "retire": True}
        replies.write(f"{json.dumps(reply)}\n".encode())
        replies.flush()


def enter_environment(install: dict[str, Any]) -> None:
    """Installs the dependencies unless this forager has them, and starts again with their interpreter."""
    import fcntl
    import zlib

    root = os.environ.get("ANTFARM_INSTALL_DIR")
    if not root:
        raise OSError("this forager does not set allow_install")
    environment = os.path.join(root, f"python-{sys.implementation.cache_tag}-{install['digest']}")
    indexes = indexes_in(*EXTRA_INDEX_VARIABLES, *DEFAULT_INDEX_VARIABLES)
    if indexes:
        environment += f"-{zlib.crc32(os.fsencode(' '.join(map(address, indexes)))):08x}"
    python, marker = os.path.join(environment, "bin", "python"), os.path.join(environment, "complete")
    os.environ["VIRTUAL_ENV"] = environment
    with open(f"{environment}.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (os.path.exists(marker) and os.path.exists(python)):
            create_environment(environment, install, lock.fileno())
            open(marker, "wb").close()
    os.environ["PATH"] = os.pathsep.join([os.path.dirname(python), *os.get_exec_path()])
    os.execv(python, [python, os.path.abspath(__file__), "--installed"])


def create_environment(environment: str, install: dict[str, Any], lock: int) -> None:
    """Replaces what a killed installation left. uv inherits the lock, in case it outlives this process."""
    import shutil
    import subprocess

    if not shutil.which("uv"):
        raise OSError("uv is not on the forager's PATH")
    print(f"antfarm: installing dependencies into {environment}", file=sys.stderr, flush=True)
    shutil.rmtree(environment, ignore_errors=True)
    file = install["file"]
    fill = ["sync", "--active", "--script", file] if file.endswith(".py") else ["pip", "install", "-r", file]
    variables = {"UV_CACHE_DIR": os.path.join(os.path.dirname(environment), "uv-cache"), **uv_variables(install)}
    if variables.get("UV_LINK_MODE") not in ("clone", "copy"):
        variables["UV_LINK_MODE"] = "hardlink"  # Symbolic links would break when a full disk empties uv's cache.
    for command in (
        ["uv", "venv", "--quiet", "--no-project", "--python", install["python"], environment],
        ["uv", *fill, "--python", environment],
        ["sync", "-f", environment],  # The marker must not reach the disk before the packages.
    ):
        status = subprocess.call(command, cwd=os.path.join(BUNDLE, "install"), env=variables, pass_fds=[lock])
        if status:
            raise OSError(f"`{' '.join(command[:2])}` exited with status {status}")


def uv_variables(install: dict[str, Any]) -> dict[str, str]:
    """The forager's variables, changed so that none overrides a setting of the graph. uv prefers them to any file."""
    variables = dict(os.environ)
    for setting in install["settings"]:
        if setting == "sources":
            variables.pop("UV_NO_SOURCES", None)
            variables.pop("UV_NO_SOURCES_PACKAGE", None)
        elif setting not in ("index", "find-links"):
            variables.pop(f"UV_{setting.upper().replace('-', '_')}", None)
    config = os.path.join(BUNDLE, "install", "uv.toml")
    is_locked = install["file"] == "pylock.toml"
    if os.path.exists(config):
        if variables.get("UV_CONFIG_FILE"):
            problem = "the forager's UV_CONFIG_FILE hides the graph's uv settings"
            if not is_locked:
                raise OSError(f"{problem}; use a lock file or a PEP 723 block")
            print(f"antfarm: {problem}", file=sys.stderr)
        elif variables.get("UV_NO_CONFIG", "").lower() not in ("", "0", "false", "no", "off"):
            variables["UV_CONFIG_FILE"] = config
    if not is_locked:
        check_directories(install["indexes"])
    prefer_indexes(install["indexes"], variables)
    return variables


def check_directories(indexes: list[dict[str, Any]]) -> None:
    """uv takes a missing directory for an empty index, and continues with the next."""
    redirected = {one.split("=")[0] for one in indexes_in("UV_INDEX", "UV_DEFAULT_INDEX")}
    for index in indexes:
        if index.get("explicit") or index.get("name") in redirected:
            continue
        path = address(os.path.expandvars(index["url"]))
        if "://" not in path and not os.path.exists(os.path.join(BUNDLE, "install", path)):
            raise OSError(f"the index {path} does not exist on this forager")


def prefer_indexes(indexes: list[dict[str, Any]], variables: dict[str, str]) -> None:
    """Puts the graph's indexes before the forager's. One with the same name or address stands for the graph's.

    uv ranks an index in a requirements file below all configuration, so that one always needs a variable.
    """
    extra, default = indexes_in(*EXTRA_INDEX_VARIABLES), indexes_in(*DEFAULT_INDEX_VARIABLES)
    first = []
    for index in [one for one in indexes if not one.get("default")] + [one for one in indexes if one.get("default")][
        :1
    ]:
        url = os.path.expandvars(index["url"])
        if address(url) == "https://pypi.org/simple":  # A forager may use a mirror.
            continue
        same = [
            one for one in extra + default if address(one) == address(url) or one.split("=")[0] == index.get("name")
        ]
        if index.get("default"):
            if not default or default[0] not in same:
                for name in DEFAULT_INDEX_VARIABLES:
                    variables.pop(name, None)
                if index.get("in_file"):
                    variables["UV_DEFAULT_INDEX"] = url
        elif (extra or index.get("in_file")) and not index.get("explicit"):
            if index.get("has_options") and not same:  # A variable holds only a name and a URL.
                raise OSError(
                    f"the forager's extra indexes would precede {address(url)}; pin its packages with sources"
                )
            prefix = f"{index['name']}=" if "name" in index else ""
            first.append(same[0] if same else prefix + url.replace(" ", "%20"))
    if first:
        variables["UV_INDEX"] = " ".join(dict.fromkeys(first + indexes_in("UV_INDEX")))


def indexes_in(*variables: str) -> list[str]:
    return [index for name in variables for index in os.environ.get(name, "").split()]


def address(index: str) -> str:
    """The URL or path in `[NAME=]URL`, without credentials."""
    import re
    from urllib.parse import unquote

    return unquote(re.sub(r"^([\w.-]+=)?(file://(localhost)?)?|(?<=://)[^/]*@", "", index)).rstrip("/")


if __name__ == "__main__":
    sys.path.insert(0, BUNDLE)  # PYTHONSAFEPATH leaves it out.
    main()

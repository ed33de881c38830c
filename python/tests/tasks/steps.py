"""The tasks that the tests run. Workers import this module, so it does not import pytest."""

from __future__ import annotations

import asyncio
import datetime
import functools
import logging
import mmap
import os
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, TypedDict

import antfarm
from antfarm import Client, dev, subgraph, task


@dataclass(frozen=True, slots=True)
class Point:
    x: int
    tags: tuple[str, ...] = ()


class Pair(NamedTuple):
    left: int
    right: Point


@dataclass
class Page:
    number: int
    file: Path


@dataclass
class Derived:
    x: int

    def __post_init__(self):
        self.twice = {2 * self.x}


class Row(TypedDict):
    n: int


@task(effects="pure")
def row() -> Row:
    return {"n": 3}


class Tagged(dict):
    pass


@task(effects="pure")
def count(counter: Counter, more: Iterable) -> Counter:
    counter.update(more)
    return counter


@task(effects="pure")
def today() -> datetime.date:
    return datetime.date(2030, 1, 2)


@task(effects="pure")
def text(value):
    return repr(value)


@task
def speak(word, until=None):
    print(word, "begins")
    while until and not os.path.exists(until):
        time.sleep(0.02)
    print(word, "ends", end="")
    return word


@functools.cache
def first_loop():
    return asyncio.get_running_loop()


@task
async def uses_first_loop():
    """Also leaves a task behind, which must be gone in the next call."""
    others = len(asyncio.all_tasks()) - 1
    first_loop().create_task(asyncio.Event().wait())
    return [first_loop() is asyncio.get_running_loop(), others]


@task(effects="pure")
def same(value):
    return value


@task(effects="pure")
def add(a: int, b: int = 1) -> int:
    return a + b


@task(effects="pure")
def pair(left: int) -> Pair:
    return Pair(left, Point(left, ("a",)))


@task
def show(point: Point, *pairs: tuple[int, int]) -> str:
    return repr((point, pairs))


@task
async def later(value):
    await asyncio.to_thread(time.sleep, 0)
    return value


@task
def attempt():
    return antfarm.current_attempt()._asdict() | {"pid": os.getpid(), "cwd": os.getcwd()}


@task
def divide(a, b):
    print("dividing", end="")
    logging.getLogger("steps").info("by %s", b)
    return a / b


@task
def throw(name):
    raise getattr(antfarm, name)("on purpose")


@task
def second_time():
    if antfarm.current_attempt().number == 1:
        raise antfarm.TemporaryFailure
    return "done"


@task
def misbehave(how):
    return {
        "thread": lambda: threading.Thread(target=threading.Event().wait).start(),
        "daemon": lambda: threading.Thread(target=threading.Event().wait, daemon=True).start(),
        "process": lambda: subprocess.Popen(["sleep", "600"]).pid,
        "finished process": lambda: subprocess.call(["true"]),
        "exit": lambda: sys.exit(0),
        "crash": lambda: os._exit(9),
        "close": sys.stdout.close,
        "lock": lambda: {"lock": [threading.Lock()]},
        "hidden path": lambda: {1: Path("made").write_text("x") and Path("made")},
        "tuple": lambda: (1,),
        "secret": lambda: {os.environ["KEY"]},
        "stored secret": lambda: {bytes(100_000), os.environ["KEY"]},
        "large pickle": lambda: bytes(1 << 20),
        "path": lambda: Path(__file__),
        "large": lambda: "x" * 100_000,
        "client": Client,
        "dev": dev,
    }[how]()


@task(effects="pure")
def write(text: str) -> Path:
    Path("out.txt").write_text(text)
    return Path("out.txt")


@task(effects="pure")
def pages(count: int) -> list[Page]:
    for number in range(count):
        Path(f"{number}.txt").write_text(f"page {number}")
    return [Page(number, Path(f"{number}.txt")) for number in range(count)]


@task(effects="pure")
def shout(file: Path) -> Path:
    file.write_text(file.read_text().upper() + "!")
    return file


@task(effects="pure")
def read(file: Path | Page) -> tuple[str, int]:
    """Also counts the files that the attempt received."""
    return getattr(file, "file", file).read_text(), sum(path.is_file() for path in Path().rglob("*"))


@task(effects="pure")
def join(files: list[Path]) -> str:
    return " ".join(file.read_text() for file in files)


@subgraph
def add_twice(a: int, b: int) -> int:
    return add(add(a, b), b)


LARGE = b"0123456789" * 10_000
held: list[mmap.mmap] = []


@task(effects="pure")
def write_large() -> Path:
    Path("large").write_bytes(LARGE)
    return Path("large")


@task(effects="pure", read_only_inputs=True, near_inputs=True, resources={"memory": "256MiB"})
def use_large(file: Path, action: str = "read") -> bool:
    """Writes through the mappings that this worker still holds, and returns whether the file is intact after that."""
    while held:
        with held.pop() as mapping:
            mapping[0] ^= 1
    is_intact = file.read_bytes() == LARGE and not file.stat().st_mode & 0o222
    if action != "read":
        file.chmod(0o644)
        with file.open("r+b") as opened:
            held.append(mmap.mmap(opened.fileno(), 0))
    if action == "write":
        with held.pop() as mapping:
            mapping[0] ^= 1
    return is_intact

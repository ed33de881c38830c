"""Counts elections while clients write to the leader as fast as it responds."""

import asyncio
import json
import re
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from itertools import count
from pathlib import Path

from .failover import Cluster
from .rest import Server
from .timing import Result, until

RETRY_S = 0.01


def stability(cluster: Cluster, term: Callable[[], int], options: Namespace) -> Result:
    """The load starts abruptly on an idle cluster, whose adaptive timeouts are then at their shortest."""
    until("a leader", cluster.leader)
    time.sleep(options.settle / 1000)
    [leader] = until("a leader", cluster.leader)
    first_term = until("the term", term)
    writes = (cluster.write_request(f"load-{number}") for number in count())
    ticks, client_s = cpu_ticks(), time.process_time()
    outcomes = asyncio.run(load(cluster.servers[leader], writes, options))
    ticks, client_s = cpu_ticks() - ticks, time.process_time() - client_s
    succeeded = outcomes.pop("succeeded", 0)
    if not succeeded:
        raise RuntimeError(f"no write succeeded: {dict(outcomes)}")
    return {
        "seconds": options.seconds,
        "clients": options.clients,
        "elections": until("the term", term) - first_term,
        "writes_per_second": round(succeeded / options.seconds),
        "failed_writes": outcomes.total(),
        "failures": outcomes,
        "busy_percent": round(100 - 100 * (ticks["idle"] + ticks["iowait"]) / ticks.total()),
        "client_cores": round(client_s / options.seconds, 2),
    }


async def load(server: Server, writes: Iterator[tuple[str, object]], options: Namespace) -> Counter[str]:
    """Counts the writes by outcome. It formats HTTP itself, to leave the CPU to the servers."""
    outcomes: Counter[str] = Counter()
    headers = "".join(f"{name}: {value}\r\n" for name, value in {"Host": server.host, **server.headers()}.items())

    async def write_until_failure() -> str:
        reader, writer = await asyncio.open_connection(server.host, server.port, ssl=server.tls)
        with closing(writer):
            while True:
                path, body = next(writes)
                text = json.dumps(body)
                writer.write(f"POST {path} HTTP/1.1\r\n{headers}Content-Length: {len(text)}\r\n\r\n{text}".encode())
                if (status := await read_response(reader)) // 100 != 2:
                    return f"status {status}"
                outcomes["succeeded"] += 1

    async def client() -> None:
        while True:
            try:
                failure = await write_until_failure()
            except (OSError, EOFError) as error:
                failure = type(error).__name__
            outcomes[failure] += 1
            await asyncio.sleep(RETRY_S)

    with suppress(TimeoutError):
        await asyncio.wait_for(asyncio.gather(*(client() for _ in range(options.clients))), options.seconds)
    return outcomes


async def read_response(reader: asyncio.StreamReader) -> int:
    """Discards one response and returns its status."""
    head = await reader.readuntil(b"\r\n\r\n")
    if length := re.search(rb"\ncontent-length: *(\d+)", head.lower()):
        await reader.readexactly(int(length[1]))
    else:  # Chunked JSON has no empty line before its end.
        await reader.readuntil(b"\r\n\r\n")
    return int(head.split(maxsplit=2)[1])


def cpu_ticks() -> Counter[str]:
    states = ["user", "nice", "system", "idle", "iowait", "irq", "softirq", "steal"]
    return Counter(dict(zip(states, map(int, Path("/proc/stat").read_text().split()[1:]))))

"""Kills or pauses the leader of three members and times the recovery."""

import os
import random
import signal
import threading
import time
from argparse import Namespace
from collections.abc import Callable
from contextlib import suppress
from itertools import cycle
from subprocess import Popen
from typing import Protocol

from .rest import Server
from .timing import Result, percentiles, until

MEMBERS = range(3)
# The connections that are opened before a fault last for this much of the outage.
PREPARED_S = 0.7
# The interval between writes that must connect first. TLS handshakes would otherwise saturate the client.
CONNECTING_RETRY_S = 0.025
# Adaptive timeouts would count a leader that returns sooner as jitter.
MIN_PAUSE_S = 0.6


class Cluster(Protocol):
    retry_s: float
    servers: list[Server]
    processes: list[Popen[bytes]]

    def start(self, member: int) -> Popen[bytes]:
        """Starts or restarts a member."""

    def leader(self) -> list[int]:
        """Returns the leader if all members are healthy and agree on it, otherwise an empty list."""

    def write_request(self, key: str) -> tuple[str, object]:
        """Returns the path and body of a POST that commits a write."""


def failover(cluster: Cluster, options: Namespace, placed: Callable[[int, str], object] | None = None) -> Result:
    """Times each fault until the first write, and then until `placed(member, key)` is true."""
    fault, trials, unprepared = options.measurement, options.trials, 0
    samples: dict[str, list[float]] = {}

    def probe(members: list[int], key: str, started: float) -> dict[str, float]:
        member, written = first_write(cluster, members, key)
        if placed is None:
            return {"write": written - started}
        until("a placement", lambda: placed(member, key), 0.005)
        return {"write": written - started, "placement": time.monotonic() - started}

    for trial in range(trials):
        until("a leader", cluster.leader)
        for member in MEMBERS:  # A member that has just rejoined must serve requests before the next fault.
            probe([member], f"check-{trial}-{member}", 0)
        [leader] = until("a stable leader", lambda: settle(cluster, options.settle / 1000))
        survivors = [member for member in MEMBERS if member != leader]
        process, started = cluster.processes[leader], time.monotonic()
        process.send_signal(signal.SIGKILL if fault == "kill" else signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)  # It must not commit the next write.
        for name, duration in probe(survivors, f"trial-{trial}", started).items():
            samples.setdefault(name, []).append(duration)
        unprepared += not all(cluster.servers[member].spare for member in survivors)
        for server in cluster.servers:
            server.open_spares(0)
        if fault == "kill":
            process.wait()
            cluster.processes[leader] = cluster.start(leader)
        else:
            time.sleep(max(started + MIN_PAUSE_S - time.monotonic(), 0))
            process.send_signal(signal.SIGCONT)
    times = {name: percentiles(durations) for name, durations in samples.items()}
    return {"trials": trials, "trials_out_of_connections": unprepared, **times}


def settle(cluster: Cluster, idle_s: float) -> list[int]:
    """Connects to the followers and then leaves the cluster idle. Returns the leader, unless it has changed."""
    leader = until("a leader", cluster.leader)
    for member, server in enumerate(cluster.servers):
        server.open_spares(0 if member in leader else round(PREPARED_S / cluster.retry_s / (len(MEMBERS) - 1)))
    time.sleep(idle_s + random.random())  # Faults must hit every phase of the timers.
    return leader if cluster.leader() == leader else []


def first_write(cluster: Cluster, members: list[int], key: str) -> tuple[int, float]:
    """Returns the member and time of the first success. Attempts overlap, so one that hangs delays no other."""
    successes: list[tuple[int, float]] = []
    targets = cycle(members)

    def attempt(member: int) -> None:
        with suppress(OSError):
            cluster.servers[member].request(*cluster.write_request(key))
            successes.append((member, time.monotonic()))

    def retry() -> list[tuple[int, float]]:
        if not successes:
            member = next(targets)
            interval_s = cluster.retry_s if cluster.servers[member].spare else CONNECTING_RETRY_S
            threading.Thread(target=attempt, args=[member], daemon=True).start()
            time.sleep(interval_s)
        return successes

    return until("a write", retry, 0)[0]

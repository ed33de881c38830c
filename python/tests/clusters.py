"""Waits for conditions, and injects faults into a cluster of `antfarm.dev()`."""

import hashlib
import os
import secrets
import signal
import time
from contextlib import suppress
from pathlib import Path

PATIENCE_SECONDS = 120


def wait_until(condition, pause=0.05):
    """Returns the first true value of `condition()`."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(pause)
    return value


def pids_with(text):
    """The processes whose command line contains `text`."""
    pids = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            if os.fsencode(text) in file.read_bytes():
                pids.append(int(file.parent.name))
    return pids


def pid_of(cluster, name):
    """The pid of a daemon of this cluster, such as `queen-1` or `forager-2`."""
    return wait_until(lambda: pids_with(cluster.dir / name / f"{name.partition('-')[0]}.toml"))[0]


def kill_leader(cluster):
    """The cluster restarts it after two seconds."""
    os.kill(leader_pid(cluster), signal.SIGKILL)


def leader_pid(cluster):
    """Waits until all queens are up, so that the cluster can lose its leader."""

    def leader():
        status = cluster.client.request("GET", "/v1/cluster")
        return all(member["reachable"] for member in status["members"]) and status.get("leader")

    return pid_of(cluster, f"queen-{wait_until(leader)}")


def create_token(cluster, role):
    """Returns the secret of a new token."""
    secret = secrets.token_hex(32)
    body = {"role": role, "sha256": hashlib.sha256(secret.encode()).hexdigest()}
    cluster.client.request("PUT", f"/v1/tokens/{role}-{secrets.token_hex(4)}", body=body)
    return secret

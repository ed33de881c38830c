"""Runs examples/python/embed.py while a forager is killed, and checks its vectors and its model loads."""

import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from functools import partial

import embed
import numpy as np
from clusters import pid_of, wait_until

import antfarm

FORAGERS = 2
BATCHES = len(embed.TEXTS) // embed.BATCH_SIZE
TIMEOUT_S = 1800


def main():
    with (
        tempfile.TemporaryDirectory() as scratch,
        antfarm.dev(foragers=FORAGERS, slots=1, args=["--no-restart"]) as cluster,
    ):
        os.chdir(scratch)
        with subprocess.Popen([sys.executable, embed.__file__], env=os.environ | cluster.env) as script:
            try:
                graph, victim = kill_a_busy_forager(cluster, script)
                assert script.wait(TIMEOUT_S) == 0
            finally:
                script.kill()
        check_attempts(cluster.client, graph, victim)
        check_vectors(np.load("vectors.npy"))


def kill_a_busy_forager(cluster, script):
    """Picks one that has finished several batches, so that its first log is in the store."""
    client, deadline = cluster.client, time.monotonic() + TIMEOUT_S
    while script.poll() is None and time.monotonic() < deadline:
        time.sleep(0.5)
        graph = next(client.graphs(), None)
        if graph and graph["nodes"]["succeeded"] >= BATCHES // 4:
            done = client.nodes(graph["id"], state="succeeded")
            victim = statistics.mode(client.attempts(graph["id"], node["id"])[-1]["forager"] for node in done)
            pid = pid_of(cluster, victim)
            wait_until(partial(is_running_a_batch, client, graph["id"], victim))
            os.kill(pid, signal.SIGKILL)
            return graph["id"], victim
    raise AssertionError("the graph did not get far enough")


def is_running_a_batch(client, graph, forager):
    return any(node["forager"] == forager for node in client.nodes(graph, state="running"))


def check_attempts(client, graph, victim):
    loads, batches, foragers, installs, moved = Counter(), Counter(), Counter(), 0, 0
    for node in (f"embed[{index}]" for index in range(BATCHES)):
        *earlier, last = client.attempts(graph, node)
        moved += any(attempt["forager"] == victim for attempt in earlier)
        foragers[last["forager"]] += 1
        try:
            log = client.log(graph, node)
        except antfarm.errors.ApiError:  # The kill can lose the logs of the last attempts.
            assert last["forager"] == victim
            continue
        loads.update(re.findall(r"worker (\d+) loaded", log))
        batches.update(re.findall(r"worker (\d+) embedded", log))
        installs += log.count("installing dependencies")
    print(f"batches: {dict(foragers)}; moved from {victim}: {moved}; loads: {loads.total()}; installs: {installs}")
    assert moved >= 1
    assert loads == dict.fromkeys(batches, 1)
    assert len(loads) == installs == len(foragers) == FORAGERS


def check_vectors(vectors):
    assert vectors.shape == (10_000, 384)
    assert np.allclose(np.linalg.norm(vectors, axis=1), 1, atol=1e-4)
    assert len(np.unique(vectors, axis=0)) == len(vectors)
    sample = slice(None, None, embed.BATCH_SIZE + 1)  # Another position in each batch.
    assert np.allclose(vectors[sample], np.load(embed.embed(embed.TEXTS[sample])), atol=1e-4)
    query = np.load(embed.embed(["exhausted physicians are cleaning footwear"]))[0]
    nearest = embed.TEXTS[np.argmax(vectors @ query)]
    assert nearest == "tired doctors wash shoes", nearest
    print(f"checked {len(vectors)} vectors")


if __name__ == "__main__":
    main()

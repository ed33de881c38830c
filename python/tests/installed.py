"""Runs squares.py with each of the given interpreters, on clusters of the wheel's binary. See check-wheels.sh."""

import os
import signal
import subprocess
import sys
from importlib import metadata
from pathlib import Path

from clusters import PATIENCE_SECONDS, create_token, leader_pid, wait_until

import antfarm
from antfarm.local import find_binary

MAX_RUNS = 10


def run(command, env, meanwhile=lambda: None):
    with subprocess.Popen(command, env=os.environ | env, stdout=subprocess.PIPE, text=True) as script:
        try:
            result = meanwhile()
            output, _ = script.communicate(timeout=PATIENCE_SECONDS)
        finally:
            script.kill()
    assert (script.returncode, output) == (0, "332833500\n"), f"{command} printed {output!r}"
    return result


def run_through_failover(command, cluster):
    """Returns whether two leaders assigned the graph's tasks. A fast graph may finish before the kill."""
    leader = leader_pid(cluster)

    def kill():
        [graph] = wait_until(lambda: list(cluster.client.graphs()))
        wait_until(lambda: cluster.client.graph(graph["id"])["nodes"]["succeeded"], pause=0.002)
        os.kill(leader, signal.SIGKILL)
        return graph["id"]

    graph = run(command, cluster.env | {"ANTFARM_TOKEN": create_token(cluster, "submit")}, kill)
    epochs = cluster.client.request("GET", f"/v1/graphs/{graph}/timeline")["epochs"]
    cluster.client.delete_graph(graph)
    return len(epochs) > 1


def main(script, *interpreters):
    assert find_binary() == Path(sys.prefix, "bin/antfarm").resolve()
    assert metadata.version("antfarm-scheduler") in subprocess.check_output([find_binary(), "--version"], text=True)
    with antfarm.dev(foragers=2, slots=2) as cluster:
        for python in interpreters:
            run([python, script], cluster.env)
            print(f"{python}: passed on a plain cluster")
    with antfarm.dev(foragers=2, slots=2, secure=True) as cluster:
        for python in interpreters:
            assert any(run_through_failover([python, script], cluster) for _ in range(MAX_RUNS)), "no kill was in time"
            print(f"{python}: passed on a secure cluster through a failover")


if __name__ == "__main__":
    main(*sys.argv[1:])

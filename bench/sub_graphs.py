"""Compares items that go through a three-node sub-graph with the same chains as listed nodes.

Start `antfarm dev`, then run: python3 bench/sub_graphs.py ANTFARM [ITEMS] [ROUNDS]
"""

import json
import statistics
import subprocess
import sys
import time


def chain(prefix: str, first: object) -> dict[str, object]:
    """Three nodes, each of which passes on the result of the one before."""
    args = [first, {"$ref": f"{prefix}a"}, {"$ref": f"{prefix}b"}]
    return {prefix + name: {"tool": "echo", "args": value} for name, value in zip("abc", args, strict=True)}


def seconds(antfarm: str, nodes: dict[str, object]) -> float:
    """The time from the start of `submit` until the graph has succeeded."""
    name = f"bench-{time.time_ns()}"
    text = json.dumps({"id": name, "nodes": nodes}).encode()
    began = time.monotonic()
    subprocess.run([antfarm, "submit", "--wait", "-"], input=text, check=True, capture_output=True)
    took = time.monotonic() - began
    subprocess.run([antfarm, "graph", "delete", name], check=True, capture_output=True)
    return took


def main(antfarm: str, items: str = "10000", rounds: str = "5") -> None:
    numbers = list(range(int(items)))
    listed = {name: node for item in numbers for name, node in chain(f"n{item}", item).items()}
    graph = {"result": {"$ref": "c"}, "nodes": chain("", {"$param": "n"})}
    nested: dict[str, object] = {
        "list": {"tool": "echo", "args": numbers},
        "each": {"for_each": {"$ref": "list"}, "args": {"n": {"$item": ""}}, "graph": graph},
    }
    ratios = []
    for _ in range(int(rounds)):
        flat, deep = seconds(antfarm, listed), seconds(antfarm, nested)
        ratios.append(deep / flat)
        print(f"listed {flat:.2f} s, sub-graph {deep:.2f} s")
    print(f"median ratio {statistics.median(ratios):.2f}")


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])

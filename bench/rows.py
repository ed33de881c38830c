"""The rows of compare.py: the commands that each one runs, and the figures that it divides."""

import shutil
from argparse import Namespace
from typing import NamedTuple

BUILDS = ["old", "new"]
DEV = "--foragers 3 --slots 8"


class Figure(NamedTuple):
    """A number at `path` in the JSON that `command` prints. Commands start with `bench` or `peers`."""

    command: str
    path: str = "nodes_per_second"
    build: str | None = None


class Row(NamedTuple):
    """Named figures, and the pairs of names to divide."""

    title: str
    figures: dict[str, Figure]
    ratios: list[tuple[str, str]]

    def without_build(self, build: str) -> "Row":
        figures = {name: figure for name, figure in self.figures.items() if figure.build != build}
        return Row(self.title, figures, [pair for pair in self.ratios if all(name in figures for name in pair)])


def row(title: str, main: Figure, own: dict[str, Figure] | None = None, peers: dict[str, Figure] | None = None) -> Row:
    """Measures `main` and `own` with both builds. Divides new by old, and `main` by each of `own` and `peers`."""
    variants = {"": main} | {f", {name}": figure for name, figure in (own or {}).items()}
    figures = {build + name: figure._replace(build=build) for name, figure in variants.items() for build in BUILDS}
    ratios = [(f"new{name}", f"old{name}") for name in variants]
    ratios += [(build, build + name) for name in variants if name for build in BUILDS]
    ratios += [(build, name) for name in peers or {} for build in BUILDS]
    return Row(title, figures | (peers or {}), ratios)


def groups(options: Namespace) -> dict[str, dict[str, Row]]:
    return {
        "deployed": failover(options) | latency(options) | throughput(options) | growth(options),
        "plaintext": plaintext(options),
        "stability": stability(options),
    }


def failover(options: Namespace) -> dict[str, Row]:
    kill = f"bench failover --trials {scaled(options, 7)}"
    pause = f"pause --secure --trials {scaled(options, 4)}"
    return {
        "kill-settled": row(
            "Leader killed 1.5 s after the last trial, to the next assignment, with TLS (ms)",
            Figure(f"{kill} --settle 1500 --secure", "median_ms"),
            {"plaintext": Figure(f"{kill} --settle 1500", "median_ms")},
        ),
        "kill": row(
            "Leader killed, to the next assignment, with TLS (ms)",
            Figure(f"{kill} --secure", "median_ms"),
            {"plaintext": Figure(kill, "median_ms")},
        ),
        "pause-write": with_etcd("Leader paused, to the next write, with TLS (ms)", pause, "write.p50_ms", options),
    }


def latency(options: Namespace) -> dict[str, Row]:
    trips, median, paced = scaled(options, 300), "back_to_back.p50_ms", "round_trip.p50_ms"
    ours, ray = f"bench latency --runs 1 --seconds 1 --rate 100 --trips {trips}", f"peers ray latency --trials {trips}"
    bare = f"peers commit latency --trials {2 * trips}"
    return {
        "latency": row(
            "One task, from submission to result, without TLS (ms)",
            Figure(ours, median),
            {"TLS": Figure(f"{ours} --secure", median)},
            {"Ray": Figure(ray, "round_trip.p50_ms")},
        ),
        "latency-paced": row(
            "One task after a pause of up to 5 ms, without TLS (ms)",
            Figure(ours, paced),
            {"TLS": Figure(f"{ours} --secure", paced)},
            {"Ray": Figure(ray, "paced.p50_ms")},
        ),
        "commit": row(
            "One commit, with TLS (mean ms)",
            Figure(f"{ours} --secure", "commit_ms"),
            {"sync": Figure(f"{ours} --secure", "fsync_ms")},
            {"bare I/O": Figure(bare, "commit_ms"), "its sync": Figure(bare, "fsync_ms")},
        ),
    }


def throughput(options: Namespace) -> dict[str, Row]:
    requests = f"{schedule(options, 'requests', 10_000)} {DEV} --secure"
    batches = f"{schedule(options, 'batches', 10_000)} {DEV} --secure"
    program, rate = f"program --runs 1 --tasks {scaled(options, 20_000)}", "tasks_per_second.median"
    name, system = ("HyperQueue", "hyperqueue") if shutil.which("hq") else ("HyperQueue wheel", "hyperqueue_wheel")
    return {
        "requests": row("One-node graphs from 64 clients, with TLS (per second)", Figure(requests)),
        "batches": Row(
            "One-node graphs from 64 clients in batches of 32, with TLS (per second)",
            {"new": Figure(batches, build="new")} | {f"{one}, singly": Figure(requests, build=one) for one in BUILDS},
            [("new", f"{one}, singly") for one in BUILDS],
        ),
        "follower": row(
            "One-node graphs through a follower, with TLS (per second)",
            Figure(f"{requests} --via-follower"),
            {"leader": Figure(requests)},
        ),
        "chains": row(
            "Chains of ten, with TLS (nodes per second)",
            Figure(f"{schedule(options, 'chains', 10_000, runs=5)} --secure"),
            {"without edges": Figure(f"{schedule(options, 'listed', 10_000, runs=5)} --graphs 1 --secure")},
        ),
        "guarded": row(
            "Guarded /bin/true, with TLS (per second)",
            Figure(f"{schedule(options, 'guarded', 20_000)} {DEV} --secure"),
            peers={
                "bare loop": Figure(f"peers spawn {program}", rate),
                name: Figure(f"peers {system} {program}", rate),
            },
        ),
    }


def growth(options: Namespace) -> dict[str, Row]:
    def case(name: str, title: str, size: int, factor: int) -> Row:
        command = f"bench growth {name} --size {size} --factor {factor} --runs 1 --secure"
        large, small = (Figure(command, f"cases.{name}.{end}.cpu_us_per_unit.median") for end in ("large", "small"))
        return row(title.format(size * factor), large, {f"{size:,}": small})

    results = "Reading {:,} results, with TLS (µs of leader CPU per result)"
    labels = "A chain beside {:,} unmatched label sets, with TLS (µs of queen CPU per step)"
    return {
        "results": case("results", results, scaled(options, 50_000), 10),
        "labels": case("labels", labels, scaled(options, 100), 300),
    }


def plaintext(options: Namespace) -> dict[str, Row]:
    rates = {
        "dev": ("One array on three foragers", f"{schedule(options, 'array', 100_000)} {DEV}"),
        "array": ("One array", schedule(options, "array", 400_000)),
        "listed": ("Listed nodes", schedule(options, "listed", 100_000)),
        "round-trip": ("20 ms between queens", f"{schedule(options, 'array', 5000)} {DEV} --round-trip 20"),
    }
    fault = f"bench failover --trials {scaled(options, 10)} --mode"
    return {name: row(f"{title} (nodes per second)", Figure(command)) for name, (title, command) in rates.items()} | {
        "pause": row("Leader paused, to the next assignment (ms)", Figure(f"{fault} pause", "median_ms")),
        "isolate": row("Leader isolated, to the next assignment (ms)", Figure(f"{fault} isolate", "median_ms")),
    }


def stability(options: Namespace) -> dict[str, Row]:
    load = f"stability --secure --seconds {options.seconds}"
    rows = {
        "elections": (f"Elections in {options.seconds} s of saturating writes, with TLS", "elections"),
        "load": ("Saturating writes (per second)", "writes_per_second"),
        "load-failures": ("Saturating writes that failed", "failed_writes"),
        "load-cpu": ("Busy time of all cores under saturating writes (%)", "busy_percent"),
    }
    return {name: with_etcd(title, load, path, options)._replace(ratios=[]) for name, (title, path) in rows.items()}


def with_etcd(title: str, arguments: str, path: str, options: Namespace) -> Row:
    peers = {
        f"etcd {heartbeat}/{election}": Figure(
            f"peers etcd {arguments} --heartbeat {heartbeat} --election {election}", path
        )
        for heartbeat, election in options.etcd
    }
    return row(title, Figure(f"peers antfarm {arguments}", path), peers=peers)


def schedule(options: Namespace, shape: str, nodes: int, runs: int = 1) -> str:
    # Chains and listed graphs need a node count that they can divide.
    count = scaled(options, nodes // 100) * 100
    return f"bench schedule --runs {scaled(options, runs)} --shape {shape} --nodes {count}"


def scaled(options: Namespace, count: int) -> int:
    return max(int(count * options.percent // 100), 1)

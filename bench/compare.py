"""Compares Antfarm with other systems and an earlier build, in alternating runs. Prints a table for each row."""

import argparse
import importlib.util
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from peers.__main__ import positive
from rows import Figure, Row, groups

PROGRAMS = {"etcd": ["etcd", "openssl"], "spawn": ["cc"]}
PACKAGES = {"ray": "ray", "hyperqueue_wheel": "hyperqueue"}
# How long one command may take at full size, besides the duration of its load.
RUN_TIMEOUT_S = 600

Json = dict[str, Any]
# One round's runs, by command and build. Each has a `report` or an `error`.
Round = dict[tuple[str, str | None], Json]


def main() -> None:
    options, rows = parse_arguments()
    rounds: list[Round] = []
    for number in range(options.rounds):
        rounds.append({})
        turns = list(dict.fromkeys((one.command, one.build) for row in rows.values() for one in row.figures.values()))
        for command, build in reversed(turns) if number % 2 else turns:
            print(f"round {number + 1}, {build or 'peer'}: {command}", end=": ", file=sys.stderr, flush=True)
            started = time.monotonic()
            outcome = rounds[-1][command, build] = {"command": command, "build": build, **run(command, build, options)}
            print(outcome.get("error", f"{time.monotonic() - started:.0f} s"), file=sys.stderr)
        summaries = {name: summarize(row, rounds) for name, row in rows.items()}
        if options.json:
            report = {"options": vars(options), "rows": summaries, "rounds": [list(runs.values()) for runs in rounds]}
            Path(options.json).write_text(json.dumps(report, indent=1) + "\n")
    print("\n\n".join(table(name, summary) for name, summary in summaries.items()))
    if any(figure["errors"] for summary in summaries.values() for figure in summary["figures"].values()):
        sys.exit("some measurements failed or were not run")


def parse_arguments() -> tuple[argparse.Namespace, dict[str, Row]]:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("old", type=executable, nargs="?", help="path of an earlier build to compare with")
    add("new", type=executable, help="path of the current build, whose `antfarm bench` also drives the earlier one")
    add("--only", nargs="+", metavar="NAME", default=["deployed"], help="rows, or deployed, plaintext or stability")
    add("--rounds", type=positive, metavar="N", default=3, help="runs of each command")
    add("--percent", type=positive, metavar="N", default=100, help="scales the numbers of tasks and trials")
    add("--seconds", type=positive, metavar="N", default=60, help="duration of the load for `stability`")
    add("--etcd", type=timeouts, nargs="+", metavar="MS/MS", default=[(50, 250), (28, 140)], help="heartbeat/election")
    add("--json", metavar="FILE", help="also write the rows and each run's report to this file, after every round")
    options = parser.parse_args()
    choices = groups(options)
    choices |= {name: {name: row} for group in choices.values() for name, row in group.items()}
    if unknown := [name for name in options.only if name not in choices]:
        parser.error(f"unknown row {unknown[0]!r}; choose from {', '.join(choices)}")
    try:
        if options.json:
            Path(options.json).open("a").close()
    except OSError as error:
        parser.error(f"cannot write {options.json}: {error.strerror}")
    rows = {name: row for choice in options.only for name, row in choices[choice].items()}
    if not options.old:
        rows = {name: row.without_build("old") for name, row in rows.items()}
    for need in sorted(
        {need for row in rows.values() for one in row.figures.values() for need in missing(one.command)}
    ):
        print(f"warning: measurements that need {need} will not run", file=sys.stderr)
    return options, rows


def executable(text: str) -> str:
    if not (path := shutil.which(os.path.abspath(text)) or shutil.which(text)):
        raise argparse.ArgumentTypeError(f"{text} is not an executable file")
    return os.path.abspath(path)


def timeouts(text: str) -> tuple[int, int]:
    if not (match := re.fullmatch(r"(\d+)/(\d+)", text)) or not 0 < 5 * int(match[1]) <= int(match[2]):
        raise argparse.ArgumentTypeError("expected a heartbeat and a timeout of at least five heartbeats, as in 20/100")
    return int(match[1]), int(match[2])


def missing(command: str) -> list[str]:
    """The prerequisites of a command that this machine lacks."""
    kind, system, *_ = command.split()
    if kind == "bench":
        return []
    needs = [f"{name} on PATH" for name in ["unshare", "ip", *PROGRAMS.get(system, [])] if not shutil.which(name)]
    if system in PACKAGES and not importlib.util.find_spec(PACKAGES[system]):
        needs.append(f"the Python package {PACKAGES[system]}")
    return needs if os.geteuid() == 0 else ["root", *needs]


def run(command: str, build: str | None, options: argparse.Namespace) -> Json:
    if needs := missing(command):
        return {"error": f"not run: needs {', '.join(needs)}"}
    binary = getattr(options, build or "new")
    if command.startswith("bench"):
        arguments = [options.new, *command.split(), "--binary", binary, "--json", "--quiet"]
    else:
        arguments = [sys.executable, "-B", "-m", *command.split()]
    env = os.environ | {"ANTFARM_BIN": binary, "PYTHONPATH": str(Path(__file__).parent)}
    timeout_s = RUN_TIMEOUT_S * max(options.percent // 100, 1) + options.seconds
    with subprocess.Popen(arguments, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=env) as child:
        try:
            report, errors = child.communicate(timeout=timeout_s)
        except subprocess.TimeoutExpired:
            child.terminate()
            return {"error": f"failed: timed out after {timeout_s} s"}
    if child.returncode:
        return {"error": f"failed with status {child.returncode}\n{errors}{report}".strip()}
    return {"report": json.loads(report)}


def summarize(row: Row, rounds: list[Round]) -> Json:
    """A ratio divides two figures of the same round, and leaves out rounds that lack either."""
    figures = {name: collect(figure, rounds) for name, figure in row.figures.items()}
    ratios = {}
    for above, below in row.ratios:
        pairs = zip(figures[above]["values"], figures[below]["values"], strict=True)
        ratios[f"{above} ÷ {below}"] = spread([a / b if a is not None and b else None for a, b in pairs])
    return {"title": row.title, "figures": figures, "ratios": ratios}


def collect(figure: Figure, rounds: list[Round]) -> Json:
    values, errors = [], set()
    for runs in rounds:
        outcome = runs[figure.command, figure.build]
        value = outcome.get("report")
        for key in figure.path.split("."):
            value = value.get(key) if isinstance(value, dict) else None
        values.append(value)
        if value is None:
            errors.add(outcome.get("error", f"failed: the report has no {figure.path}").splitlines()[0])
    return {**figure._asdict(), **spread(values), "errors": sorted(errors)}


def spread(values: list[float | None]) -> Json:
    known = [value for value in values if value is not None]
    summary = {"median": statistics.median(known), "min": min(known), "max": max(known)} if known else {}
    return {**summary, "rounds": len(known), "values": values}


def table(name: str, summary: Json) -> str:
    lines = [f"| `{name}`: {summary['title']} | Median (range) | Rounds |", "| --- | --- | --- |"]
    for label, figure in (summary["figures"] | summary["ratios"]).items():
        parts = figure.get("errors", [])
        if figure["rounds"]:
            median, low, high = (digits(figure[key]) for key in ("median", "min", "max"))
            parts = [f"{median} ({low}–{high})", *parts]
        if parts:
            lines.append(f"| {label} | {'; '.join(parts)} | {figure['rounds']} |")
    return "\n".join(lines)


def digits(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


if __name__ == "__main__":
    main()

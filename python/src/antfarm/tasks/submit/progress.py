"""Reports on standard error how far a run is, and what it waits for."""

from __future__ import annotations

import shutil
import sys
from contextlib import suppress
from time import monotonic

from ...client import Client, views
from ...errors import ApiError, printable

DRAW_SECONDS = 0.25
CHECK_SECONDS = 2
BAR_WIDTH = 20
# The reasons for which a node waits until someone changes the cluster.
STALLED = ("no_forager_with_", "no_forager_available", "pin_not_met", "out_of_capacity")


class Progress:
    """Redraws one line if `is_shown`. In any case, prints each notice once."""

    def __init__(self, client: Client, is_shown: bool) -> None:
        self.client, self.is_shown = client, is_shown
        self.interval = DRAW_SECONDS if is_shown else CHECK_SECONDS
        self.started = self.checked = monotonic()
        self.width = 0
        self.counts: object = None
        self.unchanged_checks = 0
        self.noticed: set[str] = set()

    def update(self, report: views.Graph) -> None:
        if monotonic() - self.checked >= CHECK_SECONDS:
            self.checked = monotonic()
            with suppress(ApiError):  # A notice must not end the wait.
                self.explain(report)
        self.draw(report)

    def draw(self, report: views.Graph) -> None:
        if not self.is_shown:
            return
        counts = report["nodes"]
        running, failed = counts["assigned"] + counts["running"], counts["failed"] + counts["expired"]
        done = counts["succeeded"] + counts["skipped"] + counts["cancelled"] + failed
        bar = "#" * (BAR_WIDTH * done // max(counts["total"], 1))
        state = f"{running} active" if report["state"] == "running" else report["state"]
        parts = [f"[{bar:{BAR_WIDTH}}] {done}/{counts['total']} {state}", *([f"{failed} failed"] if failed else [])]
        line = ", ".join([*parts, f"{monotonic() - self.started:.0f} s  {report['id']}"])
        line = printable(line)[: shutil.get_terminal_size().columns - 1]
        print(f"\r{line.ljust(self.width)}", end="", file=sys.stderr, flush=True)
        self.width = len(line)

    def explain(self, report: views.Graph) -> None:
        graph, counts = report["id"], report["nodes"]
        for pending in report.get("flow", {}).get("pending_approvals", []):
            node = f"{graph}/{pending['id']}"
            self.notice(node, f"{pending['prompt']} Answer with `antfarm node approve {node}` or `reject`.")
        for trouble in report.get("troubles", []):
            if trouble["state"] == "needs_decision":
                node = f"{graph}/{trouble['id']}"
                self.notice(node, f"{node} has an unknown outcome; see `antfarm node explain {node}`.")
        if report["state"] == "paused":
            self.notice("paused", f"{graph} is paused.")
        self.unchanged_checks = self.unchanged_checks + 1 if counts == self.counts else 1
        self.counts = counts
        # A run without ready nodes may wait for days, so the time between its questions doubles.
        is_due = counts["ready"] or self.unchanged_checks.bit_count() == 1
        if counts["assigned"] + counts["running"] or not is_due:
            return
        if first := next(self.client.nodes(graph, state="ready" if counts["ready"] else "waiting"), None):
            why = self.client.explain(graph, first["id"])
            obstacle = next((forager["obstacle"] for forager in why.get("foragers", [])), None)
            if why["reason"].startswith(STALLED) and (why["reason"], obstacle) != ("pin_not_met", "full"):
                self.notice(
                    f"{why['reason']} {obstacle}", f"{graph}/{first['id']} waits: {why['explanation']}. {advice(why)}"
                )

    def notice(self, subject: str, text: str) -> None:
        if subject not in self.noticed:
            self.noticed.add(subject)
            self.close()
            print(printable(f"antfarm: {text}"), file=sys.stderr)

    def close(self) -> None:
        if self.width:
            print(file=sys.stderr)
        self.width = 0


def advice(why: views.ExplanationView) -> str:
    if why["reason"] == "no_forager_with_tool" and "antfarm.shell" in why["explanation"]:
        return "Python tasks need a forager with `allow_shell = true`, or `antfarm dev --allow-shell`."
    if "antfarm.install" in why["explanation"]:
        return "Dependencies need a forager with `allow_install = true`, or `antfarm dev --allow-install`."
    change = why.get("change") or ""
    return change[:1].upper() + change[1:]

"""Requests about schedules."""

import json
import os
import secrets
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from typing import Any, Literal, cast

from antfarm.client import views
from antfarm.client._bundles import Bundles, Files
from antfarm.client._graphs import once_stopped
from antfarm.client._messages import route


class Schedules(Bundles):
    def apply_schedule(
        self, schedule: str, document: Mapping[str, Any] | str, *, files: Files | None = None
    ) -> views.AppliedSchedule:
        """Creates or replaces a schedule. The document is a mapping or YAML text, and contains its graph."""
        request = route("PUT /v1/schedules/{id}", schedule, body=document)
        return cast(views.AppliedSchedule, self._send_with_files(request, files).json())

    def schedules(self, *, state: Literal["active", "paused"] | None = None) -> Iterator[views.Schedule]:
        """Lists schedules by id."""
        return self._pages(route("GET /v1/schedules", query={"state": state}), "schedules")

    def schedule(self, schedule: str) -> views.Schedule:
        """Returns a schedule with its graph, next times and recent runs."""
        return self._call(views.Schedule, route("GET /v1/schedules/{id}", schedule))

    def pause_schedule(self, schedule: str) -> views.Schedule:
        """Stops scheduled runs and skips queued ones."""
        return self._call(views.Schedule, route("POST /v1/schedules/{id}/pause", schedule))

    def resume_schedule(self, schedule: str) -> views.Schedule:
        """Resumes a schedule from its next scheduled time."""
        return self._call(views.Schedule, route("POST /v1/schedules/{id}/resume", schedule))

    def trigger_schedule(
        self, schedule: str, *, params: Mapping[str, object] | None = None, key: str | None = None
    ) -> views.TriggeredRun:
        """Runs a schedule's graph now, with `params` for this run only. Calls with the same `key` start one run."""
        body: dict[str, object] = {"request_id": secrets.randbits(63)} if key is None else {}
        if params:
            body["params"] = {name: v if isinstance(v, str) else json.dumps(v) for name, v in params.items()}
        return self._call(views.TriggeredRun, route("POST /v1/schedules/{id}/trigger", schedule, body=body, key=key))

    def backfill_schedule(
        self, schedule: str, start: str | date, end: str | date, *, dry_run: bool = False
    ) -> views.Backfilled:
        """Queues a run for each past scheduled time from `start` to `end`, inclusive, that has no graph."""
        start, end = (time.isoformat() if isinstance(time, date) else time for time in (start, end))
        body = {"from": start, "to": end, "dry_run": dry_run}
        return self._call(views.Backfilled, route("POST /v1/schedules/{id}/backfill", schedule, body=body))

    def rerun_schedule(
        self,
        schedule: str,
        at: str | date,
        *,
        from_nodes: Sequence[str] = (),
        dry_run: bool = False,
        repeat_irrevocable: bool = False,
        bypass_approvals: bool = False,
        repeat_all: bool = False,
        by: str | None = None,
    ) -> views.Reruns:
        """Continues the run of a past time with the current definition. A date is enough if it has one run.

        `repeat_all` lets a run that has been archived start from nothing.
        """
        at = at.isoformat() if isinstance(at, date) else at
        options: dict[str, object] = {
            "from": [from_nodes] if isinstance(from_nodes, str) else list(from_nodes),
            "repeat_irrevocable": repeat_irrevocable,
            "bypass_approvals": bypass_approvals,
            "by": os.environ.get("USER") if by is None else by,
        }

        def send(*, list_only: bool = False, **more: object) -> views.Reruns:
            body = {"from": at, "to": at, "list_only": list_only, "repeat_all": repeat_all, "options": options | more}
            return self._call(views.Reruns, route("POST /v1/schedules/{id}/rerun", schedule, body=body))

        if dry_run:
            return send(dry_run=True)
        # The number of the graph's current run makes a resent request harmless.
        number = next((run.get("run") for run in send(list_only=True).get("runs", [])), None)
        return once_stopped(lambda: send(run=number))

    def delete_schedule(self, schedule: str) -> None:
        """Deletes a schedule. Its graphs remain."""
        self._send(route("DELETE /v1/schedules/{id}", schedule))

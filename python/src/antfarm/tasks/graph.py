"""The graph that collects calls of tasks."""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from contextvars import Token
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar, get_origin, overload

from ..errors import NotFoundError
from .build.contents import Contents
from .build.handles import Handle, Source
from .build.options import PARAM_TYPES, GraphOptions, ResumeOptions, ScheduleOptions, read
from .build.scope import Scope, active, open_graphs
from .errors import MISSING_GUARD, GraphError
from .marks import FOREIGN
from .runtime import attempt

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

    from ..client import Client, views
    from .submit.run import Run
    from .submit.submission import Submission

T = TypeVar("T")
Params = Mapping[str, object] | None


class Graph:
    """Inside `with Graph(name):`, a call of a task adds a node and returns the handle of its result.

    `files` are patterns of further files that travel beside the source. `dependencies` replaces the script's PEP 723
    block with a list of requirements or a lock file. `env` names the variables of this process that tasks get, or maps
    names to values. With `share_workers`, the workers of one run also serve later ones, and keep their globals.
    """

    def __init__(
        self,
        name: str,
        *,
        files: Sequence[str] = (),
        dependencies: Sequence[str] | Path | None = None,
        env: Sequence[str] | Mapping[str, str | None] = (),
        share_workers: bool = False,
        **options: Unpack[GraphOptions],
    ) -> None:
        self.name = name
        self._needs = ([files] if isinstance(files, str) else files, dependencies, env)
        self._scope = Scope(Contents())
        self._fields: dict[str, Any] = self._scope.contents.value(read(options, GraphOptions), "options")
        self._defaults = {"attachments": True, "near_inputs": True} | ({} if share_workers else {"fresh_workers": True})
        self._tokens: list[Token[Scope | None]] = []

    def __enter__(self) -> Self:
        self._tokens.append(active.set(self._scope))
        open_graphs.append(self.name)
        return self

    def __exit__(self, *exception: object) -> None:
        active.reset(self._tokens.pop())
        open_graphs.remove(self.name)

    @overload
    def param(self, name: str, default: type[T], /) -> T: ...
    @overload
    def param(self, name: str, default: T, /) -> T: ...
    def param(self, name: str, default: Any, /) -> Any:
        """Declares a parameter and returns its handle. A type instead of a default makes it required."""
        kind = get_origin(default) or default
        if not isinstance(kind, type) and default is not None:
            declaration = self._scope.contents.value(default, f"parameter {name}")
        elif kind in PARAM_TYPES or dataclasses.is_dataclass(kind):
            declaration = {"$required": PARAM_TYPES.get(kind, "map")}
        else:
            raise GraphError(f"parameter {name} needs a default, or a JSON type, Path or a dataclass; not {default!r}")
        if self._fields.setdefault("params", {}).setdefault(name, declaration) != declaration:
            raise GraphError(f"parameter {name} is already declared with another default")
        return Handle(Source(self._scope, "$param", name, foreign=FOREIGN))

    def run(
        self,
        *,
        params: Params = None,
        id: str | None = None,
        client: Client | None = None,
        timeout: float | None = None,
        check: bool = True,
        progress: bool | None = None,
        logs: bool = False,
        local: bool = False,
        resume: bool = False,
        **options: Unpack[ResumeOptions],
    ) -> Run:
        """Submits the graph and waits for it, as `submit` and `Run.wait` do. Ctrl-C cancels the run.

        With `local`, the tasks run one at a time in this thread, and a temporary cluster schedules them.
        """
        if local:
            if client or id or resume or options or timeout is not None:
                raise GraphError("local=True starts a new run on its own cluster, and takes no id, client or timeout")
            return self._run_here(params).wait(check=check, progress=False)
        run, start = self._starter(params, id, client, resume, options, progress)
        with run.cancel_on_interrupt():
            start()
            return run.wait(timeout=timeout, check=check, progress=progress, logs=logs)

    def submit(
        self,
        *,
        params: Params = None,
        id: str | None = None,
        client: Client | None = None,
        resume: bool = False,
        **options: Unpack[ResumeOptions],
    ) -> Run:
        """Starts a run under a new id. With the `id` of an equal graph that exists, returns that run instead.

        With `resume`, a finished run of that `id` continues with the current source. It keeps the results of the calls
        whose arguments are unchanged, and the parameters that are not given.
        """
        run, start = self._starter(params, id, client, resume, options)
        start()
        return run

    def plan(
        self, id: str, *, params: Params = None, client: Client | None = None, **options: Unpack[ResumeOptions]
    ) -> views.RetryPlan:
        """Says what `run(id=id, resume=True)` would keep and what it would run, and changes nothing."""
        client = self._connect(client)
        earlier, submission = client.graph(id), self._prepare(params)
        submission.continue_from(client, earlier)
        return submission.plan(client, earlier, options)

    def _run_here(self, params: Params) -> Run:
        self._check()
        from .submit.in_process import Relay, cluster
        from .submit.progress import Progress

        with ExitStack() as stack:
            relay = Relay(stack)
            submission = self._prepare(params, relay=relay.path)
            run = submission.new_run(None, cluster())
            notices = Progress(run.client, is_shown=False)

            def is_over() -> bool:
                notices.update(report := run.client.graph(run.id))
                return report.get("finished_at") is not None

            with run.cancel_on_interrupt():
                submission.submit(run)
                relay.serve(is_over)
        return run

    def _starter(
        self,
        params: Params,
        id: str | None,
        client: Client | None,
        resume: bool,
        options: ResumeOptions,
        progress: bool | None = None,
    ) -> tuple[Run, Callable[[], None]]:
        read(options, ResumeOptions)
        if (resume and id is None) or (options and not resume):
            raise GraphError("resume=True needs the id of the run" if resume else f"{min(options)} needs resume=True")
        earlier = None
        if resume and id:
            client = self._connect(client)
            with suppress(NotFoundError):
                earlier = client.graph(id)
        submission = self._prepare(params)
        submission.progress = progress
        run = submission.new_run(id, self._connect(client))
        if earlier is not None:
            submission.continue_from(run.client, earlier)
        if earlier is None or earlier.get("finished_at") is None:
            return run, partial(submission.submit, run)
        return run, partial(submission.resume, run, earlier, options)

    def schedule(
        self, *, params: Params = None, client: Client | None = None, **timing: Unpack[ScheduleOptions]
    ) -> views.AppliedSchedule:
        """Creates or replaces the schedule that has the graph's name."""
        return self._prepare(params).schedule(read(timing, ScheduleOptions), client)

    def save(self, path: str | os.PathLike[str], *, params: Params = None, **timing: Unpack[ScheduleOptions]) -> None:
        """Writes NAME.yaml and the directory NAME.files, for `antfarm submit`. With a timing, it is a schedule."""
        self._prepare(params).save(Path(path), read(timing, ScheduleOptions))

    def _check(self) -> None:
        if attempt.in_worker:
            raise GraphError(MISSING_GUARD if attempt.is_importing else "a task cannot run a graph; use @subgraph")
        if not self._scope.nodes:
            raise GraphError(f"the graph {self.name} is empty; call its tasks inside `with graph:`")

    def _connect(self, client: Client | None) -> Client:
        self._check()
        from ..client import Client  # Workers have no client.

        return client or Client()

    def _prepare(self, params: Params, relay: str | None = None) -> Submission:
        self._check()
        from .submit.bundle import Needs
        from .submit.submission import Submission

        header = {"id": self.name, **self._fields}
        files, dependencies, env = self._needs
        return Submission(
            self._scope, header, params or {}, Needs(files, [] if relay else dependencies, env, relay), self._defaults
        )

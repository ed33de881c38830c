"""Sends a graph and its bundle to a cluster, or writes them to files."""

from __future__ import annotations

import json
import re
import secrets
import shutil
import time
import warnings
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, TypeVar, cast

from ...client import Client, views
from ...errors import ConflictError, InvalidError, NotFoundError, printable
from ..build.contents import Entry
from ..build.options import PARAM_TYPES, ResumeOptions
from ..build.scope import Scope
from ..build.task import BUNDLE_DIRECTORY, COMMAND, is_declared_idempotent
from ..errors import GraphError, GraphWarning
from ..hints import signature_of
from ..names import find_local
from ..values import DATASET, FILE, TAG
from . import datasets
from .bundle import Bundle, Needs, archive, write_files
from .in_process import for_this_process
from .run import Run
from .yaml import to_yaml

T = TypeVar("T")

INSTALL_LABEL = {"antfarm.install": "true"}
# No cluster's limits refuse a node that is smaller than this.
LARGE_BYTES = 16 << 10
# Up to this size, a bundle is sent without asking for the cluster's limit.
SMALL_BUNDLE_BYTES = 1 << 20
DEFAULT_BUNDLE_BYTES = 16 << 20


class Submission:
    """A graph with the values of its parameters and its bundle. `header` has the fields other than the nodes.

    `newer_defaults` need feature level 4. An older cluster gets the graph without them.
    """

    def __init__(
        self,
        scope: Scope,
        header: dict[str, Any],
        params: Mapping[str, object],
        needs: Needs,
        newer_defaults: Mapping[str, bool],
    ) -> None:
        self.newer_defaults = newer_defaults
        self.scope, self.header, self.name, self.contents = scope, header, header["id"], scope.contents.copy()
        self.params = {name: self.contents.value(value, f"parameter {name}") for name, value in params.items()}
        for name, value in self.params.items():
            check_param(name, value, header.get("params", {}))
        # Workers see the decorators. Leaving those tasks out lets graphs that call different ones share a bundle.
        idempotent = set(idempotent_tasks(header | {"nodes": scope.nodes}))
        made_idempotent = sorted(name for name in idempotent if not is_declared_idempotent(find_local(name)))
        self.is_local = needs.relay is not None
        secret_names = secrets_in(header | {"nodes": scope.nodes})
        self.bundle = Bundle(self.contents, scope.calls, needs, made_idempotent, secret_names)
        # Whether to show the progress of sending, what was sent, and the names of the arguments that became datasets.
        self.progress: bool | None = None
        self.archive: bytes | None = None
        self.names: dict[str, str] = {}

    def send_data(self, client: Client) -> bytes:
        """Sends the arguments that do not fit the cluster's bundles, once, and returns the archive of the rest."""
        if self.archive is None:
            files, arguments, large = self.bundle.files, self.contents.arguments, list[datasets.Large]()
            if datasets.archive_bytes(files, BUNDLE_DIRECTORY) > SMALL_BUNDLE_BYTES and arguments:
                limit = client.request("GET", "/v1/store")["bundle_limit_bytes"]
                files, large = datasets.split(files, arguments, BUNDLE_DIRECTORY, limit)
            files = {f"{BUNDLE_DIRECTORY}/{name}": entry for name, entry in files.items()}
            if large:
                digests = datasets.send(large, client, self.progress)
                files[datasets.LIST_FILE] = Entry("".join(f"{it}\n" for it in sorted(digests.values())).encode())
                self.names = {one.id: DATASET + digests[one.id] for one in large}
            for one in large:  # A sub-graph's result can name them.
                self.contents.files |= {f"data/{self.names[one.id]}/{name}": it for name, it in one.entries.items()}
            self.archive = archive(files)
        return self.archive

    def new_run(self, id: str | None, client: Client) -> Run:
        unique = f"{self.name:.103}-{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}-{secrets.token_hex(4)}"
        return Run(client, unique if id is None else id, self.scope, self.contents.files)

    def keep_params(self, earlier: Mapping[str, str | None]) -> None:
        """Takes over the values of an earlier revision for the parameters that are not given."""
        for name, default in self.header.get("params", {}).items():
            if name not in self.params and (text := earlier.get(name)) is not None:
                with suppress(ValueError):
                    self.params[name] = text if param_type(default) == "string" else json.loads(text)
                if name not in self.params or json.dumps({TAG: FILE})[1:-1] in text:
                    raise GraphError(f"parameter {name} had a file or a value of another type; give it again")
                check_param(name, self.params[name], self.header["params"])

    def submit(self, run: Run) -> None:
        files = self.send_data(run.client)
        try:
            with self.explaining_size():
                graph = self.for_any_cluster(lambda: run.client.submit(self.document(run.id), files=files))
        except ConflictError as error:
            if error.kind != "conflict" or not can_continue(run):
                raise
            advice = "once it has finished, resume=True continues it with this source; another id runs everything again"
            detail = f"another graph with the id {run.id} exists: {advice}"
            raise ConflictError(error.status, error.kind, detail) from None
        warn(graph.get("warnings", []))

    def resume(self, run: Run, earlier: views.Graph, options: ResumeOptions) -> None:
        self.plan(run.client, earlier, options, depth=1)
        run.plan = plan = self.revise(run.client, earlier, options, dry_run=False).get("plan")
        if plan and plan["changed_files"] and not plan["runs"]:
            message = f"{run.id} has succeeded with older code, and nothing runs again; name the calls in rerun=[...]"
            warnings.warn(message, GraphWarning, stacklevel=3)

    def plan(self, client: Client, earlier: views.Graph, options: ResumeOptions, depth: int = 0) -> views.RetryPlan:
        """The whole plan, with the checks that need the source. `depth` counts further frames up to the user's call."""
        planned = self.revise(client, earlier, options, dry_run=True)
        plan = cast("views.RetryPlan", planned["plan"])
        warn(planned.get("warnings", []), depth)
        check_numbered_calls(plan, self.scope.nodes, depth)
        return plan

    def revise(
        self, client: Client, earlier: views.Graph, options: ResumeOptions, *, dry_run: bool
    ) -> views.RetriedGraph:
        files = self.send_data(client)
        with self.explaining_size(), naming_keywords():
            return client.revise(
                earlier["id"],
                self.document(earlier["id"]),
                files=files,
                from_nodes=options.get("rerun", ()),
                dry_run=dry_run,
                whole_plan=dry_run,
                repeat_irrevocable=options.get("repeat_irrevocable", False),
                bypass_approvals=options.get("bypass_approvals", False),
                run=earlier.get("run", 1),
            )

    def document(self, id: str) -> dict[str, Any]:
        """The graph under this id, with a record of the given parameters for a later revision."""
        given = {name: value if isinstance(value, str) else json.dumps(value) for name, value in self.params.items()}
        return self.graph() | {"id": id} | ({"x-antfarm-params": given} if given else {})

    def schedule(self, timing: dict[str, Any], client: Client | None) -> views.AppliedSchedule:
        client = client or Client()
        apply, files = client.apply_schedule, self.send_data(client)
        with self.explaining_size():
            applied = self.for_any_cluster(lambda: apply(self.name, timing | {"graph": self.graph()}, files=files))
        warn(applied.get("warnings", []))
        return applied

    def save(self, path: Path, timing: dict[str, Any]) -> None:
        if not re.fullmatch(r"\w[\w.-]*\.ya?ml", path.name):
            raise GraphError(f"{path.name!r} must end in .yaml, and have only letters, digits, '.', '_' and '-'")
        directory = path.with_suffix(".files")
        if directory.exists():
            if not (directory / "_start.py").is_file():
                raise GraphError(f"{directory} exists, and is not from an earlier save()")
            shutil.rmtree(directory)
        # Otherwise `antfarm submit` would leave out what the surrounding repository ignores.
        write_files(self.bundle.files | {".gitignore": Entry(b"!*\n")}, directory)
        # `antfarm submit` sends the paths in these names as datasets, and leaves them out of the bundle.
        _, large = datasets.split(self.bundle.files, self.contents.arguments, directory.name, DEFAULT_BUNDLE_BYTES)
        for one in large:
            self.names[one.id] = f"{DATASET}./{directory.name}/data/{one.id}/{min(one.entries)}"
        graph = self.graph(directory.name)
        path.write_text(to_yaml({"id": self.name, **timing, "graph": graph} if timing else graph), encoding="utf-8")

    def graph(self, directory: str = BUNDLE_DIRECTORY) -> dict[str, Any]:
        """The document. Parameters become its defaults, because a long list would not fit into a URL."""
        nodes = self.scope.nodes
        if self.bundle.installs or directory != BUNDLE_DIRECTORY:
            nodes = json.loads(json.dumps(nodes))
            for node in task_nodes(nodes):
                node["run"] = COMMAND.replace(BUNDLE_DIRECTORY, directory, 1)
                if self.bundle.installs:
                    node["requires"] = node.get("requires", {}) | INSTALL_LABEL
        params = {"params": self.header["params"] | self.params} if self.params else {}
        graph = datasets.renamed(self.header | params | {"files": [directory], "nodes": nodes}, self.names)
        if self.newer_defaults:
            graph["defaults"] = {**self.newer_defaults, **(graph.get("defaults") or {})}
        return for_this_process(graph) if self.is_local else graph

    def for_any_cluster(self, send: Callable[[], T]) -> T:
        try:
            return send()
        except (ConflictError, InvalidError) as error:
            is_unknown = any(fault.path.endswith("defaults.attachments") for fault in error.faults)
            if not is_unknown and error.kind != "feature-level-too-low":
                raise
        self.newer_defaults = {}
        return send()

    @contextmanager
    def explaining_size(self) -> Iterator[None]:
        """Names the largest argument if the cluster refuses a size. Only the cluster knows its limits."""
        try:
            yield
        except InvalidError as error:
            if error.status != 413 and not re.search(r"bytes|[KM]iB", str(error)):
                raise
            arguments = argument_sizes(self.scope.nodes, self.contents.functions)
            sizes = self.contents.file_bytes.items() if "bundle" in error.detail else arguments
            place, size = max(sizes, key=lambda pair: pair[1], default=("", 0))
            if size < LARGE_BYTES:
                raise
            advice = "let a task fetch it" if "bundle" in error.detail else "pass it as a Path, or in parts with map()"
            raise GraphError(f"{error}\nThe largest value is {place}, with {size} bytes; {advice}") from None


def can_continue(run: Run) -> bool:
    """Whether the run's id belongs to a graph that the cluster still holds."""
    try:
        return not run.client.graph(run.id).get("archived")
    except NotFoundError:
        return False


@contextmanager
def naming_keywords() -> Iterator[None]:
    """The cluster's refusals name the flags of `graph retry`."""
    try:
        yield
    except ConflictError as error:
        detail = re.sub(r"--(repeat|bypass)-(irrevocable|approvals)", r"\1_\2=True", error.detail)
        raise type(error)(error.status, error.kind, detail) from None


def check_numbered_calls(plan: views.RetryPlan, nodes: Mapping[str, Any], depth: int) -> None:
    """Calls of one task are named by their position, so after a shift, each has the idempotency key of another."""

    def task_of(node: str) -> str:
        return re.sub(r"-\d+$", "", node)

    def having(reason: str) -> set[str]:
        return {step["node"] for step in plan["steps"] if step.get("reason") == reason}

    resized = set(map(task_of, having("new") | set(plan["removed"])))
    changed = Counter(task_of(node) for node in having("changed") if nodes.get(node, {}).get("effects") != "pure")
    advice = "use map(), which matches items by value, or give each call a name with options(name=...)"
    for task, count in sorted(changed.items()):
        if task in resized:
            raise GraphError(
                f"calls of {task} were added or removed, and others have new arguments. They are matched by position, "
                f"so finished work could repeat under the idempotency key of another call. Keep the calls in their "
                f"order and add new ones last; in new runs, {advice}"
            )
        if count > 1:
            message = f"{count} calls of {task} run again with new arguments; they are matched by position, so {advice}"
            warnings.warn(message, GraphWarning, stacklevel=4 + depth)


def check_param(name: str, value: Any, declared: Mapping[str, Any]) -> None:
    if name not in declared:
        raise GraphError(f"no parameter is named {name!r}; declared: {', '.join(declared) or 'none'}")
    expected = param_type(declared[name])
    if json_type(value) != expected:
        raise GraphError(f"parameter {name} must be a {expected}, not {value!r:.60}")


def param_type(default: Any) -> str | None:
    return default.get("$required", "map") if isinstance(default, dict) else json_type(default)


def json_type(value: Any) -> str | None:
    return next((name for kind, name in PARAM_TYPES.items() if isinstance(value, kind)), None)


def task_nodes(nodes: dict[str, Any]) -> Iterator[dict[str, Any]]:
    for node in nodes.values():
        if "graph" in node:
            yield from task_nodes(node["graph"]["nodes"])
        elif "run" in node:
            yield node


def idempotent_tasks(graph: dict[str, Any], default: object = "guarded") -> Iterator[str]:
    """The functions of the nodes that may be `idempotent`."""
    default = (graph.get("defaults") or {}).get("effects", default)
    for node in graph["nodes"].values():
        if "graph" in node:
            yield from idempotent_tasks(node["graph"], default)
        elif "run" in node and node.get("effects", default) not in ("pure", "guarded", "irrevocable"):
            yield node["args"][0].removesuffix("+")


def secrets_in(graph: dict[str, Any]) -> Iterator[str]:
    yield from (graph.get("defaults") or {}).get("secrets") or ()
    for node in graph["nodes"].values():
        yield from secrets_in(node["graph"]) if "graph" in node else node.get("secrets", ())


def argument_sizes(nodes: dict[str, Any], functions: Mapping[str, Any]) -> Iterator[tuple[str, int]]:
    for node in task_nodes(nodes):
        target, args, *kwargs = node["args"]
        function = functions[target.removesuffix("+")]
        args = [node["for_each"], *args[1:]] if "for_each" in node else args
        for name, value in signature_of(function).bind_partial(*args, **dict(*kwargs)).arguments.items():
            yield (
                f"{getattr(function, '__name__', 'task')}(): argument {name}",
                len(json.dumps(value, separators=(",", ":"))),
            )


def warn(found: Sequence[views.WarningView], depth: int = 0) -> None:
    for warning in found:
        warnings.warn(printable(f"{warning['path']}: {warning['message']}"), GraphWarning, stacklevel=4 + depth)

"""The types of responses. Written by python/generate_views.py from the OpenAPI document, which describes each field.

A newer queen may send further fields, states and event types.
"""

from typing import Any, Literal

from typing_extensions import NotRequired, TypedDict


class Blocker(TypedDict):
    detail: str
    forager: NotRequired[str | None]
    graph: str
    node: NotRequired[str | None]


class ScheduleHealth(TypedDict):
    detail: NotRequired[str | None]
    failures_in_a_row: int
    last_success: NotRequired[str | None]
    status: str


class Run(TypedDict):
    count: int
    count_is_exact: bool
    finished_at: NotRequired[str | None]
    graph: NotRequired[str | None]
    kind: str
    reason: NotRequired[str | None]
    started_at: NotRequired[str | None]
    state: str
    time: str
    until: NotRequired[str | None]


class RunTotals(TypedDict):
    refused: int
    skipped: int
    started: int


class Schedule(TypedDict):
    blocked_by: NotRequired[list[Blocker]]
    bundle: NotRequired[str | None]
    catch_up: str
    created_at: str
    cron: NotRequired[str | None]
    every: NotRequired[str | None]
    expect_within: NotRequired[str]
    graph: NotRequired[dict[str, Any]]
    health: NotRequired[ScheduleHealth]
    history: NotRequired[list[Run]]
    id: str
    last: NotRequired[Run | None]
    next: list[str]
    overlap: str
    params: NotRequired[dict[str, str]]
    paused: bool
    paused_by_restore: bool
    queue: NotRequired[list[str]]
    queued: int
    running: int
    timezone: str
    totals: RunTotals
    tzdb: NotRequired[str]
    updated_at: str


class WarningView(TypedDict):
    message: str
    path: str


class AppliedSchedule(Schedule):
    changed: bool
    created: bool
    warnings: list[WarningView]


Verdict = Literal["retry", "succeed", "fail"]


class DecidedView(TypedDict):
    at: str
    by: str
    verdict: Verdict
    why: str


class AttemptDetails(TypedDict):
    exit_code: NotRequired[int | None]
    keep_error: NotRequired[str | None]
    moved_input_bytes: NotRequired[int | None]
    signal: NotRequired[int | None]
    warning: NotRequired[str | None]


class Outputs(TypedDict):
    bytes: int
    files: int


class Revision(TypedDict):
    at: str
    by: str
    digest: str
    number: int
    run: int
    token: NotRequired[str | None]


AttemptState = Literal[
    "open", "succeeded", "failed", "cancelled", "timed_out", "interrupted", "lost", "rejected", "returned"
]


class Attempt(TypedDict):
    assigned_at: str
    cause: NotRequired[str | None]
    closed_at: NotRequired[str | None]
    decided: NotRequired[DecidedView | None]
    details: NotRequired[AttemptDetails | None]
    epoch: int
    fence: int
    forager: str
    kept: NotRequired[Outputs | None]
    manner: NotRequired[str | None]
    message: NotRequired[str | None]
    outputs: NotRequired[Outputs | None]
    revision: NotRequired[Revision | None]
    started_at: NotRequired[str | None]
    state: AttemptState


class OlderView(TypedDict):
    count: int
    manner: NotRequired[str | None]
    state: AttemptState


class AttemptPage(TypedDict):
    attempts: list[Attempt]
    older: NotRequired[list[OlderView]]


class Backfilled(TypedDict):
    existing: int
    queued: int
    times: list[str]


class Bundle(TypedDict):
    bytes: int
    digest: str
    files: NotRequired[int | None]


class MemberHealth(TypedDict):
    flaws: list[str]
    foragers: int
    id: int
    reaches_http: list[int]
    reaches_raft: list[int]
    relayed_foragers: int


class ClusterHealth(TypedDict):
    leader_change: NotRequired[str | None]
    members: list[MemberHealth]
    needs_acceptance: bool


class Dataset(TypedDict):
    bytes: int
    digest: str
    files: int
    missing: list[int]


class Datasets(TypedDict):
    bytes: int
    count: int
    limit_bytes: int


CostClass = Literal["cpu", "io", "model"]
EffectClass = Literal["pure", "idempotent", "guarded", "irrevocable"]


class AnswerView(TypedDict):
    approved: bool
    at: str
    by: str
    token: NotRequired[str | None]
    why: str


class ApprovalView(TypedDict):
    answer: NotRequired[AnswerView | None]
    pending: NotRequired[bool]
    prompt: str
    tokens: NotRequired[list[str]]


class ConditionValue(TypedDict):
    path: str
    value: str


class ConditionView(TypedDict):
    expression: str
    per_item: NotRequired[bool]
    values: NotRequired[list[ConditionValue]]
    verdict: NotRequired[bool | None]


InstanceState = Literal[
    "waiting",
    "ready",
    "assigned",
    "running",
    "succeeded",
    "failed",
    "expired",
    "cancelled",
    "skipped",
    "needs_decision",
]


class TroubleView(TypedDict):
    cause: NotRequired[str | None]
    forager: NotRequired[str | None]
    id: str
    item: NotRequired[str]
    not_started: NotRequired[bool]
    reason: NotRequired[str | None]
    state: InstanceState


class SubGraphView(TypedDict):
    failure: NotRequired[TroubleView | None]
    started: int


class NodeFlow(TypedDict):
    approval: NotRequired[ApprovalView | None]
    condition: NotRequired[ConditionView | None]
    description: NotRequired[str | None]
    has_outputs: NotRequired[bool]
    optional: NotRequired[bool]
    parent: NotRequired[str | None]
    persistent: NotRequired[bool]
    sub_graph: NotRequired[SubGraphView | None]
    tolerated: NotRequired[bool]
    when: NotRequired[str | None]


class Counts(TypedDict):
    assigned: int
    cancelled: int
    expired: int
    failed: int
    needs_decision: int
    ready: int
    running: int
    skipped: int
    succeeded: int
    total: int
    waiting: int


class AttemptUsage(TypedDict):
    cpu_ms: int
    fence: int
    out_of_memory: bool
    peak_memory_bytes: int
    run_ms: int


class Amounts(TypedDict):
    gpus: int
    memory_bytes: int
    millicpus: int
    named: NotRequired[dict[str, int]]


class UsageSummary(TypedDict):
    attempts: int
    cpu_ms: int
    out_of_memory: int
    peak_memory_bytes: int
    requested_cpu_us: int
    requested_memory_bytes: int
    run_ms: int


class NodeResources(TypedDict):
    attempts: NotRequired[list[AttemptUsage]]
    request: NotRequired[Amounts | None]
    used: NotRequired[UsageSummary | None]


Node = TypedDict(
    "Node",
    {
        "args": NotRequired[Any],
        "attempts": int,
        "cause": NotRequired[str | None],
        "class": CostClass,
        "command": NotRequired[str | None],
        "deadline": NotRequired[str | None],
        "effects": EffectClass,
        "failures": int,
        "fence": NotRequired[int | None],
        "flow": NotRequired[NodeFlow],
        "forager": NotRequired[str | None],
        "graph": str,
        "id": str,
        "index": NotRequired[int | None],
        "instances": NotRequired[Counts | None],
        "item": NotRequired[str],
        "needs": NotRequired[list[str] | None],
        "needs_count": NotRequired[int | None],
        "node": str,
        "not_before": NotRequired[str | None],
        "outputs": NotRequired[Outputs | None],
        "pin": NotRequired[str | None],
        "reason": NotRequired[str | None],
        "requires": NotRequired[dict[str, str]],
        "resources": NotRequired[NodeResources],
        "result": NotRequired[Any],
        "retries": int,
        "secrets": NotRequired[list[str]],
        "shell": NotRequired[str | None],
        "state": InstanceState,
        "timeout": str,
        "tool": str,
    },
)


class DecidedNode(TypedDict):
    new: bool
    node: Node


GraphState = Literal["running", "paused", "succeeded", "failed", "cancelled", "expired"]


class GraphEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    finished: bool
    graph: str
    state: GraphState
    type: Literal["graph"]


class GraphRemovedEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    graph: str
    type: Literal["graph_removed"]


NodeEvent = TypedDict(
    "NodeEvent",
    {
        "by": NotRequired[str | None],
        "index": int,
        "count": NotRequired[int | None],
        "fence": NotRequired[int | None],
        "first": NotRequired[int | None],
        "forager": NotRequired[str | None],
        "from": InstanceState,
        "graph": str,
        "node": str,
        "state": InstanceState,
        "type": Literal["node"],
    },
)
RejectReason = Literal["no_slot", "unknown_tool", "draining", "deadline_passed", "stale_epoch"]


class RejectedEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    count: NotRequired[int | None]
    fence: int
    first: NotRequired[int | None]
    forager: NotRequired[str | None]
    graph: str
    node: str
    reason: RejectReason
    type: Literal["rejected"]


ForagerState = Literal["ready", "draining", "suspect", "lost", "quarantined", "stopped", "revoked"]


class ForagerEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    forager: str
    state: ForagerState
    type: Literal["forager"]


class ForagerForgottenEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    forager: str
    type: Literal["forager_forgotten"]


class ToolEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    tool: str
    type: Literal["tool"]


DrillState = Literal["running", "passed", "failed", "aborted", "expired"]


class DrillEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    drill: str
    plan: str
    state: DrillState
    type: Literal["drill"]


TokenState = Literal["active", "expired", "revoked"]


class TokenEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    state: TokenState
    token: str
    type: Literal["token"]


class ForagerRevokedEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    forager: str
    type: Literal["forager_revoked"]


class ClusterEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    action: str
    member: NotRequired[int | None]
    type: Literal["cluster"]


class ScheduleEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    action: str
    schedule: str
    type: Literal["schedule"]


class ScheduleRunEvent(TypedDict):
    by: NotRequired[str | None]
    index: int
    count: NotRequired[int | None]
    graph: NotRequired[str | None]
    kind: str
    last_time: NotRequired[str | None]
    outcome: str
    reason: NotRequired[str | None]
    schedule: str
    time: str
    type: Literal["schedule_run"]


Event = (
    GraphEvent
    | GraphRemovedEvent
    | NodeEvent
    | RejectedEvent
    | ForagerEvent
    | ForagerForgottenEvent
    | ToolEvent
    | DrillEvent
    | TokenEvent
    | ForagerRevokedEvent
    | ClusterEvent
    | ScheduleEvent
    | ScheduleRunEvent
)
Obstacle = Literal[
    "unknown",
    "lacks_tool",
    "lost",
    "suspect",
    "not_connected",
    "draining",
    "quarantined",
    "tool_quarantined",
    "backs_off",
    "has_attempt",
    "full",
    "stopped",
    "outdated",
    "lacks_labels",
    "lacks_store",
]


class ObstacleView(TypedDict):
    left_ms: NotRequired[int | None]
    name: str
    obstacle: Obstacle


Reason = Literal[
    "waits_for",
    "waits_for_end",
    "not_before",
    "held_back",
    "previous_cluster",
    "paused",
    "deadline_passed",
    "no_forager_with_tool",
    "pin_not_met",
    "no_forager_available",
    "no_free_slot",
    "in_queue",
    "fair_share",
    "tool_at_limit",
    "rate_limited",
    "graph_at_limit",
    "no_forager_with_labels",
    "out_of_capacity",
    "about_to_be_assigned",
    "assigned",
    "runs",
    "being_cancelled",
    "forager_silent",
    "disconnect_grace",
    "needs_decision",
    "succeeded",
    "failed",
    "expired",
    "cancelled",
    "skipped",
    "no_forager_with_store",
    "no_forager_with_resources",
    "no_free_resources",
    "downloading",
    "uploading",
    "evaluating_condition",
    "starting_sub_graph",
    "runs_sub_graph",
    "needs_approval",
    "no_forager_with_secrets",
]


class ExplanationView(TypedDict):
    change: NotRequired[str | None]
    deadline: NotRequired[str | None]
    explanation: str
    foragers: NotRequired[list[ObstacleView]]
    id: str
    reason: Reason
    state: InstanceState


FileKind = Literal["file", "directory", "link"]


class File(TypedDict):
    bytes: int
    digest: NotRequired[str | None]
    kind: FileKind
    mode: int
    path: str
    target: NotRequired[str | None]


class HeldView(TypedDict):
    cancelled: bool
    fence: int
    graph: str
    index: int
    node: str
    started: bool


class BackoffView(TypedDict):
    graph: str
    left_ms: int
    node: str


class ForagerClassSlots(TypedDict):
    cpu: int | None
    io: int | None
    model: int | None


class CommandQuarantine(TypedDict):
    failures: int
    left_ms: int
    node: NotRequired[str | None]


class ForagerOpenAttempts(TypedDict):
    cpu: int
    io: int
    model: int


class QuarantineView(TypedDict):
    left_ms: int
    reason: NotRequired[RejectReason | None]


class ForagerResources(TypedDict):
    allocated: Amounts
    capacity: Amounts
    enforcement: str
    reserved_for: NotRequired[str | None]


class ToolQuarantineView(TypedDict):
    failures: int
    left_ms: int
    tool: str


class ForagerWorkers(TypedDict):
    busy: int
    crashed: int
    idle: int
    started: int
    starting: int


class Forager(TypedDict):
    attempts: NotRequired[list[HeldView] | None]
    backoffs: NotRequired[list[BackoffView]]
    class_slots: ForagerClassSlots
    command_quarantines: NotRequired[list[CommandQuarantine]]
    disk_full: NotRequired[bool]
    draining: bool
    free_slots: int
    heard_ms_ago: NotRequired[int | None]
    incarnation: int
    labels: NotRequired[dict[str, str]]
    name: str
    open_attempts: ForagerOpenAttempts
    prefetch: NotRequired[int]
    quarantine: NotRequired[QuarantineView | None]
    rejects: int
    resources: NotRequired[ForagerResources | None]
    secrets: NotRequired[list[str]]
    slots: int
    state: ForagerState
    tool_quarantines: NotRequired[list[ToolQuarantineView]]
    tools: list[str]
    version: NotRequired[str | None]
    workers: NotRequired[ForagerWorkers | None]


PendingKind = Literal["approval", "decision"]


class Pending(TypedDict):
    deadline: NotRequired[str | None]
    fence: NotRequired[int | None]
    graph: str
    id: str
    kind: PendingKind
    prompt: str
    run: int
    tokens: NotRequired[list[str]]


class GraphFlow(TypedDict):
    approvals: NotRequired[int]
    children: NotRequired[int]
    cleaning_up: NotRequired[bool]
    cleanup_left: NotRequired[int]
    cleanup_on_cancel: NotRequired[bool]
    failed_parents: NotRequired[int]
    out_of_memory: NotRequired[list[str]]
    pending_approvals: NotRequired[list[Pending]]
    tolerated: NotRequired[int]
    tolerated_failures: NotRequired[list[TroubleView]]
    without_attempt: NotRequired[list[str]]


class MaskedResults(TypedDict):
    count: int
    first: list[str]


OnDeadline = Literal["fail_graph", "skip_successors", "continue"]
OnFailure = Literal["fail_graph", "continue"]


class ScheduledAs(TypedDict):
    id: str
    time: str


class Graph(TypedDict):
    archived: NotRequired[bool]
    bundle: NotRequired[str | None]
    datasets: NotRequired[Outputs | None]
    digest: str
    finished_at: NotRequired[str | None]
    flow: NotRequired[GraphFlow]
    held_by_backup: NotRequired[bool]
    id: str
    masked_results: NotRequired[MaskedResults | None]
    max_parallel: NotRequired[int | None]
    nodes: Counts
    number: int
    on_deadline: OnDeadline
    on_failure: OnFailure
    params: NotRequired[dict[str, str | None]]
    revisions: NotRequired[list[Revision]]
    run: NotRequired[int]
    schedule: NotRequired[ScheduledAs | None]
    state: GraphState
    submitted_at: str
    submitted_by: NotRequired[str | None]
    troubles: NotRequired[list[TroubleView]]
    warnings: NotRequired[list[WarningView]]
    worker_warnings: NotRequired[list[WarningView]]


LogState = Literal["running", "ended", "missing", "unreachable"]


class LogChunk(TypedDict):
    base64: NotRequired[str | None]
    detail: NotRequired[str | None]
    incomplete: NotRequired[bool]
    more: bool
    next_offset: int
    omitted_bytes: int
    state: LogState
    text: str


AlarmName = Literal[
    "commit_stalled",
    "peer_unreachable",
    "slow_disk",
    "low_disk",
    "quota",
    "clock_skew",
    "settings_differ",
    "digests_differ",
    "log_regressed",
    "work_unassigned",
    "decision_needed",
    "certificate_expiring",
    "store_unreachable",
    "store_mismatch",
    "archive_stalled",
    "repair_pending",
    "refused_by_foragers",
    "backup_overdue",
    "queen_unfit",
    "leader_replaced",
    "foragers_relayed",
    "files_damaged",
    "queen_repaired",
    "two_voters",
    "dns_failing",
    "forager_quarantined",
    "forager_disk_full",
    "too_many_keys",
    "notify_failing",
]


class Alarm(TypedDict):
    critical: bool
    member: NotRequired[int | None]
    message: str
    name: AlarmName


Role = Literal["leader", "follower", "learner"]


class MemberOverview(TypedDict):
    disk_free_bytes: NotRequired[int | None]
    id: int
    lag_entries: NotRequired[int | None]
    reachable: bool
    role: Role
    url: str
    version: NotRequired[str | None]


class OverviewReady(TypedDict):
    cpu: int
    io: int
    model: int


class MemberRedundancy(TypedDict):
    connected: bool
    generation: int
    id: int
    replaces: NotRequired[int | None]
    spare: bool


class Redundancy(TypedDict):
    failure_tolerance: int | None
    members: list[MemberRedundancy]
    self_repair: bool
    spare_after_ms: int
    spares: int


TokenRole = Literal["read", "submit", "operate"]


class Overview(TypedDict):
    alarms: list[Alarm]
    cluster_id: str
    epoch: int
    foragers: int
    leader: NotRequired[int | None]
    lease_ttl_ms: int
    member: int
    members: list[MemberOverview]
    open_attempts: int
    ready: OverviewReady
    ready_foragers: int
    redundancy: NotRequired[Redundancy | None]
    role: TokenRole
    silence_limit_ms: NotRequired[int | None]
    token: NotRequired[str | None]
    wall_ms: int


class RetryStep(TypedDict):
    action: str
    count: int
    examples: list[str]
    node: str
    reason: NotRequired[str | None]


class RetryPlan(TypedDict):
    approvals: list[str]
    changed_files: list[str]
    cleaned_up: list[str]
    from_older_code: int
    irrevocable: list[str]
    keeps: int
    more_steps: int
    removed: list[str]
    run: int
    runs: int
    steps: list[RetryStep]


class RetriedGraph(Graph):
    new: bool
    plan: NotRequired[RetryPlan | None]


class PastRun(TypedDict):
    graph: str
    retry: NotRequired[RetriedGraph | None]
    run: NotRequired[int | None]
    state: str
    time: str


class Reruns(TypedDict):
    runs: list[PastRun]


class ResultView(TypedDict):
    id: str
    result: Any


class SubmittedBatch(TypedDict):
    created: int
    warnings: NotRequired[list[WarningView]]


class RetryBackoff(TypedDict):
    factor_percent: NotRequired[int]
    initial: NotRequired[str]
    max: NotRequired[str]


class ToolUsage(TypedDict):
    attempts: int
    cpu_ms: int
    out_of_memory: int
    peak_memory_bytes: int
    requested_cpu_us: int
    requested_memory_bytes: int
    run_ms: int


class Tool(TypedDict):
    backoff: NotRequired[RetryBackoff]
    burst: NotRequired[int]
    cost_class: CostClass
    disconnect_grace: NotRequired[str]
    effects: NotRequired[EffectClass]
    max_concurrent: NotRequired[int]
    name: str
    open_attempts: NotRequired[int]
    rate: NotRequired[str]
    resources: NotRequired[dict[str, float | str]]
    retries: NotRequired[int]
    timeout: NotRequired[str]
    usage: NotRequired[ToolUsage]


class TriggeredRun(Run):
    new: bool


# Deprecated names of earlier releases.
AttemptReportPage = AttemptPage
AttemptReport = Attempt
ForagerDetails = Forager
ForagerStatus = Forager
GraphDetails = Graph
GraphReport = Graph
ListedGraph = Graph
ListedNode = Node
NodeDetails = Node
NodeReport = Node
OverviewDetails = Overview
ScheduleDetails = Schedule
ScheduleReport = Schedule


class FlowCounts(TypedDict):
    approvals: NotRequired[int]
    failed_parents: NotRequired[int]
    tolerated: NotRequired[int]


class Requirements(TypedDict):
    requires: NotRequired[dict[str, str]]


class StoredFiles(TypedDict):
    outputs: NotRequired[Outputs | None]

//! States and other fixed sets of values, with their names in JSON.

use crate::string_enum::string_enum;

string_enum! {
    /// The state of a graph.
    GraphState {
        Running = "running",
        Paused = "paused",
        Succeeded = "succeeded",
        Failed = "failed",
        Cancelled = "cancelled",
        Expired = "expired",
    }
}

string_enum! {
    /// The state of a node instance.
    InstanceState {
        Waiting = "waiting",
        Ready = "ready",
        Assigned = "assigned",
        Running = "running",
        Succeeded = "succeeded",
        Failed = "failed",
        Expired = "expired",
        Cancelled = "cancelled",
        Skipped = "skipped",
        NeedsDecision = "needs_decision",
    }
}

string_enum! {
    /// Whether an attempt is open, or how it ended.
    AttemptState {
        Open = "open",
        Succeeded = "succeeded",
        Failed = "failed",
        Cancelled = "cancelled",
        TimedOut = "timed_out",
        Interrupted = "interrupted",
        Lost = "lost",
        Rejected = "rejected",
        Returned = "returned",
    }
}

string_enum! {
    /// The state of a forager.
    ForagerState {
        Ready = "ready",
        Draining = "draining",
        Suspect = "suspect",
        Lost = "lost",
        Quarantined = "quarantined",
        Stopped = "stopped",
        Revoked = "revoked",
    }
}

string_enum! {
    /// A token's role. Each role includes the permissions of those listed before it.
    TokenRole {
        Read = "read",
        Submit = "submit",
        Operate = "operate",
    }
}

string_enum! {
    /// Whether a token is accepted.
    TokenState {
        Active = "active",
        Expired = "expired",
        Revoked = "revoked",
    }
}

string_enum! {
    /// A member's Raft role.
    Role {
        Leader = "leader",
        Follower = "follower",
        Learner = "learner",
    }
}

string_enum! {
    /// A tool's cost class, which selects the queue in which its instances wait.
    CostClass {
        Cpu = "cpu",
        Io = "io",
        Model = "model",
    }
}

string_enum! {
    /// How safe it is to run a tool twice.
    EffectClass {
        Pure = "pure",
        Idempotent = "idempotent",
        Guarded = "guarded",
        Irrevocable = "irrevocable",
    }
}

string_enum! {
    /// How a failed node affects its graph.
    OnFailure {
        FailGraph = "fail_graph",
        Continue = "continue",
    }
}

string_enum! {
    /// How an expired node affects its graph.
    OnDeadline {
        FailGraph = "fail_graph",
        SkipSuccessors = "skip_successors",
        Continue = "continue",
    }
}

string_enum! {
    /// A decision about an attempt whose outcome is unknown.
    Verdict {
        Retry = "retry",
        Succeed = "succeed",
        Fail = "fail",
    }
}

string_enum! {
    /// Why a forager rejected an attempt.
    RejectReason {
        NoSlot = "no_slot",
        UnknownTool = "unknown_tool",
        Draining = "draining",
        DeadlinePassed = "deadline_passed",
        StaleEpoch = "stale_epoch",
    }
}

string_enum! {
    /// Why an instance is in its current state.
    Reason {
        WaitsFor = "waits_for",
        WaitsForEnd = "waits_for_end",
        NotBefore = "not_before",
        HeldBack = "held_back",
        PreviousCluster = "previous_cluster",
        Paused = "paused",
        DeadlinePassed = "deadline_passed",
        NoForagerWithTool = "no_forager_with_tool",
        PinNotMet = "pin_not_met",
        NoForagerAvailable = "no_forager_available",
        NoFreeSlot = "no_free_slot",
        InQueue = "in_queue",
        FairShare = "fair_share",
        ToolAtLimit = "tool_at_limit",
        RateLimited = "rate_limited",
        GraphAtLimit = "graph_at_limit",
        NoForagerWithLabels = "no_forager_with_labels",
        OutOfCapacity = "out_of_capacity",
        AboutToBeAssigned = "about_to_be_assigned",
        Assigned = "assigned",
        Runs = "runs",
        BeingCancelled = "being_cancelled",
        ForagerSilent = "forager_silent",
        DisconnectGrace = "disconnect_grace",
        NeedsDecision = "needs_decision",
        Succeeded = "succeeded",
        Failed = "failed",
        Expired = "expired",
        Cancelled = "cancelled",
        Skipped = "skipped",
    }
    added {
        NoForagerWithStore = "no_forager_with_store",
        NoForagerWithResources = "no_forager_with_resources",
        NoFreeResources = "no_free_resources",
        Downloading = "downloading",
        Uploading = "uploading",
        EvaluatingCondition = "evaluating_condition",
        StartingSubGraph = "starting_sub_graph",
        RunsSubGraph = "runs_sub_graph",
        NeedsApproval = "needs_approval",
        NoForagerWithSecrets = "no_forager_with_secrets",
    }
}

string_enum! {
    /// Why a forager cannot take an instance.
    Obstacle {
        Unknown = "unknown",
        LacksTool = "lacks_tool",
        Lost = "lost",
        Suspect = "suspect",
        NotConnected = "not_connected",
        Draining = "draining",
        Quarantined = "quarantined",
        ToolQuarantined = "tool_quarantined",
        BacksOff = "backs_off",
        HasAttempt = "has_attempt",
        Full = "full",
        Stopped = "stopped",
        Outdated = "outdated",
        LacksLabels = "lacks_labels",
    }
    added {
        LacksStore = "lacks_store",
    }
}

string_enum! {
    /// The kind of an alarm.
    AlarmName {
        CommitStalled = "commit_stalled",
        PeerUnreachable = "peer_unreachable",
        SlowDisk = "slow_disk",
        LowDisk = "low_disk",
        Quota = "quota",
        ClockSkew = "clock_skew",
        SettingsDiffer = "settings_differ",
        DigestsDiffer = "digests_differ",
        LogRegressed = "log_regressed",
        WorkUnassigned = "work_unassigned",
        DecisionNeeded = "decision_needed",
        CertificateExpiring = "certificate_expiring",
    }
    added {
        StoreUnreachable = "store_unreachable",
        StoreMismatch = "store_mismatch",
        ArchiveStalled = "archive_stalled",
        RepairPending = "repair_pending",
        RefusedByForagers = "refused_by_foragers",
        BackupOverdue = "backup_overdue",
        QueenUnfit = "queen_unfit",
        LeaderReplaced = "leader_replaced",
        ForagersRelayed = "foragers_relayed",
        FilesDamaged = "files_damaged",
        QueenRepaired = "queen_repaired",
        TwoVoters = "two_voters",
        DnsFailing = "dns_failing",
        ForagerQuarantined = "forager_quarantined",
        ForagerDiskFull = "forager_disk_full",
        TooManyKeys = "too_many_keys",
        NotifyFailing = "notify_failing",
    }
}

string_enum! {
    /// The state of a drill.
    DrillState {
        Running = "running",
        Passed = "passed",
        Failed = "failed",
        Aborted = "aborted",
        Expired = "expired",
    }
}

string_enum! {
    /// A fault that a queen can inject into itself during a drill.
    FaultKind {
        Kill = "kill",
        Restart = "restart",
        Pause = "pause",
        Isolate = "isolate",
        DelayCanaries = "delay_canaries",
    }
    added {
        LoseDisk = "lose_disk",
        BlockApi = "block_api",
        CutOffForagers = "cut_off_foragers",
        StallReplication = "stall_replication",
        LoseStore = "lose_store",
    }
}

string_enum! {
    /// Whether an attempt's log can still grow, or why it cannot be read.
    LogState {
        Running = "running",
        Ended = "ended",
        Missing = "missing",
        Unreachable = "unreachable",
    }
}

string_enum! {
    /// Selects the active or the paused schedules in a list, or the active ones that are failing or late.
    ScheduleFilter {
        Active = "active",
        Paused = "paused",
    }
    added {
        Unhealthy = "unhealthy",
    }
}

string_enum! {
    /// The outcome that foragers reported for work from before a restore. For an instance, `none` means that no forager
    /// reported an attempt, and `unknown` means that an attempt may have run but its outcome is not known.
    Reported {
        Succeeded = "succeeded",
        Failed = "failed",
        Cancelled = "cancelled",
        Interrupted = "interrupted",
        Running = "running",
        Unknown = "unknown",
        None = "none",
    }
}

string_enum! {
    /// Whether a forager reported its attempt history. Older versions report only their running attempts.
    RecordState {
        Reported = "reported",
        OnlyRunning = "only_running",
        NotReported = "not_reported",
    }
}

string_enum! {
    /// How to treat the deadlines that passed while a restored graph was paused.
    Deadlines {
        Waive = "waive",
        Expire = "expire",
    }
}

string_enum! {
    /// The kind of an entry among a node's outputs.
    FileKind {
        File = "file",
        Directory = "directory",
        Link = "link",
    }
}

string_enum! {
    /// Whether a process can use the cluster's object store. `different` means that its own store responds, but is not
    /// the cluster's.
    StoreStatus {
        Unconfigured = "unconfigured",
        Same = "same",
        Different = "different",
        Unreachable = "unreachable",
    }
}

string_enum! {
    /// What a pending instance waits for.
    PendingKind {
        Approval = "approval",
        Decision = "decision",
    }
}

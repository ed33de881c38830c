//! The deliberate (planted) bugs for mutation testing, numbered as in the catalogue in `chaos/PLANTED.md`.

use std::fmt;

/// Declares the bugs, each with its number, name, description and the property that it violates.
macro_rules! bugs {
    ($($number:literal $name:ident: $wrong:literal, $breaks:literal;)*) => {
        /// A deliberate bug that a build with `--cfg planted_bugs` can enable.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Bug {
            $(#[doc = $wrong] $name,)*
        }

        impl Bug {
            /// All bugs, in order of their numbers.
            pub const ALL: [Self; [$($number),*].len()] = [$(Self::$name),*];

            /// The bug's number in the catalogue.
            pub const fn number(self) -> u8 {
                match self { $(Self::$name => $number),* }
            }

            /// A one-sentence description of the bug.
            pub const fn wrong(self) -> &'static str {
                match self { $(Self::$name => $wrong),* }
            }

            /// The property that the bug violates, or the incident that it reproduces.
            pub const fn breaks(self) -> &'static str {
                match self { $(Self::$name => $breaks),* }
            }
        }
    };
}

bugs! {
    1 AckBeforeSync: "A queen acknowledges entries that are not durable yet.",
        "S16: durable before reply";
    2 VoteBeforeSync: "A queen grants a vote before it is durable.",
        "S14: one vote in a term";
    3 SentBeforeCommit: "A leader sends an assignment before it is committed.",
        "S3: commit before dispatch";
    4 EpochInMemory: "A forager does not store its highest epoch.",
        "S4: fencing, across restarts";
    5 LowerEpochHeard: "A forager accepts messages of a lower epoch.",
        "S4: fencing";
    6 OfficeResumed: "A restarted leader resumes its term.",
        "S1: one leader per epoch";
    7 FenceNotCompared: "A result closes an attempt with another fencing token.",
        "S7: results are accepted by attempt";
    8 TombstonesNotKept: "A snapshot omits the ids of removed graphs.",
        "S10: idempotent submission, after the log is purged";
    9 AnotherId: "A client retries a submission under another id.",
        "S10: idempotent submission";
    10 OpenAttemptsNotKept: "A snapshot is read without the open attempts of foragers.",
        "S9, L2: open attempts survive";
    11 ClockInApply: "`apply` reads a value that differs between replicas.",
        "S15: deterministic apply";
    12 LocalReads: "A queen serves linearizable reads without a quorum.",
        "S12: linearizable reads";
    13 OfficeBeforeBarrier: "A leader acts before it has applied everything that precedes its first entry.",
        "S3, S21: a leader knows all committed entries";
    14 WallClockLease: "A leader measures leases by the wall clock, which may jump.",
        "S22, L7: clock jumps do not shorten leases";
    15 FailedSyncIgnored: "A queen ignores a failed disk write.",
        "S17: fail-stop on a broken disk";
    16 DamageTakenForTail: "Corruption in the middle of a journal is truncated like a torn write.",
        "S18: damage is detected";
    17 FolderNotSynced: "A snapshot counts as durable before its directory is synced.",
        "S9: the log is purged behind a durable snapshot";
    18 NamedUnsynced: "A snapshot is renamed before its content is synced.",
        "S14: a crash leaves a snapshot whole or absent";
    19 SilenceSurvivesOffice: "A re-elected leader keeps the heartbeat deadlines of its previous term.",
        "L7: healthy foragers are not lost";
    20 WorkTakenBack: "A new leader reassigns the open attempts of earlier leaders.",
        "S6: no concurrent attempts";
    21 NoGrace: "A new leader declares foragers lost without waiting for a lease.",
        "L7, S6: leases of a former leader hold";
    22 NoJitter: "Foragers reconnect without jitter.",
        "L7: registrations after a failover are spread";
    23 UnboundedOutbox: "The queue for a forager that does not read is unbounded.",
        "L8: every queue has a bound";
    24 OfficeWithoutDisk: "A leader does not step down when its disk hangs or fails.",
        "L6: a leader that cannot write steps down";
    25 LateResultTaken: "A lost forager's result is accepted after its attempt was closed.",
        "S7: one accepted result";
    26 FollowerReaps: "A replica that starts from a snapshot forgets foragers that look dead.",
        "S15: only the log changes state";
    27 QuorumNotAsked: "A member is removed although the rest have no reachable quorum.",
        "S19, L1: a change leaves a quorum";
    28 PurgedAtOnce: "The log is purged up to the latest snapshot, ignoring lagging followers.",
        "L5: a queen catches up with few snapshots";
    29 NoDeadline: "A request to a peer has no deadline.",
        "L1: a leader after a silent link heals";
    30 NeverSilent: "A leader without a quorum keeps sending, which prevents an election.",
        "L1: one-way partitions";
    31 CancelNotChecked: "An assignment is opened although its graph was cancelled meanwhile.",
        "S13: cancel wins once acknowledged";
    32 LengthBelieved: "A frame's announced length is allocated without a limit.",
        "S20, L8: bounded before allocation";
    33 OldLeaseIgnored: "After `lease.ttl` is lowered, a leader waits only for the new length.",
        "S22: lease order, across a change of settings";
    34 HeartbeatDeadline: "A heartbeat times out after one heartbeat interval, whatever the round trip.",
        "L10: a stable leader on slow links";
    35 BatchDeadline: "A batch of entries times out and is sent again although it makes progress.",
        "L10: commits on slow links";
    36 SubmittedTwice: "A repeated submission of a large graph is replicated again.",
        "L10: a large graph is replicated once";
    37 GraceNotAwaited: "A lost forager's attempts are closed without waiting for their disconnect grace.",
        "S6: no concurrent attempts";
    38 SilenceRestarts: "Every new leader restarts the wait for a forager that is marked silent.",
        "L11: a dead forager's attempts close within two leases";
    39 OutageCountsAsPoison: "An attempt that an outage interrupted counts toward the poison limit.",
        "L11: outages do not fail healthy work";
    40 AckBeforeCommit: "A leader acknowledges a submission before it is committed.",
        "S9: acknowledged submissions survive";
    41 HandlerStartsEarly: "A conditional node starts when the first of its dependencies has ended.",
        "S31: conditions";
    42 ResentRetryRuns: "A resent retry request starts another run.",
        "S32: one request starts at most one run";
    43 OverdueTimesForgotten: "A leader that finds a schedule overdue continues from the current time.",
        "S33: every scheduled time has one outcome";
    44 QueuedRunStartsEarly: "A queued run starts although the schedule's previous graph is unfinished.",
        "S34: runs of a schedule do not overlap";
    45 UnstartedNotCounted: "An attempt counts against `max_concurrent` only once it has started.",
        "S35: concurrency limits";
    46 RateIgnoresDelay: "A rate spaces assignments, however late they are delivered.",
        "S36: rate limits";
    47 RequestsNotRemembered: "The state does not remember the requests that it applied.",
        "S38: a request takes effect at most once";
    48 RefusalsNotRemembered: "A leader does not record that it refused a request.",
        "S38: a refused request takes no effect later";
    49 RepeatedWithoutId: "Below feature level 3, clients and followers send any write again.",
        "S38: a request takes effect at most once";
    50 ReportSettlesUnknownList: "After a restore, one item's result settles a `for_each` whose list was unknown.",
        "S39: a success has an effect or a decision";
    51 RestoreIgnoresOrder: "After a restore, a settled node releases its successors before its own dependencies end.",
        "S8: dependency order, across a restore";
    52 RetryIgnoresOverlap: "A retry of a scheduled run starts while another run is unfinished.",
        "S34: runs of a schedule do not overlap";
    53 LostProgramNotCounted: "A program that may still run on a lost forager stops counting against limits.",
        "S35: concurrency limits";
    54 KeyFollowsIndex: "The idempotency key of a `for_each` instance follows its index instead of its item.",
        "S32: a retry keeps idempotency keys";
    55 LateOutputsReplace: "The outputs of a later attempt replace those that were committed.",
        "S40: only the committed attempt's files exist";
    56 SweepDeletesOpenUpload: "The objects of an open attempt count as garbage.",
        "S41: needed objects are never deleted";
    57 EmptyQueenVotes: "A queen with an empty disk is accepted under its old Raft identity.",
        "S19: a queen that lost its disk never votes under its old identity";
    58 ConcurrentRepairs: "A repair starts while another one is unfinished.",
        "S43: repairs run one at a time";
    59 VerdictSurvivesRetry: "A retry keeps the verdict of an `if` whose inputs it computes again.",
        "S44: a node runs exactly if its `if` holds";
    60 ItemHaltsOthers: "Under `fail_graph`, one failed item of a sub-graph halts the other items.",
        "S45: each item goes through its sub-graph by itself";
    61 OptionalFailureCounts: "The failure of an optional node triggers `when: failure` and blocks `when: none_failed`.",
        "S46: an optional node's failure affects no other node";
    62 AnswerSurvivesRetry: "A retry keeps an approval although it computes again what was approved.",
        "S47: an approval ends by its own answer";
    63 CleanupRunsHandlers: "A cancel with clean-up spares every conditional node, not only `when: always`.",
        "S48: a cancel runs exactly the clean-up";
    64 CapacityNotChecked: "An attempt is assigned although its forager lacks the free resources.",
        "S49: attempts fit their forager's capacity";
    65 DeviceFreedEarly: "A GPU is given to another attempt while its program still runs.",
        "S50: programs never share a GPU";
    66 NoReservation: "A leader reserves no resources for a node that smaller ones keep overtaking.",
        "L15: large nodes do not starve";
    67 UnfitLeaderStays: "A leader that sends heartbeats is never replaced, whatever else fails.",
        "L16: work continues beside a half-broken queen";
    68 SharedFaultElects: "A leader hands over for a fault that its successor has too.",
        "L16: a fault that all queens share causes no election";
    69 DamagedSnapshotKept: "A queen does not rewrite a snapshot that it found damaged.",
        "L16: a damaged snapshot is rewritten";
    70 DivergedQueenLeads: "A queen whose state differs from the majority's is not fenced.",
        "S51: a diverged queen neither leads nor serves reads";
    71 RevisionReusesApproval: "A revision keeps an answer although the work after the approval has changed.",
        "S47: no changed work runs under an earlier answer";
    72 RevisionKeepsStaleResult: "A revision keeps the result of a node whose arguments have changed.",
        "S32: changed work runs again";
    73 SweepIgnoresRevision: "The files of a kept result count as garbage once a revision renumbers its node.",
        "S41: needed objects are never deleted";
    74 MarkerNotRenewed: "The leader never renews the store's marker, so a copy passes for the live store.",
        "L17: a copy of the store is told from the live one";
    75 MissingOutputsUnnoticed: "A leader on an incomplete copy of the store raises no alarm.",
        "L17: a copy of the store is told from the live one";
    76 OutputsWaitForArchive: "Expired outputs are deleted only after a write to the archive, which a full store refuses.",
        "L14: finished graphs are archived";
    77 NoticeDroppedBeforeDelivery: "The leader takes a notification for delivered before it has sent it.",
        "L18: each failure is reported at least once";
}

impl Bug {
    /// Looks up a bug by its number.
    pub fn of_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|bug| bug.number() == number)
    }
}

impl fmt::Display for Bug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("M{}", self.number()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn planted_bug_numbers_are_strictly_increasing_and_each_bug_is_found_by_its_number() {
        assert!(Bug::ALL.windows(2).all(|pair| pair[0].number() < pair[1].number()));
        assert!(Bug::ALL.into_iter().all(|bug| Bug::of_number(bug.number()) == Some(bug)));
        assert_eq!((Bug::SentBeforeCommit.to_string(), Bug::of_number(0)), ("M3".to_owned(), None));
    }
}

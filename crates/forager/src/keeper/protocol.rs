//! The messages between forager, keeper and sentry. Their encoding is stable: variants may only be appended, and
//! changing a field needs a new variant.

use std::ffi::{CStr, CString};
use std::path::PathBuf;
use std::time::Duration;

use antfarm_model::ResourceUsage;
use antfarm_protocol::{AttemptRef, WorkerReport};
use serde::{Deserialize, Serialize};

use crate::attempt::{
    Allocation, Exit, ExitReport, ExitRules, Log, Measurement, Slice, Start, StartOptions, StopCause, WorkerCall,
    WorkerLimits,
};
use crate::cgroup::AttemptGroup;
use crate::config::OnMasked;
use crate::keeper::Deadlines;
use crate::keeper_level::KeeperLevel;
use crate::process::ProcessMark;

/// Environment variables, which need not be UTF-8. A `CString` is decoded in one piece, not byte by byte.
pub(crate) type Environment = Vec<(CString, CString)>;

/// The environment variable in [`KeeperRequest::Attach`] by which a forager offers a keeper protocol level. The offer
/// is not a message of its own, because a keeper of version 0.1.0 closes the connection on an unknown message.
pub(super) const LEVEL_VARIABLE: &CStr = c"ANTFARM_KEEPER_LEVEL";

/// A request from a forager to its keeper.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum KeeperRequest {
    /// The first message of a connection. The sender replaces any forager that was connected before.
    Attach {
        /// The base environment of programs, to which each attempt adds its own variables.
        environment: Environment,
    },
    /// Sets the deadlines for guarded attempts.
    Lease(Deadlines),
    /// Starts a program, unless the keeper already has the attempt.
    Start(Start),
    /// Stops a program. An earlier deadline from a previous request still applies.
    Stop {
        attempt: AttemptRef,
        /// The time between SIGTERM and SIGKILL.
        grace_ms: u64,
        /// Why the program is stopped. Only the cause of the first stop request is kept.
        cause: StopCause,
    },
    /// Lets the keeper discard these attempts, whose outcomes are in the journal.
    Forget {
        /// The ended attempts to discard. A running attempt in this list is ignored.
        attempts: Vec<AttemptRef>,
    },
    /// Requests the end of a program's log.
    Log {
        /// The request id, repeated in the reply.
        request: u64,
        attempt: AttemptRef,
    },
    /// Requests a `Pong`.
    Ping,
    /// Makes the keeper exit once no program is running, even if it still stores unacknowledged results.
    Shutdown,
    /// Starts a guarded program that may outlive the lease by `grace_ms`. Needs keeper protocol level 2.
    StartWithGrace { start: Start, grace_ms: u64 },
    /// Requests part of a program's log, starting at `offset`. Needs keeper protocol level 2.
    ReadLog { request: u64, attempt: AttemptRef, offset: u64 },
    /// Starts a program with a disconnect grace and non-default options. Needs keeper protocol level 2.
    StartWithOptions { start: Start, grace_ms: u64, options: StartOptions },
    /// Starts a program with options, including [`StartOptions::on_masked`]. Needs keeper protocol level 3.
    StartWithMasking { start: Start, grace_ms: u64, options: StartOptions, on_masked: OnMasked },
    /// Starts a program that has a request or a rate limit. Needs keeper protocol level 4.
    StartLimited {
        start: Start,
        grace_ms: u64,
        options: StartOptions,
        on_masked: OnMasked,
        allocation: Option<Box<Allocation>>,
        has_rate: bool,
    },
    /// Sets the bounds on workers. It precedes any `StartPersistent` or `StartQueued`. Needs keeper protocol level 5.
    WorkerLimits(WorkerLimits),
    /// Runs an attempt in a worker, and carries [`StartOptions::worker`]. Needs keeper protocol level 5.
    StartPersistent {
        start: Start,
        grace_ms: u64,
        options: StartOptions,
        on_masked: OnMasked,
        allocation: Option<Box<Allocation>>,
        worker: Box<WorkerCall>,
        has_rate: bool,
    },
    /// Runs an attempt once a slot is free, if that happens within `wait`. Needs keeper protocol level 5.
    StartQueued {
        start: Start,
        grace_ms: u64,
        options: StartOptions,
        on_masked: OnMasked,
        worker: Option<Box<WorkerCall>>,
        wait: Duration,
    },
    /// Sets the bytes of memory that all programs may use together. Needs keeper protocol level 6.
    MemoryBudget(Option<u64>),
}

/// A message from a keeper to the connected forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum KeeperEvent {
    /// Lists one of the keeper's attempts for a newly connected forager. All such events precede
    /// [`KeeperEvent::Attached`].
    Holding(InventoryEntry),
    /// Ends the list of attempts that the keeper sends to a newly connected forager.
    Attached {
        /// The last lease deadlines that the keeper received.
        lease: Deadlines,
    },
    /// A program has started. For a persistent attempt with a rate limit, its request is also being written.
    Started {
        attempt: AttemptRef,
        /// The program's process, which leads a process group.
        program: ProcessMark,
    },
    /// A program has ended, and none of the attempt's processes remains. The keeper retains this report until it
    /// receives `Forget`.
    Ended {
        attempt: AttemptRef,
        /// The exit status and output.
        ended: ExitReport,
    },
    /// The answer to [`KeeperRequest::Log`].
    Log {
        /// The request id.
        request: u64,
        /// The end of the log, or `None` if the attempt is unknown.
        text: Option<Vec<u8>>,
    },
    /// The answer to `Ping`.
    Pong,
    /// The negotiated protocol level, sent before any other event. Needs keeper protocol level 2.
    Level(KeeperLevel),
    /// The disconnect grace of one of the keeper's attempts, sent before `Attached`. Needs keeper protocol level 2.
    Grace { attempt: AttemptRef, grace_ms: u64 },
    /// The answer to [`KeeperRequest::ReadLog`]. `slice` is `None` if the attempt is unknown. Needs keeper protocol
    /// level 2.
    LogSlice { request: u64, slice: Option<Slice> },
    /// A periodic snapshot of a running attempt's log. Needs keeper protocol level 2.
    LogCheckpoint { attempt: AttemptRef, log: Log },
    /// The part of a long log that precedes [`ExitReport::log`], sent directly before the attempt's `Ended` event.
    /// Needs keeper protocol level 2.
    LogStart(Log),
    /// How to interpret the exit of one of the keeper's attempts, sent before `Attached` unless the rules are the
    /// defaults. Needs keeper protocol level 2.
    Rules { attempt: AttemptRef, rules: ExitRules },
    /// Replaces `Ended` if masking changed the program's output, and carries [`ExitReport::masked`]. Needs keeper
    /// protocol level 3.
    EndedMasked { attempt: AttemptRef, ended: ExitReport, on_masked: OnMasked },
    /// The resources of a running attempt, sent before `Attached`. Needs keeper protocol level 4.
    Allocated { attempt: AttemptRef, allocation: Box<Allocation> },
    /// The [`ExitReport::measurement`] of the attempt whose end follows. Needs keeper protocol level 4.
    Measured(Measurement),
    /// The workers have changed. Needs keeper protocol level 5.
    Workers(WorkerReport),
}

/// A running or unacknowledged attempt, as the keeper lists it for a newly connected forager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InventoryEntry {
    pub(crate) attempt: AttemptRef,
    /// A number that identifies the attempt's processes, and is set in their environment.
    pub(crate) mark: u64,
    /// Whether the program must stop when the lease ends.
    pub(crate) guarded: bool,
    /// The program's process, once its start was reported.
    pub(crate) program: Option<ProcessMark>,
    /// Whether the attempt has ended. If so, its `Ended` event follows `Attached`.
    pub(crate) has_ended: bool,
}

/// A request from a keeper to a sentry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SentryRequest {
    /// Starts a program.
    Start {
        /// The program and its arguments.
        command: Vec<String>,
        /// The variables that are added to the base environment.
        environment: Environment,
        /// The working directory.
        dir: PathBuf,
        /// The program's standard input.
        input: String,
        /// Whether the attempt is guarded. The sentry kills a guarded program if the machine was suspended.
        guarded: bool,
        /// When to send the program SIGTERM and SIGKILL, unless a later message changes that.
        deadlines: Deadlines,
    },
    /// Updates the running program's SIGTERM and SIGKILL deadlines.
    Deadlines(Deadlines),
    /// Names the cgroup for the program of the `Start` that follows.
    Group(AttemptGroup),
    /// Sets the base environment of all later programs.
    Environment(Environment),
    /// Makes the sentry report the `Start` that follows without delay.
    ReportStart,
}

/// A message from a sentry to its keeper.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SentryEvent {
    /// The program has started.
    Started(ProcessMark),
    /// The final report for an attempt: none of its processes remains.
    Ended {
        exit: Exit,
        /// Whether the sentry stopped the program.
        stopped: bool,
    },
    /// Replaces `Ended` if the program was started, and adds what the reaped processes used.
    Reaped { exit: Exit, stopped: bool, usage: ResourceUsage },
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use antfarm_model::{Fence, GraphNo, NodeNo};
    use antfarm_protocol::{WaitingAttempt, WorkerWait};
    use serde::de::DeserializeOwned;

    use super::*;
    use crate::attempt::{WorkerBundle, WorkerEnd};
    use crate::keeper::frame::{FrameBuffer, encode};

    fn check<T: Serialize + DeserializeOwned + PartialEq + Debug>(messages: &[T], expected: &[&str]) {
        let frames: Vec<Vec<u8>> = messages.iter().map(|message| encode(message).expect("it is short")).collect();
        let hex = |frame: &Vec<u8>| frame.iter().fold(String::new(), |hex, byte| format!("{hex}{byte:02x}"));
        assert_eq!(frames.iter().map(hex).collect::<Vec<_>>(), expected);
        for (message, frame) in messages.iter().zip(frames) {
            let mut frames = FrameBuffer::default();
            frames.fill(&mut &frame[..]).expect("memory can be read");
            assert_eq!(&frames.next::<T>().expect("it is valid").expect("it is intact"), message);
        }
    }

    fn attempt() -> AttemptRef {
        AttemptRef { graph: GraphNo(1), node: NodeNo(2), index: 3, fence: Fence(4) }
    }

    fn program() -> ProcessMark {
        ProcessMark { id: 7, started_ticks: 9 }
    }

    fn rules() -> ExitRules {
        ExitRules { output: antfarm_model::OutputFormat::Lines, no_retry_exit_codes: vec![2], is_shell: true }
    }

    fn allocation() -> Allocation {
        Allocation {
            millicpus: Some(5),
            memory_bytes: Some(6),
            gpus: vec!["0".into()],
            named: vec![(antfarm_model::Name::new("n").expect("a name"), 7)],
            is_enforced: true,
            cgroup: Some("/c".into()),
        }
    }

    fn start() -> Start {
        Start {
            attempt: attempt(),
            mark: 10,
            guarded: true,
            command: vec!["a".into()],
            environment: vec![("b".into(), "c".into())],
            input: "d".into(),
            output_bytes: 11,
        }
    }

    fn deadlines() -> Deadlines {
        Deadlines { stop_at: Duration::from_nanos(5), kill_at: Duration::from_nanos(6) }
    }

    #[test]
    fn forager_messages_match_their_golden_bytes() {
        let start = start();
        check(
            &[KeeperRequest::StartWithGrace { start: start.clone(), grace_ms: 12 }],
            &["140000000108010203040a01010161010162016301640b0c"],
        );
        let options = StartOptions {
            cwd: Some("/w".into()),
            secret_variables: vec!["b".into()],
            rules: rules(),
            on_masked: OnMasked::Warn,
            allocation: None,
            worker: None,
            slot_wait: None,
            has_rate: false,
        };
        check(
            &[KeeperRequest::StartWithMasking {
                start: start.clone(),
                grace_ms: 12,
                options: options.clone(),
                on_masked: OnMasked::Fail,
            }],
            &["20000000010b010203040a01010161010162016301640b0c01022f770101620201040101"],
        );
        let allocated = KeeperRequest::StartLimited {
            start: start.clone(),
            grace_ms: 12,
            options: options.clone(),
            on_masked: OnMasked::Fail,
            allocation: Some(Box::new(allocation())),
            has_rate: true,
        };
        check(&[allocated], &[golden::START_LIMITED]);
        check(
            &[KeeperRequest::StartWithOptions { start: start.clone(), grace_ms: 12, options }],
            &[golden::START_WITH_OPTIONS],
        );
        let attempts = vec![attempt()];
        let requests = [
            KeeperRequest::Attach { environment: vec![(c"e".into(), c"f".into())] },
            KeeperRequest::Lease(deadlines()),
            KeeperRequest::Start(start),
            KeeperRequest::Stop { attempt: attempt(), grace_ms: 12, cause: StopCause::Cancelled },
            KeeperRequest::Forget { attempts },
            KeeperRequest::Log { request: 13, attempt: attempt() },
            KeeperRequest::Ping,
            KeeperRequest::Shutdown,
        ];
        check(&requests, &golden::REQUESTS);
    }

    #[test]
    fn keeper_messages_match_their_golden_bytes() {
        let entry =
            InventoryEntry { attempt: attempt(), mark: 10, guarded: true, program: Some(program()), has_ended: false };
        let ended = |exit| ExitReport { output: vec![1], log: vec![2], ..ExitReport::without_output(exit, None) };
        let stopped = ExitReport { stopped: Some(StopCause::Interrupted), too_large: true, ..ended(Exit::Unknown) };
        let events = [
            KeeperEvent::Holding(entry),
            KeeperEvent::Attached { lease: deadlines() },
            KeeperEvent::Started { attempt: attempt(), program: program() },
            KeeperEvent::Ended { attempt: attempt(), ended: ended(Exit::Code(3)) },
            KeeperEvent::Ended { attempt: attempt(), ended: ended(Exit::Signal(9)) },
            KeeperEvent::Ended { attempt: attempt(), ended: ended(Exit::NotStarted("x".into())) },
            KeeperEvent::Ended { attempt: attempt(), ended: stopped },
            KeeperEvent::Log { request: 13, text: Some(vec![3]) },
            KeeperEvent::Pong,
        ];
        check(&events, &golden::EVENTS);
        check(
            &[KeeperEvent::EndedMasked { attempt: attempt(), ended: ended(Exit::Code(3)), on_masked: OnMasked::Fail }],
            &["0f000000010c01020304000600010100010201"],
        );
        check(&[KeeperEvent::Rules { attempt: attempt(), rules: rules() }], &[golden::RULES]);
        check(
            &[
                KeeperEvent::Level(KeeperLevel::negotiate(Some("2"))),
                KeeperEvent::Grace { attempt: attempt(), grace_ms: 12 },
            ],
            &["03000000010602", "070000000107010203040c"],
        );
    }

    #[test]
    fn resource_events_match_their_golden_bytes() {
        let measurement = Measurement { cpu_ms: 1, run_ms: 2, peak_memory_bytes: 4, killed_at_bytes: Some(3) };
        let allocated = KeeperEvent::Allocated { attempt: attempt(), allocation: Box::new(allocation()) };
        check(&[allocated, KeeperEvent::Measured(measurement)], &golden::RESOURCE_EVENTS);
    }

    #[test]
    fn worker_messages_match_their_golden_bytes() {
        let limits =
            WorkerLimits { slots: 1, idle_ms: 2, max_attempts: 3, memory_bytes: Some(4), named: allocation().named };
        let worker = Box::new(WorkerCall {
            tool: None,
            bundle: Some(WorkerBundle { digest: [0x11; 32], archive: "/a".into() }),
            variables: vec![("e".into(), "f".into())],
            dir: Some("/d".into()),
            kills_on_failure: true,
            outputs: vec![antfarm_model::FilePattern::new("o").expect("a pattern")],
        });
        let (start, options, on_masked) = (start(), StartOptions::default(), OnMasked::Fail);
        let queued = KeeperRequest::StartQueued {
            start: start.clone(),
            grace_ms: 12,
            options: options.clone(),
            on_masked,
            worker: None,
            wait: Duration::new(2, 3),
        };
        let start = KeeperRequest::StartPersistent {
            start,
            grace_ms: 12,
            options,
            on_masked,
            allocation: None,
            worker,
            has_rate: true,
        };
        check(&[KeeperRequest::WorkerLimits(limits), start, queued], &golden::WORKER_REQUESTS);
        check(&[KeeperRequest::MemoryBudget(Some(7))], &["0400000001100107"]);
        let error = WorkerEnd::Error { message: "m".into(), status: 3, retry: true };
        let ends = [WorkerEnd::Result, error, WorkerEnd::Unanswered("m".into())].map(Exit::Worker);
        check(&ends, &["03000000010400", "07000000010401016d0601", "05000000010402016d"]);
        check(&[Exit::NoSlot], &["020000000105"]);
        let waiting = vec![WaitingAttempt { attempt: attempt(), cause: WorkerWait::Room }];
        let report = WorkerReport { starting: 1, busy: 2, idle: 3, started: 4, crashed: 5, waiting };
        check(&[KeeperEvent::Workers(report)], &["0d000000010f0102030405010102030402"]);
    }

    #[test]
    fn log_messages_match_their_golden_bytes() {
        let log = Log::from((b"abc".to_vec(), 2, 7));
        let slice = Some(log.slice(None));
        let events = [
            KeeperEvent::LogCheckpoint { attempt: attempt(), log: log.clone() },
            KeeperEvent::LogStart(log),
            KeeperEvent::LogSlice { request: 13, slice },
        ];
        check(&events, &["0c000000010901020304036162630207", "08000000010a036162630207", "0800000001080d010901630a"]);
    }

    #[test]
    fn sentry_messages_match_their_golden_bytes() {
        let start = SentryRequest::Start {
            command: vec!["a".into()],
            environment: vec![(c"e".into(), c"f".into())],
            dir: "/g".into(),
            input: "d".into(),
            guarded: false,
            deadlines: deadlines(),
        };
        check(&[start, SentryRequest::Deadlines(deadlines())], &golden::SENTRY_REQUESTS);
        let ended = SentryEvent::Ended { exit: Exit::Code(0), stopped: true };
        check(&[SentryEvent::Started(program()), ended], &golden::SENTRY_EVENTS);
    }
}

/// The golden frames of the messages, in hexadecimal.
#[cfg(test)]
pub(super) mod golden {
    pub(in crate::keeper) const START_WITH_OPTIONS: &str =
        "1f000000010a010203040a01010161010162016301640b0c01022f7701016202010401";

    pub(in crate::keeper) const START_LIMITED: &str =
        "32000000010c010203040a01010161010162016301640b0c01022f770101620201040101010105010601013001016e070101022f6301";

    pub(in crate::keeper) const RESOURCE_EVENTS: [&str; 2] =
        ["16000000010d010203040105010601013001016e070101022f63", "07000000010e0102040103"];

    pub(in crate::keeper) const WORKER_REQUESTS: [&str; 3] = [
        "0b000000010d010203010401016e07",
        "4e000000010e010203040a01010161010162016301640b0c000000000001000001\
         1111111111111111111111111111111111111111111111111111111111111111022f61010165016601022f640101016f01",
        "1d000000010f010203040a01010161010162016301640b0c000000000001000203",
    ];

    pub(in crate::keeper) const RULES: &str = "0a000000010b0102030402010401";

    pub(in crate::keeper) const REQUESTS: [&str; 8] = [
        "0700000001000101650166",
        "0400000001010506",
        "130000000102010203040a01010161010162016301640b",
        "080000000103010203040c00",
        "0700000001040101020304",
        "0700000001050d01020304",
        "020000000106",
        "020000000107",
    ];

    pub(in crate::keeper) const EVENTS: [&str; 9] = [
        "0c0000000100010203040a0101070900",
        "0400000001010506",
        "080000000102010203040709",
        "0e0000000103010203040006000101000102",
        "0e0000000103010203040112000101000102",
        "0f000000010301020304020178000101000102",
        "0e0000000103010203040301010101010102",
        "0600000001040d010103",
        "020000000105",
    ];

    pub(in crate::keeper) const SENTRY_REQUESTS: [&str; 2] =
        ["1200000001000101610101650166022f670164000506", "0400000001010506"];

    pub(in crate::keeper) const SENTRY_EVENTS: [&str; 2] = ["0400000001000709", "050000000101000001"];
}

//! Decides how each field of a record is sent at each level.
//!
//! Every conversion to a released level names all fields, without `..`. A new field therefore does not compile until it
//! is listed here, and a released peer either does without it or is refused the attempt.

use std::path::PathBuf;
use std::time::Duration;

use antfarm_model::{FilePattern, GraphNo, Name, OutputFormat, Span};
use antfarm_protocol::AttemptRef;

use super::fields::{self, Skipped, Value, bincode_values, record};
use super::positional::{self, Base, Event, Options, Report, Request};
use crate::attempt::{
    Allocation, Ended, Exit, ExitRules, Log, Measurement, SIGKILL, Start, StopCause, WorkerBundle, WorkerCall,
    WorkerEnd,
};
use crate::config::OnMasked;
use crate::keeper::protocol::InventoryEntry;
use crate::keeper_level::KeeperLevel;
use crate::process::ProcessMark;

// Large fields come last, so that the frame's buffer does not grow again after them.
record!(Start: attempt, mark, guarded, grace, command, environment, secret_variables, on_masked, cwd, output_bytes,
    rules, allocation, worker, slot_wait, reports_start, input);
record!(ExitRules: output, no_retry_exit_codes, is_shell);
record!(Allocation: millicpus, memory_bytes, gpus, named, is_enforced, cgroup);
record!(WorkerCall: tool, bundle, variables, dir, kills_on_failure, outputs, attach_in, only_for);
record!(WorkerBundle: digest, archive);
record!(Ended: exit, stopped, too_large, masked, measurement, details, log, output);
record!(Measurement: cpu_ms, run_ms, peak_memory_bytes, killed_at_bytes);
record!(InventoryEntry: attempt, mark, guarded, grace, rules, allocation, program, has_ended);

bincode_values!(bool, u64, [u8; 32], Duration, Span, GraphNo, Name, PathBuf, AttemptRef, ProcessMark);
bincode_values!(Exit, OnMasked, OutputFormat, StopCause);
bincode_values!(Vec<i32>, Vec<String>, Vec<FilePattern>, Vec<(String, String)>, Vec<(Name, u64)>);

impl Default for InventoryEntry {
    fn default() -> Self {
        Self::of(&Start::default())
    }
}

/// Chooses the oldest message that can carry a start. The error names what a keeper of this level would not obey.
pub(super) fn split_start(start: Start, level: KeeperLevel) -> Result<Request, &'static str> {
    let Start {
        attempt,
        mark,
        guarded,
        grace: Span(grace_ms),
        command,
        environment,
        secret_variables,
        on_masked,
        cwd,
        input,
        output_bytes,
        rules,
        allocation,
        worker,
        slot_wait,
        reports_start,
    } = start;
    let base = Base { attempt, mark, guarded, command, environment, input, output_bytes };
    let options = Options { cwd, secret_variables, rules: rules.into() };
    let (allocation, worker) = (allocation.map(|it| Box::new((*it).into())), worker.map(|it| Box::new((*it).into())));
    let is_limited = allocation.is_some() || reports_start;
    let (request, needed, feature) = if let Some(wait) = slot_wait {
        if is_limited {
            return Err("queued attempts with `resources` or a rate limit");
        }
        let request = Request::StartQueued { base, grace_ms, options, on_masked, worker, wait };
        (request, KeeperLevel::Workers, "queued attempts")
    } else if let Some(worker) = worker {
        let request =
            Request::StartPersistent { base, grace_ms, options, on_masked, allocation, worker, reports_start };
        (request, KeeperLevel::Workers, "`persistent`")
    } else if is_limited {
        let feature = if allocation.is_some() { "`resources`" } else { "a rate limit" };
        let request = Request::StartLimited { base, grace_ms, options, on_masked, allocation, reports_start };
        (request, KeeperLevel::Workers, feature)
    } else if on_masked != OnMasked::Warn {
        (Request::StartWithMasking { base, grace_ms, options, on_masked }, KeeperLevel::Workers, "this tool")
    } else if options != Options::default() {
        (Request::StartWithOptions { base, grace_ms, options }, KeeperLevel::Options, "this tool")
    } else if grace_ms > 0 {
        (Request::StartWithGrace { base, grace_ms }, KeeperLevel::Options, "`disconnect_grace`")
    } else {
        return Ok(Request::Start(base));
    };
    if level >= needed { Ok(request) } else { Err(feature) }
}

/// Builds a start from the parts that most of its messages have.
pub(super) fn join_start(base: Base, grace_ms: u64, options: Option<Options>, on_masked: OnMasked) -> Start {
    let Base { attempt, mark, guarded, command, environment, input, output_bytes } = base;
    let Options { cwd, secret_variables, rules } = options.unwrap_or_default();
    Start {
        attempt,
        mark,
        guarded,
        grace: Span(grace_ms),
        command,
        environment,
        secret_variables,
        on_masked,
        cwd,
        input,
        output_bytes,
        rules: rules.into(),
        ..Start::default()
    }
}

/// The messages of an end. A forager below level 5 has no `on_masked` setting, and reports no usage.
pub(super) fn split_ended(attempt: AttemptRef, ended: Ended, level: KeeperLevel) -> Vec<Event> {
    let Ended { exit, stopped, output, too_large, masked, log, measurement, details: _ } = ended;
    let report = Report { exit: exit_at(exit, level), stopped, output, too_large, log_end: log.end() };
    let log_start = log.before_end().filter(|_| level >= KeeperLevel::Options).map(Event::LogStart);
    let measured = measurement.filter(|_| level >= KeeperLevel::Workers).map(|it| Event::Measured(it.into()));
    let end = match masked.filter(|_| level >= KeeperLevel::Workers) {
        Some(on_masked) => Event::EndedMasked { attempt, report, on_masked },
        None => Event::Ended { attempt, report },
    };
    log_start.into_iter().chain(measured).chain([end]).collect()
}

/// Builds an end from its report and the part of the log that precedes the report's.
pub(super) fn join_ended(Report { exit, stopped, output, too_large, log_end }: Report, mut log: Log) -> Ended {
    log.push(&log_end);
    Ended { exit: exit.into(), stopped, output, too_large, log, ..Ended::default() }
}

/// The messages of an inventory entry.
pub(super) fn split_entry(entry: InventoryEntry, level: KeeperLevel) -> Vec<Event> {
    let InventoryEntry { attempt, mark, guarded, grace: Span(grace_ms), rules, allocation, program, has_ended } = entry;
    let mut events = Vec::new();
    if level >= KeeperLevel::Options {
        events.extend((grace_ms > 0).then_some(Event::Grace { attempt, grace_ms }));
        events.extend((rules != ExitRules::default()).then(|| Event::Rules { attempt, rules: rules.into() }));
    }
    if level >= KeeperLevel::Workers {
        events.extend(allocation.map(|allocation| Event::Allocated { attempt, allocation: (*allocation).into() }));
    }
    events.push(Event::Holding { attempt, mark, guarded, program, has_ended });
    events
}

/// The exit from which a forager of this level derives the closest outcome.
pub(super) fn exit_at(exit: Exit, level: KeeperLevel) -> positional::Exit {
    use positional::{Exit as Sent, WorkerEnd as SentEnd};
    let (with_workers, without_workers) = match exit {
        Exit::Code(code) => return Sent::Code(code),
        Exit::Signal(signal) => return Sent::Signal(signal),
        Exit::NotStarted(reason) => return Sent::NotStarted(reason),
        Exit::Unknown => return Sent::Unknown,
        Exit::NoSlot => (Sent::NoSlot, Sent::Unknown),
        Exit::Worker(WorkerEnd::Result) => (Sent::Worker(SentEnd::Result), Sent::Code(0)),
        Exit::Worker(WorkerEnd::Error { message, status, retry }) => {
            (Sent::Worker(SentEnd::Error { message, status, retry }), Sent::Code(status))
        }
        Exit::Worker(WorkerEnd::Unanswered(why)) => (Sent::Worker(SentEnd::Unanswered(why)), Sent::Signal(SIGKILL)),
        // A 0.2.0 forager turns this into a failure by signal with the given text, also for an ordinary program.
        Exit::Shortage(shortage) => (Sent::Worker(SentEnd::Unanswered(shortage.to_string())), Sent::Signal(SIGKILL)),
    };
    if level >= KeeperLevel::Workers { with_workers } else { without_workers }
}

impl From<positional::Exit> for Exit {
    fn from(exit: positional::Exit) -> Self {
        use positional::{Exit as Sent, WorkerEnd as SentEnd};
        match exit {
            Sent::Code(code) => Self::Code(code),
            Sent::Signal(signal) => Self::Signal(signal),
            Sent::NotStarted(reason) => Self::NotStarted(reason),
            Sent::Unknown => Self::Unknown,
            Sent::NoSlot => Self::NoSlot,
            Sent::Worker(SentEnd::Result) => Self::Worker(WorkerEnd::Result),
            Sent::Worker(SentEnd::Error { message, status, retry }) => {
                Self::Worker(WorkerEnd::Error { message, status, retry })
            }
            Sent::Worker(SentEnd::Unanswered(why)) => Self::Worker(WorkerEnd::Unanswered(why)),
        }
    }
}

impl From<ExitRules> for positional::ExitRules {
    fn from(ExitRules { output, no_retry_exit_codes, is_shell }: ExitRules) -> Self {
        Self { output, no_retry_exit_codes, is_shell }
    }
}

impl From<positional::ExitRules> for ExitRules {
    fn from(positional::ExitRules { output, no_retry_exit_codes, is_shell }: positional::ExitRules) -> Self {
        Self { output, no_retry_exit_codes, is_shell }
    }
}

impl From<Allocation> for positional::Allocation {
    fn from(Allocation { millicpus, memory_bytes, gpus, named, is_enforced, cgroup }: Allocation) -> Self {
        Self { millicpus, memory_bytes, gpus, named, is_enforced, cgroup }
    }
}

impl From<positional::Allocation> for Box<Allocation> {
    fn from(allocation: positional::Allocation) -> Self {
        let positional::Allocation { millicpus, memory_bytes, gpus, named, is_enforced, cgroup } = allocation;
        Self::new(Allocation { millicpus, memory_bytes, gpus, named, is_enforced, cgroup })
    }
}

/// A released keeper does without attachments and fresh workers, as a released forager does.
impl From<WorkerCall> for positional::WorkerCall {
    fn from(call: WorkerCall) -> Self {
        let WorkerCall { tool, bundle, variables, dir, kills_on_failure, outputs, attach_in: _, only_for: _ } = call;
        let bundle = bundle.map(|WorkerBundle { digest, archive }| (digest, archive));
        Self { tool, bundle, variables, dir, kills_on_failure, outputs }
    }
}

impl From<positional::WorkerCall> for Box<WorkerCall> {
    fn from(call: positional::WorkerCall) -> Self {
        let positional::WorkerCall { tool, bundle, variables, dir, kills_on_failure, outputs } = call;
        let bundle = bundle.map(|(digest, archive)| WorkerBundle { digest, archive });
        Self::new(WorkerCall { tool, bundle, variables, dir, kills_on_failure, outputs, ..WorkerCall::default() })
    }
}

impl From<Measurement> for positional::Measurement {
    fn from(Measurement { cpu_ms, run_ms, peak_memory_bytes, killed_at_bytes }: Measurement) -> Self {
        Self { cpu_ms, run_ms, peak_memory_bytes, killed_at_bytes }
    }
}

impl From<positional::Measurement> for Measurement {
    fn from(measurement: positional::Measurement) -> Self {
        let positional::Measurement { cpu_ms, run_ms, peak_memory_bytes, killed_at_bytes } = measurement;
        Self { cpu_ms, run_ms, peak_memory_bytes, killed_at_bytes }
    }
}

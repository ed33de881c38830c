//! Logs each call of a tool and its end, for `antfarm dev --kill-leader`, which reads these records.
//!
//! The journal and the history cannot show a repeated start, because they keep one entry per attempt.

use antfarm_protocol::{Assign, AttemptRef, Cancelled, ForagerMessage};
use serde::Deserialize;

use crate::report::Report;

/// The `tracing` target of the records.
pub const TARGET: &str = "antfarm_starts";

/// The fields of a record in the JSON log.
#[derive(Debug, Deserialize)]
pub struct Fields {
    pub event: Event,
    /// Identifies the instance in the cluster.
    pub instance: String,
    pub fence: u64,
    /// The instance as users name it. Only a start has it.
    #[serde(default)]
    pub name: String,
}

/// What happened to an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum Event {
    Started,
    Succeeded,
    /// It failed or was stopped.
    Failed,
    /// It ended without having run, for example because the keeper had no slot for it.
    Unstarted,
}

pub(crate) fn started(Assign { attempt, work, .. }: &Assign) {
    let index = || if work.array { format!("[{}]", attempt.index) } else { String::new() };
    log(Event::Started, *attempt, || Some(format!("{}/{}{}", work.graph_id, work.node_id, index())));
}

pub(crate) fn ended(report: &Report) {
    log(outcome(report), report.attempt(), || None);
}

fn log(event: Event, attempt: AttemptRef, name: impl FnOnce() -> Option<String>) {
    let AttemptRef { graph, node, index, fence } = attempt;
    let instance = format_args!("{graph}/{node}[{index}]");
    tracing::trace!(target: TARGET, ?event, %instance, fence = fence.0, name = name());
}

fn outcome(report: &Report) -> Event {
    if report.is_success() {
        Event::Succeeded
    } else if matches!(
        report.message(),
        ForagerMessage::Result(_) | ForagerMessage::Cancelled(Cancelled { started: true, .. })
    ) {
        Event::Failed
    } else {
        Event::Unstarted
    }
}

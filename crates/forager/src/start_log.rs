//! Logs each call of a tool and its end, for `antfarm dev --kill-leader`, which reads these records.
//!
//! The journal and the history cannot show a repeated start, because they keep one entry per attempt.

use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::{Assignment, AttemptEnd, Ending};
use serde::Deserialize;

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

pub(crate) fn started(Assignment { attempt, task, .. }: &Assignment) {
    let index = || if task.array { format!("[{}]", attempt.index) } else { String::new() };
    log(Event::Started, *attempt, || Some(format!("{}/{}{}", task.graph_id, task.node_id, index())));
}

pub(crate) fn ended(report: &AttemptEnd) {
    let event = match report.ending {
        Ending::Succeeded { .. } => Event::Succeeded,
        Ending::Failed(_) | Ending::Interrupted | Ending::Cancelled { started: true } => Event::Failed,
        Ending::Cancelled { started: false } | Ending::Rejected(_) | Ending::Returned => Event::Unstarted,
    };
    log(event, report.attempt, || None);
}

fn log(event: Event, attempt: AttemptRef, name: impl FnOnce() -> Option<String>) {
    let AttemptRef { graph, node, index, fence } = attempt;
    let instance = format_args!("{graph}/{node}[{index}]");
    tracing::trace!(target: TARGET, ?event, %instance, fence = fence.0, name = name());
}

//! Logs each call of a tool and its end, for `antfarm dev --kill-leader`, which parses these records.
//!
//! The journal and the history cannot show a repeated start, because they keep one entry per attempt.

use antfarm_protocol::{Assign, Cancelled, ForagerMessage};

use crate::report::Report;

const TARGET: &str = "antfarm_starts";

pub(super) fn started(Assign { attempt, work, .. }: &Assign) {
    let index = || if work.array { format!("[{}]", attempt.index) } else { String::new() };
    tracing::trace!(target: TARGET, "started {attempt} {}/{}{}", work.graph_id, work.node_id, index());
}

pub(super) fn ended(report: &Report) {
    tracing::trace!(target: TARGET, "{} {}", outcome(report), report.attempt());
}

fn outcome(report: &Report) -> &'static str {
    if report.is_success() {
        "succeeded"
    } else if matches!(
        report.message(),
        ForagerMessage::Result(_) | ForagerMessage::Cancelled(Cancelled { started: true, .. })
    ) {
        "failed"
    } else {
        "unstarted"
    }
}

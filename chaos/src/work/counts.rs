//! Counts what the workload achieved in a history, so that a run can tell which properties had something to check.

mod flows;
mod resources;

use crate::history::{Evidence, ObjectEvent, What, When, WorkflowEvent};
pub(crate) use flows::{FLOW_EVENTS, flow_events};
pub(crate) use resources::{RESOURCE_EVENTS, resource_events};

pub(crate) const FEATURES: [&str; 11] = [
    "expansions",
    "empty lists",
    "handlers run",
    "handlers skipped",
    "expired nodes",
    "retries",
    "with from",
    "confirmed",
    "after a cancel",
    "revisions",
    "revisions that kept a result",
];

pub(crate) const FILE_EVENTS: [&str; 6] =
    ["committed outputs", "starts with inputs", "downloads", "deleted graphs", "deleted objects", "late writes"];

/// Counts the finished runs in which each of [`FEATURES`] occurred.
pub(crate) fn features(evidence: &Evidence) -> [usize; FEATURES.len()] {
    let mut counts = [0; FEATURES.len()];
    for (id, workflow) in &evidence.workflows {
        let mut previous = None;
        for (position, run) in workflow.runs.iter().enumerate() {
            let Some((_, end)) = &run.end else { continue };
            let lines =
                evidence.ledger.iter().filter(|line| line.graph == *id && workflow.run_at(line.fence) == position);
            let mut ran = lines.filter_map(|line| workflow.submitted().step(&line.node));
            let occurred = [
                ran.clone().any(|step| step.for_each.is_some()),
                end.results.values().any(|result| result.as_array().is_some_and(Vec::is_empty)),
                ran.any(|step| step.when != When::Success),
                end.state != "cancelled" && end.instances_of("alert").any(|alert| alert.state == "skipped"),
                end.instances.iter().any(|instance| instance.state == "expired"),
                position > 0,
                run.from.is_some(),
                run.confirmed,
                previous.replace(end.state.as_str()) == Some("cancelled"),
                run.is_revised,
                run.is_revised
                    && end
                        .results
                        .values()
                        .filter_map(|it| it["fence"].as_u64())
                        .any(|it| workflow.run_at(it) < position),
            ];
            counts.iter_mut().zip(occurred).for_each(|(count, occurred)| *count += usize::from(occurred));
        }
    }
    counts
}

/// Counts each of [`FILE_EVENTS`].
pub(crate) fn file_events(evidence: &Evidence) -> [usize; FILE_EVENTS.len()] {
    let count = |wanted: fn(&What) -> bool| evidence.records.iter().filter(|record| wanted(&record.what)).count();
    let placed = evidence.ledger.iter().filter_map(|line| line.files.as_ref());
    [
        count(|what| matches!(what, What::Object { event: ObjectEvent::Needed { .. } })),
        placed.filter(|files| files.keys().any(|path| path.contains("out-"))).count(),
        count(|what| matches!(what, What::Workflow { event: WorkflowEvent::Downloaded { .. }, .. })),
        count(|what| matches!(what, What::Workflow { event: WorkflowEvent::Deleting, .. })),
        count(|what| matches!(what, What::Object { event: ObjectEvent::Deleted { .. } })),
        count(|what| matches!(what, What::Object { event: ObjectEvent::WrittenLate { .. } })),
    ]
}

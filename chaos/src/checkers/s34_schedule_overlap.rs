//! S34: unless its overlap policy is `allow`, a schedule has one run at a time.
//!
//! No graph is submitted or retried while another is unfinished, and programs of different graphs never overlap.

use std::collections::BTreeMap;

use anyhow::ensure;

use super::Violation;
use crate::history::{Call, Evidence, Line, ScheduleHistory};

const PROPERTY: &str = "S34 schedule overlap";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    for schedule in evidence.schedules().iter().filter(|schedule| schedule.overlap != "allow") {
        check_submissions(evidence, schedule)
            .and_then(|()| check_runs(evidence, schedule))
            .and_then(|()| check_programs(evidence, schedule))
            .map_err(|error| Violation::new(PROPERTY, error.to_string()))?;
    }
    Ok(())
}

/// Checks that each graph starts after the previous graph finished, unless the previous graph was retried. Gaps in the
/// event log cause no false violation.
fn check_submissions(evidence: &Evidence, schedule: &ScheduleHistory<'_>) -> anyhow::Result<()> {
    let beginnings = evidence.log.beginnings();
    let is_retried = |id| evidence.ops.iter().any(|op| matches!(&op.call, Call::Retry { graph, .. } if graph == id));
    for (earlier, later) in schedule.graphs.iter().zip(schedule.graphs.iter().skip(1)) {
        let finished = evidence.log.of_graph(&earlier.id).find(|(_, event)| event.finished == Some(true));
        if let (Some((finished, _)), Some(&begun)) = (finished, beginnings.get(later.id.as_str())) {
            ensure!(
                finished <= begun || is_retried(&earlier.id),
                "{} began at index {begun}, and {} finished at {finished}",
                later.id,
                earlier.id
            );
        }
    }
    Ok(())
}

/// Checks that no submission or retry starts a run while another run is unfinished, wherever the event log has no gaps.
fn check_runs(evidence: &Evidence, schedule: &ScheduleHistory<'_>) -> anyhow::Result<()> {
    let mut unfinished: Option<(&str, u64)> = None;
    for (&index, events) in &evidence.log.entries {
        for event in events.iter().filter(|event| event.r#type == "graph") {
            let Some(graph) = event.graph.as_deref().filter(|graph| schedule.owns(graph)) else { continue };
            if event.finished == Some(true) {
                unfinished.take_if(|(other, _)| *other == graph);
            } else if event.state.as_deref() == Some("running")
                && let Some((other, since)) = unfinished.replace((graph, index))
            {
                ensure!(
                    other == graph || !evidence.log.coverage.has_all(since, index),
                    "{graph} began a run at index {index}, and {other} was unfinished since {since}"
                );
            }
        }
    }
    Ok(())
}

/// Checks that programs of different graphs do not overlap. A program runs from its first ledger line to its last, even
/// if its graph has finished.
fn check_programs(evidence: &Evidence, schedule: &ScheduleHistory<'_>) -> anyhow::Result<()> {
    let mut positions = BTreeMap::new();
    let mut latest_switch: Option<(usize, &Line)> = None;
    let mut previous: Option<&Line> = None;
    for (position, line) in evidence.ledger.iter().filter(|line| schedule.owns(&line.graph)).enumerate() {
        if let Some(other) = previous.replace(line).filter(|other| other.graph != line.graph) {
            latest_switch = Some((position, other));
        }
        let began = *positions.entry((line.instance(), line.fence)).or_insert(position);
        if let Some((switched, other)) = latest_switch {
            ensure!(switched <= began, "at {} ms, {:?} ran beside {:?}", other.at, other.instance(), line.instance());
        }
    }
    Ok(())
}

//! S33: each scheduled time has at most one graph, and exactly one unless it is recorded as skipped by a policy.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;

use super::Violation;
use crate::history::{Evidence, GraphSpec, ScheduleEnd, ScheduleHistory};

const PROPERTY: &str = "S33 scheduled times";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let has_finals = !evidence.finals().is_empty();
    for schedule in evidence.schedules() {
        let Some(end) = schedule.end.filter(|_| has_finals) else { continue };
        let checked = check_none_doubled(evidence, &schedule, end).and_then(|()| check_none_missed(&schedule, end));
        checked.map_err(|error| Violation::new(PROPERTY, format!("{}: {error}", schedule.id)))?;
    }
    Ok(())
}

fn check_none_doubled(evidence: &Evidence, schedule: &ScheduleHistory<'_>, end: &ScheduleEnd) -> anyhow::Result<()> {
    // A second graph for one scheduled time would be refused as a duplicate id.
    ensure!(end.refused == 0, "{} runs were refused", end.refused);
    let count = schedule.graphs.len();
    ensure!(count as u64 == end.started, "{} runs were started, but there are {count} graphs", end.started);
    let (mut times, mut manual) = (BTreeSet::new(), 0);
    for graph in &schedule.graphs {
        let mut states: Vec<_> = evidence.log.of_graph(&graph.id).map(|(_, event)| event.state.as_deref()).collect();
        if evidence.graphs.get(&graph.id).is_some_and(GraphSpec::is_nested) {
            states.dedup();
        }
        let submissions = states.into_iter().filter(|state| *state == Some("running"));
        let retries = evidence.run_at(&graph.id, u64::MAX);
        ensure!(submissions.count() <= 1 + retries, "{} was submitted twice", graph.id);
        match schedule.time_of(&graph.id) {
            Some(time) => {
                ensure!(time.is_multiple_of(schedule.every_ms), "{} is not for a scheduled time", graph.id);
                ensure!(times.insert(time), "{} is the second graph for its time", graph.id);
            }
            None => manual += 1,
        }
    }
    ensure!(manual <= schedule.triggers, "{} triggers started {manual} graphs", schedule.triggers);
    Ok(())
}

fn check_none_missed(schedule: &ScheduleHistory<'_>, end: &ScheduleEnd) -> anyhow::Result<()> {
    let every = schedule.every_ms;
    // Inclusive ranges of the scheduled times that have a graph or were skipped.
    let mut ranges: BTreeMap<u64, u64> =
        schedule.graphs.iter().filter_map(|graph| schedule.time_of(&graph.id)).map(|time| (time, time)).collect();
    for skip in &end.skips {
        ensure!(skip.reason != "overlap" || schedule.overlap == "skip", "{skip:?} with overlap: {}", schedule.overlap);
        let last = ranges.entry(skip.first).or_default();
        *last = skip.last.max(*last);
    }
    let (mut expected, mut missed, mut first_missed) = ((end.created_at / every + 1) * every, 0, None);
    let after_all = end.due_until + every;
    for (first, last) in ranges.into_iter().filter(|(first, _)| *first < after_all).chain([(after_all, after_all)]) {
        if first > expected {
            missed += (first - expected) / every;
            first_missed.get_or_insert(expected);
        }
        expected = expected.max(last + every);
    }
    let first_missed = antfarm_model::WallTime(first_missed.unwrap_or_default());
    ensure!(missed <= end.forgotten_skips, "{missed} times have no graph and were not skipped, from {first_missed} on");
    Ok(())
}

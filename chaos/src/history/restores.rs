//! Splits a history with restores into one history per cluster, so that every checker can read them.
//!
//! A rebuilt cluster's history starts with the part of an earlier history that its backup holds. Each log index is
//! replaced by its entry's fence. As in a history without restores, indexes then keep rising and match the fences in
//! the ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::event_log::Event;
use super::evidence::Evidence;
use super::ledger::Line;
use super::record::{Record, What};
use super::schedule::ScheduleEvent;
use super::workflow::WorkflowEvent;

/// How a cluster was rebuilt from a backup or from a surviving queen's data.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Restored {
    /// The number of the earlier cluster whose state was restored, counted from 0.
    pub(crate) source: usize,
    /// The fence of the last entry in the restored state.
    pub(crate) kept: u64,
    /// The current run of each graph in the restored state.
    pub(crate) runs: BTreeMap<String, u32>,
    /// The graphs that the restore paused.
    pub(crate) paused: BTreeSet<String>,
    /// The attempts that the restore closed and the graphs that it finished, as events. The event stream omits them.
    pub(crate) changes: Vec<Event>,
    /// The log index at which the rebuilt cluster starts.
    pub(crate) first_index: u64,
    /// The base from which the rebuilt cluster's epochs and fences count.
    pub(crate) base: u64,
    /// The difference between an entry's fence and its log index in the rebuilt cluster.
    pub(crate) offset: u64,
}

/// The histories in a run with restores.
pub(crate) struct Clusters {
    /// One history per cluster, in order. The histories of rebuilt clusters omit the records about consensus and disks.
    pub(crate) each: Vec<Evidence>,
    /// The client requests and forager activity of all clusters, including what the restores lost.
    pub(crate) together: Evidence,
}

/// A cluster's own and inherited records, and the fence ranges of its attempts.
#[derive(Default)]
struct Lineage {
    records: Vec<Record>,
    fences: Vec<RangeInclusive<u64>>,
}

impl Clusters {
    /// Splits a history at its restores. Returns `None` if the cluster was never replaced.
    pub(crate) fn of(evidence: &Evidence) -> Option<Self> {
        let eras: Vec<&[Record]> = evidence.records.split(|record| record.what == What::Destroyed).collect();
        let restores: Vec<&Restored> = evidence.restores().collect();
        let last_fence = |cluster: usize| restores.get(cluster).map_or(u64::MAX, |next| next.base - 1);
        restores.first()?;
        let first_fences = 0..=last_fence(0);
        let first = Lineage { records: eras[0].to_vec(), fences: vec![first_fences] };
        let (mut together, mut lineages) = (first.records.clone(), vec![first]);
        for (cluster, (era, restored)) in (1..).zip(eras[1..].iter().zip(&restores)) {
            let own = translate(era, cluster, restored);
            together.extend(own.iter().cloned());
            let mut lineage = lineages[restored.source].inherited_by(restored);
            lineage.records.extend(bridge(era, cluster, restored));
            lineage.continue_with(own);
            lineage.fences.push(restored.base..=last_fence(cluster));
            lineages.push(lineage);
        }
        together.retain(|record| !matches!(record.what, What::Status(_) | What::Progress(_) | What::Applied { .. }));
        let each = lineages.into_iter().map(|lineage| lineage.into_evidence(&evidence.ledger)).collect();
        Some(Self { each, together: Evidence::new(together, evidence.ledger.clone()) })
    }
}

impl Lineage {
    /// The part of this history that the restored backup contains. A request that may be in the backup remains, with an
    /// unknown outcome.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "other records are about processes, which a backup does not hold"
    )]
    fn inherited_by(&self, restored: &Restored) -> Self {
        let kept = restored.kept;
        let is_refusal = |record: &Record| if let What::Fail { op, .. } = record.what { Some(op) } else { None };
        let refused: BTreeSet<u64> = self.records.iter().filter_map(is_refusal).collect();
        let (mut is_past_backup, mut ended) = (false, BTreeSet::new());
        let deleted = self.deleted_before(restored);
        let mut records = self.records.clone();
        records.retain_mut(|record| match &mut record.what {
            What::Invoke { op, .. } => !is_past_backup && !refused.contains(op),
            What::Ok { index, graph, .. } => {
                graph.iter_mut().map(|it| &mut it.state).for_each(hide_pause);
                is_past_backup |= *index > kept;
                *index <= kept
            }
            What::Entry { index, .. } | What::Read { upto: index } if *index > kept => {
                record.what = What::Read { upto: kept };
                true
            }
            What::Entry { events, .. } => {
                events.retain(|event| event.forager.is_none() || event.graph.is_some());
                events.iter_mut().filter(|it| is_paused(it)).flat_map(|it| &mut it.state).for_each(hide_pause);
                true
            }
            What::Stream { after, .. } => *after <= kept,
            // A restored cluster may miss files that the original has deleted since, so this is about one cluster only.
            What::Workflow { event: WorkflowEvent::FilesGone { .. }, .. } => false,
            What::Workflow { graph, .. } if deleted.contains(graph.as_str()) => true,
            What::Workflow { graph, event } => {
                let Some(run) = restored.runs.get(graph).filter(|_| !ended.contains(graph)) else { return false };
                let WorkflowEvent::Finished(end) = event else { return true };
                if end.run >= *run {
                    ended.insert(graph.clone());
                }
                end.index <= kept
            }
            What::Plan(_)
            | What::Clock { .. }
            | What::FaultOn { .. }
            | What::FaultOff { .. }
            | What::Read { .. }
            | What::Gap { .. }
            | What::Schedule { .. }
            | What::Template { .. } => true,
            _ => false,
        });
        let fences = self.fences.iter().map(|fences| *fences.start()..=kept.min(*fences.end())).collect();
        Self { records, fences }
    }

    /// The workflows that had finished before the backup, and that it does not contain.
    fn deleted_before(&self, restored: &Restored) -> BTreeSet<&str> {
        let finished = self.records.iter().filter_map(|record| {
            let What::Workflow { graph, event: WorkflowEvent::Finished(end) } = &record.what else { return None };
            (end.index <= restored.kept).then_some(graph.as_str())
        });
        finished.filter(|graph| !restored.runs.contains_key(*graph)).collect()
    }

    /// Appends a rebuilt cluster's workload records. Skips an `Applying` record that repeats an inherited one.
    fn continue_with(&mut self, own: Vec<Record>) {
        for record in own.into_iter().filter(|record| is_about_work(&record.what)) {
            let is_repeated = matches!(record.what, What::Schedule { event: ScheduleEvent::Applying { .. }, .. })
                && self.records.iter().any(|earlier| earlier.what == record.what);
            if !is_repeated {
                self.records.push(record);
            }
        }
    }

    fn into_evidence(self, ledger: &[Line]) -> Evidence {
        let last = self.fences.last().map_or(0, |fences| *fences.end());
        let lines = ledger.iter().filter(|line| line.fence <= last).cloned();
        let (known, lost) = lines.partition(|line| self.fences.iter().any(|fences| fences.contains(&line.fence)));
        let mut evidence = Evidence::new(self.records, known);
        evidence.lost = lost;
        evidence
    }
}

/// Whether a record describes the workload. Records of internal state do not qualify, because a process may still
/// belong to the previous cluster or have no state yet.
fn is_about_work(what: &What) -> bool {
    !matches!(
        what,
        What::Phase { .. }
            | What::Status(_)
            | What::Leads { .. }
            | What::Learnt { .. }
            | What::Progress(_)
            | What::Members { .. }
            | What::Disk { .. }
            | What::Claim { .. }
            | What::Applied { .. }
            | What::Installed { .. }
            | What::Granted { .. }
            | What::Lost { .. }
            | What::Attempt { .. }
            | What::Regressed { .. }
    )
}

/// Replaces log indexes by fences, and makes the graphs that the restore paused appear to have kept running. The
/// simulator checks the pause separately, when it rebuilds the cluster.
#[expect(clippy::wildcard_enum_match_arm, reason = "no checker compares the indexes of other records with fences")]
fn translate(era: &[Record], cluster: usize, restored: &Restored) -> Vec<Record> {
    let resumed = resumptions(era, restored);
    let to_fence = |index: &mut u64| *index += if *index > 0 { restored.offset } else { 0 };
    let mut records = era.to_vec();
    for Record { by, what, .. } in &mut records {
        *by = format!("{by} of cluster {cluster}");
        match what {
            What::Entry { index, events } => {
                events.retain(|event| {
                    let resumed_at = event.graph.as_deref().and_then(|graph| resumed.get(graph));
                    !(is_start(event) && resumed_at == Some(index))
                });
                events.iter_mut().filter(|it| is_paused(it)).for_each(|it| it.state = Some("running".to_owned()));
                to_fence(index);
            }
            What::Ok { index, graph, .. } => {
                graph.iter_mut().map(|it| &mut it.state).for_each(hide_pause);
                to_fence(index);
            }
            What::Stream { after: index, .. } | What::Gap { resumed_after: index, .. } => to_fence(index),
            What::Workflow { event: WorkflowEvent::Finished(end), .. } => to_fence(&mut end.index),
            _ => {}
        }
    }
    records
}

/// A rebuilt cluster's history shows no pause, including one that began before the backup.
fn hide_pause(state: &mut String) {
    if state == "paused" {
        "running".clone_into(state);
    }
}

fn is_start(event: &Event) -> bool {
    event.r#type == "graph" && event.state.as_deref() == Some("running")
}

/// Whether the event shows a graph as paused. The expansion of a `for_each` node repeats its graph's state.
fn is_paused(event: &Event) -> bool {
    event.r#type == "graph" && event.state.as_deref() == Some("paused")
}

/// For each graph that the restore paused, the log index of its next state change.
fn resumptions<'a>(era: &'a [Record], restored: &Restored) -> BTreeMap<&'a str, u64> {
    let mut first = BTreeMap::new();
    for record in era {
        let What::Entry { index, events } = &record.what else { continue };
        let changes = events.iter().filter(|event| event.r#type == "graph" && !is_paused(event));
        let graphs = changes.filter_map(|event| event.graph.as_deref());
        for graph in graphs.filter(|graph| restored.paused.contains(*graph)) {
            first.entry(graph).and_modify(|first| *first = *index.min(first)).or_insert(*index);
        }
    }
    first
}

/// Synthetic reader records that show the restore as one entry between the old log and the new one.
fn bridge(era: &[Record], cluster: usize, restored: &Restored) -> impl Iterator<Item = Record> {
    let steps = [
        What::Gap { after: 0, resumed_after: restored.kept },
        What::Entry { index: restored.kept + 1, events: restored.changes.clone() },
        What::Read { upto: restored.first_index + restored.offset },
    ];
    let at_us = era.first().map_or(0, |record| record.at_us);
    (0..).zip(steps).map(move |(seq, what)| Record { at_us, by: format!("restore {cluster}"), seq, what })
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn an_expansion_during_the_pause_after_a_restore_is_not_taken_for_the_resumption() {
        let entry = |index: u64, states: &[&str]| {
            let event = |state| from_value(json!({"type": "graph", "graph": "g", "state": state})).expect("an event");
            What::Entry { index, events: states.iter().map(event).collect() }
        };
        let record = |what| Record { at_us: 0, by: String::new(), seq: 0, what };
        let (runs, paused, changes) = (BTreeMap::new(), ["g".to_owned()].into(), Vec::new());
        let restored = Restored { source: 0, kept: 0, runs, paused, changes, first_index: 0, base: 0, offset: 0 };
        let translated = translate(&[entry(1, &["paused"]), entry(2, &["running"])].map(record), 1, &restored);
        let translated: Vec<_> = translated.into_iter().map(|record| record.what).collect();
        assert_eq!(translated, [entry(1, &["running"]), entry(2, &[])]);
    }
}

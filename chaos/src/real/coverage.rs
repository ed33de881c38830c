//! Counts the evidence for the properties that only some workloads and faults can check.

use std::collections::{BTreeMap, BTreeSet};

use super::occurrence::occurrences;
use crate::history::{Evidence, FaultKind, Line, LineKind, ObjectEvent, Success, What, Workload, split_identity};
use crate::work::counts::{
    FEATURES, FILE_EVENTS, FLOW_EVENTS, RESOURCE_EVENTS, features, file_events, flow_events, resource_events,
};

/// What must occur in a run with this workload, each with the property that it gives something to check.
pub(super) fn required(workload: Workload) -> &'static [(&'static str, &'static str)] {
    match workload {
        Workload::Plain | Workload::Workflows => &[],
        Workload::Files => &[
            ("S32", "revisions that kept a result"),
            ("S40", "starts with inputs"),
            ("S40", "downloads"),
            ("S41", "outputs found in a listing"),
            ("S41", "deleted outputs"),
            ("S42", "successes with files"),
        ],
        Workload::Flows => &[
            ("S32", "revisions that kept a result"),
            ("S44", "true conditions"),
            ("S44", "skipped branches joined"),
            ("S45", "succeeded children"),
            ("S46", "tolerated failures"),
            ("S47", "approvals"),
            ("S47", "rejections"),
            ("S48", "clean-ups started by a cancel"),
        ],
        Workload::Resources => {
            &[("S49", "requests beside another"), ("S50", "starts with GPUs"), ("S50", "GPUs beside other GPUs")]
        }
        Workload::Queue => &[("S5", "attempts accepted beyond the slots")],
    }
}

/// Counts everything that the run's workload and faults require.
pub(super) fn counts(evidence: &Evidence) -> Vec<(String, usize)> {
    [of_workload(evidence), of_faults(evidence)].concat()
}

/// Counts what the run's workload requires.
pub(super) fn of_workload(evidence: &Evidence) -> Vec<(String, usize)> {
    let mut records = evidence.records.iter();
    let workload = records.find_map(|it| if let What::Workload { workload } = it.what { Some(workload) } else { None });
    let all = events(evidence);
    let count = |(property, event): &(&str, &str)| (format!("{event} ({property})"), all[event]);
    workload.map_or(&[][..], required).iter().map(count).collect()
}

/// Counts the repairs in the queens' logs, if a fault made one necessary.
fn of_faults(evidence: &Evidence) -> Vec<(String, usize)> {
    let mut identities = BTreeSet::new();
    for record in &evidence.records {
        if let What::Members { membership, .. } = &record.what {
            identities.extend(membership.voters.iter().flatten().map(|voter| split_identity(*voter)));
        }
    }
    let (faults, founders) = (occurrences(evidence), evidence.plan().map_or(0, |plan| plan.queens));
    let renewed = identities.iter().filter(|(_, generation)| *generation > 0).count();
    let promoted = identities.iter().filter(|(member, generation)| *member > founders && *generation == 0).count();
    [(FaultKind::LostDisk, "voters of a new generation", renewed), (FaultKind::DeadVoter, "promoted spares", promoted)]
        .into_iter()
        .filter(|(kind, ..)| faults.iter().any(|fault| fault.kind == *kind))
        .map(|(_, event, count)| (format!("{event} (S43)"), count))
        .collect()
}

/// The simulator's counts, and those that only real runs require.
fn events(evidence: &Evidence) -> BTreeMap<&'static str, usize> {
    let (mut found, mut deleted) = (BTreeSet::new(), 0);
    for record in &evidence.records {
        let What::Object { event } = &record.what else { continue };
        if let ObjectEvent::Needed { prefix, .. } = event {
            found.insert(prefix);
        }
        deleted += usize::from(matches!(event, ObjectEvent::Deleted { key, .. } if key.ends_with("/listing")));
    }
    let is_checked = |line: &&Line| {
        let workflow = evidence.workflows.get(&line.graph).filter(|it| it.submitted().bundle.is_some());
        workflow.is_some_and(|workflow| workflow.ends().any(|end| line.fence <= end.index))
    };
    let successes = evidence.ledger.iter().filter(|line| line.event == LineKind::End && line.exit.is_none());
    let starts = evidence.granted_starts();
    let shared = |has: &dyn Fn(&Line) -> bool| {
        starts.iter().filter(|start| has(start.line) && start.beside.iter().any(|other| has(other))).count()
    };
    let own = [
        ("outputs found in a listing", found.len()),
        ("deleted outputs", deleted),
        ("successes with files", successes.filter(is_checked).count()),
        ("requests beside another", shared(&|line| !evidence.request(&line.graph, &line.node).is_empty())),
        ("GPUs beside other GPUs", shared(&|line| line.grant.as_ref().is_some_and(|grant| !grant.gpus.is_empty()))),
        ("clean-ups started by a cancel", cleanups(evidence)),
        ("attempts accepted beyond the slots", accepted_beyond_slots(evidence)),
    ];
    own.into_iter()
        .chain(FEATURES.into_iter().zip(features(evidence)))
        .chain(FILE_EVENTS.into_iter().zip(file_events(evidence)))
        .chain(FLOW_EVENTS.into_iter().zip(flow_events(evidence)))
        .chain(RESOURCE_EVENTS.into_iter().zip(resource_events(evidence)))
        .collect()
}

/// The acknowledged cancels with clean-up after which a `when: always` program was assigned in the same run.
fn cleanups(evidence: &Evidence) -> usize {
    let cleans_up = |cancel: &Success<'_>| {
        let Some((graph, true)) = evidence.cancellation(&cancel.op.call) else { return false };
        let Some(workflow) = evidence.workflows.get(graph) else { return false };
        let end = workflow.ends().find(|end| cancel.index <= end.index).filter(|end| end.state == "cancelled");
        let mut lines = evidence.ledger.iter().filter(|line| line.graph == graph && workflow.is_cleanup(&line.node));
        end.is_some_and(|end| lines.any(|line| (cancel.index..=end.index).contains(&line.fence)))
    };
    evidence.succeeded().filter(cleans_up).count()
}

/// The attempts that became `running` on a forager with more such attempts than slots. Only the keeper's queue shows
/// an attempt as running while it waits.
fn accepted_beyond_slots(evidence: &Evidence) -> usize {
    let slots = evidence.plan().map_or(usize::MAX, |plan| plan.slots as usize);
    let (mut running, mut previous, mut count) = (BTreeMap::new(), 0, 0);
    for (&index, events) in &evidence.log.entries {
        if !evidence.log.coverage.has_all(std::mem::replace(&mut previous, index), index) {
            running.clear();
        }
        for event in events.iter().filter(|event| event.node.is_some()) {
            for instance in event.instances().map(|instance| (&event.graph, &event.node, instance)) {
                running.remove(&instance);
                if let Some(forager) = event.forager.as_ref().filter(|_| event.state.as_deref() == Some("running")) {
                    running.insert(instance, (forager, index));
                }
            }
        }
        let mut by_forager = BTreeMap::<_, (usize, usize)>::new();
        for (forager, since) in running.values() {
            let (all, new) = by_forager.entry(forager).or_default();
            (*all, *new) = (*all + 1, *new + usize::from(*since == index));
        }
        count += by_forager.values().map(|(all, new)| all.saturating_sub(slots).min(*new)).sum::<usize>();
    }
    count
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum;

    use super::*;
    use crate::history::Record;

    #[test]
    fn a_run_without_work_lacks_everything_that_its_workload_requires() {
        for &workload in Workload::value_variants() {
            let record = Record { at_us: 0, by: "nemesis".into(), seq: 0, what: What::Workload { workload } };
            let counts = counts(&Evidence::new(vec![record], Vec::new()));
            assert_eq!(counts.iter().filter(|(_, count)| *count == 0).count(), required(workload).len(), "{workload}");
        }
    }
}

//! Statistics of simulated runs, and the check that they covered every fault and every pair of features.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use super::features::{Feature, Features, Pairs};
use super::run::Finished;
use super::world::{MODEL_SLOTS, PREFETCH};
use crate::history::{Evidence, FaultKind, ForagerSeen, Goal, Line, LineKind, Tool, What, WorkflowHistory};
use crate::work::counts::{
    FEATURES, FILE_EVENTS, FLOW_EVENTS, RESOURCE_EVENTS, features, file_events, flow_events, resource_events,
};

/// The minimum number of seeds for the fault coverage check. With fewer, a kind may be missing by chance.
const ENOUGH_SEEDS: u64 = 50;

/// The minimum number of seeds for the pair coverage check. The rarest pairs occur in about 1 % of the seeds.
const ENOUGH_SEEDS_FOR_PAIRS: u64 = 1_000;

/// The features whose use is shown by a recorded liveness goal, each with that goal.
const GOALS: [(Goal, Feature); 6] = [
    (Goal::ServesAgain, Feature::HangingDisk),
    (Goal::WorkContinues, Feature::HalfBroken),
    (Goal::LogRepaired, Feature::OldCopy),
    (Goal::ForeignRefused, Feature::ForeignCluster),
    (Goal::ClusterTime, Feature::WrongClocks),
    (Goal::Resubmission, Feature::LateResubmission),
];

/// Totals over one or more runs.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) seeds: u64,
    simulated: Duration,
    elections: u64,
    /// How often each kind of fault was injected, and how often it was confirmed.
    faults: BTreeMap<FaultKind, (u64, u64)>,
    commits: u64,
    /// The number of assigned attempts.
    attempts: u64,
    started: u64,
    submissions: u64,
    /// The number of started attempts of tools with limits.
    limited: u64,
    /// The number of polls that showed a forager with an automatic prefetch.
    prefetching: u64,
    lost_foragers: u64,
    /// The number of restores and recoveries.
    restores: u64,
    snapshots: u64,
    connections: u64,
    bytes: u64,
    /// How often workflows used each of [`FEATURES`].
    pub(super) features: [usize; FEATURES.len()],
    /// How often each of [`FILE_EVENTS`] occurred.
    pub(super) files: [usize; FILE_EVENTS.len()],
    /// How often each of [`FLOW_EVENTS`] occurred.
    pub(super) flows: [usize; FLOW_EVENTS.len()],
    /// How often each of [`RESOURCE_EVENTS`] occurred.
    resources: [usize; RESOURCE_EVENTS.len()],
    pub(super) pairs: Pairs,
}

impl Report {
    /// The statistics of one run.
    pub(super) fn of(finished: &Finished) -> Self {
        let evidence = &finished.evidence;
        let mut report = Self {
            seeds: 1,
            simulated: finished.simulated,
            snapshots: finished.snapshots,
            connections: finished.network.connections,
            bytes: finished.network.bytes,
            features: features(evidence),
            files: file_events(evidence),
            flows: flow_events(evidence),
            resources: resource_events(evidence),
            pairs: Pairs::of(used(finished)),
            ..Self::default()
        };
        let mut epochs = BTreeSet::new();
        for record in &evidence.records {
            if let What::Leads { epoch, .. } = &record.what {
                epochs.insert(*epoch);
            } else if let What::Position { applied, .. } = &record.what {
                // A restore makes the log index jump, so the index does not count commits in such a run.
                report.commits = report.commits.max(if report.restores == 0 { *applied } else { 0 });
            } else if record.what == What::Destroyed {
                report.restores += 1;
            } else if let What::Ok { status: 201, .. } = &record.what {
                report.submissions += 1;
            } else if let What::Foragers { foragers, .. } = &record.what {
                report.prefetching += u64::from(foragers.iter().any(has_automatic_prefetch));
            }
        }
        report.elections = epochs.len() as u64;
        for (kind, confirmed) in faults(evidence) {
            let (injected, effective) = report.faults.entry(kind).or_default();
            *injected += 1;
            *effective += u64::from(confirmed);
        }
        report.attempts = evidence.log.changes().filter(|change| change.state == "assigned").count() as u64;
        report.started = evidence.ledger.iter().filter(|line| line.event == LineKind::Start).count() as u64;
        let is_limited =
            |line: &&Line| matches!(evidence.tool(&line.graph, &line.node), Some(Tool::Capped | Tool::Paced));
        report.limited =
            evidence.ledger.iter().filter(|line| line.event == LineKind::Start).filter(is_limited).count() as u64;
        let events = evidence.log.entries.values().flatten();
        let lost = events.filter(|event| event.r#type == "forager" && event.state.as_deref() == Some("lost"));
        report.lost_foragers = lost.count() as u64;
        report
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.seeds += other.seeds;
        self.simulated += other.simulated;
        self.elections += other.elections;
        for (kind, (injected, effective)) in &other.faults {
            let sum = self.faults.entry(*kind).or_default();
            *sum = (sum.0 + injected, sum.1 + effective);
        }
        self.commits += other.commits;
        self.attempts += other.attempts;
        self.started += other.started;
        self.limited += other.limited;
        self.prefetching += other.prefetching;
        self.submissions += other.submissions;
        self.lost_foragers += other.lost_foragers;
        self.restores += other.restores;
        self.snapshots += other.snapshots;
        self.connections += other.connections;
        self.bytes += other.bytes;
        self.features.iter_mut().zip(other.features).for_each(|(sum, count)| *sum += count);
        self.files.iter_mut().zip(other.files).for_each(|(sum, count)| *sum += count);
        self.flows.iter_mut().zip(other.flows).for_each(|(sum, count)| *sum += count);
        self.resources.iter_mut().zip(other.resources).for_each(|(sum, count)| *sum += count);
        self.pairs.add(&other.pairs);
    }

    /// The fault kinds in `kinds` that were never confirmed. Empty if there were too few seeds.
    pub(super) fn missing(&self, kinds: &[FaultKind]) -> Vec<FaultKind> {
        let effective = |kind: &FaultKind| self.faults.get(kind).is_some_and(|(_, effective)| *effective > 0);
        kinds.iter().copied().filter(|kind| self.seeds >= ENOUGH_SEEDS && !effective(kind)).collect()
    }

    /// The pairs of features that never took effect in the same run. Empty if there were too few seeds.
    pub(super) fn missing_pairs(&self) -> Vec<(Feature, Feature)> {
        if self.seeds >= ENOUGH_SEEDS_FOR_PAIRS { self.pairs.missing() } else { Vec::new() }
    }

    /// Simulated time divided by the real time `took`.
    pub(super) fn ratio(&self, took: Duration) -> f64 {
        self.simulated.as_secs_f64() / took.as_secs_f64().max(f64::EPSILON)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults = self.faults.iter().map(|(kind, (injected, effective))| format!("{effective}/{injected} {kind}"));
        let features = FEATURES.iter().zip(self.features).map(|(name, count)| format!("{count} {name}"));
        let files = FILE_EVENTS.iter().zip(self.files).map(|(name, count)| format!("{count} {name}"));
        let flows = FLOW_EVENTS.iter().zip(self.flows).map(|(name, count)| format!("{count} {name}"));
        let resources = RESOURCE_EVENTS.iter().zip(self.resources).map(|(name, count)| format!("{count} {name}"));
        write!(
            f,
            "{} seeds, {:.2} simulated hours, {} elections, faults that took effect of those that were tried: {}; {} commits, {} submissions, {} attempts ({} with marks in the ledger, {} of limited tools), {} polls with automatic prefetch, {} lost foragers, {} restores and recoveries, {} snapshots, {} connections, {} MB; workflows: {}; files: {}; flows: {}; resources: {}",
            self.seeds,
            self.simulated.as_secs_f64() / 3_600.0,
            self.elections,
            faults.collect::<Vec<_>>().join(", "),
            self.commits,
            self.submissions,
            self.attempts,
            self.started,
            self.limited,
            self.prefetching,
            self.lost_foragers,
            self.restores,
            self.snapshots,
            self.connections,
            self.bytes >> 20,
            features.collect::<Vec<_>>().join(", "),
            files.collect::<Vec<_>>().join(", "),
            flows.collect::<Vec<_>>().join(", "),
            resources.collect::<Vec<_>>().join(", "),
        )
    }
}

/// The features that took effect in a run. A feature that was drawn may have no effect, as when the cluster stays at
/// feature level 1.
pub(super) fn used(finished: &Finished) -> Features {
    let evidence = &finished.evidence;
    let schedules = evidence.schedules();
    let mut used =
        finished.marked.with(evidence.ledger.iter().any(|line| line.files.is_some()).then_some(Feature::Files));
    for record in &evidence.records {
        if let What::Reached { goal, .. } = &record.what {
            used = used.with(GOALS.iter().filter(|(reached, _)| reached == goal).map(|(_, feature)| *feature));
        } else if let What::Foragers { foragers, .. } = &record.what {
            used = used.with(foragers.iter().any(has_automatic_prefetch).then_some(Feature::AutoPrefetch));
            used = used.with(foragers.iter().any(has_prefetched).then_some(Feature::Prefetch));
        }
    }
    let mut runs = evidence.workflows.values().flat_map(|workflow| &workflow.runs);
    used = used.with(runs.any(|run| run.is_revised && run.end.is_some()).then_some(Feature::Revisions));
    used = used.with(evidence.allocations().next().map(|_| Feature::Resources));
    for change in evidence.log.changes().filter(|change| change.state == "assigned") {
        let is_limited = matches!(evidence.tool(change.graph, change.node), Some(Tool::Capped | Tool::Paced));
        let spec = evidence.workflows.get(change.graph).map(WorkflowHistory::submitted);
        let is_workflow = spec.is_some_and(|spec| spec.bundle.is_none() && spec.flow.is_none());
        used = used.with(spec.and_then(|spec| spec.flow).map(|_| Feature::Flows));
        used = used.with(is_limited.then_some(Feature::Limits));
        used = used.with(is_workflow.then_some(Feature::Workflows));
        used = used.with(schedules.iter().any(|one| one.owns(change.graph)).then_some(Feature::Schedules));
    }
    used
}

fn has_automatic_prefetch(forager: &ForagerSeen) -> bool {
    forager.prefetch > 0 && forager.prefetch != PREFETCH
}

/// Whether a forager with a fixed prefetch holds more attempts than it can run.
fn has_prefetched(forager: &ForagerSeen) -> bool {
    forager.prefetch == PREFETCH && (forager.open > forager.slots || forager.open_model > MODEL_SLOTS)
}

/// All faults of a run, and whether they were confirmed.
fn faults(evidence: &Evidence) -> Vec<(FaultKind, bool)> {
    let mut faults: Vec<(u64, FaultKind, bool)> = Vec::new();
    for record in &evidence.records {
        if let What::FaultOn { fault, kind, .. } = &record.what {
            faults.push((*fault, *kind, false));
        } else if let What::FaultOff { fault, confirmed_by: Some(_) } = &record.what {
            faults.iter_mut().filter(|(number, ..)| number == fault).for_each(|(_, _, confirmed)| *confirmed = true);
        }
    }
    faults.into_iter().map(|(_, kind, confirmed)| (kind, confirmed)).collect()
}

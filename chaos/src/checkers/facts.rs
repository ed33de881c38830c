//! Extracts facts from `Evidence`: the starts and ends of attempts, in a form that real and simulated runs share.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{Epoch, Fence, ForagerNo, GraphNo, NodeNo};
use antfarm_scheduler::{AttemptId, InstanceId};

use super::Violation;
use crate::history::{
    AttemptName, AttemptStep, DecidedVerdict, Evidence, Line, LineKind, Record, Tool, What, WorkflowHistory,
};

/// One event in an ordered history. Times are in milliseconds on the history's clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fact {
    /// A leader sent an assignment. `committed` is whether its entry was committed by then.
    Dispatched { epoch: Epoch, attempt: AttemptId, committed: bool },
    /// A forager received a message with this epoch.
    EpochSeen { forager: ForagerNo, epoch: Epoch },
    /// A forager started an attempt for a leader of `epoch`. `may_overlap` is whether other attempts of the instance
    /// may run concurrently.
    Started { forager: ForagerNo, epoch: Epoch, attempt: AttemptId, may_overlap: bool, at: u64 },
    /// A started attempt stopped running.
    Ended { attempt: AttemptId, at: u64 },
}

/// The maximum delay between a forager's decision to start a tool and the tool's first ledger line, on a loaded
/// machine. The fencing check assumes that a forager knows an epoch only this long after its first line in that epoch.
const START_SLACK_MS: u64 = 2_000;

/// Assigns numbers to names in order of first appearance.
#[derive(Default)]
struct Numbers<'a>(BTreeMap<&'a str, u32>);

impl<'a> Numbers<'a> {
    fn of(&mut self, name: &'a str) -> u32 {
        let next = u32::try_from(self.0.len()).unwrap_or(u32::MAX);
        *self.0.entry(name).or_insert(next)
    }
}

/// Replaces the numeric attempt ids in a violation's message with graph and node names.
pub(super) fn with_attempt_names(evidence: &Evidence, checked: Result<(), Violation>) -> Result<(), Violation> {
    checked.map_err(|mut violation| {
        let mut names = Names::of(evidence);
        let mut legend = BTreeMap::new();
        for name in all_names(evidence) {
            let words = format!("{}/{}[{}] with fence {}", name.graph, name.node, name.instance, name.fence);
            legend.insert(names.attempt(name).to_string(), words);
        }
        // Go in reverse order, so that an id is replaced before any id that is a prefix of it.
        for (number, name) in legend.iter().rev() {
            violation.what = violation.what.replace(number, name);
        }
        violation
    })
}

/// An attempt, identified by graph and node names.
#[derive(Clone, Copy)]
struct Name<'a> {
    graph: &'a str,
    node: &'a str,
    instance: u32,
    fence: u64,
}

fn name_of(line: &Line) -> Name<'_> {
    Name { graph: &line.graph, node: &line.node, instance: line.index, fence: line.fence }
}

impl<'a> From<&'a AttemptName> for Name<'a> {
    fn from(name: &'a AttemptName) -> Self {
        Self { graph: &name.graph, node: &name.node, instance: name.instance, fence: name.fence }
    }
}

/// All attempts in the ledger or in `Attempt` records.
fn all_names(evidence: &Evidence) -> impl Iterator<Item = Name<'_>> {
    let inside = evidence.records.iter().filter_map(|record| {
        if let What::Attempt { attempt, .. } = &record.what { Some(Name::from(attempt)) } else { None }
    });
    evidence.ledger.iter().map(name_of).chain(inside)
}

/// Maps names to numbers. Attempts get the same numbers in all facts of a history.
#[derive(Default)]
struct Names<'a> {
    graphs: Numbers<'a>,
    nodes: Numbers<'a>,
    foragers: Numbers<'a>,
}

impl<'a> Names<'a> {
    fn of(evidence: &'a Evidence) -> Self {
        let mut names = Self::default();
        for name in all_names(evidence) {
            names.attempt(name);
        }
        names
    }

    fn attempt(&mut self, name: Name<'a>) -> AttemptId {
        let graph = GraphNo(u64::from(self.graphs.of(name.graph)));
        let instance = InstanceId { graph, node: NodeNo(self.nodes.of(name.node)), index: name.instance };
        AttemptId { instance, fence: Fence(name.fence) }
    }

    fn forager(&mut self, name: &'a str) -> ForagerNo {
        ForagerNo(self.foragers.of(name))
    }

    fn started(&mut self, evidence: &Evidence, line: &'a Line) -> Fact {
        let (forager, attempt) = (self.forager(&line.forager), self.attempt(name_of(line)));
        let may_overlap = evidence.tool(&line.graph, &line.node).is_some_and(Tool::may_overlap);
        Fact::Started { forager, epoch: Epoch(line.epoch), attempt, may_overlap, at: line.at }
    }
}

/// The facts observed inside foragers, in order. Within one instant, starts come before new epochs: a forager starts
/// attempts at the end of an event loop turn, even those that it accepted before it saw a new epoch in that turn.
pub(super) fn inside(evidence: &Evidence) -> Vec<Fact> {
    let mut names = Names::of(evidence);
    let is_seen = |record: &&Record| matches!(record.what, What::Learnt { .. });
    let mut records: Vec<&Record> = evidence.records.iter().collect();
    records.sort_by_key(|record| (record.at_us, is_seen(record)));
    let facts = records.into_iter().filter_map(|record| {
        let at = record.at_us / 1_000;
        if let What::Learnt { forager, epoch, .. } = &record.what {
            return Some(Fact::EpochSeen { forager: names.forager(forager), epoch: Epoch(*epoch) });
        }
        let What::Attempt { forager, attempt, may_overlap, step, .. } = &record.what else { return None };
        let (forager, attempt) = (names.forager(forager), names.attempt(attempt.into()));
        match step {
            AttemptStep::Starts { epoch } => {
                Some(Fact::Started { forager, epoch: Epoch(*epoch), attempt, may_overlap: *may_overlap, at })
            }
            AttemptStep::Ends => Some(Fact::Ended { attempt, at }),
            AttemptStep::Confirmed | AttemptStep::Forgotten => None,
        }
    });
    facts.collect()
}

/// The attempts that an operator declared ended, as graph, node, index and fence. An operator declares that by a
/// decision to retry, or by any decision followed by a confirmed retry of the graph.
fn declared_ended(evidence: &Evidence) -> BTreeSet<(&str, &str, u32, u64)> {
    let allowing_retry = evidence.decisions().filter(|one| {
        let is_confirmed = |workflow: &WorkflowHistory| {
            workflow.runs.iter().skip(workflow.run_at(one.fence) + 1).any(|run| run.confirmed)
        };
        one.verdict == DecidedVerdict::Retry || evidence.workflows.get(one.graph).is_some_and(is_confirmed)
    });
    allowing_retry.map(|one| (one.graph, one.node, one.index, one.fence)).collect()
}

/// The starts and ends of attempts, in ledger order. An attempt ends at its last line or, if an operator declared it
/// ended, at the latest when the instance's next attempt starts.
pub(super) fn runs(evidence: &Evidence) -> Vec<Fact> {
    let mut names = Names::of(evidence);
    let declared_ended = declared_ended(evidence);
    let mut last_lines = BTreeMap::new();
    for (place, line) in evidence.ledger.iter().enumerate() {
        last_lines.insert(names.attempt(name_of(line)), place);
    }
    let facts = evidence.ledger.iter().enumerate().flat_map(|(place, line)| {
        let attempt = names.attempt(name_of(line));
        let (graph, node, instance) = line.instance();
        let before = declared_ended.range((graph, node, instance, 0)..(graph, node, instance, line.fence));
        let before = before.filter(|_| line.event == LineKind::Start).map(|(.., fence)| {
            let attempt = names.attempt(Name { graph, node, instance, fence: *fence });
            Fact::Ended { attempt, at: line.at }
        });
        let before: Vec<Fact> = before.collect();
        let started = (line.event == LineKind::Start).then(|| names.started(evidence, line));
        let ended = (last_lines.get(&attempt) == Some(&place)).then_some(Fact::Ended { attempt, at: line.at });
        before.into_iter().chain(started).chain(ended).collect::<Vec<_>>()
    });
    facts.collect()
}

/// One `Dispatched` fact for each `Start` line in the ledger, provided that an event reader received the log entry at
/// the line's fence. The dispatch counts as committed if that entry assigned the attempt.
pub(super) fn dispatches(evidence: &Evidence) -> Vec<Fact> {
    let assigned: BTreeSet<_> = evidence
        .log
        .changes()
        .filter(|change| change.state == "assigned" && change.fence == Some(change.index))
        .map(|change| (change.graph, change.node, change.instance, change.index))
        .collect();
    let mut names = Names::of(evidence);
    let seen =
        evidence.ledger.iter().filter(|line| line.event == LineKind::Start && evidence.log.coverage.has(line.fence));
    let facts = seen.map(|line| {
        let (graph, node, index) = line.instance();
        let committed = assigned.contains(&(graph, node, index, line.fence));
        Fact::Dispatched { epoch: Epoch(line.epoch), attempt: names.attempt(name_of(line)), committed }
    });
    facts.collect()
}

/// The facts for S4. Each `Start` line in the ledger yields a start in its epoch and, `START_SLACK_MS` later, an
/// `EpochSeen` for its forager.
pub(super) fn fencing(evidence: &Evidence) -> Vec<Fact> {
    let mut names = Names::of(evidence);
    let mut facts = Vec::new();
    for line in evidence.ledger.iter().filter(|line| line.event == LineKind::Start) {
        let started = names.started(evidence, line);
        let seen = Fact::EpochSeen { forager: names.forager(&line.forager), epoch: Epoch(line.epoch) };
        facts.push((line.at, started));
        facts.push((line.at + START_SLACK_MS, seen));
    }
    facts.sort_by_key(|(at, _)| *at);
    facts.into_iter().map(|(_, fact)| fact).collect()
}

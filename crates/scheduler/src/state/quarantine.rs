//! A forager's backoffs and quarantines, caused by its rejections and by quick failures of its tools.
//!
//! There are three penalties, and each doubles on repetition up to a maximum. A forager that rejects a node gets a
//! backoff for that node. A forager that keeps rejecting is quarantined. Work that keeps failing quickly on a forager
//! gets a trial on the others, and is quarantined on the first if it succeeds there.

use std::collections::BTreeMap;

use antfarm_model::{Elapsed, Fence, GraphNo, NodeNo, Span, ToolNo};
use serde::{Deserialize, Serialize};

use super::ids::InstanceId;
use super::kinds::RejectReason;
use super::work::{CommandDigest, Work};

/// The backoff after a forager's first rejection of a node. It doubles with each further rejection, up to the maximum.
const REJECT_WAIT: Span = Span(100);
const REJECT_WAIT_MAX: Span = Span(10_000);

/// Maximum number of backoffs per forager. Beyond this limit, the backoff that ends first is dropped.
const MAX_BACKOFFS: usize = 64;

/// A forager is quarantined after rejecting work from this many consecutive assignments.
const REJECTS: u32 = 8;

/// A trial starts after this many consecutive quick failures on different instances.
const FAILURES: u32 = 16;

/// Maximum number of failing commands per forager. Beyond this limit, the one that failed longest ago is dropped.
const MAX_COMMANDS: usize = 32;

/// The length of the first quarantine. It doubles with each consecutive quarantine, up to the maximum.
const QUARANTINE: Span = Span::from_secs(30);
const QUARANTINE_MAX: Span = Span::from_secs(600);

/// The backoffs, quarantines and failure counts of one forager.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Penalties {
    /// The number of consecutive assignments from which the forager rejected work.
    pub rejects: u32,
    /// The reason for the forager's last rejection.
    pub last_reject: Option<RejectReason>,
    /// When the forager's quarantine ends, if it is quarantined.
    pub quarantined_until: Option<Elapsed>,
    /// The fence of the newest assignment from which the forager rejected work, so that each assignment counts once.
    pub(crate) rejected: Fence,
    /// The number of consecutive quarantines.
    pub(crate) quarantines: u32,
    /// The backoffs of the nodes that the forager rejected.
    pub(crate) backoffs: BTreeMap<(GraphNo, NodeNo), Backoff>,
    /// The tools with a quick failure since their last success.
    pub(crate) tools: BTreeMap<ToolNo, ToolQuarantine>,
    /// The same for shell commands, from feature level 4.
    #[serde(skip)]
    pub(crate) commands: BTreeMap<CommandDigest, ToolQuarantine>,
}

/// The backoff of a node that a forager rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backoff {
    pub(crate) rejects: u32,
    pub(crate) until: Elapsed,
}

/// The recent quick failures of a tool, or of one shell command, on one forager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToolQuarantine {
    /// The number of consecutive quick failures on different instances.
    pub failures: u32,
    /// The end of the tool's quarantine, if it is quarantined.
    pub quarantined_until: Option<Elapsed>,
    /// The instance that failed last.
    pub(crate) last: InstanceId,
    /// The number of consecutive trials, whether or not they became quarantines.
    pub(crate) quarantines: u32,
    /// Until when the work goes to other foragers, to find out whether it succeeds there. This and the following
    /// fields are set from feature level 4.
    #[serde(skip)]
    pub(crate) trial_until: Option<Elapsed>,
    /// The time of the last failure.
    #[serde(skip)]
    pub(crate) failed_at: Elapsed,
    /// Whether the failures come from more than one graph.
    #[serde(skip)]
    pub(crate) spans_graphs: bool,
}

impl Penalties {
    /// The end of the forager's backoff for a node, if one is active.
    pub fn backs_off(&self, graph: GraphNo, node: NodeNo, now: Elapsed) -> Option<Elapsed> {
        self.backoffs.get(&(graph, node)).map(|backoff| backoff.until).filter(|until| *until > now)
    }

    /// The nodes with an active backoff, each with its end.
    pub fn backoffs(&self, now: Elapsed) -> impl Iterator<Item = (GraphNo, NodeNo, Elapsed)> {
        let active = self.backoffs.iter().filter(move |(_, backoff)| backoff.until > now);
        active.map(|((graph, node), backoff)| (*graph, *node, backoff.until))
    }

    /// The tools with a quick failure since their last success.
    pub fn tools(&self) -> impl Iterator<Item = (ToolNo, &ToolQuarantine)> {
        self.tools.iter().map(|(tool, record)| (*tool, record))
    }

    /// The tools that are quarantined.
    #[doc(hidden)]
    pub fn quarantined_tools(&self) -> impl Iterator<Item = ToolNo> {
        self.tools().filter_map(|(tool, record)| record.quarantined_until.map(|_| tool))
    }

    /// The end of a tool's quarantine, if it is quarantined.
    pub fn tool_quarantined_until(&self, tool: ToolNo) -> Option<Elapsed> {
        self.tools.get(&tool)?.quarantined_until
    }

    /// The shell commands that are quarantined.
    #[doc(hidden)]
    pub fn quarantined_commands(&self) -> impl Iterator<Item = &ToolQuarantine> {
        self.commands.values().filter(|record| record.quarantined_until.is_some())
    }

    /// All tools and commands with a quick failure since their last success.
    pub(crate) fn failing(&self) -> impl Iterator<Item = (Work, &ToolQuarantine)> {
        let commands = self.commands.iter().map(|(command, record)| (Work::Command(*command), record));
        self.tools().map(|(tool, record)| (Work::Tool(tool), record)).chain(commands)
    }

    /// The quick failures of some work since its last success.
    pub(crate) fn failures(&self, work: Work) -> Option<&ToolQuarantine> {
        match work {
            Work::Tool(tool) => self.tools.get(&tool),
            Work::Command(command) => self.commands.get(&command),
        }
    }

    fn failures_mut(&mut self, work: Work) -> Option<&mut ToolQuarantine> {
        match work {
            Work::Tool(tool) => self.tools.get_mut(&tool),
            Work::Command(command) => self.commands.get_mut(&command),
        }
    }

    /// Whether the work has failed quickly within the length of the longest quarantine, and not succeeded since.
    pub(crate) fn has_failed_lately(&self, work: Work, now: Elapsed) -> bool {
        self.failures(work).is_some_and(|record| now.since(record.failed_at) <= QUARANTINE_MAX)
    }

    /// Whether a trial or the quarantine of a command may keep some nodes of a usable tool off the forager.
    pub(crate) fn restricts_nodes(&self) -> bool {
        self.tools.values().any(|it| it.trial_until.is_some()) || self.commands.values().any(|it| it.until().is_some())
    }

    /// Records a start, which resets the rejection count and the node's backoff.
    pub(crate) fn note_start(&mut self, graph: GraphNo, node: NodeNo) {
        self.rejects = 0;
        self.backoffs.remove(&(graph, node));
    }

    /// Records the reported end of an attempt. The forager evidently accepts work, so the rejection count is reset.
    pub(crate) fn note_end(&mut self) {
        self.rejects = 0;
    }

    /// Records a success. The caller must also clear the tool's failures.
    pub(crate) fn note_success(&mut self) {
        self.rejects = 0;
        self.quarantines = 0;
    }

    /// Records a rejection of a node's attempts from one assignment. Returns the end of the quarantine, if one begins.
    pub(crate) fn note_reject(
        &mut self,
        (graph, node): (GraphNo, NodeNo),
        fence: Fence,
        reason: RejectReason,
        now: Elapsed,
    ) -> Option<Elapsed> {
        self.last_reject = Some(reason);
        let backoff = self.backoffs.entry((graph, node)).or_insert(Backoff { rejects: 0, until: now });
        if backoff.until <= now {
            backoff.until = now.plus(doubled(REJECT_WAIT, backoff.rejects, REJECT_WAIT_MAX));
            backoff.rejects = backoff.rejects.saturating_add(1);
        }
        if self.backoffs.len() > MAX_BACKOFFS {
            let first = self.backoffs.iter().min_by_key(|(key, backoff)| (backoff.until, **key)).map(|(key, _)| *key);
            first.map(|key| self.backoffs.remove(&key));
        }
        if fence <= self.rejected {
            return None;
        }
        self.rejected = fence;
        self.rejects = self.rejects.saturating_add(1);
        if self.rejects < REJECTS || self.quarantined_until.is_some() {
            return None;
        }
        let until = now.plus(doubled(QUARANTINE, self.quarantines, QUARANTINE_MAX));
        self.quarantines = self.quarantines.saturating_add(1);
        self.quarantined_until = Some(until);
        Some(until)
    }

    /// Records a quick failure. Returns whether the consecutive ones justify keeping the work off the forager. The
    /// caller must still check that another forager can run it.
    pub(crate) fn note_failure(&mut self, work: Work, instance: InstanceId) -> bool {
        let Some(record) = self.failures_or_new(work, instance) else { return false };
        if record.failures > 0 && record.last == instance {
            return false;
        }
        record.last = instance;
        record.failures = record.failures.saturating_add(1);
        record.until().is_none() && record.failures.is_multiple_of(FAILURES)
    }

    /// Records what a trial needs to know about a quick failure. Call it before [`Self::note_failure`].
    pub(crate) fn note_origin(&mut self, work: Work, instance: InstanceId, now: Elapsed) {
        if let Some(record) = self.failures_or_new(work, instance) {
            record.spans_graphs |= record.last.graph != instance.graph;
            record.failed_at = now;
        }
    }

    /// `None` for a further command while all [`MAX_COMMANDS`] are on trial or quarantined.
    fn failures_or_new(&mut self, work: Work, instance: InstanceId) -> Option<&mut ToolQuarantine> {
        let fresh = ToolQuarantine {
            failures: 0,
            quarantined_until: None,
            last: instance,
            quarantines: 0,
            trial_until: None,
            failed_at: Elapsed(0),
            spans_graphs: false,
        };
        match work {
            Work::Tool(tool) => Some(self.tools.entry(tool).or_insert(fresh)),
            Work::Command(command) => {
                if self.commands.len() >= MAX_COMMANDS && !self.commands.contains_key(&command) {
                    let unrestricted = self.commands.iter().filter(|(_, record)| record.until().is_none());
                    let (&oldest, _) = unrestricted.min_by_key(|(_, record)| record.failed_at)?;
                    self.commands.remove(&oldest);
                }
                Some(self.commands.entry(command).or_insert(fresh))
            }
        }
    }

    /// Starts a trial and returns its end.
    pub(crate) fn start_trial(&mut self, work: Work, now: Elapsed) -> Option<Elapsed> {
        let record = self.failures_mut(work)?;
        record.trial_until = Some(now.plus(doubled(QUARANTINE, record.quarantines, QUARANTINE_MAX)));
        record.quarantines = record.quarantines.saturating_add(1);
        record.trial_until
    }

    /// Turns the rest of a trial into a quarantine.
    pub(crate) fn quarantine(&mut self, work: Work) {
        if let Some(record) = self.failures_mut(work) {
            (record.quarantined_until, record.trial_until) = (record.until(), None);
        }
    }

    /// Lifts an expired quarantine. A single further rejection then starts a longer quarantine.
    pub(crate) fn release(&mut self, now: Elapsed) {
        if self.quarantined_until.take_if(|until| *until <= now).is_some() {
            self.rejects = REJECTS - 1;
        }
    }

    /// Lifts an expired trial or quarantine of some work. A single further quick failure then starts a longer one.
    pub(crate) fn release_work(&mut self, work: Work, now: Elapsed) {
        if let Some(record) = self.failures_mut(work).filter(|it| it.until().is_some_and(|until| until <= now)) {
            (record.quarantined_until, record.trial_until, record.failures) = (None, None, FAILURES - 1);
        }
    }

    /// Clears the failures of some work. Returns the end of its trial or quarantine, if it had one.
    pub(crate) fn forget(&mut self, work: Work) -> Option<Elapsed> {
        match work {
            Work::Tool(tool) => self.tools.remove(&tool)?.until(),
            Work::Command(command) => self.commands.remove(&command)?.until(),
        }
    }

    /// Whether the backoffs and commands are within their limits, and only tools that the forager offers have failures.
    pub(crate) fn is_within_bounds(&self, has: impl Fn(ToolNo) -> bool) -> bool {
        self.backoffs.len() <= MAX_BACKOFFS
            && self.commands.len() <= MAX_COMMANDS
            && self.tools.keys().all(|tool| has(*tool))
    }
}

impl ToolQuarantine {
    /// A failure is quick if the attempt was open no longer than this.
    pub(crate) const QUICK: Span = Span::from_secs(2);

    /// The instance that failed last.
    #[doc(hidden)]
    pub fn last_failed(&self) -> InstanceId {
        self.last
    }

    /// The end of the trial or the quarantine.
    pub(crate) fn until(&self) -> Option<Elapsed> {
        self.quarantined_until.or(self.trial_until)
    }

    /// The end of the trial, if it covers this graph. Failures of a single graph say nothing about the others.
    pub(crate) fn trial_for(&self, graph: GraphNo) -> Option<Elapsed> {
        self.trial_until.filter(|_| self.spans_graphs || self.last.graph == graph)
    }
}

/// `first`, doubled `times` times, but at most `longest`.
fn doubled(first: Span, times: u32, longest: Span) -> Span {
    let factor = 1_u64.checked_shl(times).unwrap_or(u64::MAX);
    Span(first.0.saturating_mul(factor)).min(longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Elapsed = Elapsed(1_000_000);

    #[test]
    fn backoffs_double_up_to_the_maximum() {
        let waits: Vec<u64> = [0, 1, 6, 7, 63, 64, 1_000].map(|times| doubled(Span(100), times, Span(10_000)).0).into();
        assert_eq!(waits, [100, 200, 6_400, 10_000, 10_000, 10_000, 10_000]);
    }

    #[test]
    fn the_oldest_failing_command_without_a_trial_is_dropped_when_a_forager_has_too_many() {
        let (mut penalties, work) = (Penalties::default(), |number| Work::Command(CommandDigest(number)));
        let instance = InstanceId { graph: GraphNo(1), node: NodeNo(0), index: 0 };
        for number in 0..100 {
            penalties.note_origin(work(number), instance, NOW.plus(Span(number)));
            penalties.start_trial(work(0), NOW);
        }
        assert!(penalties.failing().map(|(work, _)| work).eq([0].into_iter().chain(69..100).map(work)));
    }

    #[test]
    fn the_earliest_ending_backoff_is_dropped_when_a_forager_has_too_many() {
        let mut penalties = Penalties::default();
        for node in 0..100 {
            penalties.note_reject(
                (GraphNo(1), NodeNo(node)),
                Fence(1),
                RejectReason::NoSlot,
                NOW.plus(Span(node.into())),
            );
        }
        assert_eq!(penalties.backoffs.len(), MAX_BACKOFFS);
        assert_eq!(penalties.backs_off(GraphNo(1), NodeNo(35), NOW), None);
        assert_eq!(penalties.backs_off(GraphNo(1), NodeNo(36), NOW), Some(NOW.plus(Span(136))));
        assert_eq!(penalties.rejects, 1, "all of one assignment count once");
    }
}

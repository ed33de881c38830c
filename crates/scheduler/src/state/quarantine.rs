//! A forager's backoffs and quarantines, caused by its rejections and by quick failures of its tools.
//!
//! There are three penalties, and each doubles on repetition up to a maximum. A forager that rejects a node gets a
//! backoff for that node. A forager that keeps rejecting is quarantined. A tool that keeps failing quickly on a forager
//! is quarantined there, if another forager may run it successfully.

use std::collections::BTreeMap;

use antfarm_model::{Elapsed, Fence, GraphNo, NodeNo, Span, ToolNo};
use serde::{Deserialize, Serialize};

use super::ids::InstanceId;
use super::kinds::RejectReason;

/// The backoff after a forager's first rejection of a node. It doubles with each further rejection, up to the maximum.
const REJECT_WAIT: Span = Span(100);
const REJECT_WAIT_MAX: Span = Span(10_000);

/// Maximum number of backoffs per forager. Beyond this limit, the backoff that ends first is dropped.
const MAX_BACKOFFS: usize = 64;

/// A forager is quarantined after rejecting work from this many consecutive assignments.
const REJECTS: u32 = 8;

/// A tool is quarantined on a forager after this many consecutive quick failures on different instances.
const FAILURES: u32 = 16;

/// A failure is quick if the attempt was open no longer than this.
const QUICK: Span = Span::from_secs(2);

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
}

/// The backoff of a node that a forager rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backoff {
    pub(crate) rejects: u32,
    pub(crate) until: Elapsed,
}

/// The recent quick failures of a tool on one forager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToolQuarantine {
    /// The number of consecutive quick failures on different instances.
    pub failures: u32,
    /// The end of the tool's quarantine, if it is quarantined.
    pub quarantined_until: Option<Elapsed>,
    /// The instance that failed last.
    pub(crate) last: InstanceId,
    /// The number of consecutive quarantines.
    pub(crate) quarantines: u32,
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

    /// Whether the tool has had no quick failure since its last success.
    pub(crate) fn has_no_failures_with(&self, tool: ToolNo) -> bool {
        !self.tools.contains_key(&tool)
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

    /// Records the failure of an attempt that was open for `open_for`. Returns whether the consecutive quick failures
    /// justify quarantining the tool. The caller must still check that another forager can run it.
    pub(crate) fn note_failure(&mut self, tool: ToolNo, instance: InstanceId, open_for: Span) -> bool {
        if open_for > QUICK {
            return false;
        }
        let fresh = ToolQuarantine { failures: 0, quarantined_until: None, last: instance, quarantines: 0 };
        let record = self.tools.entry(tool).or_insert(fresh);
        if record.failures > 0 && record.last == instance {
            return false;
        }
        record.last = instance;
        record.failures = record.failures.saturating_add(1);
        record.quarantined_until.is_none() && record.failures.is_multiple_of(FAILURES)
    }

    /// Quarantines a tool and returns the end of the quarantine.
    pub(crate) fn quarantine_tool(&mut self, tool: ToolNo, now: Elapsed) -> Option<Elapsed> {
        let record = self.tools.get_mut(&tool)?;
        let until = now.plus(doubled(QUARANTINE, record.quarantines, QUARANTINE_MAX));
        record.quarantines = record.quarantines.saturating_add(1);
        record.quarantined_until = Some(until);
        Some(until)
    }

    /// Lifts an expired quarantine. A single further rejection then starts a longer quarantine.
    pub(crate) fn release(&mut self, now: Elapsed) {
        if self.quarantined_until.take_if(|until| *until <= now).is_some() {
            self.rejects = REJECTS - 1;
        }
    }

    /// Lifts a tool's expired quarantine. A single further quick failure then starts a longer quarantine.
    pub(crate) fn release_tool(&mut self, tool: ToolNo, now: Elapsed) {
        if let Some(record) = self.tools.get_mut(&tool)
            && record.quarantined_until.take_if(|until| *until <= now).is_some()
        {
            record.failures = FAILURES - 1;
        }
    }

    /// Clears a tool's failures. Returns the end of its quarantine, if it had one.
    pub(crate) fn forget_tool(&mut self, tool: ToolNo) -> Option<Elapsed> {
        self.tools.remove(&tool)?.quarantined_until
    }

    /// Whether there are at most `MAX_BACKOFFS` backoffs, and failure records only for tools that the forager offers.
    pub(crate) fn is_within_bounds(&self, has: impl Fn(ToolNo) -> bool) -> bool {
        self.backoffs.len() <= MAX_BACKOFFS && self.tools.keys().all(|tool| has(*tool))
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

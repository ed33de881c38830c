//! Tracks submitted graphs and chooses follow-up requests for them.

use std::collections::BTreeSet;

use crate::history::{Call, DecidedVerdict, GraphSpec};
use crate::random::Random;

/// Reads and resubmissions choose among this many of the latest graphs.
const RECENT: usize = 60;

/// Cancellations choose among this many of the latest graphs, most of which are still running.
const NEWEST: usize = 4;

/// The graphs that clients have submitted.
#[derive(Default)]
pub(crate) struct Submitted {
    pub(crate) graphs: Vec<GraphSpec>,
    /// The ids of the acknowledged graphs.
    pub(crate) acknowledged: BTreeSet<String>,
}

/// Whether a request succeeded, was refused, or has an unknown outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestOutcome {
    Done,
    Refused,
    Unknown,
}

impl Submitted {
    /// A random request about an earlier submission; `None` if there is no suitable graph yet.
    pub(crate) fn random_follow_up(&self, random: &mut Random) -> Option<Call> {
        let call = match random.below(52) {
            0..10 => Call::Submit { graph: self.submitted(random)? },
            10..13 => Call::Conflict { graph: self.acknowledged(RECENT, random)? },
            13..19 => Call::Cancel { graph: self.acknowledged(NEWEST, random)? },
            19..36 => Call::Read { graph: self.acknowledged(RECENT, random)?, stale: false },
            _ => Call::Read { graph: self.acknowledged(RECENT, random)?, stale: true },
        };
        Some(call)
    }

    /// A random recent graph, acknowledged or not.
    fn submitted(&self, random: &mut Random) -> Option<GraphSpec> {
        let last = &self.graphs[self.graphs.len().saturating_sub(RECENT)..];
        random.pick(last.len()).map(|place| last[place].clone())
    }

    /// A random id among the last `count` acknowledged graphs.
    fn acknowledged(&self, count: usize, random: &mut Random) -> Option<String> {
        let ids = self.graphs.iter().rev().map(|graph| &graph.id);
        let last: Vec<&String> = ids.filter(|id| self.acknowledged.contains(*id)).take(count).collect();
        random.pick(last.len()).map(|place| last[place].clone())
    }
}

/// A random decision for an instance with an unknown outcome.
pub(crate) fn verdict(random: &mut Random) -> DecidedVerdict {
    match random.below(3) {
        0 => DecidedVerdict::Retry,
        1 => DecidedVerdict::Succeed,
        _ => DecidedVerdict::Fail,
    }
}

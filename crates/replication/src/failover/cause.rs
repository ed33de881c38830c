//! Records why this member campaigned, for logs and metrics.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use antfarm_model::MemberId;

use crate::raft_id::RaftId;
use crate::types::Vote;

/// The cause of an election that this member won.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ElectionCause {
    /// A quorum reported the former leader dead: its connections broke, and its address refuses connections or belongs
    /// to a restarted process.
    Proof {
        /// The former leader.
        former: MemberId,
    },
    /// The former leader transferred leadership.
    HandOver,
    /// A quorum found the former leader unresponsive, or an election timeout expired.
    Silence,
}

impl ElectionCause {
    /// The label used in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Proof { .. } => "proof",
            Self::HandOver => "hand_over",
            Self::Silence => "silence",
        }
    }
}

impl fmt::Display for ElectionCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Proof { former } => {
                write!(
                    f,
                    "member {former} is down: its connections broke, nothing listens at its address, and a quorum \
                     agrees"
                )
            }
            Self::HandOver => f.write_str("the former leader transferred leadership"),
            Self::Silence => f.write_str("no leader heartbeat within the election timeout"),
        }
    }
}

/// The term and cause of the last campaign that this member started because of a leader's crash or a leadership
/// transfer. Clones share the value.
#[derive(Debug, Clone, Default)]
pub(crate) struct Campaigns(Arc<Mutex<Option<(u64, ElectionCause)>>>);

impl Campaigns {
    /// Records that this member is campaigning because the leader of `vote` crashed.
    pub(super) fn on_leader_crash(&self, vote: &Vote) {
        let former = RaftId(vote.leader_id.voted_for).member();
        self.record(vote, ElectionCause::Proof { former });
    }

    /// Records that the leader of `vote` is transferring leadership to this member.
    pub(crate) fn on_transfer(&self, vote: &Vote) {
        self.record(vote, ElectionCause::HandOver);
    }

    /// Why this member was elected in a term.
    pub(crate) fn cause(&self, term: u64) -> ElectionCause {
        let last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        last.filter(|(of, _)| *of == term).map_or(ElectionCause::Silence, |(_, cause)| cause)
    }

    /// Stores the cause for the campaign's term, which is the term after that of `vote`.
    fn record(&self, vote: &Vote, cause: ElectionCause) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((vote.leader_id.term + 1, cause));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recorded_election_cause_applies_to_one_term_only() {
        let campaigns = Campaigns::default();
        campaigns.on_leader_crash(&Vote::new_committed(4, 2));
        assert_eq!(campaigns.cause(5), ElectionCause::Proof { former: MemberId(2) });
        assert_eq!(campaigns.cause(6), ElectionCause::Silence);
        campaigns.on_transfer(&Vote::new_committed(6, 1));
        assert_eq!(campaigns.cause(7), ElectionCause::HandOver);
    }
}

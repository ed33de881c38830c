//! Detects followers that have lost entries which they acknowledged, as after a start from an old copy of their data.
//!
//! openraft repairs such a follower by replicating to it again (`allow_log_reversion`), but does not report it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::{LogIndex, MemberId};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use tokio::time::Instant;

use crate::membership::Removed;
use crate::raft_id::RaftId;
use crate::types::{LogId, Types};

/// How long a follower's loss of entries stays reported after the repair. A repair can take milliseconds, which
/// monitoring would miss.
const REPORT_FOR: Duration = Duration::from_mins(10);

/// A follower that lost acknowledged entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogRegression {
    /// The follower that lost the entries.
    pub member: MemberId,
    /// The last entry that the follower had acknowledged before the loss.
    pub lost_index: LogIndex,
    /// Whether the follower has acknowledged `lost_index` again.
    pub repaired: bool,
}

/// Tracks the last entry that each follower acknowledged to this process, to detect when a follower loses entries.
#[derive(Default)]
pub(crate) struct Regressions(Mutex<BTreeMap<RaftId, Follower>>);

#[derive(Default)]
struct Follower {
    /// The term in which `acknowledged` is valid. A later leader may truncate the follower's log.
    term: u64,
    acknowledged: Option<LogId>,
    /// The follower's latest loss of entries, and the time until which the loss is reported.
    regression: Option<(LogRegression, Instant)>,
}

/// An append request or heartbeat that waits for its response.
pub(crate) struct Sent<'a> {
    regressions: &'a Regressions,
    member: RaftId,
    term: u64,
    /// The follower's last acknowledged entry, if that is at or after the request's `prev_log_id`. A conflict response
    /// then proves that the follower lost entries.
    must_have: Option<LogId>,
}

impl Regressions {
    /// Notes which entries the follower must already have. Call before sending `request`, and pass the response to
    /// [`Sent::on_response`].
    pub(crate) fn sending(&self, member: RaftId, request: &AppendEntriesRequest<Types>) -> Sent<'_> {
        let (term, previous) = (request.vote.leader_id.term, request.prev_log_id);
        let followers = self.followers();
        let acknowledged =
            followers.get(&member).filter(|known| known.term == term).and_then(|known| known.acknowledged);
        let must_have = acknowledged.filter(|_| previous <= acknowledged);
        Sent { regressions: self, member, term, must_have }
    }

    pub(crate) fn recent(&self, removed: &Removed) -> Vec<LogRegression> {
        let followers = self.followers();
        let reports = followers.iter().filter(|(id, _)| !removed.contains(**id)).filter_map(|(_, one)| one.regression);
        reports.filter(|(_, until)| Instant::now() < *until).map(|(regression, _)| regression).collect()
    }

    fn followers(&self) -> MutexGuard<'_, BTreeMap<RaftId, Follower>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Sent<'_> {
    pub(crate) fn on_response(self, response: &AppendResult<Types>) {
        let Self { regressions, member, term, must_have } = self;
        let mut followers = regressions.followers();
        let follower = followers.entry(member).or_default();
        if term < follower.term {
            return;
        }
        if term > follower.term {
            (follower.term, follower.acknowledged) = (term, None);
        }
        match (response, must_have) {
            (Ok(last), _) => follower.acknowledge(*last),
            (Err(AppendError::Conflict { .. }), Some(lost)) => follower.regress(member, LogIndex(lost.index)),
            (Err(AppendError::Conflict { .. } | AppendError::HigherVote(_)), _) => {}
        }
    }
}

impl Follower {
    fn acknowledge(&mut self, last: Option<LogId>) {
        self.acknowledged = self.acknowledged.max(last);
        let Some((regression, until)) = self.regression.as_mut().filter(|(known, _)| !known.repaired) else { return };
        *until = Instant::now() + REPORT_FOR;
        if last.is_some_and(|last| last.index >= regression.lost_index.0) {
            regression.repaired = true;
            tracing::info!(member = %regression.member, "follower's log is repaired");
        }
    }

    fn regress(&mut self, member: RaftId, lost_index: LogIndex) {
        if self.acknowledged.take().is_some() {
            tracing::error!(
                member = %member.member(), %lost_index,
                "follower lost acknowledged entries: it was started from an old copy of its data, or its disk ignores \
                 fsync; replicating them again"
            );
            self.regression = Some((
                LogRegression { member: member.member(), lost_index, repaired: false },
                Instant::now() + REPORT_FOR,
            ));
        }
    }
}

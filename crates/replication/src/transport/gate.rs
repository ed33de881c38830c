//! Stops a leader from sending when it has lost its quorum, its disk or its data, so that followers can replace it.
//!
//! If the network loses only the responses, each heartbeat and entry still resets the followers' election timers.
//! openraft's [`quorum_loss_probe_interval`](openraft::Config) cannot follow the measured timeouts and ignores the
//! disk, so this module pauses heartbeats and entries instead. A pause must outlast a follower's longest election wait.
//! Between pauses, the leader sends briefly to probe for a quorum.

use std::sync::Arc;
use std::time::Duration;

use antfarm_planted::{Bug, planted};
use tokio::sync::watch;

use crate::raft_id::RaftId;
use crate::transport::peers::Context;

/// Decides when a leader must not send to a follower. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Gate {
    context: Arc<Context>,
    opened_at: Duration,
    /// Whether the disk has stalled.
    disk_stalled: watch::Receiver<bool>,
}

/// The length of a sending pause, in multiples of `Timing::contact_timeout`. A follower needs up to four timeouts to
/// campaign: one to presume its leader dead, two more on Antfarm 0.1.0 if it has seen a longer log than its own, and
/// one before it campaigns. The fifth is a margin for delays.
const PAUSE_TIMEOUTS: u32 = 5;

/// How long the leader sends between pauses to probe for a quorum, in multiples of `Timing::contact_timeout`.
const PROBE_TIMEOUTS: u32 = 1;

impl Gate {
    pub(crate) fn new(context: Arc<Context>, disk_stalled: watch::Receiver<bool>) -> Self {
        Self { opened_at: context.env.monotonic(), context, disk_stalled }
    }

    /// A gate for a new replication stream. It measures the time without quorum responses only from now on.
    pub(super) fn reopened(&self) -> Self {
        Self::new(self.context.clone(), self.disk_stalled.clone())
    }

    /// Whether the leader must not send to `target`. Sending resumes when a quorum responds to the requests in flight.
    pub(super) fn is_closed(&self, target: RaftId) -> bool {
        let timing = &self.context.timing;
        if self.context.health.is_barred() {
            return true;
        }
        if timing.is_alone() || planted(Bug::NeverSilent) {
            return false;
        }
        let age = self.context.env.monotonic().saturating_sub(self.opened_at);
        // Keep sending to responsive followers, so that the quorum holds while another follower waits for a
        // retransmission.
        let is_needed = || timing.is_following(target) && timing.has_quorum();
        *self.disk_stalled.borrow()
            || (is_paused(timing.quorum_silence().min(age), timing.contact_timeout()) && !is_needed())
    }

    pub(super) async fn wait_until_open(&self, target: RaftId) {
        while self.is_closed(target) {
            tokio::time::sleep(self.context.timing.heartbeat).await;
        }
    }
}

/// Whether the leader must pause sending, where `acked` is the time since a quorum last responded. The first pause
/// starts after one `timeout`; then pauses and probes alternate.
fn is_paused(acked: Duration, timeout: Duration) -> bool {
    let (silent, whole) = (timeout * PAUSE_TIMEOUTS, timeout * (PAUSE_TIMEOUTS + PROBE_TIMEOUTS));
    acked.checked_sub(timeout).is_some_and(|over| over.as_nanos() % whole.as_nanos().max(1) < silent.as_nanos())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_without_a_quorum_alternately_pauses_and_resumes_sending() {
        let paused = |ms| is_paused(Duration::from_millis(ms), Duration::from_millis(300));
        assert!(!paused(299));
        assert!(paused(300));
        assert!(paused(1_799));
        assert!(!paused(1_800));
        assert!(!paused(2_099));
        assert!(paused(2_100));
    }

    #[test]
    fn a_leader_without_a_quorum_pauses_sending_long_enough_for_a_follower_to_campaign() {
        let timeout_ms = 300;
        // A follower needs four timeouts: one to presume the leader dead, two that openraft adds, and one to campaign.
        let campaigns_ms = timeout_ms + (1 + 2 + 1) * timeout_ms;
        let paused = |ms| is_paused(Duration::from_millis(ms), Duration::from_millis(timeout_ms));
        assert!((timeout_ms..=campaigns_ms).all(paused));
    }
}

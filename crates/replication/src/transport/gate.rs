//! Silence of a leader that has lost its quorum, or whose disk stands still, so that the others can elect another one.
//!
//! Whatever it sends puts their elections off, heartbeats and entries alike, over a network that loses only the answers.
//! openraft can hold back heartbeats in phases of one length
//! ([`quorum_loss_probe_interval`](openraft::Config)), and does not hold back entries; so neither is left to it. Silence
//! must outlast the longest wait of a follower, and what is sent in between to learn whether somebody answers again should
//! be short.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_planted::{Bug, planted};
use tokio::sync::watch;

use crate::transport::peers::Context;

/// Tells when entries must not be sent. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Gate {
    context: Arc<Context>,
    opened_at: Duration,
    /// Whether the disk stands still.
    still: watch::Receiver<bool>,
}

/// How long a leader is silent, in the longest election time-outs. A follower gives up its leader after one; in 0.1.0
/// waits for two more if it has seen a longer log than its own; and campaigns after another one.
/// The fifth is for what is late.
const SILENT_TIMEOUTS: u32 = 5;

/// How long it asks in between whether a quorum answers.
const PROBE_TIMEOUTS: u32 = 1;

impl Gate {
    pub(crate) fn new(context: Arc<Context>, still: watch::Receiver<bool>) -> Self {
        Self { opened_at: context.env.monotonic(), context, still }
    }

    /// A gate for a new replication stream, which ignores the silence before now.
    pub(super) fn reopened(&self) -> Self {
        Self::new(self.context.clone(), self.still.clone())
    }

    /// Whether the leader should be silent towards `target`. Responses to requests in flight open the gate again.
    pub(super) fn is_shut(&self, target: MemberId) -> bool {
        let timing = &self.context.timing;
        if timing.is_alone() || planted(Bug::NeverSilent) {
            return false;
        }
        let age = self.context.env.monotonic().saturating_sub(self.opened_at);
        // While one follower waits for a retransmission, the rest of its quorum must stay in contact.
        let is_needed = || timing.is_following(target) && timing.has_quorum();
        *self.still.borrow() || (is_quiet(timing.quorum_silence().min(age), timing.contact_timeout()) && !is_needed())
    }

    pub(super) async fn wait_until_open(&self, target: MemberId) {
        while self.is_shut(target) {
            tokio::time::sleep(self.context.timing.heartbeat).await;
        }
    }
}

/// Whether silence is due when a quorum last acknowledged that long ago: not as long as that is good for, one time-out;
/// then with probes in between.
fn is_quiet(acked: Duration, timeout: Duration) -> bool {
    let (silent, whole) = (timeout * SILENT_TIMEOUTS, timeout * (SILENT_TIMEOUTS + PROBE_TIMEOUTS));
    acked.checked_sub(timeout).is_some_and(|over| over.as_nanos() % whole.as_nanos().max(1) < silent.as_nanos())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_begins_when_no_acknowledgement_is_good_any_more_and_probes_interrupt_it() {
        let quiet = |ms| is_quiet(Duration::from_millis(ms), Duration::from_millis(300));
        assert!(!quiet(299));
        assert!(quiet(300));
        assert!(quiet(1_799));
        assert!(!quiet(1_800));
        assert!(!quiet(2_099));
        assert!(quiet(2_100));
    }

    #[test]
    fn a_follower_that_has_seen_a_longer_log_campaigns_within_one_silence() {
        let timeout_ms = 300;
        // It gives up its leader, openraft adds two more, and it waits its own: all of that behind the last heartbeat.
        let campaigns_ms = timeout_ms + (1 + 2 + 1) * timeout_ms;
        let quiet = |ms| is_quiet(Duration::from_millis(ms), Duration::from_millis(timeout_ms));
        assert!((timeout_ms..=campaigns_ms).all(quiet));
    }
}

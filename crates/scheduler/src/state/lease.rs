//! Lease arithmetic: the longest lease that a leader may grant, and when every granted lease has certainly expired.
//!
//! No function reads a clock, so tests can check the exact boundaries. `DESIGN.md` has the safety proof.

use std::time::Duration;

use antfarm_model::{Elapsed, Span};

/// The lease settings that all queens of a cluster share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseTerms {
    /// How long a lease lasts.
    pub ttl: Span,
    /// By how much two clocks may differ in speed, in percent.
    pub drift_percent: u32,
}

impl LeaseTerms {
    /// The lease duration that a leader may grant at `now`, rounded down to whole milliseconds. The lease ends at most
    /// `ttl` after `quorum_asked_at`, when the leader sent the last message that a quorum acknowledged. The forager
    /// counts the duration from its heartbeat, which precedes `now`.
    ///
    /// Both instants must come from a clock that keeps running during system suspend.
    pub fn grant(self, now: Duration, quorum_asked_at: Duration) -> Option<Span> {
        let left = (quorum_asked_at + self.ttl.to_std()).checked_sub(now)?;
        let millis = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
        (millis > 0).then(|| self.ttl.min(Span(millis)))
    }

    /// How long a leader waits before it treats a lease as expired: `ttl` plus the drift allowance, rounded up. This is
    /// safe even if the leader has the fastest allowed clock and the forager the slowest.
    pub fn patience(self) -> Span {
        Span(self.ttl.0.saturating_add(self.ttl.0.saturating_mul(self.drift_percent.into()).div_ceil(100)))
    }

    /// Whether all leases granted for heartbeats received up to `heard_at` have expired at `now`. Both times are
    /// rounded down to milliseconds, so their difference may be 1 ms too large and must strictly exceed `patience`.
    pub fn is_over(self, heard_at: Elapsed, now: Elapsed) -> bool {
        now.since(heard_at) > self.patience()
    }
}

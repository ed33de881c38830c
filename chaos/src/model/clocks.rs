//! Models time in ticks, with every clock at the worst allowed drift. A lease expires in the same tick in which the
//! leader may first treat it as expired.
//!
//! Each tick advances a waiting leader's clock by 4, and a forager's or deposed leader's clock by 2, so the drift is
//! 100 %. A lease of 3 lasts until the second tick (2 < 3 ≤ 4). A leader waits for more than 6, and so also until the
//! second tick (4 ≤ 6 < 8). The model chooses these numbers, and the product's code does the arithmetic.

use std::time::Duration;

use antfarm_model::Span;
use antfarm_scheduler::{LeaseTerms, Policy};

/// The length of a tick on the clock of a leader that waits for a lease to expire.
pub(super) const FAST: u64 = 4;

/// The length of a tick on the clock of a forager or a deposed leader.
pub(super) const SLOW: u8 = 2;

/// The number of ticks after which every lease and wait has expired.
pub(super) const LONG_AGO: u8 = 2;

/// The lease length in the model.
const TTL: Span = Span(3);
const DRIFT_PERCENT: u32 = 100;

/// The model's scheduler policy. No graph is removed, and no forager becomes suspect, because that state does not
/// affect overlap.
pub(super) fn policy(with_drift_allowance: bool) -> Policy {
    Policy {
        heartbeat: Span::from_secs(3_600),
        lease_ttl: TTL,
        drift_percent: if with_drift_allowance { DRIFT_PERCENT } else { 0 },
        ..Policy::default()
    }
}

/// The lease length that a leader grants when `ticks` ticks have passed since it sent the latest message that a quorum
/// acknowledged.
pub(super) fn grant(terms: LeaseTerms, ticks: u8) -> Option<u8> {
    let sent_at = Duration::from_secs(1);
    let now = sent_at + Duration::from_millis((SLOW * ticks).into());
    terms.grant(now, sent_at).and_then(|length| u8::try_from(length.0).ok())
}

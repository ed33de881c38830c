//! The level of the protocol between a forager and its keeper, and what each level supports.

use std::fmt;

use antfarm_model::ProtocolLevel;
use serde::{Deserialize, Serialize};

use crate::config::OnMasked;

/// A version of the keeper protocol. A keeper outlives an upgrade of its forager, so the two use the lower of their
/// levels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeeperLevel(u16);

impl KeeperLevel {
    /// The level of 0.1.0, which does not negotiate a level.
    pub(crate) const FIRST: Self = Self(1);
    pub(crate) const LATEST: Self = Self(6);

    /// The level to use with a forager that offered `offer`. A missing or invalid offer means level 1.
    pub(crate) fn negotiate(offer: Option<&str>) -> Self {
        Self(ProtocolLevel(Self::LATEST.0).negotiate(offer).0)
    }

    pub(crate) fn is_outdated(self) -> bool {
        self.0 < Self::LATEST.0
    }

    /// Whether the keeper sends its level, and its attempts' disconnect graces and exit rules, to a forager that
    /// attaches.
    pub(crate) fn has_extended_inventory(self) -> bool {
        self.0 >= 2
    }

    /// Whether a guarded program may outlive the lease by a disconnect grace.
    pub(crate) fn supports_grace(self) -> bool {
        self.0 >= 2
    }

    /// Whether one sentry may be reused for several guarded attempts. An older forager cannot allow that, because it
    /// finds a sentry only by the number that identifies one attempt.
    pub(crate) fn shares_guarded_sentries(self) -> bool {
        self.0 >= 2
    }

    /// Whether the keeper sends log checkpoints, and more of a log than its last 64 KiB.
    pub(crate) fn sends_whole_logs(self) -> bool {
        self.0 >= 2
    }

    /// Whether the keeper reports that masking changed a program's output.
    pub(crate) fn reports_masking(self) -> bool {
        self.0 >= 3
    }

    /// Whether the keeper stores and enforces allocations, and measures programs.
    pub(crate) fn supports_resources(self) -> bool {
        self.0 >= 4
    }

    /// Whether the keeper runs persistent workers, and queues attempts for a slot.
    pub(crate) fn supports_workers(self) -> bool {
        self.0 >= 5
    }

    /// Whether the keeper kills programs that exhaust the memory or the disk that they share.
    pub(crate) fn watches_shared_resources(self) -> bool {
        self.0 >= 6
    }

    /// Whether the keeper can start a program with non-default options, given this value of `on_masked`.
    pub(crate) fn supports_options(self, on_masked: OnMasked) -> bool {
        match on_masked {
            OnMasked::Warn => self.0 >= 2,
            OnMasked::Fail => self.reports_masking(),
        }
    }

    /// The highest level of the queen-forager protocol that a forager may offer while its keeper has this level.
    pub(crate) fn protocol_level(self) -> ProtocolLevel {
        if self.supports_workers() { ProtocolLevel::LATEST } else { ProtocolLevel(self.0).min(ProtocolLevel::V2) }
    }
}

impl fmt::Display for KeeperLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn negotiation_picks_the_lower_keeper_level_and_treats_a_missing_or_invalid_offer_as_level_1() {
        let offers = [None, Some("x"), Some("0"), Some("2"), Some("3"), Some("9")];
        assert_eq!(offers.map(|offer| KeeperLevel::negotiate(offer).0), [1, 1, 1, 2, 3, 6]);
    }

    #[test]
    fn tool_options_require_keeper_level_2_and_failing_on_a_masked_result_requires_level_3() {
        let supported = |on_masked| [1, 2, 3].map(|level| KeeperLevel(level).supports_options(on_masked));
        assert_eq!([OnMasked::Warn, OnMasked::Fail].map(supported), [[false, true, true], [false, false, true]]);
    }
}

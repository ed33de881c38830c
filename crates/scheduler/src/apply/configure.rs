//! `Configure`: replaces the replicated settings, and records how long leases granted under the old settings may last.

use antfarm_planted::{Bug, planted};

use super::Step;
use crate::state::{LeaseTerms, Reply, Settings};

impl Step<'_> {
    pub(super) fn configure(&mut self, settings: &Settings) -> Reply {
        let core = &mut self.state.core;
        let new = settings.policy.lease();
        if let Some(old) = core.settings.replace(*settings).map(|old| old.policy.lease())
            && old != new
            && !planted(Bug::OldLeaseIgnored)
        {
            // Raising `drift_percent` means that the clocks were worse than assumed, so the higher value also applies
            // to leases that were already granted.
            let longest = LeaseTerms { ttl: old.ttl, drift_percent: old.drift_percent.max(new.drift_percent) };
            core.lease_horizon = core.lease_horizon.max(core.elapsed.plus(longest.patience()));
        }
        self.state.index.sync_fair_order(&self.state.core);
        Reply::Done
    }
}

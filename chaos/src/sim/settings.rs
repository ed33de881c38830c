//! Draws the replicated settings anew at every start of a queen, as if an operator kept editing the files.

use std::time::Duration;

use antfarm_model::Span;
use antfarm_queen::{QueenConfig, Size};

use super::features::Feature;
use super::plan::{Fault, FaultAction, Plan, Victim};
use crate::random::Random;

/// The percentage of starts at which a queen skips ahead by one configuration revision, and so probably differs from
/// the other queens.
const AHEAD_PERCENT: u64 = 20;

/// `lease.ttl` and `lease.heartbeat` in each configuration revision, in milliseconds.
const LEASES: [(u64, u64); 3] = [(6_000, 600), (3_000, 300), (4_000, 200)];

/// `limits.entry_bytes` and `limits.frame_bytes` in each configuration revision.
const LIMITS: [(u64, u64); 3] = [(8 << 20, 16 << 20), (1 << 20, 4 << 20), (128 << 10, 192 << 10)];

/// Which settings vary in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SettingsVariation {
    Nothing,
    /// Only the size limits vary, because at feature level 1 the operator must keep the lease settings equal.
    Limits,
    Everything,
}

/// Makes the settings vary if the plan has `VariedSettings`. Half of the plans that vary leases begin with the worst
/// case: the queens restart with a shorter lease while a forager is paused.
pub(super) fn add_to(mut plan: Plan) -> Plan {
    let mut random = Random::new(plan.seed ^ 0x5e77_1465);
    if plan.has(Feature::VariedSettings) {
        plan.settings = if plan.old_queens == 0 { SettingsVariation::Everything } else { SettingsVariation::Limits };
    }
    if plan.settings == SettingsVariation::Everything && random.percent(50) {
        for (at, lasts, action) in
            [(0, 7_000, FaultAction::Stop(Victim::Forager)), (50, 50, FaultAction::Kill(Victim::AllQueens))]
        {
            let (at, lasts) = (Duration::from_millis(at), Duration::from_millis(lasts));
            let number = plan.faults.iter().map(|fault| fault.number + 1).max().unwrap_or(0);
            plan.faults.push(Fault { number, at, lasts, action, pick: random.next() });
        }
    }
    plan
}

impl SettingsVariation {
    /// The longest lease in any configuration revision, which an operator passes to a restore. 0 if leases do not vary.
    pub(super) fn longest_lease_ms(self) -> u64 {
        LEASES.iter().map(|(ttl, _)| *ttl).filter(|_| self == Self::Everything).max().unwrap_or(0)
    }

    /// The configuration for a queen's `start_number`-th start, counted from 1. Each restart uses the next revision.
    pub(super) fn draw(self, mut config: QueenConfig, start_number: u32, random: &mut Random) -> QueenConfig {
        if self == Self::Nothing {
            return config;
        }
        let revision = (start_number as usize - 1 + usize::from(random.percent(AHEAD_PERCENT))) % LEASES.len();
        let ((entry, frame), (ttl, heartbeat)) = (LIMITS[revision], LEASES[revision]);
        (config.limits.entry_bytes, config.limits.frame_bytes) = (Size(entry), Size(frame));
        if self == Self::Everything {
            (config.lease.ttl, config.lease.heartbeat) = (Span(ttl), Span(heartbeat));
        }
        config
    }
}

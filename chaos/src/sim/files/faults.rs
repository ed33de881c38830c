//! Adds faults of the store to a plan, and faults of foragers while their transfers are delayed.

use std::time::Duration;

use super::Trouble;
use crate::random::Random;
use crate::sim::features::Feature;
use crate::sim::plan::{Fault, FaultAction, Plan, Victim};

/// The maximum time between the starts of two faults of the store, in milliseconds.
const MAX_GAP_MS: u64 = 9_000;

/// The maximum duration of an ordinary fault, in milliseconds. It exceeds a lease and a program's timeout.
const MAX_LASTS_MS: u64 = 4_500;

/// The duration of a long fault of the store, and the percentage of its faults that are long.
const LONG_MS: u64 = 30_000;
const LONG_PERCENT: u64 = 3;

/// The percentage of the store's faults during which a forager has a fault too.
const WITH_FORAGER_PERCENT: u64 = 70;

pub(super) const TROUBLES: [Trouble; 6] =
    [Trouble::Refuses, Trouble::Hangs, Trouble::Slow, Trouble::Late, Trouble::Flaky, Trouble::Full];

/// Whose requests a fault affects; `None` for everyone's.
const CLIENTS: [Option<Victim>; 5] =
    [None, None, Some(Victim::AllForagers), Some(Victim::Forager), Some(Victim::Leader)];

const OF_FORAGERS: [FaultAction; 6] = [
    FaultAction::Kill(Victim::Forager),
    FaultAction::Kill(Victim::Forager),
    FaultAction::Kill(Victim::AllForagers),
    FaultAction::Stop(Victim::Forager),
    FaultAction::Isolate(Victim::Forager),
    FaultAction::PowerLoss(Victim::Forager),
];

/// Adds the faults if the plan has `Files`. They start during the plan's other faults.
pub(in crate::sim) fn add_to(mut plan: Plan) -> Plan {
    if !plan.has(Feature::Files) {
        return plan;
    }
    let mut random = Random::new(plan.seed ^ 0xb1_ec75);
    let end = plan.faults.iter().map(|fault| fault.at).max().unwrap_or_default();
    let mut at_ms = random.below(MAX_GAP_MS / 3);
    let mut added = Vec::new();
    while Duration::from_millis(at_ms) <= end {
        let lasts_ms = if random.percent(LONG_PERCENT) { LONG_MS } else { 100 + random.below(MAX_LASTS_MS) };
        let (trouble, who) = (random.in_range(0..TROUBLES.len()), random.in_range(0..CLIENTS.len()));
        added.push((at_ms, lasts_ms, FaultAction::Store(TROUBLES[trouble], CLIENTS[who])));
        if random.percent(WITH_FORAGER_PERCENT) {
            let action = OF_FORAGERS[random.in_range(0..OF_FORAGERS.len())];
            let max_ms = if random.percent(40) { 200 } else { MAX_LASTS_MS };
            added.push((at_ms + random.below(lasts_ms), 10 + random.below(max_ms), action));
        }
        at_ms += 1 + random.below(MAX_GAP_MS);
    }
    let first = plan.faults.iter().map(|fault| fault.number + 1).max().unwrap_or(0);
    for (number, (at, lasts, action)) in (first..).zip(added) {
        let (at, lasts) = (Duration::from_millis(at), Duration::from_millis(lasts));
        plan.faults.push(Fault { number, at, lasts, action, pick: random.next() });
    }
    plan.faults.sort_by_key(|fault| fault.at);
    plan
}

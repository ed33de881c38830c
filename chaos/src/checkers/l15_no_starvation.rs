//! L15: small nodes overtake a large one that does not fit, but only until a forager is reserved for it.

use std::collections::BTreeMap;

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal, What};
use crate::work::resources::SMALL_TASK_MS;

const PROPERTY: &str = "L15 no starvation";

/// The documented time for which small nodes may overtake.
const OVERTAKING_MS: u64 = 5_000;

/// The large node is ready after half a small task, and waits for one more once it has a forager. The last second is
/// for ticks, its own run and polling.
const LIMIT_MS: u64 = SMALL_TASK_MS / 2 + OVERTAKING_MS + SMALL_TASK_MS + 1_000;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_goal(evidence, Goal::LargeNodeRuns, LIMIT_MS, PROPERTY)?;
    for record in &evidence.records {
        if let What::Reached { goal: Goal::LargeNodeRuns, after_ms: Some(ms @ ..OVERTAKING_MS), .. } = record.what {
            let what = format!("the large node ran after {ms} ms, so small ones did not fill the gaps");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    check_reservations(evidence)
}

/// Checks that reserved resources stay free, whatever the faults. Only the assignments that were in flight when the
/// forager was named may take them, and its slots bound those.
fn check_reservations(evidence: &Evidence) -> Result<(), Violation> {
    let in_flight = evidence.plan().map_or(0, |plan| plan.slots as usize);
    let mut intrusions = BTreeMap::new();
    for one in evidence.allocations() {
        let Some(reserved) = &one.reserved else { continue };
        let count = intrusions.entry(reserved).or_insert(0);
        *count += one.excess(evidence, &evidence.request(&reserved.graph, &reserved.node)).count();
        if *count > in_flight {
            return Err(Violation::new(PROPERTY, format!("{count} attempts took reserved resources: {one:?}")));
        }
    }
    Ok(())
}

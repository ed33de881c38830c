//! Finished graphs that have been kept long enough.

use super::{Now, Policy};
use crate::command::Command;
use crate::in_flight::InFlight;
use crate::state::State;

/// Graphs that are removed by one decision.
const MAX_REMOVALS: usize = 256;

/// Removes the oldest graphs that are due: at a sweep, and between sweeps whenever there are enough to fill a decision. So a
/// few cost no more entries than there are ticks, and the tick sets no limit to how many go in a second.
pub(super) fn retire(state: &State, in_flight: &InFlight, now: Now, policy: &Policy, sweep: bool) -> Vec<Command> {
    let due = state.index.finished.iter().take_while(|(finished, _)| finished.plus(policy.retention) <= now.elapsed);
    if !sweep && due.clone().nth(MAX_REMOVALS - 1).is_none() {
        return Vec::new();
    }
    due.map(|(_, graph)| *graph)
        .filter(|graph| !in_flight.removes_graph(*graph) && state.open_attempts(*graph).next().is_none())
        .take(MAX_REMOVALS)
        .map(|graph| Command::RemoveGraph { graph, dedupe_window: policy.dedupe_window })
        .collect()
}

//! Removes finished graphs whose retention has ended.

use super::Now;
use super::in_flight::InFlight;
use crate::command::Command;
use crate::machine::State;
use crate::state::Policy;

/// Maximum number of graphs that one decision removes.
const MAX_REMOVALS: usize = 256;

/// Removes the oldest graphs whose retention has ended. Between ticks (when `sweep` is false), does so only if at least
/// `MAX_REMOVALS` are due. Rare removals thus cost at most one entry per tick, and frequent ones do not wait for a
/// tick. While the archive is on, the command that archives a graph removes it instead.
pub(super) fn remove_expired(
    state: &State,
    in_flight: &InFlight,
    now: Now,
    policy: &Policy,
    sweep: bool,
) -> Vec<Command> {
    let due = state.index.finished.iter().take_while(|(finished, _)| finished.plus(policy.retention) <= now.elapsed);
    if state.archive().is_on() || (!sweep && due.clone().nth(MAX_REMOVALS - 1).is_none()) {
        return Vec::new();
    }
    due.map(|(_, graph)| *graph)
        .filter(|graph| !in_flight.removes_graph(*graph) && state.open_attempts(*graph).next().is_none())
        .take(MAX_REMOVALS)
        .map(|graph| Command::RemoveGraph { graph, dedupe_window: policy.dedupe_window })
        .collect()
}

//! Expires an abandoned drill, and removes the canaries (test graphs, foragers and tools) of a drill that has ended.

use super::Now;
use super::in_flight::InFlight;
use crate::command::{Command, DrillCommand};
use crate::machine::State;
use crate::state::{Drill, DrillOutcome, GraphPhase};

/// Maximum number of graphs that one decision examines.
const MAX_GRAPHS: usize = 256;

pub(super) fn clean_up(state: &State, in_flight: &InFlight, now: Now) -> Vec<Command> {
    if let Some(&Drill { id, expires_at, .. }) = state.running_drill() {
        let expire = Command::Drill(DrillCommand::Finish { id, outcome: DrillOutcome::Expired, results: Vec::new() });
        return (expires_at <= now.elapsed).then_some(expire).into_iter().collect();
    }
    let Some(&Drill { id, .. }) = state.drill() else { return Vec::new() };
    let graphs = state.canary_graphs(id).take(MAX_GRAPHS).filter_map(|record| {
        let graph = record.no;
        if !matches!(record.phase, GraphPhase::Stopped(_)) {
            return Some(Command::Cancel { graph, cleanup: None });
        }
        let is_idle = record.finished_at.is_some() && state.open_attempts(graph).next().is_none();
        (is_idle && !in_flight.removes_graph(graph))
            .then_some(Command::RemoveGraph { graph, dedupe_window: Drill::DEDUPE_WINDOW })
    });
    let foragers = state.canary_foragers(id).filter(|forager| forager.is_gone());
    let foragers = foragers.map(|forager| Command::RemoveForager { forager: forager.no });
    let has_graphs = state.canary_graphs(id).next().is_some();
    let tools = state.canary_tools(id).filter(|_| !has_graphs).map(|name| Command::DeleteTool { name: name.clone() });
    graphs.chain(foragers).chain(tools).collect()
}

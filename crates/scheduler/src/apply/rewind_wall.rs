//! `RewindWall`: the only command that moves the cluster's wall clock back.

use std::sync::Arc;

use antfarm_model::WallTime;

use crate::command::{Command, Entry};
use crate::machine::State;
use crate::state::GraphPhase;

impl State {
    /// Whether `wall` is behind the cluster's wall clock and the feature level allows [`Command::RewindWall`], which an
    /// entry needs to set the clock back.
    pub fn needs_rewind(&self, wall: WallTime) -> bool {
        wall < self.core.wall && self.permits(&Command::RewindWall).is_ok()
    }

    /// Sets the wall clock to the entry's time if that is later, or if the entry contains `RewindWall`. Runs before the
    /// entry's timers and commands.
    pub(super) fn move_wall(&mut self, entry: &Entry) {
        if entry.wall >= self.core.wall {
            self.core.wall = entry.wall;
        } else if entry.commands.contains(&Command::RewindWall) && self.needs_rewind(entry.wall) {
            self.core.wall = entry.wall;
            self.rewind_schedules();
        }
    }

    /// After the clock is set back, re-arms the deadlines and `not_before` times that are in the future again.
    fn rewind_schedules(&mut self) {
        let (wall, timers) = (self.core.wall, &mut self.index.timers);
        for graph in self.core.graphs.values_mut() {
            if !graph.children.is_empty() && !matches!(graph.phase, GraphPhase::Stopped(_)) {
                timers.wake_children(Arc::make_mut(graph));
            }
            let due = graph.shape().schedule().partition_point(|(moment, _)| *moment <= wall);
            if let Some(due) = u32::try_from(due).ok().filter(|due| *due < graph.checkpoint.fired) {
                timers.cancel_schedule(graph);
                Arc::make_mut(graph).checkpoint.fired = due;
                timers.set_schedule(graph);
            }
        }
    }
}

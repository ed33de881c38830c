//! `Cancel`: stops assigning a graph's instances and cancels its open attempts.

use antfarm_model::{GraphNo, OnCancel};

use super::{Answer, Step};
use crate::command::{PassedDeadlines, Refusal};
use crate::state::{GraphPhase, GraphState, Reply, Task};

impl Step<'_> {
    /// Without a choice of `cleanup`, the graph's `on_cancel` applies.
    pub(super) fn cancel_graph(&mut self, graph: GraphNo, cleanup: Option<bool>) -> Answer {
        let record = self.graph(graph)?;
        let cleanup = cleanup.unwrap_or(record.shape.on_cancel() == OnCancel::Cleanup) && record.shape.has_conditions();
        match record.phase {
            GraphPhase::Stopped(GraphState::Cancelled) => Ok(Reply::Done),
            GraphPhase::Stopped(_) => Err(Refusal::GraphEnded),
            GraphPhase::Running | GraphPhase::Paused if cleanup => self.clean_up(graph),
            GraphPhase::Running | GraphPhase::Paused => {
                self.stop_graph(graph, GraphState::Cancelled, None);
                Ok(Reply::Done)
            }
        }
    }

    /// Halts everything but the nodes with `when: always`. A paused graph is resumed, so that they can run.
    fn clean_up(&mut self, graph: GraphNo) -> Answer {
        let has_begun = self.graph_mut(graph).is_none_or(|record| std::mem::replace(&mut record.cleaning_up, true));
        self.resume_graph(graph, Some(PassedDeadlines::Waive))?;
        if !has_begun && self.is_active(graph) {
            self.announce(graph);
            self.cancel_blocked_attempts(graph);
            self.spawn(graph, [Some(Task::Halt { next: 0 })]);
            self.finish_graph(graph);
        }
        Ok(Reply::Done)
    }
}

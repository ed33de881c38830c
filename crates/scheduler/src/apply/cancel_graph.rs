//! `CancelGraph`: stops assigning a graph's instances and cancels its open attempts.

use antfarm_model::GraphNo;

use super::{Answer, Step};
use crate::command::Refusal;
use crate::state::{GraphPhase, GraphState, Reply};

impl Step<'_> {
    pub(super) fn cancel_graph(&mut self, graph: GraphNo) -> Answer {
        match self.graph(graph)?.phase {
            GraphPhase::Stopped(GraphState::Cancelled) => Ok(Reply::Done),
            GraphPhase::Stopped(_) => Err(Refusal::GraphEnded),
            GraphPhase::Running | GraphPhase::Paused => {
                self.stop_graph(graph, GraphState::Cancelled, None);
                Ok(Reply::Done)
            }
        }
    }
}

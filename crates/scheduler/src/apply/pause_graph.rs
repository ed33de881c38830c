//! `PauseGraph` and `Resume`: suspend and resume assignments for a graph.

use antfarm_model::GraphNo;

use super::{Answer, Step};
use crate::command::{Event, Refusal};
use crate::state::{GraphPhase, GraphState, Reply, RestorePause};

impl Step<'_> {
    pub(super) fn pause_graph(&mut self, graph: GraphNo) -> Answer {
        match self.graph(graph)?.phase {
            GraphPhase::Stopped(_) => Err(Refusal::GraphEnded),
            GraphPhase::Paused => {
                if self.graph(graph)?.restore_pause().is_some()
                    && let Some(record) = self.graph_mut(graph)
                {
                    record.continuation_mut().pause = Some(RestorePause::ByOperator);
                }
                Ok(Reply::Done)
            }
            GraphPhase::Running => {
                self.state.index.ready.pause(graph);
                self.state.index.waits.pause(graph);
                self.enter(graph, GraphPhase::Paused, GraphState::Paused);
                Ok(Reply::Done)
            }
        }
    }

    pub(super) fn unpause_graph(&mut self, graph: GraphNo) -> Answer {
        match self.graph(graph)?.phase {
            GraphPhase::Stopped(_) => Err(Refusal::GraphEnded),
            GraphPhase::Running => Ok(Reply::Done),
            GraphPhase::Paused => {
                self.state.index.ready.resume(graph);
                self.state.index.waits.resume(graph);
                self.enter(graph, GraphPhase::Running, GraphState::Running);
                Ok(Reply::Done)
            }
        }
    }

    fn enter(&mut self, graph: GraphNo, phase: GraphPhase, state: GraphState) {
        if let Some(record) = self.graph_mut(graph) {
            record.phase = phase;
        }
        self.emit(Event::Graph { graph, state, finished: false });
    }
}

//! `RemoveGraph`: removes a finished graph and reserves its id for the deduplication window.

use std::sync::Arc;

use antfarm_model::{GraphNo, Span};

use super::{Answer, Step};
use crate::command::{Event, Refusal};
use crate::index::Timer;
use crate::levels::Rule;
use crate::state::{Reply, Shape, Tombstone};

impl Step<'_> {
    pub(super) fn remove_graph(&mut self, graph: GraphNo, dedupe_window: Span) -> Answer {
        let finished_at = self.graph(graph)?.finished_at;
        let Some((_, finished)) = finished_at else { return Err(Refusal::GraphActive) };
        if self.state.open_attempts(graph).next().is_some() {
            return Err(Refusal::GraphActive);
        }
        let record = self.state.core.graphs.remove(&graph).ok_or(Refusal::UnknownGraph)?;
        self.release_tools_and_bundle(record.shape());
        let id = record.shape().graph().id.clone();
        let until = self.elapsed().plus(dedupe_window);
        self.state.index.graphs.remove(&id);
        self.state.index.finished.remove(&(finished, graph));
        let summary = self.state.follows(Rule::TombstoneSummaries).then(|| Arc::new(record.summary()));
        self.state.core.tombstones.insert(id.clone(), Tombstone { until, summary });
        self.state.index.timers.at_elapsed(until, Timer::Tombstone(id.clone()));
        self.state.removed.push(record);
        self.emit(Event::GraphRemoved { graph, id });
        Ok(Reply::Done)
    }

    /// Undoes [`Step::use_tools_and_bundle`].
    pub(super) fn release_tools_and_bundle(&mut self, shape: &Shape) {
        for tool in shape.tools() {
            if let Some(used) = self.state.core.tools.get_mut(&tool.tool) {
                used.users = used.users.saturating_sub(1);
            }
            self.drop_tool_if_unused(tool.tool);
        }
        self.release_bundle(shape.bundle());
    }
}

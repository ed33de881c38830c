//! `Outgrown`: fails a graph that the leader has found too large for the queens' memory.

use super::failure::Failure;
use super::{Answer, Step};
use crate::command::Refusal;
use crate::state::{GraphState, InstanceId, InstanceState, Reply, Stage, Task};

impl Step<'_> {
    /// The graph's handlers still run, unless they were all that was left.
    pub(super) fn fail_outgrown(&mut self, id: InstanceId, run: u32, needed: u64, limit: u64) -> Answer {
        let record = self.in_run(id.graph, run)?;
        let instance = record.instance(id.node, id.index).filter(|one| record.can_be_outgrown(id, one));
        let is_in_child = instance.filter(|_| !record.has_running()).ok_or(Refusal::NotReady)?.stage == Stage::InChild;
        let why = Failure::Outgrown { needed: needed.div_ceil(1 << 20), limit: limit >> 20 };
        if record.is_ending() || !record.shape.has_conditions() {
            let state = if record.cleaning_up { GraphState::Cancelled } else { GraphState::Failed };
            let by = record.stopped_by.or(Some(id)).filter(|_| !record.cleaning_up);
            self.set(id, InstanceState::Failed, None);
            if let Some(instance) = self.instance_mut(id) {
                instance.history_mut().text = Some(why.text());
            }
            self.stop_graph(id.graph, state, by);
        } else {
            if let Some(record) = self.graph_mut(id.graph) {
                record.stopped_by = Some(id);
            }
            // The rest of the backlog would grow the graph further.
            self.put_first(id.graph, Task::Halt { next: 0 });
            self.cancel_blocked_attempts(id.graph);
            if !is_in_child {
                self.fail(id, why);
            } else if let Some(instance) = self.instance_mut(id) {
                instance.history_mut().text = Some(why.text()); // it fails when its child has ended
            }
        }
        Ok(Reply::Done)
    }
}

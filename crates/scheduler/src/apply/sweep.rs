//! The task that changes the state of all instances of one node, in batches of adjacent identical instances.

use std::sync::Arc;

use antfarm_model::{GraphNo, NodeNo};

use super::Step;
use super::work::cost;
use crate::collections::CHUNK;
use crate::state::{Attempts, Change, Halt, Instance, InstanceState, Instances, Shape, Stage, Task};

impl Step<'_> {
    pub(super) fn sweep(&mut self, graph: GraphNo, node: NodeNo, next: u32, change: Change) {
        let Some(record) = self.state.graph(graph) else { return };
        let (count, shape) = (record.instance_count(node), Arc::clone(&record.shape));
        let options = shape.options(node);
        if change == Change::Expire && options.optional && !record.is_reached(node) {
            return; // its successors would overtake its dependencies, so it expires when it is resolved
        }
        let is_cleanup = change == Change::Halt && record.halt(node) == Some(Halt::Cleanup);
        let target = if is_cleanup { InstanceState::Cancelled } else { change.target() };
        let is_staged = change == Change::Ready && (options.action.is_some() || options.filters_items());
        if next >= count || (matches!(change, Change::Expire | Change::Ready) && !self.is_active(graph)) {
            return;
        }
        let mut rest = Instances { graph, node, start: next, len: count - next };
        self.charge(cost::TRANSITION);
        if next == 0 && count > 1 && !change.propagates() && !is_staged {
            self.charge(count as usize / CHUNK);
            if self.set_untouched(rest, target) {
                return;
            }
        }
        let run = rest.take_first(self.batch_len(&rest, &change).unwrap_or(1));
        self.charge(run.len as usize / cost::BULK);
        if rest.len > 0 {
            self.run_next(Task::Sweep { node, next: rest.start, change: change.clone() });
        }
        if change == Change::Halt {
            self.halt_started(&shape, &run);
        }
        if self.instance(run.first()).is_some_and(|first| change.applies_to(first)) {
            match change {
                Change::Ready if options.filters_items() => self.set_stage(&run, Stage::Evaluating),
                Change::Ready => self.admit(&shape, &run),
                Change::Skip => self.set_equal(&run, target, None, |_| {}),
                Change::Fail(why) => self.fail_equal(&run, why),
                Change::Expire => self.expire(&run),
                Change::Halt => {
                    self.set_equal(&run, InstanceState::Waiting, None, |_| {});
                    self.set_equal(&run, target, None, |_| {});
                }
            }
        }
    }

    /// Halts the children of identical instances. In a child it also cancels their attempts, which would otherwise take
    /// a search of the whole graph's attempts for each failed child.
    fn halt_started(&mut self, shape: &Shape, run: &Instances) {
        let Some(first) = self.instance(run.first()).filter(|first| !first.state.is_final()) else { return };
        if first.stage == Stage::InChild {
            for child in run.range().rev().filter_map(|index| shape.child_of(run.node, index)) {
                self.run_next(Task::Halt { next: child.first().0 });
            }
        } else if shape.owner(run.node).is_some() {
            for open in first.open.clone() {
                Attempts { instances: *run, fence: open.fence }
                    .iter()
                    .for_each(|id| self.cancel_blocked(id, open.forager));
            }
        }
    }

    /// How many leading instances of `rest` can be changed as a batch, with the same effects and events as one at a
    /// time. `None` means a single instance.
    fn batch_len(&self, rest: &Instances, change: &Change) -> Option<u32> {
        if rest.len == 1 {
            return None;
        }
        let graph = self.state.graph(rest.graph)?;
        let first = graph.instance(rest.node, rest.start)?;
        if change.propagates() && change.applies_to(first) {
            // Only the first instance that reaches the target state affects other nodes. So a batch may start only
            // after an instance that is already in that state.
            let repeats = graph.instance(rest.node, rest.start.checked_sub(1)?)?.state == change.target();
            if !repeats || !first.open.is_empty() || graph.shape().has_successors_of_one(rest.node) {
                return None;
            }
        }
        let batch = Instances { len: rest.len.min(self.batch_size()), ..*rest };
        if first.state.is_final() {
            // Check only that the instances are final, because a full comparison would also compare their results.
            let is_final = |index: &u32| graph.instance(rest.node, *index).is_some_and(|one| one.state.is_final());
            return batch.range().take_while(is_final).last().map(|last| last + 1 - rest.start);
        }
        graph.equal_ranges(&batch).next().map(|run| run.len)
    }
}

impl Change {
    fn target(&self) -> InstanceState {
        match self {
            Self::Ready => InstanceState::Ready,
            Self::Fail(_) => InstanceState::Failed,
            Self::Skip | Self::Halt => InstanceState::Skipped,
            Self::Expire => InstanceState::Expired,
        }
    }

    /// Whether changing one instance can affect other nodes.
    fn propagates(&self) -> bool {
        matches!(self, Self::Fail(_) | Self::Expire)
    }

    fn applies_to(&self, instance: &Instance) -> bool {
        match self {
            _ if instance.stage == Stage::InChild => false, // only the end of its child ends it
            Self::Ready if instance.stage != Stage::None => false,
            Self::Ready | Self::Fail(_) => instance.state == InstanceState::Waiting && instance.held_until.is_none(),
            Self::Skip => instance.state == InstanceState::Waiting,
            Self::Halt => matches!(instance.state, InstanceState::Waiting | InstanceState::Ready),
            // An instance that needs a decision does not expire.
            Self::Expire => !instance.state.is_final() && instance.state != InstanceState::NeedsDecision,
        }
    }
}

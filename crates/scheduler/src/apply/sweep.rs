//! The task that changes the state of all instances of one node, in batches of adjacent identical instances.

use antfarm_model::{GraphNo, NodeNo};

use super::Step;
use super::work::cost;
use crate::collections::CHUNK;
use crate::state::{Change, Instance, InstanceState, Instances, Task};

impl Step<'_> {
    pub(super) fn sweep(&mut self, graph: GraphNo, node: NodeNo, next: u32, change: Change) {
        let count = self.state.graph(graph).map_or(0, |graph| graph.instance_count(node));
        if next >= count || (matches!(change, Change::Expire | Change::Ready) && !self.is_active(graph)) {
            return;
        }
        let mut rest = Instances { graph, node, start: next, len: count - next };
        self.charge(cost::TRANSITION);
        if next == 0 && count > 1 && !change.propagates() {
            self.charge(count as usize / CHUNK);
            if self.set_untouched(rest, change.target()) {
                return;
            }
        }
        let run = rest.take_first(self.batch_len(&rest, &change).unwrap_or(1));
        self.charge(run.len as usize / cost::BULK);
        if rest.len > 0 {
            self.run_next(Task::Sweep { node, next: rest.start, change: change.clone() });
        }
        if self.instance(run.first()).is_some_and(|first| change.applies_to(first)) {
            match change {
                Change::Ready | Change::Skip => self.set_equal(&run, change.target(), None, |_| {}),
                Change::Fail(why) => self.fail_equal(&run, why),
                Change::Expire => self.expire(&run),
                Change::Halt => {
                    self.set_equal(&run, InstanceState::Waiting, None, |_| {});
                    self.set_equal(&run, InstanceState::Skipped, None, |_| {});
                }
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
            Self::Ready | Self::Fail(_) => instance.state == InstanceState::Waiting && instance.held_until.is_none(),
            Self::Skip => instance.state == InstanceState::Waiting,
            Self::Halt => matches!(instance.state, InstanceState::Waiting | InstanceState::Ready),
            // An instance that needs a decision does not expire.
            Self::Expire => !instance.state.is_final() && instance.state != InstanceState::NeedsDecision,
        }
    }
}

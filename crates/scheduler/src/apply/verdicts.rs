//! `Verdict`: follows the leader's evaluation of an `if`. `apply` never evaluates a condition itself.

use std::sync::Arc;

use antfarm_model::{GraphNo, NodeNo};

use super::failure::Failure;
use super::work::cost;
use super::{Answer, Step};
use crate::command::Refusal;
use crate::index::Wait;
use crate::state::{Change, ConditionState, Edges, InstanceId, InstanceState, Instances, Reply, Stage, Task};

impl Step<'_> {
    pub(super) fn set_condition(&mut self, graph: GraphNo, node: NodeNo, condition: ConditionState) {
        let Some(gate) = self.graph_mut(graph).and_then(|record| record.gates.get_mut(node.0 as usize)) else { return };
        let first = Instances::one(InstanceId { graph, node, index: 0 });
        if std::mem::replace(&mut gate.condition, condition) == ConditionState::Evaluating {
            self.state.index.waits.take(Wait::NodeVerdict, &first);
        }
        if condition == ConditionState::Evaluating {
            self.state.index.waits.add(Wait::NodeVerdict, &first);
        }
    }

    pub(super) fn node_verdict(
        &mut self,
        graph: GraphNo,
        run: u32,
        node: NodeNo,
        verdict: &Result<bool, Arc<str>>,
    ) -> Answer {
        let record = self.in_run(graph, run)?;
        if record.condition(node) != ConditionState::Evaluating {
            return Err(Refusal::NotReady);
        }
        // The node may have expired or been halted while it waited.
        let is_moot =
            record.forbids_start(node) || record.progress(node).is_none_or(|it| it.skipped || it.unsettled == 0);
        let shape = Arc::clone(&record.shape);
        let known = verdict.as_ref().ok().filter(|_| !is_moot).map(|verdict| ConditionState::Known(*verdict));
        self.set_condition(graph, node, known.unwrap_or_default());
        match verdict {
            _ if is_moot => {}
            Ok(true) => self.resolve_node(graph, &shape, node),
            Ok(false) => self.skip_untriggered(graph, node),
            Err(why) => {
                self.release_withheld(graph, node);
                let change = Change::Fail(Failure::Condition(why).text());
                self.spawn(graph, [Some(Task::Sweep { node, next: 0, change })]);
            }
        }
        Ok(Reply::Done)
    }

    pub(super) fn item_verdict(&mut self, id: InstanceId, run: u32, verdict: &Result<bool, Arc<str>>) -> Answer {
        self.check_stage(id, run, Stage::Evaluating)?;
        let record = self.graph(id.graph)?;
        let ConditionState::PerItem { bytes } = record.condition(id.node) else { return Err(Refusal::NotReady) };
        let shape = Arc::clone(&record.shape);
        self.charge(cost::TRANSITION);
        match verdict {
            Ok(true) => {
                if self.check_item_arguments(id, bytes) {
                    self.admit(&shape, &Instances::one(id));
                }
            }
            Ok(false) => self.filter(id),
            Err(why) => self.fail(id, Failure::Condition(why)),
        }
        Ok(Reply::Done)
    }

    /// Skips one item and what waits for exactly that instance. The node's other successors run if any item does.
    fn filter(&mut self, id @ InstanceId { graph, node, index }: InstanceId) {
        let one = Instances::one(id);
        self.set_equal(&one, InstanceState::Skipped, None, |instance| instance.stage = Stage::Filtered);
        let Some(record) = self.state.graph(graph) else { return };
        let skip = |edges| Some(Task::Skip { node, edges, only_results: false, next: 0 });
        if record.progress(node).is_some_and(|progress| progress.unsettled == 1) && record.is_declined(node) {
            self.spawn(graph, [skip(Edges::Any)]);
        } else {
            let release = self.settle(&one, true);
            self.spawn(graph, [skip(Edges::Instance(index)), release]);
        }
        self.finish_graph(graph);
    }
}

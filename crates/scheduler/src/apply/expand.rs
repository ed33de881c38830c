//! Expands a `for_each` node into one instance per item, and checks each instance's arguments.

use antfarm_model::{GraphDefinition, GraphNo, NodeNo, Reference, RenderError, Variable, attachments_in};

use super::Step;
use super::failure::Failure;
use super::resolve::Metered;
use super::work::cost;
use crate::collections::{CHUNK, Chunked};
use crate::command::Event;
use crate::index::Wait;
use crate::state::{Change, ConditionState, Instance, InstanceId, InstanceState, Instances, Shape, Stage, Task};

impl Step<'_> {
    /// Makes the instances of a `for_each` node ready. `bytes` is the length of its arguments without the items.
    pub(super) fn start_for_each(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo, bytes: u32) {
        let Some(record) = self.state.graph(graph).filter(|_| self.is_active(graph)) else { return };
        if record.array_len(node).is_none() {
            let only = record.all_of(node);
            let is_open = |one: &Instance| {
                one.state == InstanceState::Waiting
                    || (one.state == InstanceState::NeedsDecision && self.is_restored(graph))
            };
            if !record.instance(node, 0).is_some_and(is_open) {
                return;
            }
            match self.count_items(only.first(), shape) {
                Some(0) => return self.succeed_without_items(&only),
                Some(count) => self.expand(graph, node, count),
                None => return,
            }
        }
        let has_items = self.state.graph(graph).is_some_and(|record| record.has_item_arguments(node));
        self.run_next(Task::Sweep { node, next: 0, change: Change::Ready });
        if shape.options(node).filters_items() {
            self.set_condition(graph, node, ConditionState::PerItem { bytes }); // only the items that pass are checked
        } else if has_items {
            self.run_next(Task::CheckItems { node, next: 0, bytes });
        }
    }

    /// The length of a `for_each` node's list. If the list is invalid, fails the node's only instance and returns
    /// `None`.
    fn count_items(&mut self, only: InstanceId, shape: &Shape) -> Option<u32> {
        let (record, node) = (self.state.graph(only.graph)?, only.node);
        let results = Metered::new(record);
        let counted = results.template(node).map_or(Ok(None), |template| template.item_count());
        let source = shape.control(node).and_then(antfarm_model::Control::list_source);
        let instance = source.and_then(|of| record.instance(of.node, of.index.unwrap_or(0)));
        let result = instance.and_then(|instance| instance.result()).map_or("", AsRef::as_ref);
        let (read, is_attached) =
            (result.len(), matches!(counted, Ok(None)) && attachments_in(result).next().is_some());
        let limits = self.state.settings().map_or_default(|settings| settings.limits);
        let limit = limits.instances().min(GraphDefinition::MAX_INSTANCES.into());
        let others = u64::from(record.counts.total() - 1);
        self.charge((results.scanned() + read) / cost::BULK);
        let why = match &counted {
            &Ok(Some(count)) => match u32::try_from(count) {
                Ok(count) if others + u64::from(count) <= limit => return Some(count),
                Ok(_) | Err(_) => Failure::TooManyItems { count, limit },
            },
            Ok(None) => {
                let node = source.and_then(|of| shape.node(of.node)).map_or("?", |it| it.id);
                if is_attached { Failure::ListIsAttached { node } } else { Failure::NotAList { node } }
            }
            Err(error) => Failure::of_arguments(shape, error, self.state.feature_level()),
        };
        self.fail(only, why);
        None
    }

    /// Completes a `for_each` node whose list is empty. The node stays a single instance, whose result is the empty
    /// list.
    fn succeed_without_items(&mut self, only: &Instances) {
        self.charge(2 * cost::TRANSITION);
        self.succeed_without_attempt(only.first(), &"[]".into());
    }

    /// Replaces the node's only instance with `count` instances. If that instance needed a decision after a restore, so
    /// does each new instance. O(chunks).
    fn expand(&mut self, graph: GraphNo, node: NodeNo, count: u32) {
        self.charge(cost::TRANSITION + count as usize / CHUNK);
        let each = self.take_undecided(InstanceId { graph, node, index: 0 }).unwrap_or_default();
        let Some(record) = self.graph_mut(graph) else { return };
        let mut instances = Chunked::default();
        instances.push_copies(&each, count as usize);
        record.expanded.insert(node, instances);
        record.counts.add(each.state, count - 1);
        if let Some(progress) = record.progress_mut(node) {
            progress.unsettled = count;
        }
        if let Some(gate) = record.gates.get_mut(node.0 as usize) {
            gate.pending += count - 1;
        }
        // Expansion changes the graph's counts without an instance event, so emit a graph event to make watchers reload
        // them.
        let state = record.state();
        self.emit(Event::Graph { graph, state, finished: false });
        if each.state == InstanceState::NeedsDecision {
            let all = Instances { graph, node, start: 0, len: count };
            self.state.index.waits.add(Wait::Decision, &all);
            self.recount_unproven(&all);
        }
    }

    /// For an irrevocable `for_each` node of a restored graph, records when its list became known. Removes and returns
    /// the node's only instance if it needs a decision.
    fn take_undecided(&mut self, id: InstanceId) -> Option<Instance> {
        let (is_restored, fence) = (self.is_restored(id.graph), self.fence());
        let record = self.graph_mut(id.graph).filter(|record| is_restored && record.shape.is_irrevocable(id.node))?;
        record.continuation_mut().listed_at.insert(id.node, fence);
        let mut only = std::mem::take(record.instance_mut(id).filter(|it| it.state == InstanceState::NeedsDecision)?);
        only.history_mut().text = Some(Failure::Restored.text());
        self.state.index.waits.take(Wait::Decision, &Instances::one(id));
        self.recount_unproven(&Instances::one(id));
        Some(only)
    }

    pub(super) fn check_item(&mut self, graph: GraphNo, node: NodeNo, index: u32, bytes: u32) {
        let id = InstanceId { graph, node, index };
        if self.is_active(graph) && self.instance(id).is_some() {
            self.run_next(Task::CheckItems { node, next: index + 1, bytes });
            self.check_item_arguments(id, bytes);
        }
    }

    /// Fails an instance if its item lacks a field that the arguments use, or makes the arguments too large. Returns
    /// whether it passed.
    pub(super) fn check_item_arguments(
        &mut self,
        id @ InstanceId { graph, node, index }: InstanceId,
        bytes: u32,
    ) -> bool {
        let Some((record, instance)) = self.state.instance(id).filter(|(_, it)| it.stage != Stage::InChild) else {
            return false;
        };
        let is_waiting = instance.state == InstanceState::Waiting && instance.held_until.is_none();
        let results = Metered::new(record);
        let Some(template) = results.template(node) else { return false };
        let mut parts = template.control.placeholders.iter().filter(|one| is_waiting && one.variable == Variable::Item);
        let item = template.item(index);
        let read = parts.clone().count() * (cost::BULK * cost::EVENT + item.map_or(0, str::len));
        let measured = parts.try_fold(bytes as usize, |sum, placeholder| {
            Ok((sum + template.part_of(item, placeholder)?.len()).saturating_sub(Reference::PLACEHOLDER.len()))
        });
        self.charge((read + results.scanned()) / cost::BULK);
        let limit = self.state.args_limit();
        let why = match &measured {
            &Ok(size) if size <= limit => {
                self.note_arguments_size(graph, node, size);
                return true;
            }
            Err(RenderError::MissingPointer { pointer, .. }) => Failure::MissingItemPointer { index, pointer },
            Ok(_) | Err(_) => Failure::ArgumentsTooLarge { limit },
        };
        self.charge(cost::TRANSITION);
        self.fail(id, why);
        false
    }
}

//! Builds the record of a revised graph, as if its finished run had had the new document.
//!
//! Instances are taken over by name. An ordinary retry then resets them, starting from the nodes that differ.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::document::WorkChange;
use antfarm_model::{Dependency, GraphDefinition, NodeNo, When};

use super::difference::Pair;
use super::{Moves, Renumbering, approvals};
use crate::collections::{Chunked, SharedMap};
use crate::state::{
    Checkpoint, Child, ChildProgress, ConditionState, Counts, Gate, GraphRecord, Instance, InstanceId, InstanceState,
    NodeProgress, Origin, ResultIndex, RetryReason, Shape, Stage, Starts,
};

/// Gives the child that an instance of the new record would start, both encoded and decoded. With `Some`, it gets the
/// encoded child of the old record, which is still right.
pub(crate) type CompileChild<'a> =
    dyn FnMut(&GraphRecord, InstanceId, Option<&Arc<[u8]>>) -> Option<(Arc<[u8]>, GraphDefinition)> + 'a;

/// A revised record before its retry.
#[derive(Debug)]
pub(crate) struct Carried {
    pub(crate) record: GraphRecord,
    pub(crate) moves: Moves,
    pub(crate) starts: Starts,
    /// The nodes that are new or do something else, whether or not they have run.
    pub(crate) changed: BTreeMap<NodeNo, RetryReason>,
    /// The approvals that no longer guard all that they did, by their old numbers.
    pub(crate) weakened: BTreeSet<NodeNo>,
}

struct Carrier<'a, 'c> {
    old: &'a GraphRecord,
    new: Carried,
    former: Vec<Option<NodeNo>>,
    compile: &'a mut CompileChild<'c>,
}

impl Carried {
    /// O(n log n) in the nodes, edges and ranges of identical instances of both revisions.
    pub(crate) fn new(old: &GraphRecord, shape: Shape, compile: &mut CompileChild<'_>) -> Self {
        let record = GraphRecord {
            shape: Arc::new(shape),
            stopped_by: None,
            counts: Counts::default(),
            progress: Chunked::default(),
            instances: Chunked::default(),
            checkpoint: Checkpoint::default(),
            results: ResultIndex::default(),
            expanded: SharedMap::default(),
            gates: Chunked::default(),
            children: Chunked::default(),
            answers: SharedMap::default(),
            continuation: None,
            large_arguments: SharedMap::default(),
            ..old.clone()
        };
        let nodes: Vec<NodeNo> = record.shape.submitted().collect();
        let (moves, starts, changed, weakened) = Default::default();
        let new = Self { record, moves, starts, changed, weakened };
        let mut carrier = Carrier { old, new, former: Vec::new(), compile };
        carrier.carry_part(&nodes, None);
        carrier.new.moves.nodes = Renumbering::of(carrier.former.iter().map(|node| node.map(|node| node.0)));
        carrier.carry_references();
        carrier.new
    }
}

impl Carrier<'_, '_> {
    /// Takes over the submitted nodes, or those of one child.
    fn carry_part(&mut self, nodes: &[NodeNo], old_child: Option<&Child>) {
        let (old, shape) = (self.old.shape(), self.new.record.shape());
        self.former.extend(nodes.iter().map(|node| old.sibling_named(old_child, shape.local_name(*node))));
        let parents: Vec<_> = nodes.iter().filter_map(|node| Some((*node, self.carry_node(*node)?))).collect();
        let before: Vec<NodeNo> = old_child.map_or_else(|| old.submitted().collect(), |it| it.nodes().collect());
        self.new.weakened.extend(approvals::weakened((old, &before), (self.new.record.shape(), nodes), &self.former));
        for (node, change) in parents {
            self.carry_children(node, change);
        }
    }

    fn pair(&self, node: NodeNo) -> Option<Pair<'_>> {
        let old = (self.old.shape(), self.former[node.0 as usize]?);
        Some(Pair { old, new: (self.new.record.shape(), node), former: &self.former })
    }

    /// Appends a node's progress and instances. If it may have children to take over, returns how its document has
    /// changed.
    fn carry_node(&mut self, node: NodeNo) -> Option<WorkChange> {
        let (old, former) = (self.old, self.former[node.0 as usize]);
        let pair = self.pair(node);
        let reason = pair.map_or(Some(RetryReason::New), Pair::invalidation);
        let items = pair.and_then(Pair::item_moves);
        let has_other_guard = pair.is_some_and(|it| it.has_other_guard() || has_other_cause(old, it));
        let change = pair.map_or(WorkChange::OtherWork, Pair::document_change);
        let adds_work = pair.is_some_and(|it| it.adds_work(change));
        let Carried { record, moves, starts, changed, .. } = &mut self.new;
        let was_tolerated =
            former.is_some_and(|it| old.distinct_instances(it).any(|one| one.stage == Stage::Tolerated));
        let is_stricter = was_tolerated && !record.shape.options(node).optional;
        push_instances(record, node, former.map(|it| (old, it)), items.as_ref(), reason.is_none());
        let progress = former.and_then(|it| old.progress(it)).copied().unwrap_or_default();
        let unresolved = progress.unresolved.min(record.shape.dependency_count(node));
        record.progress.push(NodeProgress { unresolved, ..progress });
        if record.shape.has_conditions() {
            let gate = former.and_then(|it| old.gates.get(it.0 as usize)).cloned().unwrap_or_default();
            let is_valid = !has_other_guard && items.is_none();
            record
                .gates
                .push(Gate { condition: if is_valid { gate.condition } else { ConditionState::Unknown }, ..gate });
        }
        // A skipped node has no result to discard, and may well be skipped again.
        match reason {
            Some(reason) if !is_skipped(record, node) => starts.rerun(&record.shape, node, reason),
            _ if has_other_guard => starts.check_again(&record.shape, node),
            _ if is_stricter => starts.touch_parents(&record.shape, node),
            _ => {}
        }
        if let Some(items) = items {
            starts.touch(&record.shape, node, None);
            changed.insert(node, RetryReason::ItemsChanged);
            moves.items.insert(node, items);
        }
        changed.extend(reason.or(adds_work.then_some(RetryReason::Changed)).map(|reason| (node, reason)));
        (reason.is_none() && record.shape.options(node).sub_graph().is_some()).then_some(change)
    }

    fn carry_children(&mut self, node: NodeNo, change: WorkChange) {
        let Some((former, is_same)) = self.pair(node).map(|it| (it.old.1, it.has_same_action())) else { return };
        let (old, mut is_compared) = (self.old, false);
        for id in self.new.record.all_of(node).iter() {
            let index = self.new.moves.items.get(&node).map_or(Some(id.index), |items| items.back(id.index));
            let Some(old_child) = index.and_then(|index| old.shape.child_of(former, index)) else { continue };
            let compiled = (self.compile)(&self.new.record, id, is_same.then_some(&old_child.origin.encoded));
            let child = compiled.and_then(|(encoded, definition)| {
                let origin = Origin { node, index: id.index, started_at: old_child.started_at(), encoded };
                Arc::make_mut(&mut self.new.record.shape).attach(origin, definition)
            });
            let nodes = child.and_then(|no| self.new.record.shape.child(no)).map(|it| it.nodes().collect::<Vec<_>>());
            if let Some(nodes) = &nodes {
                self.new.record.children.push(old.child_progress(old_child));
                self.carry_part(nodes, Some(old_child));
                is_compared = true;
            }
            if nodes.is_none() || !self.has_same_result(old_child, id) {
                self.new.starts.touch(&self.new.record.shape, node, Some(id.index));
            }
        }
        // Without a child to compare, it is unknown what has become of the approvals in the document.
        if !is_compared && old.shape.options(former).may_ask() && change != WorkChange::Same {
            self.new.weakened.insert(former);
        }
    }

    /// Whether the new child of an instance computes its result like the old one, and has lost none of its failures.
    fn has_same_result(&self, old: &Child, id: InstanceId) -> bool {
        let (Some(pair), Some(new)) = (self.pair(id.node), self.new.record.shape.child_of(id.node, id.index)) else {
            return false;
        };
        let remains = |(failed, _)| new.nodes().any(|node| self.former[node.0 as usize] == Some(failed));
        self.old.child_failure(old).is_none_or(remains)
            && match (&old.result, &new.result) {
                (Some(old), Some(new)) => {
                    old.json == new.json
                        && pair.are_same_references(old.references.iter().cloned(), new.references.iter().cloned())
                }
                (old, new) => old.is_none() && new.is_none(),
            }
    }

    /// Renumbers what refers to instances, now that all of them have their places.
    fn carry_references(&mut self) {
        let (old, Carried { record, moves, .. }) = (self.old, &mut self.new);
        let forward = |record: &GraphRecord, (node, index)| {
            let id = moves.forward(InstanceId { graph: old.no, node, index })?;
            record.instance(id.node, id.index).map(|_| (id.node, id.index))
        };
        let gate = |it: &Gate| Gate {
            failures: it.failures.iter().filter_map(|failure| forward(record, *failure)).collect(),
            ..*it
        };
        let child =
            |it: &ChildProgress| ChildProgress { failure: it.failure.and_then(|of| forward(record, of)), ..*it };
        (record.gates, record.children) =
            (record.gates.iter().map(gate).collect(), record.children.iter().map(child).collect());
        for (of, answer) in old.answers.iter() {
            if let Some(of) = forward(record, *of).filter(|of| record.shape.options(of.0).approval().is_some()) {
                record.answers.insert(of, Arc::clone(answer));
            }
        }
        let Some(restored) = &old.continuation else { return };
        for (node, indexes) in restored.unreleased.iter() {
            for (index, ()) in indexes.iter() {
                if let Some((node, index)) = forward(record, (*node, *index)) {
                    record.continuation_mut().withhold(node, [index]);
                }
            }
        }
        for node in restored.corrected.iter().filter_map(|(node, ())| moves.nodes.forward(node.0)) {
            record.continuation_mut().corrected.insert(NodeNo(node), ());
        }
        for (node, fence) in restored.listed_at.iter() {
            if let Some(node) = moves.nodes.forward(node.0) {
                record.continuation_mut().listed_at.insert(NodeNo(node), *fence);
            }
        }
    }
}

fn is_skipped(record: &GraphRecord, node: NodeNo) -> bool {
    record.distinct_instances(node).all(|one| one.state == InstanceState::Skipped)
}

/// Whether a change of a node's dependencies may undo the reason why it was skipped, or why it ran after a failure.
fn has_other_cause(old: &GraphRecord, pair: Pair<'_>) -> bool {
    let (was_skipped, when) = (is_skipped(old, pair.old.1), pair.new.0.when(pair.new.1));
    // An alert without `after` depends on all other nodes, and stays skipped if one that did not fail is removed.
    let is_harmless = |of: &Dependency| {
        let has_not_failed = |one: &Instance| matches!(one.state, InstanceState::Succeeded | InstanceState::Skipped);
        was_skipped && when != When::Success && old.distinct_instances(of.node).all(has_not_failed)
    };
    (was_skipped || when == When::Failure) && !pair.lost_dependencies().is_some_and(|lost| lost.iter().all(is_harmless))
}

/// Appends a node's instances: the former ones with their histories, and waiting ones for the rest. Unless the node
/// `is_same`, a list from a result is computed again.
fn push_instances(
    record: &mut GraphRecord,
    node: NodeNo,
    former: Option<(&GraphRecord, NodeNo)>,
    items: Option<&Renumbering>,
    is_same: bool,
) {
    let expanded = former.and_then(|(old, node)| old.expanded.get(&node));
    let (count, is_optional) = (record.shape.instances(node), record.shape.options(node).optional);
    let adopt = |one: &Instance| match one.stage {
        Stage::Tolerated if !is_optional => Instance { stage: Stage::None, ..one.clone() },
        Stage::InChild | Stage::Filtered if !is_same => Instance { stage: Stage::None, ..one.clone() },
        Stage::None
        | Stage::Evaluating
        | Stage::Starting
        | Stage::InChild
        | Stage::Asking
        | Stage::Filtered
        | Stage::Tolerated => one.clone(),
    };
    for index in 0..count {
        let index = items.map_or(Some(index), |items| items.back(index)).filter(|_| expanded.is_none());
        let instance = former.zip(index).and_then(|((old, node), index)| old.instance(node, index));
        record.instances.push(instance.map_or_default(adopt));
    }
    if let Some(expanded) = expanded.filter(|_| is_same) {
        record.expanded.insert(node, expanded.iter().map(adopt).collect());
    }
    for range in record.equal_ranges(&record.all_of(node)).collect::<Vec<_>>() {
        let Some(first) = record.instance(node, range.start).cloned() else { continue };
        record.counts.add(first.state, range.len);
        if let Some(result) = first.result() {
            record.results.add(&record.shape, node, range.range(), result);
        }
    }
}

//! Starts the child of an instance with `graph`, fires its times, and ends the instance when the child has ended.

use std::sync::Arc;

use antfarm_model::{GraphDefinition, GraphNo, NodeNo, RenderError, SubGraph, WallTime};

use super::failure::Failure;
use super::resolve::Metered;
use super::work::cost;
use super::{Answer, Step};
use crate::machine::State;
use crate::state::{
    Change, Child, ChildProgress, Gate, GraphRecord, Instance, InstanceId, InstanceState, Instances, NodeProgress,
    Origin, Reply, Shape, Stage, Task, render_leniently,
};
use crate::storage::decode_graph;

impl Step<'_> {
    pub(super) fn start_child(&mut self, id: InstanceId, run: u32, child: &Result<Arc<[u8]>, Arc<str>>) -> Answer {
        self.check_stage(id, run, Stage::Starting)?;
        match child.as_ref().map_err(|why| Failure::InvalidChild(why)).and_then(|encoded| self.attach(id, encoded)) {
            Ok(child) => {
                self.set_stage(&Instances::one(id), Stage::InChild);
                self.announce(id.graph);
                self.require_child_decisions(id.graph, child);
                self.wake_child(id.graph, child);
            }
            Err(why) => self.fail(id, why),
        }
        Ok(Reply::Done)
    }

    /// Adds the child's nodes to the graph, and returns the child's number.
    fn attach(&mut self, id: InstanceId, encoded: &Arc<[u8]>) -> Result<u32, Failure<'static>> {
        const UNSOUND: Failure<'_> = Failure::InvalidChild("the logged graph does not fit its node");
        let definition = decode_graph(encoded).map_err(|_| UNSOUND)?;
        self.charge(definition.nodes.len() * cost::MOVE + encoded.len() / cost::BULK);
        self.check_room(self.state.graph(id.graph).ok_or(UNSOUND)?, &definition, encoded.len())?;
        let origin = Origin { node: id.node, index: id.index, started_at: self.wall(), encoded: Arc::clone(encoded) };
        let record = self.graph_mut(id.graph).ok_or(UNSOUND)?;
        let shape = Arc::make_mut(&mut record.shape);
        let child = shape.attach(origin, definition).ok_or(UNSOUND)?;
        let mut progress = ChildProgress::default();
        for node in shape.child(child).into_iter().flat_map(Child::nodes) {
            let (unresolved, unsettled) = (shape.dependency_count(node), shape.instances(node));
            record.progress.push(NodeProgress { unresolved, unsettled, skipped: false });
            record.instances.push_copies(&Instance::default(), unsettled as usize);
            record.counts.add(InstanceState::Waiting, unsettled);
            record.gates.push(Gate::closed(shape, node));
            progress.pending += 1;
        }
        record.children.push(progress);
        Ok(child)
    }

    /// Checks the limits that a graph shares with its children.
    fn check_room(&self, record: &GraphRecord, child: &GraphDefinition, size: usize) -> Result<(), Failure<'static>> {
        let limits = self.state.settings().map_or_default(|settings| settings.limits);
        let (children, nodes, bytes) = record.shape.extent();
        let instances: u64 = child.nodes.iter().map(|node| u64::from(node.instances())).sum();
        let most_instances = limits.instances().min(GraphDefinition::MAX_INSTANCES.into());
        let totals = [
            (children as u64 + 1, SubGraph::MAX_CHILDREN as u64, "sub-graphs"),
            ((nodes + child.nodes.len()) as u64, limits.nodes.into(), "nodes (limits.nodes)"),
            (u64::from(record.counts.total()) + instances, most_instances, "instances (ten times limits.nodes)"),
            ((bytes + size) as u64, SubGraph::MAX_TOTAL_BYTES as u64, "bytes in its sub-graphs"),
        ];
        let exceeded = totals.into_iter().find(|(total, limit, _)| total > limit);
        exceeded.map_or(Ok(()), |(_, limit, unit)| Err(Failure::NoRoomForChild { limit, unit }))
    }

    /// Visits all nodes of a child, and sets its timer to its next deadline or `not_before` time.
    pub(super) fn wake_child(&mut self, graph: GraphNo, child: u32) {
        let Some(shape) = self.shape(graph).filter(|_| self.is_active(graph)) else { return };
        let Some(child) = shape.child(child) else { return };
        let times = child.nodes().filter_map(|node| shape.node(node)).flat_map(|spec| [spec.deadline, spec.not_before]);
        self.set_child_timer(graph, child, times.flatten().filter(|at| *at > self.wall()).min());
        self.charge(cost::MOVE + child.nodes().count());
        self.spawn(graph, [Some(Task::Roots { next: child.first().0 })]);
    }

    fn set_child_timer(&mut self, graph: GraphNo, child: &Child, next_time: Option<WallTime>) {
        let State { core, index, .. } = &mut *self.state;
        if let Some(record) = core.graphs.get_mut(&graph).map(Arc::make_mut) {
            index.timers.set_child(record, child.no, next_time);
        }
    }

    /// Expires or resolves one node of a child.
    pub(super) fn visit_child_node(&mut self, graph: GraphNo, shape: &Shape, child: &Child, node: NodeNo) {
        let Some(record) = self.state.graph(graph) else { return };
        if record.child_progress(child).pending == 0 {
            self.end_child(graph, shape, child); // a retry has found nothing to rerun in it
        } else if record.is_overdue(node, self.wall()) && (!shape.options(node).optional || record.is_reached(node)) {
            self.sweep(graph, node, 0, Change::Expire);
        } else {
            self.resolve_node(graph, shape, node);
        }
    }

    /// Counts a node whose gate has opened towards the end of its child.
    pub(super) fn count_ended_node(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo) {
        let Some(child) = shape.owner(node) else { return };
        let Some(progress) = self.graph_mut(graph).and_then(|record| record.children.get_mut(child.no as usize)) else {
            return;
        };
        progress.pending = progress.pending.saturating_sub(1);
        if progress.pending == 0 {
            self.end_child(graph, shape, child);
        }
    }

    fn end_child(&mut self, graph: GraphNo, shape: &Shape, child: &Child) {
        let id = InstanceId { graph, node: child.origin.node, index: child.origin.index };
        if self.instance(id).is_none_or(|parent| parent.stage != Stage::InChild) {
            return;
        }
        self.set_child_timer(graph, child, None);
        self.charge(2 * cost::TRANSITION);
        let Some(record) = self.state.graph(graph) else { return };
        if record.stopped_by == Some(id) {
            let why = self.instance(id).and_then(|outgrown| outgrown.text.clone()).unwrap_or_default();
            return self.fail(id, Failure::Reported(&why));
        }
        match record.child_failure(child).and_then(|(node, index)| Some((node, index, record.instance(node, index)?))) {
            Some((_, _, cause)) if cause.state == InstanceState::Expired => self.expire(&Instances::one(id)),
            Some((node, index, cause)) => {
                let (name, why) = (record.instance_name(node, index), cause.text.clone().unwrap_or_default());
                let is_nested = shape.child_of(node, index).is_some_and(|inner| record.child_failure(inner).is_some());
                self.fail(
                    id,
                    if is_nested { Failure::Reported(&why) } else { Failure::InChild { node: &name, why: &why } },
                );
            }
            None if record.forbids_start(id.node) => self.set(id, InstanceState::Cancelled, None),
            None => self.take_child_result(id, shape, child),
        }
    }

    fn take_child_result(&mut self, id: InstanceId, shape: &Shape, child: &Child) {
        let Some(results) = self.state.graph(id.graph).map(Metered::new) else { return };
        let limit = self.state.settings().map_or_default(|settings| settings.limits).result_bytes as usize;
        let result =
            child.result.as_ref().map_or(Ok("null".into()), |result| render_leniently(result, &results, limit));
        self.charge((results.scanned() + result.as_ref().map_or(limit, String::len)) / cost::BULK);
        match result {
            Ok(result) => self.succeed_without_attempt(id, &result.into()),
            Err(RenderError::MissingPointer { node, pointer, .. }) => {
                self.fail(id, Failure::MissingResultPointer { node: shape.local_name(node), pointer: &pointer });
            }
            Err(RenderError::TooLarge { .. } | RenderError::MissingResult { .. }) => {
                self.fail(id, Failure::ChildResultTooLarge { limit });
            }
        }
    }
}

//! Makes a node ready once its dependencies are settled, or fails it if its arguments cannot be rendered.

use std::cell::Cell;

use antfarm_model::pointer::PointerIndex;
use antfarm_model::{GraphNo, NodeNo, Reference, Referent, RenderError, Results, When};

use super::Step;
use super::failure::Failure;
use super::work::cost;
use crate::levels::Rule;
use crate::state::{Change, ConditionState, GraphPhase, GraphRecord, NodeSpec, Shape, Task, Template};

impl Step<'_> {
    pub(super) fn resolve_root(&mut self, graph: GraphNo, shape: &Shape, next: u32) {
        if (next as usize) < shape.node_count() {
            if !shape.is_boundary(next + 1) {
                self.run_next(Task::Roots { next: next + 1 });
            }
            match shape.owner(NodeNo(next)) {
                Some(child) => self.visit_child_node(graph, shape, child, NodeNo(next)),
                None => self.resolve_node(graph, shape, NodeNo(next)),
            }
        }
    }

    /// Makes a node ready or fails it. Does nothing while the node waits for a dependency, a verdict or `not_before`; callers call
    /// this again as each condition is met.
    pub(super) fn resolve_node(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo) {
        let active = self.state.graph(graph).filter(|graph| !matches!(graph.phase, GraphPhase::Stopped(_)));
        let progress = active.and_then(|graph| graph.progress(node));
        if progress.is_none_or(|progress| progress.unresolved > 0 || progress.skipped || progress.unsettled == 0) {
            return;
        }
        let (Some(record), options) = (active, shape.options(node)) else { return };
        let follows_failure =
            || record.gates.get(node.0 as usize).is_some_and(|gate| gate.failures.iter().any(|(of, _)| *of != node));
        if (shape.when(node) == When::Failure && !follows_failure())
            || (options.none_failed && follows_failure())
            || record.lacks_success(node)
        {
            return self.skip_untriggered(graph, node);
        }
        if !record.is_reached(node) {
            return self.set_condition(graph, node, ConditionState::Evaluating);
        }
        if options.optional && record.is_overdue(node, self.wall()) {
            self.release_withheld(graph, node);
            return self.spawn(graph, [Some(Task::Sweep { node, next: 0, change: Change::Expire })]);
        }
        let is_due = |spec: &NodeSpec<'_>| spec.not_before.is_none_or(|moment| moment <= self.wall());
        let Some(spec) = shape.node(node).filter(is_due) else { return };
        // From feature level 2, oversized literal arguments are checked here; level 1 detects them only at dispatch.
        let is_large = self.state.follows(Rule::ArgumentLimit) && spec.json().len() > GraphRecord::MAX_ARGS_BYTES;
        let task = match spec.references().len() {
            0 if !is_large && !has_template(shape, node) => Task::Sweep { node, next: 0, change: Change::Ready },
            _ => Task::CheckArguments { node, next: 0, bytes: 0 },
        };
        self.release_withheld(graph, node);
        self.spawn(graph, [Some(task)]);
    }

    /// Checks reference number `next` in a node's arguments. Checking all references finds the same error as rendering
    /// would, but copies nothing.
    pub(super) fn check_arguments(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo, next: u32, bytes: u32) {
        let (Some(record), Some(spec)) = (self.state.graph(graph), shape.node(node)) else { return };
        if shape.is_lenient(node) {
            return self.check_conditional(graph, shape, node);
        }
        let results = Metered::new(record);
        let measured = results.measure(&spec, next as usize, bytes as usize, self.state.args_limit());
        let scanned = results.scanned();
        self.charge(scanned / cost::BULK);
        match measured {
            Ok(Some(len)) => {
                let bytes = bytes.saturating_add(u32::try_from(len).unwrap_or(u32::MAX));
                self.run_next(Task::CheckArguments { node, next: next + 1, bytes });
            }
            Ok(None) => {
                let literal = spec.json().len().saturating_sub(next as usize * Reference::PLACEHOLDER.len());
                self.make_ready_or_fail(graph, shape, node, Ok(literal + bytes as usize));
            }
            Err(error) => self.make_ready_or_fail(graph, shape, node, Err(error)),
        }
    }

    /// Checks a conditional node's arguments by rendering them, because the results that they refer to may be missing.
    fn check_conditional(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo) {
        let Some(results) = self.state.graph(graph).map(Metered::new) else { return };
        let Some(template) = results.template(node) else { return };
        let size = template.render(None, self.state.args_limit()).map(|json| json.len());
        self.charge((results.scanned() + size.as_ref().map_or(0, |size| *size)) / cost::BULK);
        self.make_ready_or_fail(graph, shape, node, size);
    }

    /// Makes a node ready or fails it, given the size of its arguments.
    fn make_ready_or_fail(&mut self, graph: GraphNo, shape: &Shape, node: NodeNo, size: Result<usize, RenderError>) {
        let size = match size {
            Ok(size) => size,
            Err(error) => {
                let why = Failure::of_arguments(shape, &error, self.state.feature_level());
                return self.sweep(graph, node, 0, Change::Fail(why.text()));
            }
        };
        self.note_arguments_size(graph, node, size);
        if shape.control(node).is_some_and(|control| control.for_each.is_some()) {
            self.start_for_each(graph, shape, node, u32::try_from(size).unwrap_or(u32::MAX));
        } else {
            self.sweep(graph, node, 0, Change::Ready);
        }
    }

    /// Flags a node with large arguments, so that it is not assigned to an older forager that cannot receive them.
    pub(super) fn note_arguments_size(&mut self, graph: GraphNo, node: NodeNo, bytes: usize) {
        if bytes > GraphRecord::MAX_ARGS_BYTES
            && let Some(record) = self.graph_mut(graph)
        {
            record.large_arguments.insert(node, ());
        }
    }
}

fn has_template(shape: &Shape, node: NodeNo) -> bool {
    shape.control(node).is_some_and(|control| control.for_each.is_some() || !control.placeholders.is_empty())
}

/// A view of a graph's results that tracks an upper bound on the bytes that lookups scan.
pub(super) struct Metered<'a> {
    record: &'a GraphRecord,
    scanned: Cell<usize>,
}

impl<'a> Metered<'a> {
    pub(super) fn new(record: &'a GraphRecord) -> Self {
        Self { record, scanned: Cell::new(0) }
    }

    pub(super) fn scanned(&self) -> usize {
        self.scanned.get()
    }

    pub(super) fn template(&self, node: NodeNo) -> Option<Template<'_, Self>> {
        Template::new(self.record, node, self)
    }

    /// Returns the length of the value of reference `number`, or `None` if there is no such reference. `bytes` is the
    /// total length of the earlier values.
    fn measure(
        &self,
        spec: &NodeSpec<'_>,
        number: usize,
        bytes: usize,
        limit: usize,
    ) -> Result<Option<usize>, RenderError> {
        let reference = spec.reference(number);
        let position = reference.as_ref().map_or(spec.json().len(), |reference| reference.at as usize);
        if bytes.saturating_add(position.saturating_sub(number * Reference::PLACEHOLDER.len())) > limit {
            return Err(RenderError::TooLarge { limit });
        }
        let Some(reference) = reference else { return Ok(None) };
        self.count(reference.pointer.as_deref().map_or(0, str::len));
        match reference.resolve(number, self)? {
            Referent::Text(text) => Ok(Some(text.len())),
            Referent::List(count) => match self.record.results.list_len(reference.of.node, count) {
                Some(len) => Ok(Some(len)),
                // A result is missing. Render the arguments to find out which error comes first.
                None => antfarm_model::render(spec.json(), spec.references(), self, limit).map(|_| None),
            },
        }
    }

    fn count(&self, bytes: usize) {
        self.scanned.set(self.scanned.get() + bytes);
    }
}

impl Results for Metered<'_> {
    fn array(&self, node: NodeNo) -> Option<u32> {
        self.record.array(node)
    }

    fn result(&self, node: NodeNo, index: u32) -> Option<&str> {
        let result = self.record.result(node, index)?;
        self.count(cost::BULK + result.len() - result.trim_ascii().len());
        Some(result)
    }

    fn pointer_index(&self, node: NodeNo, index: u32) -> Option<&PointerIndex> {
        let found = self.record.pointer_index(node, index);
        let whole = || self.record.result(node, index).map_or(0, str::len);
        self.count(found.map_or_else(whole, |_| PointerIndex::SCAN_BYTES));
        found
    }
}

//! Describes what a retry would keep and run. For a revision, it also compiles the children that the command needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{ContentDigest, GraphDefinition, Limits, NodeNo};

use super::evaluate::compile_child;
use crate::apply::{RetryBasis, Revised};
use crate::command::Refusal;
use crate::state::{GraphRecord, Instance, InstanceState, Outline, PlannedNode, RetryPlan, RetryReason, Shape, Starts};
use crate::storage::{decode_graph, encode_revision};

/// The most instances that one step names.
const MAX_EXAMPLES: usize = 5;

/// What a retry would do.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RetryPreview {
    /// What becomes of each node, in the order of the document.
    pub steps: Vec<RetryStep>,
    /// The submitted nodes that the new document lacks.
    pub removed: Vec<String>,
    /// The irrevocable nodes that need confirmation.
    pub irrevocable: Vec<String>,
    /// The approvals that need confirmation.
    pub approvals: Vec<String>,
    /// Kept nodes whose work a clean-up may have undone, although a node that runs again builds on it.
    pub cleaned_up: Vec<String>,
    /// Whether any node is new or changed.
    pub has_changes: bool,
    /// The number of nodes and the encoded size of the children that the graph would have.
    pub extent: (usize, usize),
}

/// The instances of one node that share their fate. The same node of all children counts as one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetryStep {
    /// The node's name, with `*` for the index of each parent.
    pub node: String,
    /// What happens to the instances.
    pub action: RetryAction,
    /// The number of instances.
    pub count: u64,
    /// The names of the first few.
    pub examples: Vec<String>,
}

/// What a retry does with an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RetryAction {
    /// It runs for this reason, if its guards allow.
    Run(RetryReason),
    /// It keeps its result and its files.
    Keep {
        /// Whether it ran with another bundle.
        is_from_older_code: bool,
    },
    /// It was skipped, and runs only if its `if` or `when` now holds.
    Skip,
}

impl RetryBasis {
    /// Describes a retry with the same document. O(n log n).
    pub fn preview(&self, from: &[NodeNo]) -> RetryPreview {
        let record = &*self.graph;
        let plan = record.retry_plan(&Starts::requested(&record.shape, from.iter().copied()), self.level);
        let irrevocable = names(&record.shape, record.repeated_irrevocable(&plan, self.is_restored));
        let approvals = names(&record.shape, record.answers_before_new_code(&plan, from));
        RetryPreview { irrevocable, approvals, ..self.describe(record, &plan, &BTreeMap::new()) }
    }

    /// Describes a revision, and encodes it for the command. O(n log n), plus compiling the children that differ.
    ///
    /// # Errors
    /// The graph has another id, or uses a tool without a manifest.
    pub fn preview_revision(
        &self,
        graph: &GraphDefinition,
        from: &[NodeNo],
        bypass_approvals: bool,
        limits: &Limits,
    ) -> Result<(RetryPreview, Vec<u8>), Refusal> {
        let mut children = Vec::new();
        let mut compile = |record: &GraphRecord, id, same: Option<&Arc<[u8]>>| {
            if let Some(encoded) = same {
                return decode_graph(encoded).ok().map(|definition| (Arc::clone(encoded), definition));
            }
            let compiled = compile_child(record, id, limits, self.level, &mut 0).ok();
            let compiled = compiled.map(|(encoded, definition)| (Arc::<[u8]>::from(encoded), definition));
            children.push(compiled.as_ref().map(|(encoded, _)| Arc::clone(encoded)));
            compiled
        };
        let Revised { carried, plan, repeats, bypassed } =
            self.revise(Outline::new(graph.clone()), (from, bypass_approvals), &mut compile)?;
        let old = self.graph.shape();
        let preview = RetryPreview {
            removed: names(old, old.submitted().filter(|node| carried.moves.nodes.forward(node.0).is_none())),
            irrevocable: names(old, repeats),
            approvals: names(old, bypassed),
            has_changes: !carried.changed.is_empty() || !carried.starts.guards.is_empty(),
            ..self.describe(&carried.record, &plan, &carried.changed)
        };
        Ok((preview, encode_revision(graph, &children)))
    }

    fn describe(
        &self,
        record: &GraphRecord,
        plan: &RetryPlan,
        changed: &BTreeMap<NodeNo, RetryReason>,
    ) -> RetryPreview {
        let shape = record.shape();
        let planned: BTreeMap<NodeNo, &PlannedNode> =
            plan.nodes.iter().map(|planned| (planned.node, planned)).collect();
        let (mut steps, mut places) = (Vec::<RetryStep>::new(), BTreeMap::new());
        for (node, _) in shape.nodes() {
            let (name, planned) = (pattern(shape, node), planned.get(&node).copied());
            for range in
                planned.map_or_else(|| record.equal_ranges(&record.all_of(node)).collect(), |it| it.ranges(record))
            {
                let Some(one) = record.instance(node, range.start) else { continue };
                let is_reset = planned.is_some_and(|it| it.scope.includes(range.start, one));
                let action = match planned.and_then(|it| it.reason).filter(|_| is_reset) {
                    Some(RetryReason::Unfinished) if one.is_done() => RetryAction::Run(RetryReason::InChild),
                    Some(RetryReason::Unfinished) if shape.options(node).sub_graph().is_none() => {
                        RetryAction::Run(changed.get(&node).copied().unwrap_or(RetryReason::Unfinished))
                    }
                    Some(reason) => RetryAction::Run(reason),
                    None if one.state == InstanceState::Skipped || is_reset => RetryAction::Skip,
                    None => RetryAction::Keep { is_from_older_code: self.ran_without(one, shape.bundle()) },
                };
                let place = *places.entry((name.clone(), action)).or_insert_with(|| {
                    steps.push(RetryStep { node: name.clone(), action, count: 0, examples: Vec::new() });
                    steps.len() - 1
                });
                let RetryStep { count, examples, .. } = &mut steps[place];
                *count += u64::from(range.len);
                let room = MAX_EXAMPLES - examples.len();
                examples.extend(range.range().take(room).map(|index| record.instance_name(node, index)));
            }
        }
        let (_, nodes, bytes) = shape.extent();
        let cleaned_up = names(shape, cleaned_up(record, plan));
        RetryPreview { steps, cleaned_up, extent: (nodes, bytes), ..RetryPreview::default() }
    }

    fn ran_without(&self, instance: &Instance, bundle: Option<ContentDigest>) -> bool {
        instance.closed.last().is_some_and(|last| self.graph.bundle_at(last.fence) != bundle)
    }
}

/// The kept nodes that an unfinished node builds on, if a clean-up after both has run.
fn cleaned_up(record: &GraphRecord, plan: &RetryPlan) -> BTreeSet<NodeNo> {
    let shape = record.shape();
    let (mut before_cleanup, mut found) = (BTreeMap::new(), BTreeSet::new());
    for &PlannedNode { node, reason, .. } in plan.nodes.iter().rev() {
        let has_run = |node: NodeNo| record.distinct_instances(node).any(|one| one.attempts > 0);
        let mut next = shape.successors(node).iter().map(|successor| successor.node);
        if next.clone().any(|next| before_cleanup.contains_key(&next) || (shape.is_cleanup(next) && has_run(next))) {
            if reason.is_none() && has_run(node) && next.any(|next| before_cleanup.get(&next) == Some(&true)) {
                found.insert(node);
            }
            before_cleanup.insert(node, reason.is_some());
        }
    }
    found
}

fn pattern(shape: &Shape, node: NodeNo) -> String {
    shape.owners(node).map(|child| child.origin.node).fold(shape.local_name(node).to_owned(), |below, parent| {
        format!("{}.{}{below}", shape.local_name(parent), if shape.has_items(parent) { "*." } else { "" })
    })
}

fn names(shape: &Shape, nodes: impl IntoIterator<Item = NodeNo>) -> Vec<String> {
    nodes.into_iter().filter_map(|node| Some(shape.node(node)?.id.to_owned())).collect()
}

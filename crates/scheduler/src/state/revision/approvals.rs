//! Finds the approvals that a revision would weaken, or whose answers it would use for other work.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{NodeNo, When};
use antfarm_planted::{Bug, planted};

use super::difference::Pair;
use crate::state::{GraphRecord, PlannedNode, RetryPlan, RetryReason, Scope, Shape};

/// The submitted nodes of a graph, or those of one child.
type Part<'a> = (&'a Shape, &'a [NodeNo]);

/// The approvals of the old part that are gone, are easier to pass, or no longer precede a node that they guarded. A
/// new node must have the approvals of all removed ones, because it may be one of them under another name. A sub-graph
/// that contains an approval counts as one.
pub(super) fn weakened(old: Part<'_>, new: Part<'_>, former: &[Option<NodeNo>]) -> BTreeSet<NodeNo> {
    let is_guard = |shape: &Shape, node: NodeNo| shape.options(node).may_ask() && !shape.options(node).optional;
    let approvals: Vec<NodeNo> = old.1.iter().copied().filter(|node| is_guard(old.0, *node)).collect();
    if approvals.is_empty() {
        return BTreeSet::new();
    }
    let mut pairs = vec![None; old.1.len()];
    for (node, was) in new.1.iter().filter_map(|node| Some((*node, former[node.0 as usize]?))) {
        pairs[row(old, was)] = Some(Pair { old: (old.0, was), new: (new.0, node), former });
    }
    let is_as_strict = |pair: Pair<'_>| {
        let [before, now] = pair.both(|shape, node| shape.options(node).approval().map_or(&[][..], |it| &it.tokens));
        let has_no_new_token = before.is_empty() || (!now.is_empty() && now.iter().all(|it| before.contains(it)));
        is_guard(new.0, pair.new.1) && pair.has_same_condition() && has_no_new_token
    };
    let mut weakened: BTreeSet<NodeNo> =
        approvals.iter().copied().filter(|node| !pairs[row(old, *node)].is_some_and(is_as_strict)).collect();
    if pairs.iter().all(|pair| pair.is_some_and(|it| it.has_same_dependencies() && !it.has_other_guard())) {
        return weakened;
    }
    for some in approvals.chunks(u128::BITS as usize) {
        let before = guards(old, some.iter().copied().map(Some));
        let now = guards(new, some.iter().map(|node| Some(pairs[row(old, *node)]?.new.1)));
        let of_removed = before.iter().zip(&pairs).filter(|(_, pair)| pair.is_none()).fold(0, |all, (of, _)| all | of);
        let owed = |node: &NodeNo| former[node.0 as usize].map_or(of_removed, |was| before[row(old, was)]);
        let lost = new.1.iter().zip(now).fold(0, |lost, (node, has)| lost | (owed(node) & !has));
        weakened.extend((0..).zip(some).filter(|(bit, _)| lost >> bit & 1 == 1).map(|(_, node)| *node));
    }
    weakened
}

/// For each node of a part, the set of `approvals` whose rejection keeps it from running, as one bit each.
fn guards(part @ (shape, nodes): Part<'_>, approvals: impl Iterator<Item = Option<NodeNo>>) -> Vec<u128> {
    let (mut own, mut inherited) = (vec![0_u128; nodes.len()], vec![0; nodes.len()]);
    for (bit, node) in (0..).zip(approvals).filter_map(|(bit, node)| Some((bit, node?))) {
        own[row(part, node)] = 1 << bit;
    }
    for node in shape.in_dependency_order(nodes) {
        let passed = own[row(part, node)] | inherited[row(part, node)];
        for next in shape.successors(node).iter().map(|successor| successor.node) {
            if shape.when(next) == When::Success || shape.options(next).none_failed {
                inherited[row(part, next)] |= passed;
            }
        }
    }
    inherited
}

fn row((_, nodes): Part<'_>, node: NodeNo) -> usize {
    (node.0 - nodes[0].0) as usize
}

impl GraphRecord {
    /// The answers that a retry from named nodes would use for code that a revision has brought since. A revision that
    /// runs nothing after an approval keeps its answer, so only another one can decide whether to ask again.
    pub(crate) fn answers_before_new_code(&self, plan: &RetryPlan, from: &[NodeNo]) -> Vec<NodeNo> {
        let is_affected = !from.is_empty() && self.revisions.iter().any(|it| it.former_bundle != self.shape.bundle());
        if is_affected { self.reused_approvals(plan, &BTreeMap::new(), false) } else { Vec::new() }
    }

    /// The nodes whose answers `plan` would keep although work after them differs from what was approved: approvals,
    /// and sub-graphs that contain some. With `is_new_code`, all that runs differs.
    pub(crate) fn reused_approvals(
        &self,
        plan: &RetryPlan,
        changed: &BTreeMap<NodeNo, RetryReason>,
        is_new_code: bool,
    ) -> Vec<NodeNo> {
        let shape = self.shape();
        let (mut reused, mut leads_to_change) = (Vec::new(), vec![false; shape.node_count()]);
        // The nodes whose answers are discarded or already reported. Children come before their parents.
        let mut handled = BTreeSet::new();
        let discarded: BTreeSet<u32> = plan.discarded.iter().copied().collect();
        for &PlannedNode { node, ref scope, reason, .. } in plan.nodes.iter().rev() {
            let (options, is_changed) = (shape.options(node), changed.contains_key(&node));
            let precedes_change = shape.successors(node).iter().any(|next| leads_to_change[next.node.0 as usize]);
            // A child that merely starts again differs only if its parent does.
            let restarts = shape.owner(node).is_some_and(|child| discarded.contains(&child.no));
            let is_as_before = matches!(reason, Some(RetryReason::Unfinished | RetryReason::Outdated))
                || (restarts && reason == Some(RetryReason::Downstream));
            let differs =
                options.approval().is_none() && reason.is_some() && (!is_as_before || is_changed || is_new_code);
            if differs || precedes_change || leads_to_change[node.0 as usize] {
                leads_to_change[node.0 as usize] = true;
                if let Some(child) = shape.owner(node) {
                    leads_to_change[child.origin.node.0 as usize] = true;
                }
            }
            let is_outdated = precedes_change || (is_changed && options.approval().is_some());
            let is_reused = is_outdated && *scope != Scope::All && self.has_answers(node, &handled);
            reused.extend((is_reused && !planted(Bug::RevisionReusesApproval)).then_some(node));
            handled.extend((options.action.is_some() && (is_reused || *scope == Scope::All)).then_some(node));
        }
        reused
    }
}

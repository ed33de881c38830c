//! What should have happened to a node in a finished run, derived from the workflow and the run's final reads.

use antfarm_model::OnDeadline;
use anyhow::ensure;
use serde_json::Value;

use super::Run;
use crate::history::{Condition, InstanceEnd, Step, When, is_within};

/// How a run was cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::checkers) enum Cancel {
    /// Every request that may have taken effect asked for the clean-up.
    WithCleanup,
    MaybeWithout,
}

impl Run<'_> {
    /// The value of an instance's `if`, which is true if it has none. `None` stands for an error.
    pub(in crate::checkers) fn verdict(&self, step: &Step, index: Option<u32>) -> Option<bool> {
        let list = |node: &String| self.end.results.get(node)?["list"].as_array();
        match (&step.flow.condition, index) {
            (None, _) | (Some(Condition::ItemIsNot(_)), None) => Some(true),
            (Some(Condition::HasSeveral(node)), _) => Some(list(node)?.len() > 1),
            (Some(Condition::StartsWithA(node)), _) => Some(list(node)?.first()? == "a"),
            (Some(Condition::IsNull(node)), _) => Some(self.end.results.get(node).is_none_or(Value::is_null)),
            (Some(Condition::ItemIsNot(item)), Some(index)) => Some(self.items(step)?.get(index as usize)? != item),
            (Some(Condition::GivenIsNot(item)), _) => {
                let parent = self.parent?;
                Some(parent.run.items(parent.step)?.get(parent.instance.index? as usize)? != item)
            }
        }
    }

    /// Whether the node's `if` is false for all its instances, or such a node comes before it without a join.
    pub(in crate::checkers) fn is_bypassed(&self, step: &Step) -> bool {
        self.end.instances_of(&step.id).all(|one| self.verdict(step, one.index) == Some(false))
            || (step.when == When::Success && self.dependencies(step).any(|before| self.is_bypassed(before)))
            || self.lacks_success(step)
    }

    /// Whether the node has `when: any_succeeded`, and none of its dependencies has a result on a branch that is taken.
    pub(in crate::checkers) fn lacks_success(&self, step: &Step) -> bool {
        let has_succeeded = |before: &Step| {
            self.end.instances_of(&before.id).any(|one| one.state == "succeeded") && !self.is_bypassed(before)
        };
        step.when == When::AnySucceeded && !self.dependencies(step).any(has_succeeded)
    }

    /// Whether an `if` explains that the instance was skipped.
    pub(in crate::checkers) fn is_left_out(&self, step: &Step, one: &InstanceEnd) -> bool {
        one.state == "skipped" && (self.verdict(step, one.index) == Some(false) || self.is_bypassed(step))
    }

    /// Whether the instance lets its successors start: it is done, or it was filtered out and another item was not.
    pub(in crate::checkers) fn releases(&self, step: &Step, one: &InstanceEnd) -> bool {
        let is_filtered = matches!(step.flow.condition, Some(Condition::ItemIsNot(_)))
            && one.state == "skipped"
            && self.verdict(step, one.index) == Some(false);
        step.is_done(one) || (is_filtered && self.end.instances_of(&step.id).any(|other| other.state != "skipped"))
    }

    /// Whether something before the node failed, expired or was stopped. `None` if the final states cannot show it,
    /// because either an `if` or a halt may have skipped a node.
    pub(in crate::checkers) fn follows_failure(&self, step: &Step) -> Option<bool> {
        let mut follows = Some(false);
        for before in self.spec.ancestors(step).into_iter().filter_map(|id| self.spec.step(id)) {
            for one in self.end.instances_of(&before.id).filter(|one| !before.is_done(one)) {
                if !self.is_left_out(before, one) {
                    return Some(true);
                }
                follows = follows.filter(|_| !self.may_be_halted(before));
            }
        }
        follows
    }

    /// Whether the node's dependencies and its `when` certainly let it start.
    pub(in crate::checkers) fn is_reached(&self, step: &Step) -> bool {
        match step.when {
            When::Always => true,
            When::Failure => self.follows_failure(step) == Some(true),
            When::NoneFailed | When::AnySucceeded => {
                self.follows_failure(step) == Some(false) && !self.lacks_success(step)
            }
            When::Success => self.dependencies(step).all(|before| {
                let has_ended = self.end.instances_of(&before.id).all(|one| self.releases(before, one));
                has_ended && self.is_reached(before) && self.verdict(before, None) != Some(false)
            }),
        }
    }

    /// Checks that a node was neither skipped nor cancelled, unless there is a reason.
    pub(in crate::checkers) fn check_not_dropped(&self, step: &Step) -> anyhow::Result<()> {
        let is_due = self.is_reached(step) && !self.may_be_halted(step);
        for one in self.end.instances_of(&step.id).filter(|one| is_due && self.verdict(step, one.index) != Some(false))
        {
            ensure!(one.state == "succeeded" || one.has_failed(), "{} is {} without a reason", one.id, one.state);
        }
        Ok(())
    }

    /// Whether a cancel or a `fail_graph` policy may have stopped the node.
    pub(in crate::checkers) fn may_be_halted(&self, step: &Step) -> bool {
        let is_cancelled = match self.cancel {
            Some(Cancel::WithCleanup) => !self.history.is_cleanup(&step.id),
            other => other.is_some(),
        };
        is_cancelled || self.is_in_failed_graph(step)
    }

    fn is_in_failed_graph(&self, step: &Step) -> bool {
        let halts = |one: &InstanceEnd| match one.state.as_str() {
            _ if step.is_sub_graph() && one.node == step.id => false, // an item never stops another
            "failed" => self.spec.fail_graph,
            _ => self.spec.on_deadline == OnDeadline::FailGraph,
        };
        !matches!(step.when, When::Always | When::Failure)
            && (self.failures().any(halts) || self.parent.is_some_and(|it| it.run.is_in_failed_graph(it.step)))
    }

    /// The instances that failed or expired without being optional.
    pub(in crate::checkers) fn failures(&self) -> impl Iterator<Item = &InstanceEnd> {
        self.instances().filter(|(step, one)| one.has_failed() && !step.flow.optional).map(|(_, one)| one)
    }

    /// Whether the whole node must run again, because it is or follows one of `from`, or its child starts again.
    pub(in crate::checkers) fn is_requested(&self, step: &Step) -> bool {
        let reaches =
            |from: &&str| *from == step.id || self.spec.ancestors(step).iter().any(|before| is_within(from, before));
        self.from.iter().any(reaches) || self.parent.is_some_and(|it| it.run.restarts_children(it.step))
    }

    /// Whether a retry discards the node's unsuccessful children instead of continuing them.
    fn restarts_children(&self, step: &Step) -> bool {
        let had_expired = |before: &Step| {
            let mut instances = self.previous.into_iter().flat_map(|previous| previous.instances_of(&before.id));
            instances.any(|one| one.state == "expired" && !before.is_done(one))
        };
        self.is_requested(step) || self.dependencies(step).any(had_expired)
    }

    /// Whether a retry may repeat the node because a `when` is evaluated again, an approval asks again, or the node
    /// uses the result of one that is repeated.
    pub(in crate::checkers) fn is_reevaluated(&self, step: &Step) -> bool {
        let was_done = |node: &&str| {
            let mut instances = self.previous.into_iter().flat_map(|previous| previous.instances_of(node));
            self.spec
                .step(node)
                .is_some_and(|before| instances.all(|one| before.is_done(one)) && !self.asks_again(before))
        };
        let input = step.input.as_ref().and_then(|input| self.spec.step(input));
        let is_handler = step.when != When::Success || self.spec.is_or_follows(step, |it| it.when == When::Failure);
        ((is_handler || step.asks()) && !self.spec.ancestors(step).iter().all(was_done))
            || self.asks_again(step)
            || input.is_some_and(|input| self.is_reevaluated(input))
            || self.parent.is_some_and(|parent| parent.run.is_reevaluated(parent.step))
    }

    pub(in crate::checkers) fn dependencies(&self, step: &Step) -> impl Iterator<Item = &Step> {
        step.after.iter().filter_map(|id| self.spec.step(id))
    }
}

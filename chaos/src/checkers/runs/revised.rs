//! What a revision has changed, derived from the two documents and the final reads of the run before it.

use super::Run;
use crate::history::{Document, InstanceEnd, Items, RunEnd, Step, is_within};

/// The programs that run again with all that follows them, because they are new or have other arguments. One that was
/// skipped has no result to discard, unless its list is computed again. A child also continues if its only failure is
/// removed.
pub(super) fn starts<'a>(before: &Document, now: &'a Document, previous: &'a RunEnd) -> Vec<&'a str> {
    let has_run = |step: &Step| previous.instances_of(&step.id).next().is_some();
    let has_result = |step: &Step, one: &InstanceEnd| {
        one.state != "skipped" || (matches!(step.for_each, Some(Items::From(_))) && one.index.is_some())
    };
    let is_start = |step: &&Step| {
        before.work(&step.id) != now.work(&step.id)
            && step.is_program()
            && (before.step(&step.id).is_none() || previous.instances_of(&step.id).any(|one| has_result(step, one)))
    };
    let started = now.graphs().filter(|graph| graph.steps.iter().any(has_run));
    let changed = started.flat_map(|graph| &graph.steps).filter(is_start).map(|step| step.id.as_str());
    let removed = before.children.iter().filter_map(|child| {
        let is_failure =
            |one: &&InstanceEnd| one.has_failed() && child.spec.step(&one.node).is_some_and(|it| !it.flow.optional);
        let mut failures = previous.instances.iter().filter(is_failure).map(|one| one.node.as_str());
        failures.next().filter(|node| now.step(node).is_none() && failures.next().is_none())
    });
    changed.chain(removed).collect()
}

impl Run<'_> {
    /// Whether this run began with a revision that has another bundle.
    pub(in crate::checkers) fn has_new_code(&self) -> bool {
        self.number > 1 && self.history.document(self.number - 1).spec.bundle != self.spec.bundle
    }

    /// Whether the node has a result from an earlier run, and a revision has since removed a node that failed before it.
    pub(in crate::checkers) fn outlives_failure(&self, step: &Step) -> bool {
        let end = self.result_fences(&step.id).next().and_then(|it| self.history.ends().nth(self.history.run_at(it)));
        end.is_some_and(|end| {
            let graph = self.history.document(end.run).graphs().find(|graph| graph.step(&step.id).is_some());
            let mut ancestors = graph.into_iter().flat_map(|graph| graph.ancestors(step));
            ancestors.any(|id| self.spec.step(id).is_none() && end.instances_of(id).any(InstanceEnd::has_failed))
        })
    }

    /// Whether this run began with a revision that may ask an approval again, because work after it differs.
    pub(in crate::checkers) fn asks_again(&self, approval: &Step) -> bool {
        let request = &self.history.runs[self.number as usize - 1];
        if !approval.is_approval() || !request.is_revised || request.bypasses_approvals {
            return false;
        }
        let [before, now] = [self.number - 1, self.number].map(|run| self.history.document(run));
        let differs = |later: &Step| {
            let mut within = now.graphs().flat_map(|graph| &graph.steps).filter(|it| is_within(&it.id, &later.id));
            self.has_new_code()
                || self.is_requested(later)
                || within.any(|it| before.work(&it.id) != now.work(&it.id) || self.from.contains(&it.id.as_str()))
        };
        self.spec.steps.iter().filter(|later| self.spec.ancestors(later).contains(approval.id.as_str())).any(differs)
    }
}

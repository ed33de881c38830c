//! What a revision has changed, derived from the two documents and the final reads of the run before it.

use super::Run;
use crate::history::{Document, InstanceEnd, Items, RunEnd, Step, is_within};

/// The programs that run again with all that follows them, because they are new or have other arguments. One that was
/// skipped has no result to discard, unless its list is computed again.
pub(super) fn starts<'a>(before: &Document, now: &'a Document, previous: &RunEnd) -> Vec<&'a str> {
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
    started.flat_map(|graph| &graph.steps).filter(is_start).map(|step| step.id.as_str()).collect()
}

impl Run<'_> {
    /// Whether this run began with a revision that has another bundle.
    pub(in crate::checkers) fn has_new_code(&self) -> bool {
        self.number > 1 && self.history.document(self.number - 1).spec.bundle != self.spec.bundle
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

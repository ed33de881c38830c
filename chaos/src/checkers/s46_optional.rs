//! S46: an optional node's failure fails no graph, stops no other node and triggers no alert.
//!
//! S30 checks that its successors get null, and S32 that a retry keeps the failure.

use anyhow::ensure;

use super::Violation;
use super::runs::check_each;
use crate::history::{Evidence, When};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_each(evidence, "S46 optional nodes", |run| {
        if run.parent.is_none() && run.cancel.is_none() {
            let (state, failure) = (&run.end.state, run.failures().next());
            ensure!(
                (state == "succeeded") == failure.is_none(),
                "the graph is {state}, and its failure is {failure:?}"
            );
        }
        let Some((_, tolerated)) = run.instances().find(|(step, one)| step.flow.optional && one.has_failed()) else {
            return Ok(());
        };
        for step in &run.spec.steps {
            run.check_not_dropped(step)?;
            let is_needless = step.when == When::Failure && run.follows_failure(step) == Some(false);
            ensure!(!is_needless || run.starts(&step.id).next().is_none(), "{} triggered {}", tolerated.id, step.id);
        }
        Ok(())
    })
}

//! S44: a node or an item runs exactly if its `if` holds. False skips it and its successors, and an error fails it.

use anyhow::ensure;

use super::Violation;
use super::runs::{Run, check_each};
use crate::history::{Evidence, InstanceEnd, Step};

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    check_each(evidence, "S44 if", |run| {
        let is_conditional = |step: &Step| step.flow.condition.is_some() || step.when.is_join();
        for step in run.spec.steps.iter().filter(|step| run.spec.is_or_follows(step, is_conditional)) {
            run.check_not_dropped(step)?;
        }
        run.instances().try_for_each(|(step, one)| check_instance(evidence, run, step, one))
    })
}

/// Checks that nothing happens without a true verdict. S31 checks that the successors of a skipped node do not start.
fn check_instance(evidence: &Evidence, run: &Run<'_>, step: &Step, one: &InstanceEnd) -> anyhow::Result<()> {
    let (id, verdict) = (&one.id, run.verdict(step, one.index));
    let (value, forbidden): (_, &[&str]) = match verdict {
        Some(true) => return Ok(()),
        Some(false) => ("false", &["succeeded", "failed"]),
        None => ("an error", &["succeeded"]),
    };
    ensure!(!run.has_started(step, one), "{id} ran, but its condition is {value}");
    // After a restore, a decision or the report of a lost attempt can end an instance before its verdict.
    let is_settled = evidence.decisions().any(|it| (it.graph, it.node) == (&run.spec.id, &step.id))
        || (step.tool.is_irrevocable() && evidence.lost.iter().any(|it| it.graph == run.spec.id && it.node == step.id));
    ensure!(
        is_settled || !forbidden.contains(&one.state.as_str()),
        "{id} is {}, but its condition is {value}",
        one.state
    );
    Ok(())
}

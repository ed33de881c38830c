//! S23: an irrevocable instance restarts only after a decision to retry, exit status 75 or a confirmed graph retry.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{DecidedVerdict, Evidence, LineKind, Tool};

/// The exit status with which a program reports a failure that is safe to retry.
const EX_TEMPFAIL: i32 = 75;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut requested_retries: BTreeMap<(&str, &str, u32), usize> = BTreeMap::new();
    let mut starts: BTreeMap<(&str, &str, u32), usize> = BTreeMap::new();
    let retries = evidence.decisions().filter(|one| one.verdict == DecidedVerdict::Retry && !one.is_refused);
    let retries: Vec<_> = retries.collect();
    for line in &evidence.ledger {
        match line.event {
            LineKind::Start => *starts.entry(line.instance()).or_default() += 1,
            LineKind::End if line.exit == Some(EX_TEMPFAIL) => {
                *requested_retries.entry(line.instance()).or_default() += 1;
            }
            LineKind::Tick | LineKind::End => {}
        }
    }
    for ((graph, node, index), starts) in starts {
        let runs = evidence.workflows.get(graph).into_iter().flat_map(|workflow| &workflow.runs);
        let decided =
            retries.iter().filter(|it| (it.graph, it.node) == (graph, node) && (it.is_whole || it.index == index));
        let requested_retries = requested_retries.get(&(graph, node, index)).copied().unwrap_or(0);
        let allowed = 1 + runs.filter(|run| run.confirmed).count() + decided.count() + requested_retries;
        if evidence.tool(graph, node).is_some_and(Tool::is_irrevocable) && starts > allowed {
            let what = format!("{graph}/{node}[{index}] started {starts} times, and {allowed} were allowed");
            return Err(Violation::new("S23 irrevocable", what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{UNCOVERED_FENCE, assert_violates, sample_with};

    #[test]
    fn repeating_irrevocable_work_without_a_decision_violates_s23() {
        assert_violates("S23", &sample_with(|sample| sample.run_again("pay", UNCOVERED_FENCE)));
    }
}

//! S23: an irrevocable instance starts once, and again only for each decision to retry, exit with 75 or confirmed retry.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{DecidedVerdict, Evidence, Mark, Tool};

/// «Failed, and worth a retry».
const EX_TEMPFAIL: i32 = 75;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut allowed: BTreeMap<(&str, &str, u32), usize> = BTreeMap::new();
    let mut starts: BTreeMap<(&str, &str, u32), usize> = BTreeMap::new();
    for decision in evidence.decisions().filter(|one| one.verdict == DecidedVerdict::Retry && !one.is_refused) {
        *allowed.entry((decision.graph, decision.node, decision.index)).or_default() += 1;
    }
    for line in &evidence.ledger {
        match line.event {
            Mark::Start => *starts.entry(line.instance()).or_default() += 1,
            Mark::End if line.exit == Some(EX_TEMPFAIL) => *allowed.entry(line.instance()).or_default() += 1,
            Mark::Tick | Mark::End => {}
        }
    }
    for ((graph, node, index), starts) in starts {
        let runs = evidence.workflows.get(graph).into_iter().flat_map(|workflow| &workflow.runs);
        let allowed =
            1 + runs.filter(|run| run.confirmed).count() + allowed.get(&(graph, node, index)).copied().unwrap_or(0);
        if evidence.tool(graph, node).is_some_and(Tool::is_irrevocable) && starts > allowed {
            let what = format!("{graph}/{node}[{index}] started {starts} times, and {allowed} were allowed");
            return Err(Violation::new("S23 irrevocable", what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{UNSEEN, finds, with};

    #[test]
    fn a_start_that_nobody_decided_is_found() {
        finds("S23", &with(|sample| sample.run_again("pay", UNSEEN)));
    }
}

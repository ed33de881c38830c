//! S21: a committed result is never lost, and equals the result that its attempt reported.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Violation;
use crate::history::{AttemptStep, Evidence, SCHEDULED_CLEANUP, Tool, What};

const PROPERTY: &str = "S21 results survive";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    committed_results_are_readable(evidence)?;
    unconfirmed_results_are_kept(evidence)
}

/// Checks that a forager discards an attempt only after the leader confirmed its result. Needs `Attempt` records.
fn unconfirmed_results_are_kept(evidence: &Evidence) -> Result<(), Violation> {
    let mut kept = BTreeSet::new();
    for record in &evidence.records {
        let What::Attempt { forager, attempt, step, .. } = &record.what else { continue };
        match step {
            AttemptStep::Starts { .. } | AttemptStep::Ends => drop(kept.insert(attempt)),
            AttemptStep::Confirmed => drop(kept.remove(attempt)),
            AttemptStep::Forgotten if kept.contains(attempt) => {
                let what = format!("{forager} forgot {attempt:?}, whose result was not confirmed");
                return Err(Violation::new(PROPERTY, what));
            }
            AttemptStep::Forgotten => {}
        }
    }
    Ok(())
}

/// Checks that every instance with a success event still has its result at the end of its run.
fn committed_results_are_readable(evidence: &Evidence) -> Result<(), Violation> {
    let finals = evidence.finals();
    for change in evidence.log.changes().filter(|change| change.state == "succeeded") {
        let (graph, node) = (change.graph, change.node);
        let (results, name) = if let Some((workflow, step)) =
            evidence.workflows.get(graph).zip(evidence.step(graph, node))
        {
            // A success without a fence may be a `for_each` node with an empty list, which S30 checks.
            let end = workflow.ends().nth(workflow.run_at(change.index)).filter(|_| change.fence.is_some());
            let name = if step.for_each.is_some() { format!("{node}[{}]", change.instance) } else { node.to_owned() };
            (end.map(|end| &end.results), Some(name))
        } else if node == SCHEDULED_CLEANUP && evidence.run_at(graph, change.index) < evidence.run_at(graph, u64::MAX) {
            continue; // a retry repeats the clean-up, and only the last run's results are read
        } else {
            let node = evidence.graphs.get(graph).and_then(|graph| graph.node(node));
            (finals.get(graph).map(|(_, results)| *results), node.map(|node| node.instance_name(change.instance)))
        };
        // S9 and S11 report missing and unknown graphs, so skip them here.
        let (Some(results), Some(name), Some(tool)) = (results, name, evidence.tool(graph, node)) else { continue };
        let Some(result) = results.get(&name) else {
            let what = format!("{}/{name} succeeded at index {}, and has no result", change.graph, change.index);
            return Err(Violation::new(PROPERTY, what));
        };
        if !matches_attempt(tool, result, change.fence) {
            let what = format!(
                "{}/{name} succeeded at index {} with fence {:?}, and its result is {result}",
                change.graph, change.index, change.fence
            );
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// Whether a result matches this tool and the accepted attempt. An operator's decision may give an irrevocable tool a
/// null result.
fn matches_attempt(tool: &Tool, result: &Value, fence: Option<u64>) -> bool {
    match tool {
        Tool::Echo { word } => result == word,
        Tool::Work
        | Tool::Labour
        | Tool::Graced
        | Tool::Capped
        | Tool::Paced
        | Tool::Compute
        | Tool::Train
        | Tool::Instant
        | Tool::Infer => fence.is_none() || result["fence"].as_u64() == fence,
        Tool::Append { .. } | Tool::Sleep { .. } => result.is_null(),
        Tool::Pay | Tool::PayTwice => result.is_null() || fence.is_none() || result["fence"].as_u64() == fence,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::checkers::sample::{UNCOVERED_FENCE, assert_violates, attempt, sample_with};
    use crate::history::AttemptStep;

    #[test]
    fn a_missing_result_violates_s21() {
        assert_violates(
            "S21",
            &sample_with(|sample| {
                sample.results("g1", |results| {
                    results.remove("write");
                });
            }),
        );
    }

    #[test]
    fn discarding_an_unconfirmed_result_violates_s21() {
        assert_violates(
            "S21",
            &sample_with(|sample| {
                sample.add("forager-1", attempt("write", UNCOVERED_FENCE, AttemptStep::Ends));
                sample.add("forager-1", attempt("write", UNCOVERED_FENCE, AttemptStep::Forgotten));
            }),
        );
    }

    #[test]
    fn a_wrong_result_violates_s21() {
        assert_violates(
            "S21",
            &sample_with(|sample| {
                sample.results("g1", |results| {
                    results.insert("say".into(), json!("another word"));
                });
            }),
        );
    }
}

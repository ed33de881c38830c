//! L3: without foragers, nodes wait with a valid explanation, and continue soon after the first forager is ready.

use super::Violation;
use super::l1_leader::check_goal;
use crate::history::{Evidence, Goal, What};

const PROPERTY: &str = "L3 nothing waits unseen";

/// The limit from the first ready forager to the end of the waiting work: a few round trips and syncs, doubled for
/// processes that are still starting.
const RESUME_LIMIT_MS: u64 = 5_000;

/// The valid reasons to wait while no forager is ready: the lack of a forager, or a condition of the node itself.
const VALID_REASONS: [&str; 8] = [
    "no_forager_with_tool",
    "no_forager_available",
    "pin_not_met",
    "waits_for",
    "not_before",
    "held_back",
    "paused",
    "needs_decision",
];

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    for record in &evidence.records {
        let What::Waits { graph, node, reason, ready_foragers: 0 } = &record.what else { continue };
        // A graph with files also waits until the leader and a forager have reached the store, which may be slow.
        let has_files = evidence.workflows.get(graph).is_some_and(|it| it.document(1).spec.bundle.is_some());
        let is_valid = VALID_REASONS.contains(&reason.as_str()) || (has_files && reason == "no_forager_with_store");
        if !is_valid {
            let what = format!("{graph}/{node} waits for a forager, but the reported reason is {reason:?}");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    check_goal(evidence, Goal::Resumed, RESUME_LIMIT_MS, PROPERTY)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::checkers::sample::{assert_violates, sample_with};
    use crate::history::{Goal, What, WorkflowEvent};

    #[test]
    fn reporting_a_node_as_about_to_be_assigned_when_no_forager_is_ready_violates_l3() {
        assert_violates(
            "L3",
            &sample_with(|sample| {
                let (graph, node, reason) = ("g1".into(), "write".into(), "about_to_be_assigned".into());
                sample.add("poll-1", What::Waits { graph, node, reason, ready_foragers: 0 });
            }),
        );
    }

    #[test]
    fn only_a_graph_with_files_may_wait_for_the_store() {
        let is_accepted = |bundle: Option<usize>| {
            let spec =
                json!({"id": "w", "fail_graph": false, "on_deadline": "continue", "bundle": bundle, "steps": []});
            let event = WorkflowEvent::Submitting(serde_json::from_value(spec).expect("it is a workflow"));
            let (graph, node, reason) = ("w".into(), "list".into(), "no_forager_with_store".into());
            let evidence = sample_with(|sample| {
                sample.add("operator-1", What::Workflow { graph: "w".into(), event });
                sample.add("poll-1", What::Waits { graph, node, reason, ready_foragers: 0 });
            });
            super::check(&evidence).is_ok()
        };
        assert_eq!([Some(1), None].map(is_accepted), [true, false]);
    }

    #[test]
    fn a_graph_that_never_resumes_violates_l3() {
        assert_violates(
            "L3",
            &sample_with(|sample| {
                let last_look = "it waits".into();
                sample.add("closing", What::Reached { goal: Goal::Resumed, after_ms: None, last_look });
            }),
        );
    }
}

//! S7: an instance accepts at most one result, and its state never changes afterwards.

use std::collections::BTreeMap;

use antfarm_model::GraphNo;
use antfarm_scheduler::{InstanceState, State};

use super::Violation;
use crate::history::Evidence;

const PROPERTY: &str = "S7 one accepted result";

/// The final states of an instance.
const FINAL: [&str; 5] = ["succeeded", "failed", "expired", "cancelled", "skipped"];

/// Checks that no event follows an instance's final state within a run.
pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut ended = BTreeMap::new();
    for change in evidence.log.changes() {
        let run = evidence.run_at(change.graph, change.index);
        let instance = (change.graph, run, change.node, change.instance);
        if let Some((index, state)) = ended.get(&instance) {
            let what = format!(
                "{}/{}[{}] is {} at index {}, and was {state} at index {index}",
                change.graph, change.node, change.instance, change.state, change.index
            );
            return Err(Violation::new(PROPERTY, what));
        }
        if FINAL.contains(&change.state) {
            ended.insert(instance, (change.index, change.state));
        }
    }
    Ok(())
}

/// Checks in every replica that a guarded or irrevocable instance has at most one result per run.
pub(super) fn check_replicas(replicas: &[State]) -> Result<(), Violation> {
    for graph in replicas.iter().flat_map(|state| state.graphs_from(GraphNo(0))) {
        for (node, spec) in graph.shape().nodes() {
            for index in 0..graph.instance_count(node) {
                let Some(instance) = graph.instance(node, index) else { continue };
                let succeeded = instance.closed.iter().filter(|closed| closed.ending.is_success()).count();
                let overlaps = graph.shape().tool(node).effects.may_overlap();
                let accepted = instance.state == InstanceState::Succeeded;
                let runs = graph.run() as usize;
                if !overlaps && (succeeded > runs || (succeeded == runs && !accepted && !instance.state.is_final())) {
                    let what = format!("{}[{index}] has {succeeded} results and is {}", spec.id, instance.state);
                    return Err(Violation::new(PROPERTY, what));
                }
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, change, sample_with};

    #[test]
    fn a_second_result_for_one_instance_violates_s7() {
        assert_violates(
            "S7",
            &sample_with(|sample| {
                sample.add_event(40, &change("g1", "write", "succeeded", Some(10)));
            }),
        );
    }
}

//! S28: a process, timer or lease will close every open attempt, and no graph finishes with an open attempt.

use std::collections::BTreeMap;

use antfarm_scheduler::State;

use super::Violation;
use crate::history::{Evidence, What};

const PROPERTY: &str = "S28 a closer for each";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    every_open_attempt_will_close(evidence)?;
    nothing_runs_in_a_finished_graph(evidence)
}

fn every_open_attempt_will_close(evidence: &Evidence) -> Result<(), Violation> {
    for record in &evidence.records {
        let What::Open { queen, applied, attempts } = &record.what else { continue };
        if let Some(open) = attempts.iter().find(|open| open.closer.is_none()) {
            let what = format!("at index {applied} of queen-{queen} nothing will ever close {open:?}");
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

/// States of an instance that has an open attempt.
const OPEN: [&str; 2] = ["assigned", "running"];

/// Checks that no instance is assigned or running when its graph finishes. Skips an instance whose last event
/// precedes a gap. Unstarted instances are ignored, because they end with their stopped graph and have no events.
fn nothing_runs_in_a_finished_graph(evidence: &Evidence) -> Result<(), Violation> {
    let mut open: BTreeMap<(&str, &str, u32), (&str, u64)> = BTreeMap::new();
    for (index, events) in &evidence.log.entries {
        for event in events {
            let Some(graph) = event.graph.as_deref() else { continue };
            if event.r#type == "graph" && event.finished == Some(true) {
                let mut of_graph = open.range((graph, "", 0)..).take_while(|((of, ..), _)| *of == graph);
                let still_open = of_graph.find(|(_, (_, since))| evidence.log.coverage.has_all(*since, *index));
                if let Some(((_, node, instance), (state, _))) = still_open {
                    let what = format!("graph {graph} ended at index {index}, and its {node}[{instance}] is {state}");
                    return Err(Violation::new(PROPERTY, what));
                }
            }
            let (Some(node), Some(state)) = (event.node.as_deref(), event.state.as_deref()) else { continue };
            for instance in event.instances() {
                if OPEN.contains(&state) {
                    open.insert((graph, node, instance), (state, *index));
                } else {
                    open.remove(&(graph, node, instance));
                }
            }
        }
    }
    Ok(())
}

/// Checks in every replica that no lost forager has an open attempt, because no lease expiry would close that attempt.
pub(super) fn check_replicas(replicas: &[State]) -> Result<(), Violation> {
    for forager in replicas.iter().flat_map(State::foragers) {
        if let Some((attempt, _)) = forager.attempts().next().filter(|_| forager.lost) {
            let what = format!("{attempt} is open at {}, which is lost already", forager.name);
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, change, sample_with, watched};
    use crate::history::{AttemptName, Event, OpenAttempt, What};

    #[test]
    fn an_open_attempt_that_nothing_will_close_violates_s28() {
        assert_violates(
            "S28",
            &sample_with(|sample| {
                let attempt = AttemptName { graph: "g1".into(), node: "after".into(), instance: 0, fence: 14 };
                let attempts = vec![OpenAttempt { attempt, forager: "forager-1".into(), closer: None }];
                sample.add("inside", What::Open { queen: 1, applied: 30, attempts });
            }),
        );
    }

    #[test]
    fn an_attempt_may_have_ended_in_a_gap_before_the_start_of_a_child() {
        let graph = |state, finished| Event {
            r#type: "graph".into(),
            node: None,
            finished: Some(finished),
            ..change("g", "", state, None)
        };
        let history = |resumed_after| {
            watched([
                What::Entry { index: 10, events: vec![change("g", "a", "running", Some(9))] },
                What::Gap { after: 10, resumed_after },
                What::Entry { index: 20, events: vec![graph("running", false), graph("failed", true)] },
            ])
        };
        assert_eq!([15, 10].map(|resumed_after| super::check(&history(resumed_after)).is_ok()), [true, false]);
    }

    #[test]
    fn finishing_a_graph_with_an_open_attempt_violates_s28() {
        assert_violates(
            "S28",
            &sample_with(|sample| {
                for reader in &mut sample.readers {
                    reader.entry(21).or_default().retain(|event| event.r#type == "graph");
                }
            }),
        );
    }
}

//! S12: the API is linearizable, and stale reads are monotonic within a session.
//!
//! Two checks read the same operations. `witness` takes the committed log, as events show it, as the order, and checks
//! in linear time that every response fits it. `black_box` does not trust the log, and searches for any order that
//! explains the responses. If `witness` accepts a history and `black_box` finds no order, one of them has a bug.

mod black_box;
mod calls;
mod witness;

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Call, Evidence, Success};

const PROPERTY: &str = "S12 linearizable API";

/// The maximum number of operations that are listed when the checks disagree.
const MAX_LISTED_CALLS: usize = 60;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    stale_reads_are_monotonic(evidence)?;
    let calls = calls::of(evidence);
    witness::indexes_are_monotonic(&calls).map_err(violation)?;
    for (graph, calls) in &calls.by_graph {
        witness::check(evidence, graph, calls).map_err(violation)?;
        if let Err(black_box::Failure::NoOrder(what)) = black_box::check(calls) {
            return Err(violation(format!("no order explains the responses about graph {graph}: {what}")));
        }
    }
    Ok(())
}

/// Compares the two linearizability checks. An error means that the harness is broken: the checks disagree, or the
/// search hit its limit.
pub(super) fn compare(evidence: &Evidence) -> Result<Agreement, String> {
    let calls = calls::of(evidence);
    let rises = witness::indexes_are_monotonic(&calls).is_ok();
    let mut agreement = Agreement::default();
    for (graph, calls) in &calls.by_graph {
        let searched = black_box::check(calls);
        if let Err(black_box::Failure::LimitReached(looked_at)) = &searched {
            return Err(format!("the search for an order of the calls on {graph} stopped after {looked_at} states"));
        }
        agreement.graphs += 1;
        if !rises || !witness::is_fully_covered(evidence, graph, calls) {
            continue;
        }
        agreement.witnessed += 1;
        if let (Ok(()), Err(black_box::Failure::NoOrder(what))) = (witness::check(evidence, graph, calls), searched) {
            let calls: Vec<String> = calls.iter().take(MAX_LISTED_CALLS).map(ToString::to_string).collect();
            let calls = calls.join("\n  ");
            return Err(format!(
                "the log explains all responses about graph {graph}, but the search finds no order: {what}\n  {calls}"
            ));
        }
    }
    Ok(agreement)
}

/// How many graphs each of the two linearizability checks covered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Agreement {
    /// The number of graphs that `black_box` searched.
    pub(crate) graphs: usize,
    /// How many of the searched graphs `witness` could also check completely.
    pub(crate) witnessed: usize,
}

fn violation(what: String) -> Violation {
    Violation::new(PROPERTY, what)
}

/// Checks that the indexes of stale reads never decrease in a session: one client with one queen process.
fn stale_reads_are_monotonic(evidence: &Evidence) -> Result<(), Violation> {
    let mut stale: Vec<Success<'_>> =
        evidence.succeeded().filter(|success| matches!(success.op.call, Call::Read { stale: true, .. })).collect();
    stale.sort_by_key(|success| success.returned);
    let mut sessions = BTreeMap::new();
    for success in stale {
        let Some(life) = success.life else { continue };
        let last = sessions.entry((&success.op.client, success.op.queen, life)).or_insert(0);
        if success.index < *last {
            return Err(violation(format!(
                "{} read at index {} from queen-{} after it had read there at index {last}",
                success.op.client, success.index, success.op.queen
            )));
        }
        *last = success.index;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::compare;
    use crate::checkers::sample::{assert_violates, sample_with, shown};
    use crate::history::{Call, Evidence, What};

    fn read(stale: bool, index: u64, state: &str) -> Evidence {
        sample_with(|sample| {
            let graph = Some(shown("g1", state));
            let call = Call::Read { graph: "g1".into(), stale };
            sample.op(call, |op| What::Ok { op, status: 200, index, life: Some(1), graph });
        })
    }

    #[test]
    fn a_read_older_than_an_earlier_response_violates_s12() {
        assert_violates("S12", &read(false, 20, "succeeded"));
    }

    #[test]
    fn non_monotonic_stale_reads_in_one_session_violate_s12() {
        assert_violates("S12", &read(true, 2, "running"));
    }

    #[test]
    fn reading_a_finished_graph_as_running_violates_s12() {
        assert_violates("S12", &read(false, 30, "running"));
    }

    #[test]
    fn a_stale_read_that_contradicts_the_log_at_its_index_violates_s12() {
        assert_violates(
            "S12",
            &sample_with(|sample| {
                let graph = Some(shown("g1", "succeeded"));
                let call = Call::Read { graph: "g1".into(), stale: true };
                sample.op(call, |op| What::Ok { op, status: 200, index: 9, life: None, graph });
            }),
        );
    }

    #[test]
    fn refusing_to_cancel_a_running_graph_violates_s12_even_if_its_events_were_not_recorded() {
        assert_violates(
            "S12",
            &sample_with(|sample| {
                let problem = "graph-ended".to_owned();
                sample.read_only_to(16); // the events end before `g3` is submitted
                let call = Call::Cancel { graph: "g3".into() };
                sample.op(call, |op| What::Fail { op, status: 409, index: 30, problem });
                let (graph, call) = (Some(shown("g3", "running")), Call::Read { graph: "g3".into(), stale: false });
                sample.op(call, |op| What::Ok { op, status: 200, index: 30, life: Some(1), graph });
            }),
        );
    }

    #[test]
    fn the_expansion_of_a_workflow_whose_creation_was_missed_is_not_taken_for_its_creation() {
        let whole = crate::sim::history(0);
        let expansion =
            |id: &str| whole.log.of_graph(id).nth(1).filter(|(_, event)| event.state.as_deref() == Some("running"));
        let workflows = whole.log.beginnings().into_keys().filter(|id| id.starts_with('w'));
        let expansions: Vec<u64> = workflows.filter_map(|id| Some(expansion(id)?.0)).collect();
        assert!(!expansions.is_empty());
        for expanded in expansions {
            let mut records = whole.records.clone();
            for record in &mut records {
                if matches!(record.what, What::Entry { index, .. } | What::Read { upto: index } if index < expanded) {
                    record.what = What::Gap { after: 0, resumed_after: expanded - 1 };
                }
            }
            super::check(&Evidence::new(records, Vec::new())).expect("only events are missing");
        }
    }

    #[test]
    fn both_linearizability_checks_cover_all_graphs_of_a_valid_history() {
        let agreement = compare(&sample_with(|_| {})).expect("they agree");
        assert_eq!((agreement.graphs, agreement.witnessed), (3, 3));
    }
}

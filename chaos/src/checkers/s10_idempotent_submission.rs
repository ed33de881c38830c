//! S10: resubmitting a graph returns the same graph, and a different graph with the same id is a conflict.

use std::collections::BTreeMap;

use super::Violation;
use crate::history::{Call, Evidence};

const PROPERTY: &str = "S10 idempotent submission";

const CREATED: u16 = 201;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let mut first_responses: BTreeMap<&str, (u64, &str)> = BTreeMap::new();
    let mut created = BTreeMap::new();
    for success in evidence.succeeded() {
        if let Call::Conflict { graph } = &success.op.call {
            let what = format!("a different graph was accepted with the id {graph} by queen-{}", success.op.queen);
            return Err(Violation::new(PROPERTY, what));
        }
        let Some(id) = success.op.call.submitted() else { continue };
        let Some(shown) = success.graph else { continue };
        let answer = (shown.number, shown.digest.as_str());
        let first = *first_responses.entry(id).or_insert(answer);
        if first != answer {
            let what = format!("submissions of graph {id} returned both {first:?} and {answer:?}");
            return Err(Violation::new(PROPERTY, what));
        }
        if success.status == CREATED
            && let Some(other) = created.insert(id, success.op.queen)
        {
            let what = format!("graph {id} was new twice: at queen-{other} and queen-{}", success.op.queen);
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates_both, graph, sample_with, shown};
    use crate::history::{Call, What};

    fn submitted_again(status: u16, number: u64) -> crate::history::Evidence {
        sample_with(|sample| {
            let graph = Some(crate::history::GraphShown { number, ..shown("g1", "succeeded") });
            sample.op(Call::Submit { graph: self::graph("g1") }, |op| What::Ok {
                op,
                status,
                index: 41,
                life: None,
                graph,
            });
        })
    }

    #[test]
    fn creating_a_graph_twice_violates_s10() {
        assert_violates_both("S10", "S12", &submitted_again(201, 1));
    }

    #[test]
    fn a_resubmission_that_returns_another_graph_violates_s10() {
        assert_violates_both("S10", "S12", &submitted_again(200, 9));
    }

    #[test]
    fn accepting_a_conflicting_graph_violates_s10() {
        assert_violates_both(
            "S10",
            "S12",
            &sample_with(|sample| {
                let graph = Some(shown("g1", "running"));
                sample.op(Call::Conflict { graph: "g1".into() }, |op| What::Ok {
                    op,
                    status: 201,
                    index: 41,
                    life: None,
                    graph,
                });
            }),
        );
    }
}

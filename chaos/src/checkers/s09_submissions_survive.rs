//! S9: an acknowledged submission is never lost, unless an operator deletes it.

use super::Violation;
use crate::history::{Call, Evidence, Outcome};

const PROPERTY: &str = "S9 acknowledged submissions survive";

const NOT_FOUND: u16 = 404;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let finals = evidence.finals();
    let acknowledged = evidence.succeeded().filter_map(|success| Some((success.op.call.submitted()?, success)));
    let mut since = std::collections::BTreeMap::new();
    for (id, success) in acknowledged {
        let known = since.entry(id).or_insert(success.returned);
        *known = success.returned.min(*known);
        let same = finals.get(id).zip(success.graph).map(|((last, _), first)| last.digest == first.digest);
        // A history has no final reads only if the cluster had no leader at the end, which L1 reports.
        if same != Some(true) && !finals.is_empty() && (same.is_some() || !evidence.may_be_deleted(id)) {
            let how = if same.is_some() { "another graph has its id" } else { "it is not there" };
            let what = format!("graph {id} was acknowledged by queen-{}, and at the end {how}", success.op.queen);
            return Err(Violation::new(PROPERTY, what));
        }
    }
    for op in &evidence.ops {
        if let (Call::Read { graph, stale: false }, Some((_, Outcome::Fail { status: NOT_FOUND }))) =
            (&op.call, &op.returned)
            && since.get(graph.as_str()).is_some_and(|since| *since < op.invoked)
        {
            let what =
                format!("graph {graph} was acknowledged, and queen-{} later reported that it does not exist", op.queen);
            return Err(Violation::new(PROPERTY, what));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, assert_violates_both, sample_with};
    use crate::history::{Call, What};

    #[test]
    fn a_submission_missing_from_the_final_reads_violates_s9() {
        assert_violates(
            "S9",
            &sample_with(|sample| {
                sample.retain(|what| !matches!(what, What::Final { graph, .. } if graph.id == "g3"));
            }),
        );
    }

    #[test]
    fn a_404_for_an_acknowledged_graph_violates_s9() {
        assert_violates_both(
            "S9",
            "S12",
            &sample_with(|sample| {
                let call = Call::Read { graph: "g1".into(), stale: false };
                sample.op(call, |op| What::Fail { op, status: 404, index: 40, problem: "not-found".into() });
            }),
        );
    }
}

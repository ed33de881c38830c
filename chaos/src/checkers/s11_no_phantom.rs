//! S11: every graph and instance that is observed was submitted.

use super::Violation;
use crate::history::{Evidence, Line, What};

const PROPERTY: &str = "S11 no phantom";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    for record in &evidence.records {
        let ids: Vec<&str> = if let What::Final { graph, .. } = &record.what {
            vec![&graph.id]
        } else if let What::Entry { events, .. } = &record.what {
            events.iter().filter_map(|event| event.graph.as_deref()).collect()
        } else {
            continue;
        };
        let is_submitted = |id: &str| evidence.graphs.contains_key(id) || evidence.workflows.contains_key(id);
        if let Some(id) = ids.into_iter().find(|id| !is_submitted(id)) {
            return Err(Violation::new(PROPERTY, format!("{} saw a graph {id} that was never submitted", record.by)));
        }
    }
    match evidence.ledger.iter().find(|line| !is_known(evidence, line)) {
        Some(Line { graph, node, index, forager, .. }) => {
            let what = format!("{forager} ran {graph}/{node}[{index}], which is in no submitted graph");
            Err(Violation::new(PROPERTY, what))
        }
        None => Ok(()),
    }
}

fn is_known(evidence: &Evidence, line: &Line) -> bool {
    if let Some(step) = evidence.step(&line.graph, &line.node) {
        return step.is_program() && (line.index == 0 || step.for_each.is_some()); // S30 checks the indexes of items
    }
    let node = evidence.graphs.get(&line.graph).and_then(|graph| graph.node(&line.node));
    node.is_some_and(|node| node.tool.writes_ledger() && line.index < node.instances())
}

#[cfg(test)]
mod tests {
    use crate::checkers::sample::{assert_violates, sample_with, shown};
    use crate::history::What;

    #[test]
    fn observing_a_graph_that_was_never_submitted_violates_s11() {
        assert_violates(
            "S11",
            &sample_with(|sample| {
                sample.add("end", What::Final { graph: shown("ghost", "succeeded"), results: [].into() });
            }),
        );
    }

    #[test]
    fn a_ledger_line_of_an_unknown_instance_violates_s11() {
        assert_violates(
            "S11",
            &sample_with(|sample| {
                let mut line = sample.ledger[0].clone();
                (line.index, line.fence) = (7, 10);
                let end = crate::history::Line { event: crate::history::LineKind::End, ..line.clone() };
                sample.ledger.push(end);
            }),
        );
    }
}

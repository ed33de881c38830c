//! S35: no more programs run at one time than `max_concurrent` and `max_parallel` allow.
//!
//! The check reads only the ledger, in which a program runs from its first line to its last.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::GraphNo;

use super::{Fact, Violation};
use crate::history::{Evidence, Line, Tool};
use crate::work::limits::MAX_CONCURRENT;

const PROPERTY: &str = "S35 concurrency limits";

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    let is_capped = |line: &&Line| evidence.tool(&line.graph, &line.node) == Some(&Tool::Capped);
    at_most(MAX_CONCURRENT, "max_concurrent", evidence.ledger.iter().filter(is_capped))?;
    let workflows =
        evidence.workflows.iter().map(|(id, it)| (id, it.submitted().flow.and_then(|flow| flow.max_parallel)));
    for (id, most) in evidence.graphs.iter().map(|(id, graph)| (id, graph.max_parallel)).chain(workflows) {
        if let Some(most) = most {
            at_most(most as usize, "max_parallel", evidence.ledger.iter().filter(|line| line.graph == *id))?;
        }
    }
    Ok(())
}

fn at_most<'a>(most: usize, limit: &str, lines: impl Iterator<Item = &'a Line> + Clone) -> Result<(), Violation> {
    let attempt = |line: &'a Line| (line.instance(), line.fence);
    let last_lines: BTreeMap<_, _> =
        lines.clone().enumerate().map(|(position, line)| (attempt(line), position)).collect();
    let mut running = BTreeSet::new();
    for (position, line) in lines.enumerate() {
        running.insert(attempt(line));
        if running.len() > most {
            return Err(Violation::new(
                PROPERTY,
                format!("{limit} is {most}, but at {} ms these ran: {running:?}", line.at),
            ));
        }
        if last_lines[&attempt(line)] == position {
            running.remove(&attempt(line));
        }
    }
    Ok(())
}

/// Checks S35 for the core simulation, where all attempts that must not overlap use the same limited tool. That tool is
/// irrevocable in some runs, so its programs outlive their forager's lease.
pub(crate) fn check_facts(facts: &[Fact], max_parallel: &BTreeMap<GraphNo, u32>) -> Result<(), Violation> {
    let mut running = BTreeSet::new();
    for fact in facts {
        match fact {
            Fact::Started { attempt, may_overlap: false, at, .. } => {
                running.insert(attempt);
                let graph = attempt.instance.graph;
                let of_graph = running.iter().filter(|other| other.instance.graph == graph).count();
                let most_of_graph = max_parallel.get(&graph).map_or(usize::MAX, |most| *most as usize);
                for (limit, most, count) in
                    [("max_concurrent", MAX_CONCURRENT, running.len()), ("max_parallel", most_of_graph, of_graph)]
                {
                    if count > most {
                        let what = format!("{limit} is {most}, but at {at} ms these ran: {running:?}");
                        return Err(Violation::new(PROPERTY, what));
                    }
                }
            }
            Fact::Ended { attempt, .. } => drop(running.remove(attempt)),
            Fact::Started { .. } | Fact::Dispatched { .. } | Fact::EpochSeen { .. } => {}
        }
    }
    Ok(())
}

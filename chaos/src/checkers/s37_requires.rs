//! S37: a program runs only on a forager that has the labels that its node requires.

use super::Violation;
use crate::history::{Evidence, Line};
use crate::work::limits::zone_of;

pub(super) fn check(evidence: &Evidence) -> Result<(), Violation> {
    for Line { graph, node, index, forager, .. } in &evidence.ledger {
        let required = evidence.graphs.get(graph).and_then(|graph| graph.node(node)?.zone.as_deref());
        if let Some(zone) = required.filter(|zone| *zone != zone_of(forager)) {
            let what = format!("{graph}/{node}[{index}] requires the zone {zone}, but ran on {forager}");
            return Err(Violation::new("S37 required labels", what));
        }
    }
    Ok(())
}

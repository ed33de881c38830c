//! Mutations of simulated histories with restores.

use super::{History, Mutant, mutant};
use crate::history::{Line, LineKind, What};
use crate::random::Random;

pub(super) const MUTANTS: &[Mutant] = &[
    mutant("S8", "a restored graph continues before its first node has run again", |history, random| {
        let Some(start) = any_restored(history, random, "list") else { return false };
        history.ledger.push(Line { node: "ship".into(), ..history.ledger[start].clone() });
        true
    }),
    mutant("S9", "a graph in the backup is gone", |history, random| {
        let is_old = |what: &What| matches!(what, What::Final { graph, .. } if graph.id == "fresh-core");
        history.any(random, is_old).map(|place| history.records.remove(place)).is_some()
    }),
    mutant("S23", "a restored cluster repeats a payment", |history, random| {
        let is_payment = |line: &Line| line.node == "pay" && line.event == LineKind::Start;
        let Some(start) = history.any_line(random, is_payment) else { return false };
        let fence = history.ledger.iter().map(|line| line.fence).max().unwrap_or(0);
        history.ledger.push(Line { fence, ..history.ledger[start].clone() });
        true
    }),
    mutant("S24", "a restored cluster counts from below an earlier epoch", |history, _| {
        history.ledger.first_mut().map(|line| line.epoch = u64::MAX).is_some()
    }),
    mutant("S39", "a restored node succeeds without running", |history, random| {
        let Some(start) = any_restored(history, random, "list") else { return false };
        let graph = history.ledger[start].graph.clone();
        history.ledger.retain(|line| line.graph != graph || line.node != "list");
        true
    }),
];

/// The ledger position of a random start of `node` after a restore, in a `payroll` workflow that the first cluster
/// accepted.
fn any_restored(history: &History, random: &mut Random, node: &str) -> Option<usize> {
    let base = history.records.iter().find_map(|record| match &record.what {
        What::Restored(restored) => Some(restored.base),
        _ => None,
    })?;
    history.any_line(random, |line| {
        line.graph.starts_with("payroll-0") && line.node == node && line.event == LineKind::Start && line.fence >= base
    })
}

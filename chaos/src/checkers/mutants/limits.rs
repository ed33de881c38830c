//! Mutations of the graphs with concurrency limits, rate limits or required labels in simulated histories.

use super::{History, Mutant, mutant};
use crate::history::{Call, LineKind, What};

pub(super) const MUTANTS: &[Mutant] = &[
    mutant("S35", "a capped program never ends", |history, random| {
        let Some(start) = history.any_line(random, |line| line.node == "capped") else { return false };
        history.ledger.push(history.ledger[start].clone());
        true
    }),
    mutant("S35", "every graph asked for max_parallel 1", |history, _| {
        for record in &mut history.records {
            if let What::Invoke { call: Call::Submit { graph }, .. } = &mut record.what {
                graph.max_parallel = graph.node("capped").map(|_| 1);
            }
        }
        true
    }),
    mutant("S36", "paced programs start twice as fast", |history: &mut History, _| {
        let starts = history.ledger.iter_mut().filter(|line| line.node == "paced" && line.event == LineKind::Start);
        starts.map(|line| line.at /= 2).count() > 0
    }),
    mutant("S37", "a program runs in the other zone", |history, random| {
        let line = history.any_line(random, |line| line.graph.starts_with("limited") && line.forager == "forager-2");
        line.map(|line| history.ledger[line].forager = "forager-1".into()).is_some()
    }),
];

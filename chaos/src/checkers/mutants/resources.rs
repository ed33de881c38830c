//! Mutations of the allocations, GPUs and reservations in a simulated history.

use super::{History, Mutant, mutant};
use crate::history::{Goal, Grant, Reserved, What};
use crate::random::Random;
use crate::work::resources::LARGE_NODE;

pub(super) const MUTANTS: &[Mutant] = &[
    mutant("S25", "an attempt with a request is prefetched", |history, random| {
        history.change(random, |what| {
            let What::Allocation(one) = what else { return false };
            one.slots = 7;
            true
        })
    }),
    mutant("S49", "an attempt is assigned to a full forager", |history, random| {
        history.change(random, |what| {
            let What::Allocation(one) = what else { return false };
            one.earlier = vec![one.assigned[0].clone(); 24];
            true
        })
    }),
    mutant("S49", "programs never end", |history, _| {
        let lines = history.ledger.clone().into_iter();
        history.ledger.extend(lines.filter(|line| line.grant.is_none()));
        true
    }),
    mutant("S50", "all programs get the same GPU", |history, _| {
        grants(history).filter(|grant| grant.gpus.len() == 1).map(|grant| grant.gpus = vec!["0".into()]).count() > 0
    }),
    mutant("S50", "a program gets too few GPUs", |history, _| grants(history).any(|grant| grant.gpus.pop().is_some())),
    mutant("L15", "the large node waits for all small ones", |history, random| set_wait(history, random, 12_000)),
    mutant("L15", "no small node overtakes", |history, random| set_wait(history, random, 1_100)),
    mutant("L15", "a reservation is ignored", |history, _| {
        for record in &mut history.records {
            if let What::Allocation(one) = &mut record.what {
                one.reserved =
                    Some(Reserved { graph: "contest-1".into(), node: LARGE_NODE.into(), instance: 0, since: 1 });
            }
        }
        true
    }),
];

fn grants(history: &mut History) -> impl Iterator<Item = &mut Grant> {
    history.ledger.iter_mut().filter_map(|line| line.grant.as_mut())
}

fn set_wait(history: &mut History, random: &mut Random, ms: u64) -> bool {
    history.change(random, |what| match what {
        What::Reached { goal: Goal::LargeNodeRuns, after_ms, .. } => after_ms.replace(ms).is_some(),
        _ => false,
    })
}

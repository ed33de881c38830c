//! Applies the mutants to simulated histories, to show that the checkers work on the records that the simulator writes.

use std::collections::BTreeSet;

use super::{History, Mutant, all, check_evidence, violates};
use crate::history::Record;
use crate::random::Random;
use crate::sim;

/// The least number of histories that are mutated.
const MIN_HISTORIES: usize = 5;

/// Further seeds run until every kind of record has occurred, because rare kinds depend on the timing of faults.
const MAX_SEEDS: u64 = 40;

/// The maximum number of tries for a mutant to be caught. In a busy history, not every mutation causes a violation. The
/// limit is large, because histories change with the code and some mutants rarely apply.
const TRIES: u64 = 1_000;

/// The kinds of record that checkers read, and that some simulated run must therefore write.
const WRITTEN: &[&str] = &[
    "applied",
    "attempt confirmed",
    "attempt ends",
    "attempt forgotten",
    "attempt starts",
    "claim committed",
    "claim dispatched",
    "claim matched",
    "claim voted",
    "disk failed",
    "disk found",
    "disk kept",
    "disk purged",
    "disk resumed",
    "disk snapshot",
    "disk stalled",
    "disk truncated",
    "disk voted",
    "entry",
    "fault_off",
    "fault_on",
    "final",
    "foragers",
    "granted",
    "installed",
    "leads",
    "learnt",
    "lost",
    "members",
    "open",
    "position",
    "progress",
    "queue",
    "reached",
    "schedule",
    "status",
    "workflow",
];

/// The mutants that do not apply to simulated histories. The first relies on the graph names of generated histories,
/// and the others need records that only real runs write.
const INAPPLICABLE: &[(&str, &str)] = &[
    ("S8", "something starts before what it depends on has ended"),
    ("L3", "a graph makes no progress"),
    ("L3", "a node waits for no reason"),
    ("L8", "a process grows"),
];

#[test]
#[ignore = "long: simulates seeds until every kind of record has appeared"]
fn long_check_checkers_catch_mutations_of_simulated_histories() {
    let mut runs = std::iter::once(sim::history_with_snapshot()).chain((1..=MAX_SEEDS).map(sim::history));
    let (mut histories, mut unwritten) = (Vec::new(), WRITTEN.iter().copied().collect::<BTreeSet<_>>());
    while histories.len() < MIN_HISTORIES || !unwritten.is_empty() {
        let evidence = runs.next().unwrap_or_else(|| panic!("no simulated history contains {unwritten:?}"));
        for record in &evidence.records {
            unwritten.remove(kind(record).as_str());
        }
        histories.push(History { records: evidence.records, ledger: evidence.ledger });
    }
    for history in &histories {
        assert_eq!(check_evidence(&history.clone().evidence()).first().map(ToString::to_string), None);
    }
    let expected = all().into_iter().filter(|mutant| !INAPPLICABLE.contains(&(mutant.property, mutant.what)));
    let expected = expected.chain(super::schedules::MUTANTS);
    let missed = expected
        .chain(super::workflows::MUTANTS)
        .chain(super::limits::MUTANTS)
        .filter(|mutant| !is_caught(mutant, &histories));
    let missed: Vec<_> = missed.map(|mutant| (mutant.property, mutant.what)).collect();
    assert!(missed.is_empty(), "no checker found {missed:?}");
}

#[test]
fn checkers_catch_mutations_of_histories_with_restores() {
    let evidence = sim::restores::history();
    let violations = check_evidence(&evidence);
    assert!(violations.is_empty(), "{violations:?}");
    let histories = [History { records: evidence.records, ledger: evidence.ledger }];
    for mutant in super::restores::MUTANTS {
        assert!(is_caught(mutant, &histories), "{} did not find that {}", mutant.property, mutant.what);
    }
}

#[test]
fn checkers_catch_mutations_of_histories_with_files() {
    let evidence = sim::history_with_files();
    let violations = check_evidence(&evidence);
    assert!(violations.is_empty(), "{violations:?}");
    let histories = [History { records: evidence.records, ledger: evidence.ledger }];
    for mutant in super::files::MUTANTS {
        assert!(is_caught(mutant, &histories), "{} did not find that {}", mutant.property, mutant.what);
    }
}

#[test]
fn checkers_catch_mutations_of_histories_with_flows() {
    let mut missed: Vec<_> = super::flows::MUTANTS.iter().collect();
    for evidence in (0..60).map(sim::history_with_flows) {
        let violations = check_evidence(&evidence);
        assert!(violations.is_empty(), "{violations:?}");
        let history = History { records: evidence.records, ledger: evidence.ledger };
        missed.retain(|mutant| {
            let mut history = history.clone();
            !(mutant.mutate)(&mut history, &mut Random::new(0)) || violates(history, mutant.property).is_err()
        });
        if missed.is_empty() {
            break;
        }
    }
    assert!(missed.is_empty(), "no checker found {:?}", missed.iter().map(|mutant| mutant.what).collect::<Vec<_>>());
}

#[test]
fn checkers_catch_mutations_of_histories_with_resources() {
    let evidence = sim::history_with_resources();
    let violations = check_evidence(&evidence);
    assert!(violations.is_empty(), "{violations:?}");
    let history = History { records: evidence.records, ledger: evidence.ledger };
    for mutant in super::resources::MUTANTS {
        let mut history = history.clone();
        let is_found = (mutant.mutate)(&mut history, &mut Random::new(0)) && violates(history, mutant.property).is_ok();
        assert!(is_found, "{} did not find that {}", mutant.property, mutant.what);
    }
}

/// The name of a record's kind, followed by the kind of its claim or step, if any: `disk voted`.
fn kind(record: &Record) -> String {
    let what = serde_json::to_value(&record.what).expect("a record is plain JSON");
    let kind = what["what"].as_str().unwrap_or_default().to_owned();
    let part = &what[if kind == "claim" { "claim" } else { "step" }];
    let part = part.as_str().or_else(|| part.as_object()?.keys().next().map(String::as_str));
    part.map_or_else(|| kind.clone(), |part| format!("{kind} {part}"))
}

fn is_caught(mutant: &Mutant, histories: &[History]) -> bool {
    (0..TRIES).zip(histories.iter().cycle()).any(|(again, history)| {
        let mut history = history.clone();
        (mutant.mutate)(&mut history, &mut Random::new(again)) && violates(history, mutant.property).is_ok()
    })
}

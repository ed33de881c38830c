//! Tests that the checkers can fail: each mutant corrupts a valid history, and a given checker must catch it.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "a mutant changes one kind of record, whatever others there will be"
)]

mod files;
mod flows;
mod inside;
mod limits;
mod outside;
mod resources;
mod responses;
mod restores;
mod schedules;
mod simulated;
mod workflows;

use proptest::prelude::*;

use super::generated::History;
use super::{Violation, check_evidence, compare_linearizability};
use crate::history::{Line, Record, What};
use crate::random::Random;

/// The number of property test cases, enough to run each mutant many times.
const CASES: u32 = 2_500;

/// The maximum number of histories to generate while searching for a history that a mutant applies to.
const TRIES: u64 = 200;

/// A mutation that makes a history violate a property.
struct Mutant {
    /// A description of the mutation.
    what: &'static str,
    /// The property whose checker must catch the mutation.
    property: &'static str,
    /// Applies the mutation. Returns false if the history has nothing that it applies to.
    mutate: fn(&mut History, &mut Random) -> bool,
}

const fn mutant(property: &'static str, what: &'static str, mutate: fn(&mut History, &mut Random) -> bool) -> Mutant {
    Mutant { what, property, mutate }
}

fn all() -> Vec<&'static Mutant> {
    responses::MUTANTS.iter().chain(inside::MUTANTS).chain(outside::MUTANTS).collect()
}

impl History {
    /// The position of a random record that matches `wanted`.
    fn any(&self, random: &mut Random, wanted: impl Fn(&What) -> bool) -> Option<usize> {
        let places: Vec<usize> =
            (0..self.records.len()).filter(|position| wanted(&self.records[*position].what)).collect();
        random.pick(places.len()).map(|position| places[position])
    }

    /// Applies `change` to a random record for which `change` returns true. Returns whether such a record exists.
    fn change(&mut self, random: &mut Random, change: impl Fn(&mut What) -> bool) -> bool {
        let would = |what: &What| change(&mut what.clone());
        let Some(position) = self.any(random, would) else { return false };
        change(&mut self.records[position].what)
    }

    /// Inserts a record after the record at `position`, with the same timestamp. Later timestamps do not change.
    fn insert(&mut self, position: usize, what: What) {
        let former = &self.records[position];
        let record = Record { at_us: former.at_us, by: "mutant".into(), seq: 0, what };
        self.records.insert(position + 1, record);
    }

    fn push(&mut self, what: What) {
        self.insert(self.records.len() - 1, what);
    }

    /// The position of a random ledger line that matches `wanted`.
    fn any_line(&self, random: &mut Random, wanted: impl Fn(&Line) -> bool) -> Option<usize> {
        let places: Vec<usize> = (0..self.ledger.len()).filter(|position| wanted(&self.ledger[*position])).collect();
        random.pick(places.len()).map(|position| places[position])
    }
}

/// Draws valid histories until the mutant applies to one, and returns the mutated history.
fn mutated_history(mutant: &Mutant, seed: u64) -> Option<History> {
    (0..TRIES).find_map(|again| {
        let mut history = History::of(seed.wrapping_add(again));
        (mutant.mutate)(&mut history, &mut Random::new(seed ^ again)).then_some(history)
    })
}

/// Succeeds if `property` is violated. Otherwise returns the other violations.
fn violates(history: History, property: &str) -> Result<(), Vec<Violation>> {
    let violations = check_evidence(&history.evidence());
    let found = violations.iter().any(|violation| violation.property.split(' ').next() == Some(property));
    if found { Ok(()) } else { Err(violations) }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: CASES, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_mutant_is_caught_by_its_checker(seed: u64, which in 0..all().len()) {
        let mutant = all()[which];
        let history = mutated_history(mutant, seed);
        prop_assert!(history.is_some(), "no history can be mutated for: {}", mutant.what);
        if let Err(violations) = violates(history.unwrap_or_default(), mutant.property) {
            prop_assert!(false, "{} should be caught by {}; found: {violations:?}", mutant.what, mutant.property);
        }
    }

    /// For any responses, if the log-based check accepts them, the search must find an order too.
    #[test]
    fn both_linearizability_checks_agree_on_mutated_responses(seed: u64, changes in 1_usize..4) {
        let (mut history, mut random) = (History::of(seed), Random::new(seed));
        for _ in 0..changes {
            responses::mutate_response(&mut history, &mut random);
        }
        let compared = compare_linearizability(&history.evidence());
        prop_assert!(compared.is_ok(), "{compared:?}");
    }
}

#[test]
fn properties_s1_to_s29_and_l1_to_l9_each_have_a_mutant() {
    let all = all();
    for property in (1..=29).map(|number| format!("S{number}")).chain((1..=9).map(|number| format!("L{number}"))) {
        assert!(all.iter().any(|mutant| mutant.property == property), "no mutant violates {property}");
    }
}

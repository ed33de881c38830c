//! The core simulator: the pure scheduler over an abstract log, with overlapping leaders and an unreliable network.
//!
//! One seed determines the whole run. Three replicas apply a committed log, each at its own pace. Several leaders can
//! be active at once, but only the newest appends. As in Raft, an election keeps or loses uncommitted entries at
//! random. Foragers follow the protocol: they reject lower epochs, deduplicate attempts, and kill guarded attempts when
//! their lease expires.

mod applied;
mod forager;
mod graphs;
mod leader;
mod limits;
mod log;
mod secrets;
mod world;

use std::fmt;
use std::time::Duration;

use anyhow::ensure;

use crate::checkers::Violation;
use forager::Rules;
use world::World;

/// The number of simulation steps in one run.
const STEPS: usize = 1_500;

/// Event counts for one run, or totals for several.
#[derive(Debug, Default)]
pub(crate) struct Summary {
    pub(crate) simulated: Duration,
    pub(crate) elections: u64,
    pub(crate) entries: u64,
    pub(crate) refused_appends: u64,
    pub(crate) starts: u64,
    pub(crate) stale_messages: u64,
    pub(crate) losses: u64,
    pub(crate) restarts: u64,
    pub(crate) graphs_finished: u64,
    pub(crate) backlogs_restored: u64,
    pub(crate) retries: u64,
    /// The number of those retries that had a new document.
    pub(crate) revisions: u64,
    pub(crate) assigned_with_secrets: u64,
}

impl Summary {
    pub(crate) fn add(&mut self, other: &Self) {
        self.simulated += other.simulated;
        self.elections += other.elections;
        self.entries += other.entries;
        self.refused_appends += other.refused_appends;
        self.starts += other.starts;
        self.stale_messages += other.stale_messages;
        self.losses += other.losses;
        self.backlogs_restored += other.backlogs_restored;
        self.restarts += other.restarts;
        self.retries += other.retries;
        self.revisions += other.revisions;
        self.assigned_with_secrets += other.assigned_with_secrets;
        self.graphs_finished += other.graphs_finished;
    }

    /// Fails if some kind of event never occurred, because the runs then lack coverage.
    pub(crate) fn check_coverage(&self) -> anyhow::Result<()> {
        let kinds = [
            ("elections", self.elections),
            ("appends of former leaders", self.refused_appends),
            ("stale messages", self.stale_messages),
            ("lost foragers", self.losses),
            ("restarted foragers", self.restarts),
            ("snapshots with a backlog", self.backlogs_restored),
            ("finished graphs", self.graphs_finished),
            ("retried graphs", self.retries),
            ("revised graphs", self.revisions),
            ("assignments with secrets", self.assigned_with_secrets),
        ];
        for (kind, count) in kinds {
            ensure!(count > 0, "no {kind} in all these seeds: the simulation lacks coverage");
        }
        Ok(())
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} elections, {} entries, {} appends of former leaders refused, {} starts, {} stale messages, {} lost and {} restarted foragers, {} graphs finished, {} retries, {} revisions",
            self.elections,
            self.entries,
            self.refused_appends,
            self.starts,
            self.stale_messages,
            self.losses,
            self.restarts,
            self.graphs_finished,
            self.retries,
            self.revisions
        )
    }
}

/// Simulates one seed and checks the resulting history.
pub(crate) fn run(seed: u64) -> Result<Summary, Violation> {
    run_with(seed, Rules::default())
}

fn run_with(seed: u64, rules: Rules) -> Result<Summary, Violation> {
    let mut world = World::new(seed, rules);
    for _ in 0..STEPS {
        world.step();
    }
    world.check()?;
    Ok(world.into_summary())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Disabling a rule must cause a violation within this many seeds.
    const BUDGET: u64 = 3_000;

    fn assert_violates(rules: Rules, property: &str) {
        let violation = (0..BUDGET).find_map(|seed| run_with(seed, rules).err());
        let text = violation.map_or_default(|violation| violation.to_string());
        assert!(text.starts_with(property), "without one rule of {rules:?}: {text:?}");
    }

    #[test]
    fn disabling_fencing_violates_s4() {
        assert_violates(Rules { fencing: false, ..Rules::default() }, "S4");
    }

    #[test]
    fn disabling_leases_violates_s6() {
        assert_violates(Rules { lease: false, ..Rules::default() }, "S6");
    }

    #[test]
    fn disabling_the_forager_journal_violates_s5() {
        assert_violates(Rules { journal: false, ..Rules::default() }, "S5");
    }

    #[test]
    fn runs_with_secrets_assign_such_nodes_and_violate_nothing() {
        let runs = (4..).step_by(16).take(24).map(|seed| run(seed).unwrap_or_else(|it| panic!("seed {seed}: {it}")));
        let assigned: Vec<_> = runs.map(|summary| summary.assigned_with_secrets).collect();
        assert!(assigned.iter().filter(|count| **count > 0).count() >= 12, "{assigned:?}");
    }

    #[test]
    fn recording_secrets_that_a_forager_lacks_violates_s52() {
        assert_violates(Rules { exact_secrets: false, ..Rules::default() }, "S52");
    }

    mod long_check {
        use super::*;

        #[test]
        #[ignore = "long: few seeds reach the violation"]
        fn dispatching_to_a_forager_that_is_being_declared_lost_violates_s6() {
            assert_violates(Rules { withholding: false, ..Rules::default() }, "S6");
        }
    }

    #[test]
    fn a_seed_gives_the_same_history_twice() {
        let history = |seed| {
            let mut world = World::new(seed, Rules::default());
            (0..STEPS).for_each(|_| world.step());
            world.facts().to_vec()
        };
        assert!(!history(7).is_empty());
        assert_eq!(history(7), history(7));
        assert_ne!(history(7), history(8));
    }
}

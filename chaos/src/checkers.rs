//! The properties that every history must satisfy, one file each: S for safety and L for liveness.
//!
//! The core simulator provides [`Fact`]s and the states of its replicas. Real runs and whole-cluster simulations
//! provide [`Evidence`]. Part of that is translated into facts, so that all three share the checkers of attempt starts
//! and ends. A checker passes if the history has no records of the kind that it reads, so `mutants/simulated.rs` tests
//! that the simulator writes the records that it should.

mod disks;
mod facts;
#[cfg(test)]
mod generated;
mod l10_slow;
mod l12_maintenance;
mod l13_no_garbage;
mod l14_archive;
mod l15_no_starvation;
mod l16_half_broken;
mod l17_store_copies;
mod l1_leader;
mod l2_progress;
mod l3_no_forager;
mod l4_settled;
mod l5_catch_up;
mod l6_broken_disk;
mod l7_no_false_loss;
mod l8_bounds;
mod l9_terms;
#[cfg(test)]
mod mutants;
mod p0_no_crash;
mod p1_faults_end;
mod runs;
mod s01_one_leader;
mod s02_epoch_order;
mod s03_commit_before_dispatch;
mod s04_fencing;
mod s05_single_start;
mod s06_no_overlap;
mod s07_one_result;
mod s08_dependency_order;
mod s09_submissions_survive;
mod s10_idempotent_submission;
mod s11_no_phantom;
mod s12_linearizable;
mod s13_cancel_wins;
mod s14_raft_safety;
mod s15_equal_replicas;
mod s16_durable_before_reply;
mod s17_fail_stop;
mod s18_damage;
mod s19_membership;
mod s20_authorization;
mod s21_results_survive;
mod s22_lease_order;
mod s23_irrevocable;
mod s24_fences_rise;
mod s25_capacity;
mod s26_deadlines;
mod s27_events;
mod s28_attempts_close;
mod s29_identity;
mod s30_items;
mod s31_conditions;
mod s32_retries;
mod s33_scheduled_times;
mod s34_schedule_overlap;
mod s35_concurrency;
mod s36_rate;
mod s37_requires;
mod s39_success_has_cause;
mod s40_committed_files;
mod s41_needed_objects;
mod s42_transfers;
mod s43_repairs;
mod s44_if;
mod s45_sub_graphs;
mod s46_optional;
mod s47_approvals;
mod s48_cleanup;
mod s49_resources;
mod s50_devices;
#[cfg(test)]
mod sample;

use antfarm_scheduler::State;

use crate::history::{Clusters, Evidence};
pub(crate) use facts::Fact;
pub(crate) use l1_leader::check as check_leader;
pub(crate) use s12_linearizable::Agreement;
pub(crate) use s35_concurrency::check_facts as check_concurrency;

/// A violated property, with a description of the violation.
#[derive(Debug, thiserror::Error)]
#[error("{property} is violated: {what}")]
pub(crate) struct Violation {
    property: &'static str,
    what: String,
}

impl Violation {
    pub(crate) fn new(property: &'static str, what: String) -> Self {
        Self { property, what }
    }

    /// The number and name of the violated property.
    pub(crate) fn property(&self) -> &'static str {
        self.property
    }
}

/// A checker of one property in a history.
type Checker = fn(&Evidence) -> Result<(), Violation>;

/// A checker of one property in a sequence of attempt starts and ends (`Fact`s).
type FactChecker = fn(&[Fact]) -> Result<(), Violation>;

/// The checkers that run on every history.
const CHECKERS: &[Checker] = &[
    p0_no_crash::check,
    p1_faults_end::check,
    s01_one_leader::check,
    s02_epoch_order::check,
    |evidence| {
        facts::with_attempt_names(evidence, s03_commit_before_dispatch::check(&facts::dispatches(evidence)))?;
        s03_commit_before_dispatch::check_claims(evidence)
    },
    FENCING,
    SINGLE_START,
    NO_OVERLAP,
    s07_one_result::check,
    s08_dependency_order::check,
    s09_submissions_survive::check,
    s10_idempotent_submission::check,
    s11_no_phantom::check,
    s12_linearizable::check,
    s13_cancel_wins::check,
    s14_raft_safety::check,
    s15_equal_replicas::check,
    s16_durable_before_reply::check,
    s17_fail_stop::check,
    s18_damage::check,
    s19_membership::check,
    s20_authorization::check,
    s21_results_survive::check,
    s22_lease_order::check,
    s23_irrevocable::check,
    FENCES_RISE,
    s25_capacity::check,
    s26_deadlines::check,
    s27_events::check,
    s28_attempts_close::check,
    s29_identity::check,
    s30_items::check,
    s31_conditions::check,
    s32_retries::check,
    s33_scheduled_times::check,
    s34_schedule_overlap::check,
    s35_concurrency::check,
    s36_rate::check,
    s37_requires::check,
    s39_success_has_cause::check,
    s40_committed_files::check,
    s41_needed_objects::check,
    s42_transfers::check,
    s43_repairs::check,
    s44_if::check,
    s45_sub_graphs::check,
    s46_optional::check,
    s47_approvals::check,
    s48_cleanup::check,
    s49_resources::check,
    s50_devices::check,
    l1_leader::check,
    l2_progress::check,
    l3_no_forager::check,
    l4_settled::check,
    l5_catch_up::check,
    l6_broken_disk::check,
    l7_no_false_loss::check,
    l8_bounds::check,
    l9_terms::check,
    l10_slow::check,
    l12_maintenance::check,
    l13_no_garbage::check,
    l14_archive::check,
    l15_no_starvation::check,
    l16_half_broken::check,
    l17_store_copies::check,
];

/// The checkers that run over all clusters together, including the attempts that a restore has lost.
const ACROSS_CLUSTERS: &[Checker] = &[
    s02_epoch_order::check,
    FENCING,
    SINGLE_START,
    NO_OVERLAP,
    s23_irrevocable::check,
    FENCES_RISE,
    s24_fences_rise::check_restores,
    s35_concurrency::check,
    s36_rate::check,
    s41_needed_objects::check,
    s49_resources::check,
    s50_devices::check,
];

const FENCING: Checker = |evidence| check_ledger_and_foragers(evidence, s04_fencing::check, facts::fencing);
const SINGLE_START: Checker = |evidence| check_ledger_and_foragers(evidence, s05_single_start::check, facts::runs);
const FENCES_RISE: Checker = |evidence| check_ledger_and_foragers(evidence, s24_fences_rise::check, facts::runs);

/// Checks S6 on the ledger only, because a forager records no end for the attempts on a machine that loses power.
const NO_OVERLAP: Checker =
    |evidence| facts::with_attempt_names(evidence, s06_no_overlap::check(&facts::runs(evidence)));

/// Runs `check` on the facts from the ledger, and then on those observed inside foragers.
fn check_ledger_and_foragers(
    evidence: &Evidence,
    check: FactChecker,
    in_the_ledger: fn(&Evidence) -> Vec<Fact>,
) -> Result<(), Violation> {
    let checked = check(&in_the_ledger(evidence)).and_then(|()| check(&facts::inside(evidence)));
    facts::with_attempt_names(evidence, checked)
}

/// Runs all checkers that read only facts.
pub(crate) fn check_facts(facts: &[Fact]) -> Result<(), Violation> {
    s03_commit_before_dispatch::check(facts)?;
    s04_fencing::check(facts)?;
    s05_single_start::check(facts)?;
    s06_no_overlap::check(facts)?;
    s24_fences_rise::check(facts)
}

/// Runs all checkers that read replica states.
pub(crate) fn check_replicas(replicas: &[State]) -> Result<(), Violation> {
    s07_one_result::check_replicas(replicas)?;
    s15_equal_replicas::check_replicas(replicas)?;
    s28_attempts_close::check_replicas(replicas)
}

/// Returns a history's violations, at most one per property and cluster.
pub(crate) fn check_evidence(evidence: &Evidence) -> Vec<Violation> {
    let check = |checkers: &[Checker], evidence: &Evidence| -> Vec<Violation> {
        checkers.iter().filter_map(|checker| checker(evidence).err()).collect()
    };
    let Some(clusters) = Clusters::of(evidence) else { return check(CHECKERS, evidence) };
    let in_each = clusters.each.iter().enumerate().flat_map(|(cluster, evidence)| {
        let name = move |it: Violation| Violation { what: format!("in cluster {cluster}, {}", it.what), ..it };
        check(CHECKERS, evidence).into_iter().map(name)
    });
    in_each.chain(check(ACROSS_CLUSTERS, &clusters.together)).collect()
}

/// Cross-checks the two linearizability checkers. Returns how many graphs each covered in the last cluster, or
/// describes their disagreement, which means that the harness is broken.
pub(crate) fn compare_linearizability(evidence: &Evidence) -> Result<Agreement, String> {
    match Clusters::of(evidence) {
        Some(clusters) => clusters.each.iter().try_fold(Agreement::default(), |_, one| s12_linearizable::compare(one)),
        None => s12_linearizable::compare(evidence),
    }
}

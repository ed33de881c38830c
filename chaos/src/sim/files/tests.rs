//! Runs with files: determinism, coverage, and directed faults during uploads.

use std::time::Duration;

use super::Trouble;
use crate::history::{Evidence, LineKind};
use crate::sim::features::{Feature, Features};
use crate::sim::plan::{Fault, FaultAction, Plan, Victim};
use crate::sim::report::Report;
use crate::sim::run::run;
use crate::sim::verdict::sound_run;

/// The seed's plan with files, these features, and the faults of its first 5 s.
fn plan<const N: usize>(seed: u64, features: [Feature; N]) -> Plan {
    let mut plan = Plan::with_features(seed, Features::default().with([Feature::Files]).with(features));
    plan.faults.retain(|fault| fault.at < Duration::from_secs(5));
    plan
}

#[test]
#[ignore = "long: simulates two seeds with files twice"]
fn long_check_the_same_seed_gives_an_identical_trace_although_foragers_use_real_directories() {
    for plan in [plan(1, [Feature::Schedules]), plan(2, [Feature::Restore])] {
        let [first, second] = [(); 2].map(|()| run(&plan).expect("it runs").trace);
        assert_eq!(first.lines().zip(second.lines()).find(|(one, other)| one != other), None, "seed {}", plan.seed);
        assert_eq!(first.len(), second.len(), "seed {}", plan.seed);
        assert!(first.contains("\"needed\""), "seed {} committed no outputs", plan.seed);
        assert_eq!(first.matches("\"archived\"").count(), 2, "seed {} archived nothing", plan.seed);
    }
}

#[test]
#[ignore = "long: simulates up to twenty seeds with files"]
fn long_check_twenty_seeds_together_exercise_inputs_downloads_deletions_and_late_writes() {
    let mut total = Report::default();
    let complete = (0..20).any(|seed| {
        total.add(&Report::of(&sound_run(&plan(seed, []))));
        !total.files.contains(&0)
    });
    assert!(complete, "{total}");
}

#[test]
fn files_violate_no_property_in_a_cluster_that_is_upgraded_and_then_restored() {
    let report = Report::of(&sound_run(&plan(3, [Feature::Upgrade, Feature::Restore, Feature::Recovery])));
    assert!(report.files[0] > 0, "{report}");
}

#[test]
#[ignore = "long: simulates a slow seed"]
fn long_check_automatic_backups_are_taken_and_pruned_under_faults_without_harming_a_kept_one() {
    let trace = sound_run(&plan(7, [])).trace;
    assert!(trace.lines().any(|line| line.contains("deleted") && line.contains("/backups/")));
}

#[test]
fn programs_survive_a_long_store_outage_in_which_all_foragers_and_the_leader_restart() {
    let fault = |number, at, lasts, action| Fault {
        number,
        at: Duration::from_millis(at),
        lasts: Duration::from_millis(lasts),
        action,
        pick: 0,
    };
    let faults = vec![
        fault(0, 1_000, 30_000, FaultAction::Store(Trouble::Refuses, None)),
        fault(1, 8_000, 50, FaultAction::Kill(Victim::AllForagers)),
        fault(2, 15_000, 1_000, FaultAction::Kill(Victim::Leader)),
    ];
    let was_delayed = (0..5).any(|seed| {
        let plan = Plan { faults: faults.clone(), ..plan(seed, []) };
        longest_upload_ms(&sound_run(&plan).evidence) > Some(25_000)
    });
    assert!(was_delayed, "no upload began before the faults and was committed after them");
}

/// The longest time from the end of a program to the first read of its success.
fn longest_upload_ms(evidence: &Evidence) -> Option<u64> {
    let read_at = |index| {
        let is_entry = |what: &_| matches!(what, crate::history::What::Entry { index: read, .. } if *read == index);
        evidence.wall_ms(evidence.records.iter().find(|record| is_entry(&record.what))?.at_us)
    };
    let successes = evidence.log.changes().filter(|change| change.state == "succeeded");
    let delays = successes.filter_map(|change| {
        let ends = || evidence.ledger.iter().filter(|line| line.event == LineKind::End);
        let end = ends().find(|line| Some(line.fence) == change.fence && line.graph == change.graph)?;
        read_at(change.index)?.checked_sub(end.at)
    });
    delays.max()
}

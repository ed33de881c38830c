//! Regression tests that need a seed. Each asserts that the situation in which its bug showed still occurs.
//!
//! Any change to the product or a workload changes what a seed does. So a test sets up its faults itself, and tries a
//! few seeds until one has the situation.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::time::Duration;

use super::features::Features;
use super::plan::FaultAction::{DiskError, Isolate, Kill, Lossy, SpareQueen, Stop, Suspend, Transfer};
use super::plan::Victim::{AllQueens, Follower, Forager, Leader, Majority};
use super::plan::{Fault, FaultAction, Plan};
use super::run::Finished;
use super::verdict::run_checked;
use crate::history::{Claim, DiskStep, Record, What};

/// Runs seeds until one has the scenario that `occurs` recognizes. Panics if a run fails, or if none has it.
pub(super) fn assert_scenario_is_sound<T, E: Debug>(
    seeds: impl IntoIterator<Item = u64>,
    run: impl Fn(u64) -> Result<T, E>,
    occurs: impl Fn(&T) -> bool,
) {
    let has_it = |seed: &u64| occurs(&run(*seed).unwrap_or_else(|error| panic!("seed {seed}: {error:?}")));
    let found = seeds.into_iter().find(has_it);
    println!("seed {} has the scenario", found.expect("the scenario no longer occurs: adjust the faults or the seeds"));
}

/// Runs plans with all checkers, until one has the scenario. Some scenarios need a coincidence that few seeds give.
fn assert_plan_is_sound(plan: impl Fn(u64) -> Plan, occurs: impl Fn(&Finished) -> bool) {
    assert_scenario_is_sound(0..200, |seed| run_checked(&plan(seed)).map_err(|violated| violated.what), occurs);
}

/// Three queens with plain clients and these faults, each with its start and duration in milliseconds.
fn plan(seed: u64, faults: impl IntoIterator<Item = (u64, u64, FaultAction)>) -> Plan {
    let fault = |(number, (at, lasts, action))| {
        let [at, lasts] = [at, lasts].map(Duration::from_millis);
        Fault { number, at, lasts, action, pick: 1 }
    };
    Plan { queens: 3, faults: (0..).zip(faults).map(fault).collect(), ..Plan::with_features(seed, Features::default()) }
}

/// The records between the start and the end of a fault.
fn during(run: &Finished, number: u64) -> &[Record] {
    let records = &run.evidence.records;
    let on = records.iter().position(|it| matches!(it.what, What::FaultOn { fault, .. } if fault == number));
    &records[on.expect("the fault began")..records.len() - after(run, number).len()]
}

/// The records from the end of a fault on.
fn after(run: &Finished, number: u64) -> &[Record] {
    let records = &run.evidence.records;
    let off = records.iter().position(|it| matches!(it.what, What::FaultOff { fault, .. } if fault == number));
    &records[off.expect("the fault ended")..]
}

/// Each failure of a disk: the queen, its life and the position in the history.
fn disk_failures(records: &[Record]) -> impl Iterator<Item = (u16, u32, usize)> {
    records.iter().enumerate().filter_map(|(position, record)| {
        let What::Disk { queen, life, step: DiskStep::Failed { .. } } = record.what else { return None };
        Some((queen, life, position))
    })
}

/// The last index that each queen has made durable in these records.
fn durable(records: &[Record]) -> BTreeMap<u16, u64> {
    let kept = records.iter().filter_map(|record| {
        let What::Disk { queen, step: DiskStep::Kept { entries }, .. } = &record.what else { return None };
        Some((*queen, entries.last()?.last))
    });
    kept.collect()
}

fn is_election(record: &Record) -> bool {
    matches!(record.what, What::Leads { .. })
}

/// S14: a restarted queen reported a commit index below its applied index.
#[test]
fn a_restarted_queen_reports_its_applied_entries_before_it_knows_a_leader() {
    assert_plan_is_sound(
        |seed| plan(seed, [(1_000, 100, Kill(AllQueens))]),
        |run| {
            let mut leaderless = after(run, 0).iter().take_while(|record| !is_election(record));
            leaderless.any(|record| matches!(record.what, What::Progress(it) if it.life > 1 && it.applied > 0))
        },
    );
}

/// L1: a queen kept running after its disk failed while it saved metadata.
#[test]
fn a_queen_exits_if_its_disk_fails_while_it_has_no_entry_to_write() {
    assert_plan_is_sound(
        |seed| plan(seed, (0..8).map(|turn| (turn * 1_000, 300, DiskError(Follower)))),
        |run| {
            let records = &run.evidence.records;
            disk_failures(records).any(|(queen, _, position)| {
                // Other queens would have stored such an entry within a few milliseconds.
                let soon = records.partition_point(|record| record.at_us < records[position].at_us + 20_000);
                durable(&records[..position]).get(&queen) == durable(&records[..soon]).values().max()
            })
        },
    );
}

/// L7: the simulator let an isolated leader reach two added voters.
#[test]
fn a_leader_that_is_isolated_beside_two_added_voters_is_replaced() {
    assert_plan_is_sound(
        |seed| plan(seed, [(0, 2_000, SpareQueen), (2_000, 2_000, SpareQueen), (4_500, 5_000, Isolate(Leader))]),
        |run| {
            let before = run.evidence.records.iter().take_while(|record| record.at_us < during(run, 2)[0].at_us);
            let voters = before.filter_map(|record| {
                let What::Members { membership, .. } = &record.what else { return None };
                Some(membership.voters[0].len())
            });
            voters.last() == Some(5) && during(run, 2).iter().any(is_election)
        },
    );
}

/// S1: a queen that had voted for another leader reported its old leadership with the epoch of that vote.
#[test]
fn a_leader_votes_for_its_successor() {
    assert_plan_is_sound(
        |seed| plan(seed, (0..6).map(|turn| (turn * 1_000, 100, Transfer))),
        |run| {
            let mut leader = None;
            run.evidence.records.iter().any(|record| {
                if let What::Leads { queen, life, .. } = record.what {
                    leader = Some((queen, life));
                }
                let What::Claim { queen, life, claim: Claim::Voted(ballot) } = record.what else { return false };
                leader == Some((queen, life)) && ballot.candidate != queen
            })
        },
    );
}

/// L9: the checker allowed too few terms while five queens lost messages.
#[test]
fn five_queens_need_several_terms_to_elect_a_leader_while_messages_are_lost() {
    assert_plan_is_sound(
        |seed| {
            let kills = (0..3).map(|turn| (100 + turn * 2_000, 1_000, Kill(Leader)));
            Plan { queens: 5, ..plan(seed, [(0, 6_000, Lossy)].into_iter().chain(kills)) }
        },
        |run| {
            let mut leaderless = BTreeSet::new();
            for record in during(run, 0) {
                if let What::Disk { step: DiskStep::Voted(ballot), .. } = record.what {
                    leaderless.insert(ballot.term);
                }
            }
            leaderless.retain(|term| {
                !run.evidence.records.iter().any(|it| matches!(it.what, What::Leads { epoch, .. } if epoch == *term))
            });
            leaderless.len() > 1
        },
    );
}

/// S4: the simulator resumed a paused forager while its machine, and so its keeper, was still suspended.
#[test]
fn the_pause_of_a_forager_ends_while_its_machine_is_suspended() {
    let faults = [(0, 1_000, Stop(Forager)), (500, 5_000, Suspend(Forager)), (600, 300, Kill(Leader))];
    assert_plan_is_sound(
        |seed| plan(seed, faults),
        |run| {
            let victim = |fault| {
                let What::FaultOn { on, .. } = &during(run, fault)[0].what else { return None };
                on.rsplit(' ').next()
            };
            let resumes = |record: &Record| matches!(record.what, What::FaultOff { fault: 0, confirmed_by: Some(_) });
            victim(0) == victim(1) && during(run, 1).iter().any(resumes) && during(run, 1).iter().any(is_election)
        },
    );
}

/// S17: a leader sent an assignment between the failure of its disk and its exit.
#[test]
fn the_disk_of_a_leader_fails_while_the_followers_commit_its_assignment() {
    assert_plan_is_sound(
        |seed| plan(seed, (0..6).map(|turn| (turn * 1_500, 500, DiskError(Leader)))),
        |run| {
            let (records, log) = (&run.evidence.records, &run.evidence.log);
            let is_assignment = |index| log.changes().any(|change| change.index == index && change.state == "assigned");
            disk_failures(records).any(|(failed, _, position)| {
                let (before, later) = records.split_at(position);
                let leadership = before.iter().rfind(|record| is_election(record)).map(|record| &record.what);
                let Some(&What::Leads { queen, epoch, .. }) = leadership else { return false };
                let synced = durable(before)[&failed];
                let is_unsynced = |record: &Record| {
                    matches!(record.what, What::Applied { index, term, .. } if term == epoch && index > synced && is_assignment(index))
                };
                queen == failed && later.iter().any(is_unsynced)
            })
        },
    );
}

/// L7: the checker expected a killed forager to register again while the cluster had no leader.
#[test]
fn a_killed_forager_finds_no_leader_for_over_ten_seconds() {
    assert_plan_is_sound(
        |seed| plan(seed, [(0, 11_000, Kill(Majority)), (100, 100, Kill(Forager))]),
        |run| {
            let since = after(run, 1);
            since.iter().find(|record| is_election(record)).is_some_and(|it| it.at_us - since[0].at_us > 10_000_000)
        },
    );
}

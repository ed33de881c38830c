//! Loses queens' disks and lets a voter die beside a spare, under other faults. S19 and S43 check the repairs.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use antfarm_model::{FeatureLevel, MemberId, Span};
use antfarm_queen::{QueenHandle, QueenOptions};
use antfarm_scheduler::State;
use anyhow::{Context, ensure};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::closing::await_goal;
use super::features::Feature;
use super::harness::Harness;
use super::machine::Machine;
use super::nemesis::{self, MemberChange};
use super::plan::{Fault, FaultAction, Plan, Victim};
use crate::history::{FaultKind, Goal, What};
use crate::random::Random;

/// The queens' `repair.spare_after`. It exceeds the faults beside a spare, so that the initial members stay.
const SPARE_AFTER: Span = Span(6_000);

/// The queens' `repair.interval`. It is shorter than a repair, so that the rate limit hides no overlap.
const INTERVAL: Span = Span(1_000);

/// The numbers of the faults in this file start here, above those of the planned faults and the restores.
const FIRST_LOSS: u64 = 3_000_000;
const FIRST_BESIDE_SPARE: u64 = 4_000_000;

/// The time limit for the operator's requests that set up a spare.
const SETUP_TIMEOUT: Duration = Duration::from_secs(30);

const BESIDE_SPARE: [FaultAction; 8] = [
    FaultAction::Kill(Victim::Leader),
    FaultAction::PowerLoss(Victim::Leader),
    FaultAction::Stop(Victim::Leader),
    FaultAction::Isolate(Victim::Leader),
    FaultAction::Isolate(Victim::Follower),
    FaultAction::Deafen(Victim::Leader),
    FaultAction::Bridge,
    FaultAction::Transfer,
];

pub(super) fn configure_queen(options: &mut QueenOptions, is_enabled: bool) {
    (options.repair_enabled, options.repair_interval, options.spare_after) =
        (is_enabled, Some(INTERVAL), Some(SPARE_AFTER));
}

/// Runs `faults`. Meanwhile, whenever all queens are intact, a minority of them loses its disks.
pub(super) async fn lose_disks_during(harness: &Harness, plan: &Plan, faults: impl Future<Output = ()>) {
    if !plan.has(Feature::LostDisks) {
        return faults.await;
    }
    let has_ended = AtomicBool::new(false);
    let losses = async {
        let (mut random, mut numbers) = (Random::new(plan.seed ^ 0xd15c_1057), FIRST_LOSS..);
        while !has_ended.load(Ordering::Relaxed) {
            sleep(Duration::from_millis(1 + random.below(1_500))).await;
            if check_voters(harness, harness.queens()).is_ok() {
                harness.mark_used(Feature::LostDisks);
                let victims =
                    harness.queens_from(harness.any_queen(&mut random)).take(usize::from(plan.queens - 1) / 2);
                let lose = |(queen, fault)| lose_disk(harness.clone(), queen, fault, Random::new(random.next()));
                victims.zip(&mut numbers).map(lose).collect::<JoinSet<()>>().join_all().await;
            }
        }
    };
    let faults = async {
        faults.await;
        has_ended.store(true, Ordering::Relaxed);
    };
    tokio::join!(biased; faults, losses);
    finish_rollout(harness, FIRST_LOSS - 1).await;
    await_redundancy(harness, plan).await;
}

/// Wipes a queen. At a random point of its repair, it may be wiped again or get its old disk back.
async fn lose_disk(harness: Harness, queen: u16, fault: u64, mut random: Random) {
    let machine = &harness.queens()[usize::from(queen) - 1];
    let mut records = harness.collector.writer(format!("nemesis-{fault}"));
    let on = What::FaultOn {
        fault,
        kind: FaultKind::PowerLoss,
        on: format!("LostDisk {}", machine.name),
        confirmed_by: None,
    };
    records.write(on.clone());
    let old = machine.lose_disk();
    sleep(Duration::from_millis(2 + random.below(1_000))).await;
    machine.start();
    let mut effect = "lost its disk";
    if random.percent(60) {
        sleep(Duration::from_millis(random.below(7_000))).await;
        records.write(on);
        if let Some(old) = old.filter(|_| random.percent(65)) {
            machine.return_disk(old);
            effect = "lost its disk, and got it back";
        } else {
            machine.lose_disk();
            effect = "lost two disks";
        }
        sleep(Duration::from_millis(2)).await;
        machine.start();
    }
    records.write(What::FaultOff { fault, confirmed_by: Some(effect.to_owned()) });
}

/// In a run with self-repair, waits until all initial members vote with their current disks.
pub(super) async fn await_redundancy(harness: &Harness, plan: &Plan) {
    if plan.has(Feature::LostDisks) {
        let mut records = harness.collector.writer(format!("repairs-{}", harness.first_number()));
        await_goal(&mut records, Goal::Redundant, async || check_voters(harness, harness.queens())).await;
    }
}

/// Adds a voter and a spare, and kills the voter. The spare must take its place, and the voter be refused on its return.
pub(super) async fn replace_by_spare(harness: &Harness, plan: &Plan) -> anyhow::Result<()> {
    let take = || plan.has(Feature::Spares).then(|| harness.take_spare_queen()).flatten();
    let (Some(doomed), Some(spare)) = (take(), take()) else { return Ok(()) };
    let (mut random, mut records) = (Random::new(plan.seed ^ 0x5ba2_e001), harness.collector.writer("spares"));
    finish_rollout(harness, FIRST_BESIDE_SPARE - 1).await;
    let until = Instant::now() + SETUP_TIMEOUT;
    for (machine, role) in [(&doomed, MemberChange::Promote), (&spare, MemberChange::Mark)] {
        machine.start();
        for change in [MemberChange::Add, role] {
            ensure!(change.retry_until(harness, machine.host, until).await, "{change:?} failed for {}", machine.name);
        }
    }
    let (fault, on) = (FIRST_BESIDE_SPARE, format!("DeadVoter {}", doomed.name));
    records.write(What::FaultOn { fault, kind: FaultKind::PowerLoss, on, confirmed_by: None });
    doomed.expect_exit();
    doomed.cut_power();
    let draw = |round: u64| Fault {
        number: fault + round,
        at: Duration::from_millis(round * 5_500 - 5_000 + random.below(1_500)),
        lasts: Duration::from_millis(10 + random.below(1_500)),
        action: BESIDE_SPARE[random.pick(BESIDE_SPARE.len()).unwrap_or(0)],
        pick: random.next(),
    };
    nemesis::inject_all(harness, &[1, 2].map(draw)).await;
    let voters = [harness.queens(), &[spare]].concat();
    await_goal(&mut records, Goal::Redundant, async || check_voters(harness, &voters)).await;
    doomed.start();
    sleep(Duration::from_millis(100)).await;
    let has_exited =
        async || doomed.with_queen(|_, _| ()).is_none().then_some(()).context("a retired queen still runs");
    await_goal(&mut records, Goal::Redundant, has_exited).await;
    records.write(What::FaultOff { fault, confirmed_by: Some("a spare took its place".to_owned()) });
    harness.mark_used(Feature::Spares);
    nemesis::remove_spare_queens(harness).await
}

/// Starts all queens. Below the latest feature level, restarts those on their first build, so that the upgrade succeeds.
async fn finish_rollout(harness: &Harness, fault: u64) {
    let mut records = harness.collector.writer(format!("nemesis-{fault}"));
    for queen in harness.queens() {
        let level = queen.with_queen(|handle, _| handle.read(State::feature_level));
        if queen.start_count() == 1 && level < Some(FeatureLevel::LATEST) {
            let on = format!("Upgrade {}", queen.name);
            records.write(What::FaultOn { fault, kind: FaultKind::Kill, on, confirmed_by: None });
            queen.kill();
            sleep(Duration::from_millis(2)).await;
            records.write(What::FaultOff { fault, confirmed_by: Some("it restarts".to_owned()) });
        }
        queen.start();
    }
}

/// Checks that each of `expected` is a voter in the leader's committed configuration, and follows it under that identity.
fn check_voters(harness: &Harness, expected: &[Arc<Machine>]) -> anyhow::Result<()> {
    let view = |handle: &QueenHandle| (handle.status(), handle.redundancy(), handle.read(|state| state.applied().term));
    let leader = harness.all_machines().find(|machine| machine.leads());
    let (status, roles, _) =
        leader.and_then(|leader| leader.with_queen(|handle, _| view(handle))).context("no leader")?;
    for machine in expected {
        let (id, name) = (MemberId(machine.host.0.into()), &machine.name);
        let (own, own_roles, term) = machine.with_queen(|handle, _| view(handle)).context("a queen is down")?;
        let is_voter = status.members.get(&id).is_some_and(|member| member.voter);
        ensure!(is_voter && roles.members[&id].generation == own_roles.generation, "{name} is no voter: {roles:?}");
        let follows = [own.term, term] == [status.term; 2] && own.applied_index >= status.configuration_index;
        ensure!(follows && roles.members[&id].is_alive, "{name} does not follow: {own:?}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::features::Features;
    use crate::sim::verdict::sound_run;

    #[test]
    fn a_lost_disk_and_a_dead_voter_are_replaced_during_an_upgrade_and_violate_no_property() {
        let features = Features::default().with([Feature::LostDisks, Feature::Spares, Feature::Upgrade]);
        let finished = sound_run(&Plan::with_features(2, features).only(&[0, 1, 2]));
        for step in ["replaced its Raft identity", "removed a dead member", "repair finished"] {
            assert!(finished.trace.contains(step), "{step}");
        }
    }
}

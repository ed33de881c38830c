//! Starts a follower from an old copy of its data. The leader must report the lost entries and replicate them again.
//!
//! The copy is put back only when that is safe for Raft: no vote is lost, and all other queens have the lost entries.

use std::time::Duration;

use antfarm_model::MemberId;
use anyhow::ensure;
use tokio::time::sleep;

use crate::history::{DiskStep, FaultKind, Goal, What};
use crate::random::Random;
use crate::sim::closing::await_goal;
use crate::sim::collector::RecordWriter;
use crate::sim::hang::await_caught_up_leader;
use crate::sim::harness::Harness;
use crate::sim::machine::Machine;
use crate::sim::plan::Plan;

/// This fault's number in the history. It is above the numbers of the planned faults.
const FAULT: u64 = 1_000_007;

/// How long the follower stays stopped, so that the other queens can sync all entries that the follower had.
const DOWNTIME: Duration = Duration::from_secs(1);

pub(super) async fn run(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    let Some(leader) = await_caught_up_leader(harness).await else { return };
    let follower = &harness.queens()[usize::from(leader.host.0) % harness.queens().len()];
    let status = |queen: &Machine| queen.with_queen(|handle, _| handle.status());
    let matched = |queen: &Machine| status(&leader)?.members.get(&MemberId(queen.host.0.into()))?.matched_index;
    let (Some(copied), Some(copy)) = (status(&leader), follower.copy_data()) else { return };
    let is_same_leadership = || leader.leads() && status(&leader).is_some_and(|now| now.term == copied.term);
    sleep(Duration::from_millis(500 + Random::new(plan.seed).below(3_000))).await;

    let on = format!("OldCopy {}", follower.name);
    records.write(What::FaultOn { fault: FAULT, kind: FaultKind::Kill, on, confirmed_by: None });
    let has_same_vote = status(follower).is_some_and(|now| now.term == copied.term);
    follower.kill();
    sleep(DOWNTIME).await;
    let acknowledged = matched(follower);
    let is_safe =
        has_same_vote && is_same_leadership() && harness.queens().iter().all(|queen| matched(queen) >= acknowledged);
    let rolls_back = is_safe && acknowledged.is_some_and(|index| index.0 > copy.last_index());
    if rolls_back {
        follower.restore_data(copy);
        records.write(What::Disk { queen: follower.host.0, life: follower.start_count(), step: DiskStep::RolledBack });
    }
    follower.start();
    if rolls_back {
        await_goal(records, Goal::LogRepaired, async || {
            ensure!(status(follower).map(|now| now.applied_index) >= acknowledged, "{} is behind", follower.name);
            let alarms = leader.with_queen(|handle, _| handle.alarms()).unwrap_or_default();
            let is_reported = alarms.iter().any(|alarm| alarm.name == "log_regressed");
            ensure!(is_reported || !is_same_leadership(), "the leader has not reported it");
            Ok(())
        })
        .await;
    }
    records.write(What::FaultOff { fault: FAULT, confirmed_by: Some(format!("rolled back: {rolls_back}")) });
}

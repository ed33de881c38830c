//! Points some processes at a copy of the store, and then all at an incomplete one.

use antfarm_client::api::AlarmName;
use anyhow::{Context as _, ensure};

use super::removable_outputs;
use super::store::prefix_of;
use crate::history::Goal;
use crate::random::Random;
use crate::sim::closing::await_goal;
use crate::sim::collector::RecordWriter;
use crate::sim::harness::{Harness, TIMEOUT};
use crate::sim::plan::Plan;

/// The percentage of runs with files that do this. It takes a simulated minute.
const PERCENT: u64 = 25;

/// Times the goals that each mistake is noticed, and that the cluster recovers once it is corrected.
pub(in crate::sim) async fn use_copies(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    let Some(files) = harness.files.as_ref().filter(|_| Random::new(plan.seed ^ 0xc0_91e5).percent(PERCENT)) else {
        return;
    };
    let (client, forager) = (harness.client(&harness.queen_ids(), 4 * TIMEOUT), &harness.foragers()[0]);
    let has_status = async |status: &str| {
        let view = client.store().await?;
        let is_expected = view.foragers.iter().any(|it| it.name == forager.name && it.status == status);
        ensure!(is_expected && view.status == "same", "{} should be {status} in {view:?}", forager.name);
        Ok(())
    };
    await_goal(records, Goal::CopyNoticed, async || has_status("same").await).await;
    for (hosts, status) in [(vec![forager.host], "different"), (Vec::new(), "same")] {
        forager.kill();
        files.store.copy_for(hosts);
        forager.start();
        await_goal(records, Goal::CopyNoticed, async || has_status(status).await).await;
    }

    let Some((outputs, leader)) = removable_outputs(harness).zip(harness.leader().ok()) else { return };
    leader.kill();
    leader.start();
    let noticed = await_goal(records, Goal::CopyNoticed, async || check_alarm(harness, true));
    files.store.without(&prefix_of(outputs), noticed).await;
    await_goal(records, Goal::CopyNoticed, async || check_alarm(harness, false)).await;
}

fn check_alarm(harness: &Harness, is_expected: bool) -> anyhow::Result<()> {
    let alarms = harness.leader()?.with_queen(|queen, _| queen.alarms()).context("the leader is down")?;
    let mut mismatches = alarms.iter().filter(|alarm| alarm.name == AlarmName::StoreMismatch.as_str());
    ensure!(mismatches.any(|alarm| alarm.message.contains("lacks")) == is_expected, "the alarms are {alarms:?}");
    Ok(())
}

//! Schedules that continue across each restore. They run irrevocable programs, so S23 detects two runs for the same
//! scheduled time.

use std::time::Duration;

use antfarm_client::{Client, ClientError};
use antfarm_model::FeatureLevel;
use antfarm_scheduler::State;
use anyhow::ensure;
use serde_json::json;
use tokio::time::sleep;

use super::{RESTORE_TIMEOUT, read};
use crate::history::{GraphSpec, NodeSpec, Tool, What};
use crate::sim::collector::RecordWriter;
use crate::sim::features::Feature;
use crate::sim::harness::Harness;
use crate::sim::plan::Plan;

/// The id of the schedule that runs an irrevocable program every second, and catches up on all missed times.
const ACTIVE: &str = "active";

/// The id of the schedule that is paused on request before the backup.
const PAUSED: &str = "held";

pub(super) async fn apply(harness: &Harness, plan: &Plan, records: &mut RecordWriter) -> anyhow::Result<()> {
    let level = harness.queens().iter().filter_map(|queen| read(queen, State::feature_level)).max();
    if !plan.has(Feature::Schedules) || level < Some(FeatureLevel::V2) {
        return Ok(());
    }
    let client = harness.client(&harness.queen_ids(), RESTORE_TIMEOUT);
    let graph = json!({"nodes": {"pay": {"tool": "pay"}}});
    let document = json!({"every": "1s", "overlap": "allow", "catch_up": "all", "graph": graph});
    for id in [PAUSED, ACTIVE] {
        records.write(What::Template { graph: GraphSpec::new(id.into(), vec![NodeSpec::new("pay", Tool::Pay, &[])]) });
        client.put_schedule(id, document.to_string(), "application/json", None).await?;
    }
    client.set_schedule_paused(PAUSED, true).await?;
    Ok(())
}

/// Checks that a restore has paused only the active schedule, and resumes it.
pub(super) async fn resume(client: &Client, plan: &Plan) -> anyhow::Result<()> {
    if !exists(client, plan).await? {
        return Ok(());
    }
    // Wait until every queen's clock has passed all scheduled times that the previous cluster ran.
    sleep(Duration::from_millis(2 * plan.skew_ms)).await;
    for (id, by_restore) in [(ACTIVE, true), (PAUSED, false)] {
        let schedule = client.show_schedule(id).await?;
        ensure!(schedule.paused && schedule.paused_by_restore == by_restore, "after a restore: {schedule:?}");
        ensure!(schedule.queued == 0, "a restore has left runs queued: {schedule:?}");
    }
    client.set_schedule_paused(ACTIVE, false).await?;
    Ok(())
}

/// Pauses the active schedule so that the cluster can become idle.
pub(super) async fn stop(harness: &Harness, plan: &Plan) -> anyhow::Result<()> {
    let client = harness.client(&harness.queen_ids(), RESTORE_TIMEOUT);
    if exists(&client, plan).await? {
        client.set_schedule_paused(ACTIVE, true).await?;
    }
    Ok(())
}

/// Whether the schedules exist. The restored backup may predate them.
async fn exists(client: &Client, plan: &Plan) -> Result<bool, ClientError> {
    if !plan.has(Feature::Schedules) {
        return Ok(false);
    }
    match client.show_schedule(ACTIVE).await {
        Err(ClientError::Refused(problem)) if problem.status == 404 => Ok(false),
        found => found.map(|_| true),
    }
}

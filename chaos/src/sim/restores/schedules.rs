//! Schedules that go through each restore. Their runs are payments, so the ledger shows a time that runs twice.

use std::time::Duration;

use antfarm_client::Client;
use anyhow::ensure;
use serde_json::json;

use crate::sim::plan::Plan;

/// Runs a payment every second, and catches up on all missed times.
pub(super) const ACTIVE: &str = "active";

/// Paused on request before the first backup.
const HELD: &str = "held";

/// Schedules need feature level 2.
pub(super) fn are_in(plan: &Plan) -> bool {
    plan.seed % 4 == 3 && plan.old_queens == 0
}

pub(super) async fn apply(client: &Client) -> anyhow::Result<()> {
    let graph = json!({"nodes": {"pay": {"tool": "pay"}}});
    let document = json!({"every": "1s", "overlap": "allow", "catch_up": "all", "graph": graph});
    for id in [HELD, ACTIVE] {
        client.apply_schedule(id, document.to_string(), "application/json").await?;
    }
    client.pause_schedule(HELD).await?;
    Ok(())
}

/// After this long, no queen's clock is behind a time that the previous cluster has run.
pub(super) fn clock_margin(plan: &Plan) -> Duration {
    Duration::from_millis(2 * plan.skew_ms)
}

/// Checks that a restore has paused only the active schedule, and resumes it.
pub(super) async fn resume(client: &Client) -> anyhow::Result<()> {
    for (id, by_restore) in [(ACTIVE, true), (HELD, false)] {
        let schedule = client.schedule(id).await?.schedule;
        ensure!(schedule.paused && schedule.paused_by_restore == by_restore, "after a restore: {schedule:?}");
        ensure!(schedule.queued == 0, "a restore has left runs queued: {schedule:?}");
    }
    client.resume_schedule(ACTIVE).await?;
    Ok(())
}

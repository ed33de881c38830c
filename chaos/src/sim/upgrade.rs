//! An operator who keeps trying to raise the feature level and to use it, while faults restart queens into the new
//! build.
//!
//! A queen on an old build exits at the first entry or snapshot above its level, so P0 (no crash) catches data that is
//! written too early.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use antfarm_model::FeatureLevel;
use antfarm_scheduler::State;
use anyhow::ensure;

use super::harness::{Harness, TIMEOUT};
use super::plan::Plan;
use crate::random::Random;

/// The longest pause between two rounds of requests, in milliseconds.
const MAX_PAUSE_MS: u64 = 3_000;

/// The feature level at which the plan's cluster starts: 1 to 3 if it has queens on an old build, otherwise the latest.
pub(super) fn initial_level(plan: &Plan) -> FeatureLevel {
    match plan.old_queens {
        0 => FeatureLevel::LATEST,
        _ if Random::new(plan.seed ^ 0x5eed_01d3).percent(25) => FeatureLevel::V3,
        _ if Random::new(plan.seed ^ 0x5eed_01d1).percent(50) => FeatureLevel::V1,
        _ => FeatureLevel::V2,
    }
}

pub(super) fn install_old_builds(harness: &Harness, plan: &Plan) {
    let first = harness.any_queen(&mut Random::new(plan.seed));
    for id in harness.queens_from(first).take(usize::from(plan.old_queens)) {
        harness.queens()[usize::from(id) - 1].install_old_build(initial_level(plan));
    }
}

pub(super) struct Operator {
    /// The highest feature level that the current cluster has acknowledged, or was restored at.
    acknowledged: Arc<AtomicU16>,
}

impl Operator {
    /// Checks the level of the new cluster and starts sending requests.
    pub(super) fn start(harness: &Harness, plan: &Plan) -> anyhow::Result<Self> {
        let level = applied_level(harness);
        ensure!(level == initial_level(plan), "a new cluster with {} old queens is at level {level}", plan.old_queens);
        let acknowledged = Arc::new(AtomicU16::new(level.0));
        if plan.old_queens > 0 {
            harness.clients.spawn(Box::pin(operate(harness.clone(), acknowledged.clone(), Random::new(plan.seed))));
        }
        Ok(Self { acknowledged })
    }

    /// Checks that an acknowledged feature level has survived. Call it before a cluster that has caught up is
    /// destroyed.
    pub(super) fn check_acknowledged(&self, harness: &Harness) -> anyhow::Result<()> {
        let acknowledged = self.acknowledged.load(Ordering::Relaxed);
        ensure!(applied_level(harness).0 >= acknowledged, "the acknowledged level {acknowledged} was lost");
        Ok(())
    }

    /// Checks the level of a cluster that was rebuilt from data at level `source`. An upgrade after a backup is lost,
    /// like every other later write.
    pub(super) fn check_restored(&self, source: FeatureLevel, restored: FeatureLevel) -> anyhow::Result<()> {
        ensure!(restored == source.max(FeatureLevel::V3), "data at level {source} was restored at level {restored}");
        self.acknowledged.store(restored.0, Ordering::Relaxed);
        Ok(())
    }

    /// Checks that an acknowledged feature level has survived and that an upgrade succeeds. Call it after all queens
    /// have restarted into the new build.
    pub(super) async fn finish(self, harness: &Harness) -> anyhow::Result<()> {
        let acknowledged = self.acknowledged.load(Ordering::Relaxed);
        let upgraded = harness.client(&harness.queen_ids(), 10 * TIMEOUT).upgrade().await?;
        ensure!(upgraded.previous_feature_level >= acknowledged, "the acknowledged level {acknowledged} was lost");
        ensure!(applied_level(harness) == FeatureLevel::LATEST, "the upgrade was acknowledged but not applied");
        Ok(())
    }
}

async fn operate(harness: Harness, acknowledged: Arc<AtomicU16>, mut random: Random) {
    let client = harness.client(&harness.queen_ids(), TIMEOUT);
    while harness.has_work() {
        if let Ok(upgraded) = client.upgrade().await {
            acknowledged.fetch_max(upgraded.feature_level, Ordering::Relaxed);
        }
        if let Some(forager) = random.pick(harness.foragers().len()) {
            let _ = client.remove_forager(&harness.foragers()[forager].name).await; // fails unless it is lost
        }
        tokio::time::sleep(Duration::from_millis(1 + random.below(MAX_PAUSE_MS))).await;
    }
}

fn applied_level(harness: &Harness) -> FeatureLevel {
    let levels =
        harness.queens().iter().filter_map(|queen| queen.with_queen(|handle, _| handle.read(State::feature_level)));
    levels.max().unwrap_or(FeatureLevel::V1)
}

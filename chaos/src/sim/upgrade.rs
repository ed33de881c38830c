//! An operator who keeps trying to raise the feature level and to use it, while faults restart queens into the new build.
//!
//! A queen on an old build stops at the first entry or snapshot above its level, so P0 catches anything written too early.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use antfarm_model::FeatureLevel;
use antfarm_scheduler::State;
use anyhow::ensure;

use super::field::{Field, PATIENCE};
use super::plan::Plan;
use crate::random::Random;

/// The longest pause between two rounds of requests, in milliseconds.
const MAX_PAUSE_MS: u64 = 3_000;

/// The level at which the plan's cluster starts: that of either release if it has old queens.
pub(super) fn initial_level(plan: &Plan) -> FeatureLevel {
    match plan.old_queens {
        0 => FeatureLevel::LATEST,
        _ if Random::new(plan.seed ^ 0x5eed_01d1).percent(50) => FeatureLevel::V1,
        _ => FeatureLevel::V2,
    }
}

pub(super) fn install_old_builds(field: &Field, plan: &Plan) {
    let first = field.any_queen(&mut Random::new(plan.seed));
    for id in field.queens_from(first).take(usize::from(plan.old_queens)) {
        field.queens()[usize::from(id) - 1].install_old_build(initial_level(plan));
    }
}

pub(super) struct Operator {
    /// The highest level that the cluster has acknowledged.
    acknowledged: Arc<AtomicU16>,
}

impl Operator {
    /// Checks the level of the new cluster and starts sending requests.
    pub(super) fn start(field: &Field, plan: &Plan) -> anyhow::Result<Self> {
        let level = applied_level(field);
        ensure!(level == initial_level(plan), "a new cluster with {} old queens is at level {level}", plan.old_queens);
        let acknowledged = Arc::new(AtomicU16::new(level.0));
        if plan.old_queens > 0 {
            field.clients.spawn(Box::pin(operate(field.clone(), acknowledged.clone(), Random::new(plan.seed))));
        }
        Ok(Self { acknowledged })
    }

    /// After all queens have restarted into the new build: an acknowledged level has survived, and an upgrade succeeds.
    pub(super) async fn finish(self, field: &Field) -> anyhow::Result<()> {
        let acknowledged = self.acknowledged.load(Ordering::Relaxed);
        let upgraded = field.client(&field.queen_ids(), 10 * PATIENCE).upgrade().await?;
        ensure!(upgraded.previous_feature_level >= acknowledged, "the acknowledged level {acknowledged} was lost");
        ensure!(applied_level(field) == FeatureLevel::LATEST, "the upgrade was acknowledged but not applied");
        Ok(())
    }
}

async fn operate(field: Field, acknowledged: Arc<AtomicU16>, mut random: Random) {
    let client = field.client(&field.queen_ids(), PATIENCE);
    while field.has_work() {
        if let Ok(upgraded) = client.upgrade().await {
            acknowledged.fetch_max(upgraded.feature_level, Ordering::Relaxed);
        }
        if let Some(forager) = random.pick(field.foragers().len()) {
            let _ = client.remove_forager(&field.foragers()[forager].name).await; // refused unless it is lost
        }
        tokio::time::sleep(Duration::from_millis(1 + random.below(MAX_PAUSE_MS))).await;
    }
}

fn applied_level(field: &Field) -> FeatureLevel {
    let levels = field.queens().iter().filter_map(|queen| queen.look(|handle, _| handle.read(State::feature_level)));
    levels.max().unwrap_or(FeatureLevel::V1)
}

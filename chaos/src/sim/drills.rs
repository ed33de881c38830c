//! An operator who starts, renews, ends and abandons drills during the faults.
//!
//! The drills inject no faults of their own. The operator checks their replicated state: a drill cannot overlap the
//! previous drill, an acknowledged result is kept exactly once, and the last drill expires and loses its canaries
//! without further requests.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use antfarm_client::api::DrillState;
use antfarm_client::views::{DrillResultView, DrillResults, ToolDefinition};
use antfarm_model::{CostClass, DrillId, Manifest, Name};
use antfarm_scheduler::DrillHistory;
use anyhow::{bail, ensure};
use tokio::time::sleep;

use super::features::Feature;
use super::harness::{Harness, TIMEOUT};
use super::plan::Plan;
use crate::random::Random;

const MAX_PAUSE_MS: u64 = 2_000;

/// The time limit for a drill to expire. It exceeds a drill's time to live, even on slow links.
const EXPIRY_TIMEOUT_SECONDS: u32 = 60;

/// A handle to the drill operator. It holds the first violation that the operator found.
pub(super) struct Operator(Option<Arc<OnceLock<String>>>);

impl Operator {
    pub(super) fn start(harness: &Harness, plan: &Plan) -> Self {
        Self(plan.has(Feature::Drills).then(|| {
            let violation = Arc::new(OnceLock::new());
            harness.clients.spawn(Box::pin(operate(harness.clone(), violation.clone(), Random::new(plan.seed))));
            violation
        }))
    }

    pub(super) fn check(&self) -> anyhow::Result<()> {
        let violation = self.0.as_ref().and_then(|violation| violation.get());
        ensure!(violation.is_none(), "{violation:?}");
        Ok(())
    }

    pub(super) async fn finish(self, harness: &Harness) -> anyhow::Result<()> {
        self.check()?;
        if self.0.is_none() {
            return Ok(());
        }
        let client = harness.client(&harness.queen_ids(), TIMEOUT);
        for _ in 0..EXPIRY_TIMEOUT_SECONDS {
            if let Ok(status) = client.drill_status().await
                && status.drill.is_none_or(|drill| drill.state != DrillState::Running && !drill.has_canaries)
            {
                return Ok(());
            }
            sleep(Duration::from_secs(1)).await;
        }
        bail!("an abandoned drill did not expire, or kept its canaries")
    }
}

async fn operate(harness: Harness, violation: Arc<OnceLock<String>>, mut random: Random) {
    let client = harness.client(&harness.queen_ids(), TIMEOUT);
    let (mut current, mut reported) = (None, None);
    for id in (harness.first_number() + 1..).map(DrillId).take_while(|_| harness.has_work()) {
        if client.start_drill(id, "simulated").await.is_ok() {
            harness.mark_used(Feature::Drills);
            if let Some(previous) = current.replace(id)
                && client.renew_drill(previous).await.is_ok()
            {
                violation.get_or_init(|| format!("{previous} was renewed after {id} had started"));
            }
            let tool = Manifest::new(Name::new(&format!("{id}.canary")).expect("it is a name"), CostClass::Io);
            let _ = client.define_tool(&ToolDefinition::new(&tool, None)).await; // any request may fail during faults
        } else if let Some(running) = current {
            let drill = match random.below(4) {
                0 => client.renew_drill(running).await,
                1 => client.report_drill(running, DrillState::Failed, vec![result(running)]).await,
                _ => client.report_drill(running, DrillState::Passed, Vec::new()).await,
            };
            // Only a report ends a drill as failed.
            if drill.is_ok_and(|drill| drill.state == DrillState::Failed) {
                reported = Some(running);
            }
        }
        if let Some(id) = reported
            && let Ok(kept) = client.drill_results().await
            && !has_result(&kept, id)
        {
            violation.get_or_init(|| format!("the result of {id} is not kept exactly once: {kept:?}"));
        }
        sleep(Duration::from_millis(1 + random.below(MAX_PAUSE_MS))).await;
    }
}

fn result(id: DrillId) -> DrillResultView {
    DrillResultView {
        name: id.to_string(),
        state: DrillState::Passed,
        trials: 1,
        write_gap_ms: Some(id.0),
        detail: String::new(),
    }
}

fn has_result(kept: &DrillResults, id: DrillId) -> bool {
    let result = result(id);
    let copies = kept.runs.iter().filter(|run| run.results.contains(&result)).count();
    let may_be_dropped = kept.runs.len() == DrillHistory::MAX_RUNS;
    (copies == 1 || (copies == 0 && may_be_dropped)) && kept.last_passes.iter().any(|pass| pass.name == result.name)
}

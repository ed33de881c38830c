//! The drill that kills a canary forager while it runs a guarded program.

use anyhow::{Context, ensure};

use super::process::since;
use crate::audit::AllowedReissues;
use crate::trial::Trial;
use crate::wait;

pub(super) async fn lose_forager(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let session = trial.session;
    let ledger = trial.ledger()?;
    let first = ledger.starts().next().context("no canary has started")?;
    let victim = first.forager.clone();
    trial.allowed_reissues = AllowedReissues::Forager(victim.clone());
    let start = trial.begin_fault("kill a canary forager".to_owned()).await;
    session.canaries.kill(&victim).await?;
    let lease = session.queens.setting("lease.ttl")?;
    trial.progress(&format!("waiting for the dead forager's lease of {lease:.0?} to end"));
    wait::until("the canary did not move to the other forager", lease + session.plan.recovery, async || {
        let ledger = trial.ledger()?;
        let has_moved = ledger.starts().any(|start| start.node == first.node && start.forager != victim);
        ensure!(has_moved, "it has not started there");
        Ok(())
    })
    .await?;
    let (moved_after, state) = (since(start), session.queens.client.show_forager(&victim).await?.state);
    session.canaries.start()?;
    trial.end_fault();
    Ok(format!("the forager became {state}, and its guarded task moved to the other one after {moved_after}"))
}

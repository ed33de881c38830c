//! Checks a trial's canary tasks (the drill's own test workload) for lost writes and duplicate starts, and deletes
//! their graphs.

use std::collections::BTreeSet;

use antfarm_client::Client;
use antfarm_client::api::GraphState;
use anyhow::{Context, bail};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::ledger::{Ledger, Restart};
use crate::outcome::{Outcome, ViolationKind};
use crate::session::Session;
use crate::sightings::Kind;
use crate::trial::{hold_id, write_id};
use crate::wait::{self, now};

/// The number of graphs that are checked concurrently.
const CONCURRENCY: usize = 8;

/// Which attempts the cluster may correctly start again, because their lease ended.
pub(crate) enum AllowedReissues {
    None,
    Forager(String),
    /// Any attempt, after an outage that was long enough for every lease to end.
    All,
}

/// Checks a trial for lost writes and duplicate starts. `trial` is the id prefix of the trial's graphs.
pub(crate) async fn audit(
    session: &Session<'_>,
    trial: &str,
    allowed_reissues: &AllowedReissues,
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    let writes = (0..outcome.writes.len()).map(|number| write_id(trial, number));
    let states = stream::iter(writes.chain([hold_id(trial)])).map(async |id| {
        let state = final_state(&session.queens.client, &id, session).await?;
        anyhow::Ok((id, state))
    });
    let states = states.buffered(CONCURRENCY).try_collect::<Vec<_>>().await;
    outcome.sightings = session.canaries.sightings.since(outcome.time.start);
    check_epochs(outcome);
    // Renew the drill to confirm that it has not expired. The leader removes an expired drill's graphs, which would
    // look like lost writes.
    session.queens.client.renew_drill(session.id).await.context("cannot check the canaries")?;
    let ledger = Ledger::read(&session.canaries.file(trial, "ledger"))?;
    ledger.restarts().iter().for_each(|restart| check_restart(restart, allowed_reissues, outcome));
    let started: BTreeSet<&str> = ledger.starts().map(|start| start.graph.as_str()).collect();
    let may_be_retired = session.queens.setting("retention.finished")? < now().saturating_sub(outcome.time.start);
    for (id, state) in states? {
        let (kind, problem) = match (state, started.contains(id.as_str())) {
            (Some(GraphState::Succeeded), true) => continue,
            (None, true) if may_be_retired => continue,
            (None, _) => (ViolationKind::LostWrite, "was acknowledged, but the cluster does not have it".to_owned()),
            (Some(GraphState::Succeeded), false) => {
                (ViolationKind::CanaryFailed, "succeeded without running".to_owned())
            }
            (Some(state), _) => (ViolationKind::CanaryFailed, format!("ended as {state}")),
        };
        outcome.violate(kind, format!("graph {id} {problem}"));
    }
    Ok(())
}

/// Waits until a graph has finished, and deletes it. Returns `None` if a linearizable read does not find it.
async fn final_state(client: &Client, id: &str, session: &Session<'_>) -> anyhow::Result<Option<GraphState>> {
    let state = wait::until(&format!("graph {id} did not finish"), session.plan.recovery, async || {
        match client.show_graph(id).await {
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error.into()),
            Ok(graph) if graph.finished_at.is_some() => Ok(Some(graph.state())),
            Ok(graph) => bail!("it is {}", graph.state),
        }
    })
    .await?;
    match client.delete_graph(id).await {
        Err(error) if !error.is_not_found() => Err(error).with_context(|| format!("cannot delete graph {id}")),
        Ok(()) | Err(_) => Ok(state),
    }
}

fn check_epochs(outcome: &mut Outcome) {
    for sighting in outcome.sightings.clone() {
        if let Kind::AcceptedStale { seen } = sighting.kind {
            let message =
                format!("a forager that had seen epoch {seen} accepted an assignment from epoch {}", sighting.epoch);
            outcome.violate(ViolationKind::StaleEpochAccepted, message);
        }
    }
}

fn check_restart(restart: &Restart, allowed_reissues: &AllowedReissues, outcome: &mut Outcome) {
    let Restart { instance, previous_forager, fences: (previous, fence), overlaps } = restart;
    let is_allowed = match allowed_reissues {
        AllowedReissues::None => false,
        AllowedReissues::Forager(name) => name == previous_forager,
        AllowedReissues::All => true,
    };
    let problem = if *overlaps {
        "while its previous attempt was still running"
    } else if fence <= previous {
        "without a higher fencing token"
    } else if !is_allowed {
        "although the drill did not end its lease"
    } else {
        outcome.reissued += 1;
        return;
    };
    let message = format!("{instance} started again {problem} (fencing tokens {previous} and {fence})");
    outcome.violate(ViolationKind::DuplicateStart, message);
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::scenario::Scenario;

    #[test]
    fn a_second_attempt_is_allowed_only_after_lease_expiry_with_a_higher_fence_and_no_overlap() {
        let is_duplicate = |fences, overlaps, allowed_reissues: AllowedReissues| {
            let mut outcome = Outcome::new(Scenario::LoseForager, 1, Duration::ZERO);
            let restart = Restart { instance: "g/n".to_owned(), previous_forager: "a".to_owned(), fences, overlaps };
            check_restart(&restart, &allowed_reissues, &mut outcome);
            assert_eq!(outcome.reissued + outcome.count(ViolationKind::DuplicateStart), 1);
            outcome.reissued == 0
        };
        assert!(
            !is_duplicate((1, 2), false, AllowedReissues::Forager("a".to_owned()))
                && !is_duplicate((1, 2), false, AllowedReissues::All)
        );
        assert!(
            is_duplicate((1, 2), false, AllowedReissues::Forager("b".to_owned()))
                && is_duplicate((1, 2), false, AllowedReissues::None)
        );
        assert!(is_duplicate((1, 2), true, AllowedReissues::All) && is_duplicate((2, 2), false, AllowedReissues::All));
    }
}

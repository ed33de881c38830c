//! Waits until the store and the foragers hold nothing that the settled cluster does not need.

use std::collections::BTreeSet;
use std::time::Duration;

use antfarm_model::{GraphNo, NodeNo, ObjectKey};
use antfarm_scheduler::{AttemptId, InstanceId, InstanceState, State};
use anyhow::ensure;
use tokio::time::sleep;

use super::store::{committed, kept_failures, prefix_of};
use super::{Files, backups};
use crate::history::{Goal, ObjectEvent, What};
use crate::sim::closing::await_goal;
use crate::sim::collector::RecordWriter;
use crate::sim::harness::{Harness, TIMEOUT};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Times the goal from the arrival of the last late write. Prunes what earlier clusters have left.
pub(in crate::sim) async fn await_no_garbage(harness: &Harness, records: &mut RecordWriter) {
    let Some(files) = &harness.files else { return };
    while files.store.has_changes_in_flight() {
        sleep(POLL_INTERVAL).await;
    }
    let mut operator = harness.collector.writer("pruner");
    await_goal(records, Goal::NoGarbage, async || check(harness, files, &mut operator).await).await;
}

async fn check(harness: &Harness, files: &Files, operator: &mut RecordWriter) -> anyhow::Result<()> {
    let leader = harness.leader()?;
    // An old build gets no confirmation of its backups. Version 0.2.0 prunes them anyway, but here it runs today's code,
    // which keeps the files of the last confirmed one. That combination cannot occur, so the upgrade proceeds.
    let piles_up = |state: &State| state.backups().kept.len() > 2 * backups::KEEP as usize;
    if leader.runs_old_build() && leader.with_queen(|queen, _| queen.read(piles_up)) == Some(true) {
        leader.kill();
        leader.start();
        anyhow::bail!("{} was restarted on the new build", leader.name);
    }
    let read = |state: &State| Some((state.namespace()?.to_string(), garbage(state, files.store.keys())));
    // A cluster at feature level 1 has no unique id, and so no objects.
    let Some((own, garbage)) = leader.with_queen(|queen, _| queen.read(read)).flatten() else { return Ok(()) };
    let namespaces: BTreeSet<&str> = garbage.iter().filter_map(|key| key.split('/').next()).collect();
    for inherited in namespaces.into_iter().filter(|namespace| *namespace != own) {
        operator.write(What::Object { event: ObjectEvent::Pruning { cluster: own.clone() } });
        harness.client(&harness.queen_ids(), 4 * TIMEOUT).prune_store(inherited, true).await?;
        // The first prune has to spare the files that those backups need.
        files.store.delete_backups_except(&own);
    }
    ensure!(garbage.is_empty(), "the store still has {garbage:?}");
    let of_foragers = harness.foragers().iter().filter_map(|forager| forager.files.as_ref());
    let leftovers: Vec<_> = of_foragers.flat_map(super::MachineFiles::leftovers).collect();
    ensure!(leftovers.is_empty(), "foragers still have {leftovers:?}");
    Ok(())
}

/// The keys of removed graphs, and of the cluster's own attempts that are not kept and cannot be committed any more. This
/// does not use `State::may_need`, which is under test.
pub(super) fn garbage(state: &State, mut keys: Vec<String>) -> Vec<String> {
    let own = state.namespace().map(|namespace| namespace.to_string());
    let kept = kept_failures(state).into_keys().filter_map(|AttemptId { instance, fence }| {
        let InstanceId { graph, node, index } = instance;
        Some(ObjectKey { namespace: state.namespace()?, graph, node, index, fence })
    });
    let needed: BTreeSet<String> = committed(state).into_iter().chain(kept).map(prefix_of).collect();
    keys.retain(|key| {
        let parts: Vec<&str> = key.split('/').collect();
        let [namespace, "graphs", graph, kind, attempt, ..] = parts[..] else { return false };
        let Some(graph) = graph.parse().ok().map(GraphNo).filter(|graph| state.graph(*graph).is_some()) else {
            return true;
        };
        let is_committed = needed.contains(&(parts[..5].join("/") + "/"));
        kind == "files" && own.as_deref() == Some(namespace) && !is_committed && !is_undecided(state, graph, attempt)
    });
    keys
}

/// Whether the instance of the attempt `NODE-INDEX-FENCE` awaits a decision, so that a late result is still accepted.
fn is_undecided(state: &State, graph: GraphNo, attempt: &str) -> bool {
    let mut numbers = attempt.split('-').map_while(|number| number.parse().ok());
    let id = numbers.next().zip(numbers.next()).map(|(node, index)| InstanceId { graph, node: NodeNo(node), index });
    id.and_then(|id| state.instance(id)).is_some_and(|(_, instance)| instance.state == InstanceState::NeedsDecision)
}

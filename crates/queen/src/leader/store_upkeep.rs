//! The leader's writes to the object store: the marker, the heartbeat and deletions.
//!
//! A separate task makes the requests, so that a slow store never delays the leader's loop.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::StoreMarker;
use antfarm_planted::{Bug, planted};
use antfarm_protocol::AttemptRef;
use antfarm_scheduler::{AttemptId, Event, FilesCommand, InstanceState, Instances, OutputsHorizon, Rule, State};
use antfarm_store::Store;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::context::Context;
use super::convert;
use super::files::has_outputs;
use super::sweeper::{self, Hints, stores_outputs};
use crate::shared::Shared;
use crate::store::SharedReports;

/// Interval between checks whether the cluster can record a marker, and between tries to write one.
const MARKER_RETRY: Duration = Duration::from_secs(1);

/// Interval between renewals of the marker. A copy of the store that is older than this is not used.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(30);

/// Interval between heartbeats. They show a restored copy that this cluster still uses its objects.
const HEARTBEAT_INTERVAL: Duration = Duration::from_mins(1);

/// The delay after a heartbeat or a renewal that could not be written.
const WRITE_RETRY: Duration = Duration::from_secs(2);

/// Interval between checks whether backups or retention have released files.
const PIN_INTERVAL: Duration = Duration::from_secs(1);

/// A handle to the task. Dropping it stops the task.
pub(super) struct StoreUpkeep {
    context: Context,
    hints: Arc<Hints>,
    _stop: oneshot::Sender<()>,
}

impl StoreUpkeep {
    /// Returns `None` if this queen has no store.
    pub(super) fn start(context: &Context, reports: Arc<SharedReports>) -> Option<Self> {
        let store = context.shared.store.get()?.clone();
        let (stop, stopped) = oneshot::channel();
        let hints = Arc::new(Hints::default());
        let (shared, own) = (context.shared.clone(), Arc::clone(&hints));
        context.shared.env.spawn(async move {
            let work = async {
                let is_new = shared.replica.read(State::store_marker).is_none();
                establish_marker(&shared, &store).await;
                tokio::join!(
                    renew_marker(&shared, &store, if is_new { RENEWAL_INTERVAL } else { Duration::ZERO }),
                    follow_expiry(&shared, &own),
                    write_heartbeats(&shared, &store),
                    follow_pins(&shared, &own),
                    sweeper::run(&shared, &store, &own, &reports)
                );
            };
            tokio::select! {
                biased;
                _ = stopped => {}
                () = work => {}
            }
        });
        Some(Self { context: context.clone(), hints, _stop: stop })
    }

    /// Starts a sweep if an applied entry may have made objects unneeded.
    pub(super) fn on_events(&self, events: &[Event]) {
        self.context.read(|state| {
            for event in events {
                if let Event::GraphRemoved { graph, .. } = event {
                    self.hints.removed(*graph);
                } else if let Event::Graph { graph, finished: true, .. } = event
                    && stores_outputs(state, *graph)
                {
                    self.hints.check(*graph);
                } else if let Event::Instances { instances, from, state: to, .. } = event
                    && stores_outputs(state, instances.graph)
                    && may_abandon_objects(state, instances, *from, *to)
                {
                    self.hints.check(instances.graph);
                }
            }
        });
    }

    /// Starts a sweep if the ends of these attempts, which are committed or discarded, may have left objects behind.
    pub(super) fn on_confirmed(&self, attempts: &[AttemptRef]) {
        self.context.read(|state| {
            for id in attempts.iter().copied().map(convert::attempt_id) {
                if state.is_graph_gone(id.instance.graph) {
                    self.hints.removed(id.instance.graph);
                } else if has_outputs(state, id) && !is_committed(state, id) {
                    self.hints.check(id.instance.graph);
                }
            }
        });
    }
}

/// Whether instances that changed state may have attempts whose objects are no longer needed.
fn may_abandon_objects(state: &State, instances: &Instances, from: InstanceState, to: InstanceState) -> bool {
    use InstanceState::{Assigned, NeedsDecision, Running, Succeeded};
    match (from, to) {
        (Assigned | Running, Assigned | Running) => false,
        (Assigned | Running, Succeeded) => {
            instances.iter().filter_map(|id| state.instance(id)).any(|(_, one)| one.open.len() + one.closed.len() > 1)
        }
        _ => matches!(from, Assigned | Running | NeedsDecision | Succeeded),
    }
}

fn is_committed(state: &State, id: AttemptId) -> bool {
    state.instance(id.instance).is_some_and(|(_, instance)| match instance.outputs() {
        Some(outputs) => outputs.key.fence == id.fence,
        // Most attempts that may attach files have none.
        None => {
            matches!(&instance.closed[..], [only] if only.fence == id.fence && only.ending.is_success())
                && instance.result().is_some()
        }
    })
}

/// Returns once the cluster has a marker. If it has none, this queen's store becomes the cluster's.
async fn establish_marker(shared: &Shared, store: &Store) {
    let id = shared.env.random();
    while shared.replica.read(State::store_marker).is_none() {
        if let Some(namespace) = shared.replica.read(|state| state.namespace().filter(|_| state.follows(Rule::Files))) {
            let marker = StoreMarker { namespace, id }.first();
            if shared.store.record_write(store.write_marker(marker).await) {
                let commands = vec![FilesCommand::SetStore { marker, replaces: None }.into()];
                if matches!(shared.proposal_queue.propose(commands).await.as_deref(), Ok([Ok(_)])) {
                    shared.verify_store().await; // so that the first heartbeat follows at once
                    return tracing::info!(url = store.url(), %namespace, "recorded the cluster's object store");
                }
            }
        }
        sleep(MARKER_RETRY).await;
    }
}

/// Replaces the marker periodically, so that only this store has the current one. A new leader does so at once, because
/// it may be the first to use a copy. Never returns.
async fn renew_marker(shared: &Shared, store: &Store, mut pause: Duration) {
    loop {
        sleep(pause).await;
        let (may_renew, fence) =
            shared.replica.read(|state| (state.follows(Rule::StoreUpkeep), state.fence(state.applied().index)));
        pause = WRITE_RETRY;
        if may_renew
            && !planted(Bug::MarkerNotRenewed)
            && shared.store.latest().verified().is_some()
            && let Some(marker) = shared.verify_store().await
            && shared.store.record_write(store.renew_marker(marker, fence).await)
        {
            let commands = vec![FilesCommand::SetStore { marker: marker.renewed(), replaces: Some(marker) }.into()];
            if matches!(shared.proposal_queue.propose(commands).await.as_deref(), Ok([Ok(_)])) {
                pause = RENEWAL_INTERVAL;
            }
        }
    }
}

/// Starts a sweep of the graphs whose outputs have expired. Never returns.
async fn follow_expiry(shared: &Shared, hints: &Hints) {
    let mut before = OutputsHorizon::default();
    loop {
        shared.replica.read(|state| {
            let now = state.archive().outputs_horizon;
            let graphs = state.graphs_between(std::mem::replace(&mut before, now), now);
            graphs.filter(|graph| stores_outputs(state, *graph)).for_each(|graph| hints.check(graph));
        });
        sleep(PIN_INTERVAL).await;
    }
}

/// Writes a heartbeat whenever one is due and the store has the cluster's marker. Never returns.
async fn write_heartbeats(shared: &Shared, store: &Store) {
    loop {
        let is_written = match shared.store.latest().verified() {
            Some(marker) => shared.store.record_write(shared.write_heartbeat(store, marker).await),
            None => false,
        };
        sleep(if is_written { HEARTBEAT_INTERVAL } else { WRITE_RETRY }).await;
    }
}

/// Starts a sweep of the graphs that no backup pins any more. Never returns.
async fn follow_pins(shared: &Shared, hints: &Hints) {
    let read = || shared.replica.read(|state| state.backups().clone());
    let mut before = read();
    loop {
        sleep(PIN_INTERVAL).await;
        let now = read();
        if now == before {
            continue;
        }
        for graph in before.pinned().filter(|graph| !now.pins(*graph)) {
            if shared.replica.read(|state| state.is_graph_gone(graph)) {
                hints.removed(graph);
            } else {
                hints.check(graph);
            }
        }
        before = now;
    }
}

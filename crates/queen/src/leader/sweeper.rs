//! Deletes the objects of removed graphs and abandoned attempts from the cluster's own namespace.
//!
//! A sweep lists objects first, and then deletes those that the committed state and its backups do not need. No later
//! state needs them either, so even a deposed leader deletes only garbage. Hints decide only when and where to look.
//! The same listings show whether the store lacks committed outputs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::{GraphNo, Namespace, StoreMarker};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::State;
use antfarm_store::{ReadError, Store, StoreError};
use futures_util::{StreamExt as _, stream};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::shared::Shared;
use crate::store::{Comparison, IncompleteGraphs, SharedReports};

/// The minimum pause before a sweep, so that a burst of hints causes one sweep.
const MIN_PAUSE: Duration = Duration::from_secs(1);

/// The maximum pause after a slow or failed sweep.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// Interval between listings of all graphs, for each of their pages. They find late uploads, for which no report may
/// ever arrive.
const LIST_INTERVAL: Duration = Duration::from_mins(1);

/// The number of names that S3 returns for one request.
const GRAPHS_PER_PAGE: usize = 1_000;

/// Maximum number of removed graphs that are remembered. Beyond it, a listing finds them.
const MAX_REMOVED: usize = 1_024;

/// Maximum number of graphs in one periodic examination. The next continues with older ones.
const MAX_EXAMINED: usize = 1_024;

/// How long after a hint its graph is examined once more, for uploads that were still under way.
const RECHECK_AFTER: Duration = Duration::from_secs(30);

/// The maximum interval between examinations of the graphs with outputs. They begin with the leadership, and the first
/// interval is [`RECHECK_AFTER`], because the previous leader's pending rechecks are lost.
const MAX_FULL_INTERVAL: Duration = Duration::from_hours(1);

/// The factor by which that interval grows.
const FULL_INTERVAL_GROWTH: u32 = 4;

/// Maximum number of graphs without a hint that one sweep examines, so that they delay no hinted graph for long.
const MAX_UNHINTED: usize = 256;

/// Maximum number of graphs that are swept at once.
const MAX_CONCURRENT: usize = 8;

/// A sweep ends after this many graphs have failed.
const MAX_FAILURES: usize = 64;

/// Maximum number of graphs or attempts that are looked up per acquisition of the state lock.
const LOOKUPS_PER_LOCK: usize = 1_024;

/// The graphs in which objects may have become unneeded.
#[derive(Default)]
pub(super) struct Hints {
    /// Only graphs that are in the state, which bounds the set during an outage.
    graphs: Mutex<BTreeSet<GraphNo>>,
    removed: Mutex<BTreeSet<GraphNo>>,
    added: Notify,
}

impl Hints {
    /// Requests a sweep that examines the attempts of a graph.
    pub(super) fn check(&self, graph: GraphNo) {
        self.graphs().insert(graph);
        self.added.notify_one();
    }

    /// Requests a sweep that deletes a graph's objects.
    pub(super) fn removed(&self, graph: GraphNo) {
        self.graphs().remove(&graph);
        let mut removed = self.removed_graphs();
        let has_room = removed.len() < MAX_REMOVED;
        removed.extend(has_room.then_some(graph));
        self.added.notify_one();
    }

    fn removed_graphs(&self) -> MutexGuard<'_, BTreeSet<GraphNo>> {
        self.removed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn graphs(&self) -> MutexGuard<'_, BTreeSet<GraphNo>> {
        self.graphs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sweeps after each hint and periodically, while this queen's store has the cluster's marker. Never returns.
pub(super) async fn run(shared: &Shared, store: &Store, hints: &Hints, reports: &SharedReports) {
    let (due, full_at, examined_from, list_at, pages, incomplete) = Default::default();
    let full_interval = RECHECK_AFTER;
    let mut sweeper =
        Sweeper { shared, store, hints, due, full_at, full_interval, examined_from, list_at, pages, incomplete };
    let (mut pause, mut adopted) = (MIN_PAUSE, None);
    loop {
        sleep(pause).await;
        let started_at = shared.env.monotonic();
        // The periodic check may be old, so repeat it before deleting anything.
        let marker = if shared.store.latest().verified().is_some() { shared.verify_store().await } else { None };
        let Some(marker) = marker else {
            (reports.lock().sweep_error, pause) = (None, MIN_PAUSE);
            continue;
        };
        if adopted.replace(marker).is_some_and(|before| !marker.is_same_store(before)) {
            sweeper.incomplete.clear();
        }
        let error = sweeper.sweep(marker).await.err();
        let incomplete = sweeper.count_incomplete(marker);
        reports.lock().incomplete = incomplete;
        reports.lock().sweep_error = error.as_ref().map(ToString::to_string);
        if let Some(error) = error {
            tracing::warn!(%error, "cannot delete unneeded objects; retrying");
            // Only a listing finds the removed graphs again.
            (pause, sweeper.list_at) = ((pause * 2).min(MAX_PAUSE), Duration::ZERO);
            continue;
        }
        let now = shared.env.monotonic();
        pause = now.saturating_sub(started_at).clamp(MIN_PAUSE, MAX_PAUSE);
        let due_at = sweeper.due.values().copied().fold(sweeper.full_at.min(sweeper.list_at), Duration::min);
        let due_in = due_at.saturating_sub(now);
        let _ = timeout(due_in.saturating_sub(pause), hints.added.notified()).await; // either one starts a sweep
    }
}

struct Sweeper<'a> {
    shared: &'a Shared,
    store: &'a Store,
    hints: &'a Hints,
    /// Graphs to examine without a new hint, each with the monotonic time at which that is due.
    due: BTreeMap<GraphNo, Duration>,
    /// When the next periodic examination is due.
    full_at: Duration,
    full_interval: Duration,
    /// The oldest graph of the last periodic examination, if it left older ones out.
    examined_from: Option<GraphNo>,
    /// When the next listing of all graphs is due, and how many requests the last one took.
    list_at: Duration,
    pages: u32,
    /// The graphs whose committed outputs were missing when they were last examined. They stay in `due`.
    incomplete: BTreeSet<GraphNo>,
}

/// What a sweep does with a graph that has objects.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    DeleteGraph,
    ExamineAttempts,
}

impl Sweeper<'_> {
    /// Returns the first error. The graphs that were not swept stay due.
    async fn sweep(&mut self, marker: StoreMarker) -> Result<(), StoreError> {
        let now = self.shared.env.monotonic();
        let removed = std::mem::take(&mut *self.hints.removed_graphs());
        // Looking for one graph's objects costs a request, as one page of the listing does.
        let is_cheaper = removed.len() > self.pages as usize || removed.len() == MAX_REMOVED;
        let needs_listing = is_cheaper || self.list_at.min(self.full_at) <= now;
        let mut candidates = if needs_listing { self.list(marker.namespace).await? } else { Vec::from_iter(removed) };
        let hinted = std::mem::take(&mut *self.hints.graphs());
        candidates.extend(self.due.iter().filter(|(_, at)| **at <= now).map(|(graph, _)| graph).chain(&hinted));
        if self.full_at <= now {
            candidates.extend(self.shared.graphs_with_outputs().into_iter().map(|(graph, _)| graph));
        }
        candidates.sort_unstable();
        candidates.dedup();
        let steps = self.plan(&candidates, &hinted, now);
        let (shared, store) = (self.shared, self.store);
        let work: Vec<_> =
            steps.into_iter().map(|(graph, step)| sweep_graph(shared, store, marker, graph, step)).collect();
        let mut results = stream::iter(work).buffer_unordered(MAX_CONCURRENT);
        let mut errors = Vec::new();
        while errors.len() < MAX_FAILURES
            && let Some((graph, result)) = results.next().await
        {
            let Ok(is_complete) = result.map_err(|error| errors.push(error)) else { continue };
            if is_complete {
                self.incomplete.remove(&graph);
            } else {
                self.incomplete.insert(graph);
            }
            if hinted.contains(&graph) || !is_complete {
                self.due.insert(graph, now + RECHECK_AFTER);
            } else {
                self.due.remove(&graph);
            }
        }
        errors.into_iter().next().map_or(Ok(()), Err)
    }

    /// Counts the incomplete graphs that the state still has.
    fn count_incomplete(&mut self, store: StoreMarker) -> Option<IncompleteGraphs> {
        self.shared.replica.read(|state| {
            self.incomplete.retain(|graph| state.graph(*graph).is_some());
            let newest = state.graph(*self.incomplete.last()?)?.shape().graph().id.to_string();
            Some(IncompleteGraphs { store, count: self.incomplete.len(), newest })
        })
    }

    /// The graphs that have objects. However many they are, periodic listings make about one request a minute.
    async fn list(&mut self, namespace: Namespace) -> Result<Vec<GraphNo>, StoreError> {
        let listed = self.store.graphs(namespace).await?;
        self.pages = u32::try_from(listed.len() / GRAPHS_PER_PAGE + 1).unwrap_or(u32::MAX);
        self.list_at = self.shared.env.monotonic() + MAX_FULL_INTERVAL.min(LIST_INTERVAL * self.pages);
        Ok(listed)
    }

    /// Chooses the graphs to sweep among those that may have objects, and updates `due`.
    fn plan(&mut self, listed: &[GraphNo], hinted: &BTreeSet<GraphNo>, now: Duration) -> Vec<(GraphNo, Step)> {
        let (mut steps, mut with_outputs) = (Vec::new(), BTreeSet::new());
        for some in listed.chunks(LOOKUPS_PER_LOCK) {
            self.shared.replica.read(|state| {
                for &graph in some {
                    if state.is_graph_gone(graph) && !state.backups().pins(graph) {
                        steps.push((graph, Step::DeleteGraph));
                    } else if stores_outputs(state, graph) {
                        with_outputs.insert(graph);
                    }
                }
            });
        }
        if self.full_at <= now {
            self.full_at = now + self.full_interval;
            self.full_interval = MAX_FULL_INTERVAL.min(self.full_interval * FULL_INTERVAL_GROWTH);
            let older = with_outputs.range(..self.examined_from.unwrap_or(GraphNo(u64::MAX)));
            let chosen: Vec<_> = older.rev().take(MAX_EXAMINED).collect();
            self.examined_from = chosen.last().filter(|last| with_outputs.first() != Some(last)).map(|last| **last);
            for graph in chosen {
                self.due.entry(*graph).or_insert(now); // a pending recheck must not happen early
            }
        }
        self.due.retain(|graph, at| with_outputs.contains(graph) || *at > now);
        let unhinted = self.due.iter().filter(|(graph, at)| **at <= now && !hinted.contains(graph));
        let chosen = hinted.intersection(&with_outputs).chain(unhinted.map(|(graph, _)| graph).take(MAX_UNHINTED));
        steps.extend(chosen.map(|graph| (*graph, Step::ExamineAttempts)));
        // A hinted graph without objects may be about to get its first one.
        let due_at = |graph| if with_outputs.contains(graph) { now } else { now + RECHECK_AFTER };
        self.due.extend(hinted.iter().map(|graph| (*graph, due_at(graph))));
        steps
    }
}

pub(super) fn stores_outputs(state: &State, graph: GraphNo) -> bool {
    state.graph(graph).is_some_and(|graph| graph.shape().has_outputs())
}

/// Also returns whether the store has the graph's committed outputs.
async fn sweep_graph(
    shared: &Shared,
    store: &Store,
    marker: StoreMarker,
    graph: GraphNo,
    step: Step,
) -> (GraphNo, Result<bool, StoreError>) {
    let result = match step {
        Step::DeleteGraph => {
            let deleted = store.delete_graph(marker.namespace, graph).await;
            deleted.map(|usage| shared.metrics.store_deleted(usage)).map(|()| true)
        }
        Step::ExamineAttempts => examine(shared, store, marker, graph).await,
    };
    (graph, result)
}

async fn examine(shared: &Shared, store: &Store, marker: StoreMarker, graph: GraphNo) -> Result<bool, StoreError> {
    let Comparison { listed, missing } = shared.compare_outputs(store, marker.namespace, graph).await?;
    for some in listed.chunks(LOOKUPS_PER_LOCK) {
        let unneeded: Vec<_> = shared.replica.read(|state| {
            some.iter().copied().filter(|key| !state.may_need(key) && !state.backups().pins(graph)).collect()
        });
        for key in unneeded {
            shared.metrics.store_deleted(store.delete_attempt(key).await?);
        }
    }
    let Some(missing) = missing.filter(|_| !planted(Bug::MissingOutputsUnnoticed)) else { return Ok(true) };
    if store.complete_after(marker).await?.is_none_or(|accepted| missing.key.fence <= accepted) {
        return Ok(true);
    }
    // A shared file system can list a directory from its cache.
    match store.listing(&missing).await {
        Ok(_) => Ok(true),
        Err(ReadError::Gone | ReadError::Corrupt) => Ok(false),
        Err(ReadError::Store(error)) => Err(error),
    }
}

//! Archives the graphs whose retention has ended, with their logs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_api::views::Graph;
use antfarm_model::{BatchId, GraphNo, Series, Span, WallTime};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{ArchiveCommand, Rule, Snapshot, State};
use antfarm_store::{Archive, ArchivedGraph, ArchivedLog, Batch, Entry, Page};
use tokio::time::sleep;

use super::encoder::{Encoder, Piece};
use super::{Stall, Task};
use crate::convert::graph_view;

const ACTIVITY: &str = "archive finished graphs";

/// Maximum number of graphs in a batch.
const MAX_GRAPHS: usize = 1_024;

/// A batch takes no further graph once it has this many instances.
const MAX_INSTANCES: u64 = 100_000;

/// A graph stays for at least this long after its end, so that foragers can upload its last logs.
const MIN_RETENTION: Span = Span::from_secs(2);

/// The time that foragers get after an outage of the store to upload the logs that they held back.
const CATCH_UP: Duration = Duration::from_secs(10);

/// How long after its retention a graph waits for a forager that cannot write to the store.
const MAX_LOG_WAIT: Span = Span::from_secs(3_600);

/// A batch that is not full waits for more graphs for this fraction of `retention.finished`.
const LINGER_FRACTION: u64 = 16;

const MAX_LINGER: Span = Span::from_secs(60);

/// A listing of all graphs in the store takes about as long per this many graphs as one request per graph of a batch.
const GRAPHS_PER_REQUEST: usize = 32;

/// A graph whose retention has ended.
struct Due {
    view: Graph,
    run: u32,
    excerpt: Snapshot,
}

impl Task {
    pub(super) async fn run_graphs(&self) {
        self.inherit(Series::Graphs, ACTIVITY).await;
        let mut limit = MAX_GRAPHS;
        loop {
            let result = self.archive_graphs(&mut limit).await;
            let is_outage = matches!(result, Err(Stall::Unverified(_) | Stall::Logs { .. }));
            self.end_round(result).await;
            if is_outage {
                while let Err(stall) = self.check_outage(limit).await {
                    self.end_round(Err(stall)).await;
                }
                self.pause(ACTIVITY, Ok(true)).await;
                sleep(CATCH_UP).await;
            }
        }
    }

    /// If the store refuses writes, it may be full of outputs that only the archive's delay keeps.
    async fn end_round(&self, result: Result<bool, Stall>) {
        let can_expire = |state: &State| {
            let (from, to) =
                (state.archive().outputs_horizon, state.outputs_horizon_at(self.context.clock.now().elapsed));
            state.follows(Rule::StoreUpkeep) && state.graphs_between(from, to).next().is_some()
        };
        let is_refused = matches!(result, Err(Stall::Store(_) | Stall::Logs { .. }));
        if is_refused && !planted(Bug::OutputsWaitForArchive) && self.context.read(can_expire) {
            let _ = self.propose(ArchiveCommand::ExpireOutputs).await; // the next round repeats it
        }
        self.pause(ACTIVITY, result).await;
    }

    /// Fails while graphs are due, and the leader or one of their foragers cannot use the store.
    async fn check_outage(&self, limit: usize) -> Result<(), Stall> {
        if self.context.read(|state| self.lag(state)).is_none() {
            return Ok(());
        }
        self.verify_store_of_logs().await?;
        self.check_logs(|| self.context.read(|state| self.next_batch(state, limit)).0)
    }

    /// Fails if a forager that ran one of these graphs may hold logs that the store has refused. The archive would lack
    /// them for good, but that is better than refusing work for lack of memory.
    fn check_logs<D: AsRef<[Due]>>(&self, due: impl FnOnce() -> D) -> Result<(), Stall> {
        let failing = self.reports.lock().failing_foragers();
        let is_patient =
            |state: &State| self.overdue(state).next().is_some_and(|(lag, _)| lag.is_some_and(|it| it < MAX_LOG_WAIT));
        if failing.is_empty() || !self.context.shared.capacity.has_margin() || !self.context.read(is_patient) {
            return Ok(());
        }
        let used: BTreeSet<_> = due().as_ref().iter().flat_map(|one| one.excerpt.past_foragers()).collect();
        let first = failing.into_iter().find(|(forager, ..)| used.contains(forager));
        first.map_or(Ok(()), |(_, forager, error)| Err(Stall::Logs { forager, error }))
    }

    /// How long the oldest graph has been due; `None` if none is.
    pub(super) fn lag(&self, state: &State) -> Option<Span> {
        self.overdue(state).next().map(|(lag, _)| lag.unwrap_or_default())
    }

    /// The due graphs with their lag. One that gives way to other work has none.
    fn overdue<'a>(&self, state: &'a State) -> impl Iterator<Item = (Option<Span>, GraphNo)> + use<'a> {
        let (now, is_on) = (self.context.clock.now().elapsed, state.archive().is_on());
        let retention = self.context.settings.policy.retention.max(MIN_RETENTION);
        state.due_graphs(now, retention, self.context.shared.capacity.released()).take_while(move |_| is_on)
    }

    /// Archives up to `limit` graphs, and returns whether more are likely to be due.
    async fn archive_graphs(&self, limit: &mut usize) -> Result<bool, Stall> {
        let (due, is_full) = self.context.read(|state| self.next_batch(state, *limit));
        if due.is_empty() {
            return Ok(false);
        }
        self.check_logs(|| &due)?;
        let archived = due.iter().map(|one| (GraphNo(one.view.number), one.run)).collect();
        let (archive, namespace) = self.open(Series::Graphs).await?;
        let (count, mut batch) = (due.len(), archive.begin(namespace, self.context.clock.now().elapsed));
        let head = self.write(&archive, &mut batch, due).await;
        let written = head.map(|head| ArchiveCommand::Graphs { replaces: archive.head, head, archived });
        let is_accepted = self.commit(Series::Graphs, batch, written).await?;
        // One retry or deletion voids a batch, so batches must shrink while those are frequent.
        *limit = if is_accepted { MAX_GRAPHS.min(*limit * 2) } else { count.div_ceil(2) };
        Ok(is_accepted && is_full)
    }

    /// The graphs to archive now, and whether they fill a batch.
    fn next_batch(&self, state: &State, limit: usize) -> (Vec<Due>, bool) {
        let (mut graphs, mut instances, mut is_full) = (Vec::new(), 0, false);
        let mut overdue = self.overdue(state).filter_map(|(lag, graph)| Some((lag, state.graph(graph)?)));
        let mut is_urgent = false;
        while !is_full && let Some((lag, graph)) = overdue.next() {
            is_urgent |= lag.is_none();
            graphs.push(graph);
            instances += u64::from(graph.counts().total());
            is_full = graphs.len() == limit || instances >= MAX_INSTANCES;
        }
        let linger = Span(self.context.settings.policy.retention.0 / LINGER_FRACTION).min(MAX_LINGER);
        if !is_full && !is_urgent && self.lag(state) < Some(linger) {
            graphs.clear();
        }
        let due = graphs.into_iter().filter_map(|graph| {
            Some(Due { view: graph_view(graph), run: graph.run(), excerpt: state.excerpt(graph.no)? })
        });
        (due.collect(), is_full)
    }

    async fn write(&self, archive: &Archive, batch: &mut Batch, mut due: Vec<Due>) -> Result<Option<BatchId>, Stall> {
        let newest = archive.newest().await?;
        if self.context.read(State::archive).predecessor.is_some() {
            let latest = self.context.read(|state| self.latest_archived_end(state, &newest));
            due = without_archived(archive, &newest, latest, due).await?;
        }
        let mut logs = self.copy_logs(batch, &due).await?;
        let names: BTreeMap<_, _> =
            self.context.read(|state| state.foragers().map(|forager| (forager.no, forager.name.clone())).collect());
        let mut encoder = Some(Encoder::new(due.into_iter().map(move |Due { view, excerpt, .. }| {
            let foragers = excerpt.past_foragers().into_iter().filter_map(|no| Some((no, names.get(&no)?.clone())));
            let logs = logs.remove(&GraphNo(view.number)).unwrap_or_default();
            (view, ArchivedGraph::new(foragers.collect(), logs), excerpt)
        })));
        while let Some(unfinished) = encoder {
            let (pieces, rest) = self.context.shared.env.blocking(move || unfinished.advance()).await;
            encoder = rest;
            for piece in pieces {
                match piece {
                    Piece::Bytes(bytes) => batch.append(&bytes).await.map(drop)?,
                    Piece::End { view, bytes } => batch.end_graph((&view.id, view.number), &view, bytes),
                }
            }
        }
        Ok(batch.finish(newest).await?)
    }

    /// An upper bound on the ends of the graphs that the previous cluster archived.
    ///
    /// Graphs are archived in the order in which their retention ends, so one that failed follows some that ended later.
    fn latest_archived_end(&self, state: &State, newest: &Page) -> Option<WallTime> {
        let finished = self.context.settings.policy.retention;
        let delay = Span(state.archive().retention_of_failed(finished).0 - finished.0);
        let bound = |view: Graph| {
            let (end, has_failed) = (end(&view)?, matches!(view.state.as_str(), "failed" | "expired"));
            let overtaken = end.plus(delay).min(state.restored_at().unwrap_or(end));
            Some(if has_failed { end.max(overtaken) } else { end })
        };
        newest.entries.iter().filter_map(|entry| bound(entry.summary()?)).max()
    }

    /// Another store would seem to have no logs. A cluster with only a `backup.url` has none.
    async fn verify_store_of_logs(&self) -> Result<(), Stall> {
        let has_store = self.context.read(State::store_marker).is_some() || self.context.shared.store.get().is_some();
        if has_store { self.verify_store().await } else { Ok(()) }
    }

    async fn copy_logs(&self, batch: &mut Batch, due: &[Due]) -> Result<BTreeMap<GraphNo, Vec<ArchivedLog>>, Stall> {
        let shared = &self.context.shared;
        let (inherited, stored) = self.context.read(|state| (state.inherited_namespaces(), state.graph_count()));
        // Otherwise `open` has just verified it.
        if shared.options.has_separate_backup_store() {
            self.verify_store_of_logs().await?;
        }
        let Some(store) = shared.store.get() else { return Ok(BTreeMap::new()) };
        let mut graphs = Vec::new();
        for namespace in self.context.read(State::namespace).into_iter().chain(inherited) {
            let is_cheaper = stored < due.len().saturating_sub(1) * GRAPHS_PER_REQUEST;
            let listed = if is_cheaper { Some(store.graphs(namespace).await?) } else { None };
            let may_have_logs = |graph: &GraphNo| listed.as_ref().is_none_or(|all| all.binary_search(graph).is_ok());
            let numbers = due.iter().map(|one| GraphNo(one.view.number));
            graphs.extend(numbers.filter(may_have_logs).map(|graph| (namespace, graph)));
        }
        Ok(batch.copy_logs(store, graphs).await?)
    }
}

/// Omits the graphs of a backup that the previous cluster went on to archive. Only its copies have the logs.
async fn without_archived(
    archive: &Archive,
    newest: &Page,
    latest: Option<WallTime>,
    due: Vec<Due>,
) -> Result<Vec<Due>, Stall> {
    let mut rest = Vec::new();
    for one in due {
        // A graph that ended after all archived ones needs no lookup.
        let found = if end(&one.view) <= latest {
            archive.find_from(newest, &one.view.id, Some(one.view.number)).await.map_err(Stall::from)
        } else {
            Ok(None)
        };
        let found = if let Err(Stall::Lost(_)) = found { None } else { found? };
        if found.as_ref().and_then(Entry::summary).is_none_or(|view| end(&view) < end(&one.view)) {
            rest.push(one);
        }
    }
    Ok(rest)
}

fn end(view: &Graph) -> Option<WallTime> {
    view.finished_at.as_ref()?.parse().ok()
}

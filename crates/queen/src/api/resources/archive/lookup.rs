//! Finds a graph in the state or else in the archive, so that the same handlers show both.

use std::sync::{Arc, Weak};
use std::time::Duration;

use antfarm_api::views::Graph;
use antfarm_model::{ForagerNo, LogIndex, Name, Series};
use antfarm_scheduler::{AttemptId, LoadError, Loader, State};
use antfarm_store::{Archive, ArchiveError, ArchivedGraph, ArchivedLog, Entry, Extent, StoredLog};
use futures_util::future::BoxFuture;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::timeout;

use crate::api::Api;
use crate::api::http::problem::{Kind, Problem};
use crate::api::resources::graphs::snapshot::{GraphSnapshot, no_such_graph};
use crate::api::resources::graphs::upload::acquire_permit;
use crate::capacity::Allotment;
use crate::capacity::watermarks::archived_graph_bytes;

/// Graphs that need more memory than this reserve it, and are loaded one at a time.
const MAX_SMALL_BYTES: u64 = 2 << 20;

/// How long the latest large graph stays in memory, because a command or a page makes several requests about it.
const LARGE_KEPT_FOR: Duration = Duration::from_mins(1);

/// How long a refusal waits for the archive, which only improves its wording.
const WORDING_TIMEOUT: Duration = Duration::from_secs(1);

/// A graph that was read from the archive.
pub(crate) struct Loaded {
    /// A state that holds only this graph.
    pub(crate) state: State,
    pub(crate) foragers: Vec<(ForagerNo, Name)>,
    archive: Archive,
    extent: Extent,
    logs: Vec<ArchivedLog>,
    _permit: Permit,
}

type Permit = (OwnedSemaphorePermit, Allotment);

/// Where the archive holds a graph.
struct Located {
    archive: Archive,
    extent: Extent,
    /// The memory that the graph needs once it is loaded.
    memory_bytes: u64,
    /// The log index at which the archive had it there.
    at: LogIndex,
}

/// Limits the archived graphs in memory. Each holds a permit from before it is read until it is freed.
pub(crate) struct LoadedGraphs {
    small: Arc<Semaphore>,
    large: Arc<Semaphore>,
    /// The latest large graph. A task owns it until its time is over, its room is wanted or the sender is dropped.
    latest: Mutex<Option<(Weak<Loaded>, oneshot::Sender<()>)>>,
}

impl Default for LoadedGraphs {
    fn default() -> Self {
        let [small, large] = [super::MAX_ARCHIVE_READS, 1].map(|count| Arc::new(Semaphore::new(count)));
        Self { small, large, latest: Mutex::default() }
    }
}

impl Api {
    /// Takes a snapshot of a current or archived graph. `reference` is `ID` for the latest graph with that id, or
    /// `ID@NUMBER`.
    pub(crate) async fn find_graph(&self, reference: &str) -> Result<GraphSnapshot, Problem> {
        match self.snapshot(reference) {
            Ok(snapshot) => Ok(snapshot),
            Err(_) => self.find_archived(reference).await,
        }
    }

    /// For a graph that the state does not have. The command that removed it has also moved the archive's head.
    pub(crate) fn find_archived<'a>(&'a self, reference: &'a str) -> BoxFuture<'a, Result<GraphSnapshot, Problem>> {
        Box::pin(async move {
            let Located { archive, extent, memory_bytes, at } = self.locate_archived(reference).await?;
            let loaded = if memory_bytes <= MAX_SMALL_BYTES {
                let permit = acquire_permit(&self.archived_graphs.small, "archived graphs are being read").await?;
                let graph = self.read_archive(read_graph(&archive, extent)).await?;
                self.load(archive, extent, graph, (permit, Allotment::default())).await?
            } else {
                // A task of its own finishes the load even if the client gives up, so that a retry finds it.
                self.shared.env.within(self.clone().load_large(archive, extent, memory_bytes)).await?
            };
            GraphSnapshot::of_archived(loaded, split_reference(reference).0, at)
        })
    }

    /// Reads a graph that must be in the state, for a change or for its files. `read` fails if the graph is not there.
    pub(crate) async fn unless_archived<T>(
        &self,
        reference: &str,
        read: fn(&Self, &str) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        match read(self, reference) {
            Ok(found) => Ok(found),
            Err(_) => Err(Box::pin(self.why_not_current(reference)).await),
        }
    }

    async fn why_not_current(&self, reference: &str) -> Problem {
        match timeout(WORDING_TIMEOUT, self.locate_archived(reference)).await {
            Ok(Ok(_)) => Problem::not_found(format!(
                "the graph {reference} is archived: it is read-only, has no files, and expires after retention.archive. \
                 `antfarm graph show {reference}` reads it; to run it again, submit its file under a new id, or for a \
                 schedule's run, use `antfarm schedule rerun`"
            )),
            Ok(Err(problem)) => Problem::not_found(problem.detail),
            Err(_) => Problem::not_found(format!(
                "there is no current graph {reference:?}; if it is archived, it is read-only and has no files"
            )),
        }
    }

    /// The state in which the latest archived graph with this id has ended.
    pub(crate) async fn archived_state(&self, id: &str) -> Result<Option<String>, Problem> {
        let Ok(archive) = self.archive(Series::Graphs) else { return Ok(None) };
        let entry = self.read_archive(archive.find(id, None)).await?;
        Ok(entry.as_ref().and_then(Entry::summary).map(|view: Graph| view.state))
    }

    async fn locate_archived(&self, reference: &str) -> Result<Located, Problem> {
        let (id, number) = split_reference(reference);
        let (Ok(name), Ok(archive)) = (Name::new(id), self.archive(Series::Graphs)) else {
            return Err(no_such_graph(reference));
        };
        // While the id of a deleted graph is reserved, it does not stand for an older graph.
        let (at, reserved) =
            self.shared.replica.read(|state| (state.applied().index, state.removed_graph(&name).map(|it| it.no.0)));
        let entry = self.read_archive(archive.find(id, number.or(reserved))).await.map_err(|problem| {
            let kind = if problem.kind == Kind::FilesGone { Kind::NotFound } else { problem.kind };
            Problem::new(kind, format!("there is no current graph {reference:?}; {}", problem.detail))
        })?;
        let instances = entry.as_ref().and_then(Entry::summary).map_or(0, |view: Graph| view.nodes.total);
        let extent = entry.and_then(|entry| entry.extent).ok_or_else(|| no_such_graph(reference))?;
        Ok(Located { archive, extent, memory_bytes: archived_graph_bytes(instances, extent.bytes), at })
    }

    async fn load_large(self, archive: Archive, extent: Extent, memory_bytes: u64) -> Result<Arc<Loaded>, Problem> {
        let mut latest = self.archived_graphs.latest.lock().await;
        if let Some(loaded) = latest.as_ref().and_then(|(kept, _)| kept.upgrade()).filter(|it| it.extent == extent) {
            return Ok(loaded);
        }
        *latest = None;
        let permit = acquire_permit(&self.archived_graphs.large, "large archived graphs are being read").await?;
        let permit = (permit, self.reserve_memory(memory_bytes).await?);
        let graph = read_graph(&archive, extent).await?;
        let loaded = self.load(archive, extent, graph, permit).await?;
        let ((release, released), kept, env) = (oneshot::channel(), Arc::clone(&loaded), self.shared.env.clone());
        let share = self.shared.capacity.operations();
        self.shared.env.spawn(async move {
            tokio::select! {
                biased;
                _ = timeout(LARGE_KEPT_FOR, released) => {}
                () = share.wanted() => {}
            }
            env.blocking(move || drop(kept)).await;
        });
        *latest = Some((Arc::downgrade(&loaded), release));
        Ok(loaded)
    }

    async fn load(
        &self,
        archive: Archive,
        extent: Extent,
        (graph, loader): ReadGraph,
        permit: Permit,
    ) -> Result<Arc<Loaded>, Problem> {
        let load = move || {
            let state = loader.and_then(|loader| loader.finish());
            state.map(|state| {
                Arc::new(Loaded { state, foragers: graph.foragers, archive, extent, logs: graph.logs, _permit: permit })
            })
        };
        let loaded = self.shared.env.blocking(load).await;
        loaded.map_err(|error| Problem::new(Kind::FilesGone, format!("cannot load the archived graph: {error}")))
    }
}

type ReadGraph = (ArchivedGraph, Result<Box<Loader>, LoadError>);

/// Reads on after a bad record, because only the digest at the end tells damage from a newer format.
async fn read_graph(archive: &Archive, extent: Extent) -> Result<ReadGraph, ArchiveError> {
    let add = |loader: &mut Result<Box<Loader>, LoadError>, record: &[u8]| {
        if let Ok(Err(error)) = loader.as_mut().map(|loader| loader.add(record)) {
            *loader = Err(error);
        }
    };
    archive.stream_graph(extent, Ok(Box::default()), add).await
}

impl Loaded {
    /// An attempt's log, if the store had it when the graph was archived.
    pub(crate) async fn log(
        &self,
        AttemptId { instance, fence }: AttemptId,
    ) -> Result<Option<StoredLog>, ArchiveError> {
        match self.logs.iter().find(|log| log.attempt == (instance.node, instance.index, fence)) {
            Some(place) => self.archive.log(self.extent, *place).await.map(Some),
            None => Ok(None),
        }
    }
}

/// Splits `ID@NUMBER`. Any other text is returned as an id.
pub(crate) fn split_reference(reference: &str) -> (&str, Option<u64>) {
    reference
        .split_once('@')
        .and_then(|(id, number)| Some((id, Some(number.parse().ok()?))))
        .unwrap_or((reference, None))
}

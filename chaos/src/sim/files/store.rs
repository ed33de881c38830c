//! An object store that can refuse, hang, respond slowly, fail single requests, fill up, be copied, or apply a write long
//! after reporting its failure.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::{GraphNo, Namespace, ObjectKey, Outputs};
use antfarm_protocol::session::Details;
use antfarm_scheduler::{AttemptId, Ending, GraphRecord, Instance, InstanceId, State};
use antfarm_store::{Backend, BackendError, Children, MemoryObjects};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::time::sleep;

use super::backups::harmed_by_deleting;
use crate::history::{ObjectEvent, What};
use crate::random::Random;
use crate::sim::collector::{Collector, RecordWriter};
use crate::sim::network::Host;

/// The maximum time that a request, or its response, takes without a fault, in milliseconds.
const MAX_LATENCY_MS: u64 = 12;

/// The same under [`Trouble::Slow`].
const MAX_SLOW_MS: u64 = 700;

/// How long a client waits for a request that gets no response.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum time from the reported failure of a late write to its effect, in milliseconds.
const MAX_LATE_MS: u64 = 12_000;

/// The percentage of requests that fail under [`Trouble::Flaky`]. It is so high that some run out of retries.
const FLAKY_PERCENT: u64 = 45;

/// The size of the objects into which outputs are cut.
const BLOCK_BYTES: u64 = 8 << 20;

const CUT: &str = "the connection was cut";

/// A cluster's unique id, and an index of its log.
pub(in crate::sim) type Position = (Namespace, u64);

/// How the store treats the requests of the hosts that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::sim) enum Trouble {
    Refuses,
    Hangs,
    Slow,
    /// Writes and deletions time out, and take effect later.
    Late,
    /// Single requests fail as after a 503 or a cut connection, half of them after they have taken effect.
    Flaky,
    /// Writes are refused. Reads and deletions work.
    Full,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Request {
    Read,
    Write,
    Deletion,
}

/// A store. Clones share it.
#[derive(Clone)]
pub(in crate::sim) struct SimulatedStore(Arc<Mutex<Inner>>);

struct Inner {
    objects: MemoryObjects,
    /// A copy of `objects` as they once were, and the hosts that use it instead.
    copy: (MemoryObjects, Vec<Host>),
    /// Whether writes are refused until an output is deleted.
    is_full: bool,
    /// Every key that was ever written.
    written: BTreeSet<String>,
    /// The active faults, by number.
    faults: BTreeMap<u64, ActiveFault>,
    /// The number of changes that were sent and have not taken effect yet.
    in_flight: usize,
    /// By cluster and outputs: the highest index at which they were seen, and whether they were stored at first sight.
    needed: BTreeMap<(Namespace, ObjectKey), (u64, bool)>,
    /// The positions of the states that `needed` reflects.
    seen: BTreeSet<Position>,
    random: Random,
    records: RecordWriter,
}

struct ActiveFault {
    trouble: Trouble,
    hosts: Vec<Host>,
    requests: u64,
}

/// The fate of one request.
struct Fate {
    /// When the request takes effect, if ever.
    arrives: Option<Duration>,
    returns: Duration,
    error: Option<&'static str>,
}

/// The part of a key that precedes the objects of one attempt's files.
pub(super) fn prefix_of(ObjectKey { namespace, graph, node, index, fence }: ObjectKey) -> String {
    format!("{namespace}/graphs/{}/files/{}-{index}-{}/", graph.0, node.0, fence.0)
}

/// The keys of all committed outputs in a state, except those that it has given up after their retention.
pub(super) fn committed(state: &State) -> Vec<ObjectKey> {
    committed_outputs(state).into_iter().map(|outputs| outputs.key).collect()
}

fn committed_outputs(state: &State) -> Vec<Outputs> {
    instances_with_files(state).filter_map(|(_, _, instance)| instance.outputs().copied()).collect()
}

/// The failed attempts of nodes with `keep_on_failure`, by their ids in the store, with the files that they reported.
pub(super) fn kept_failures(state: &State) -> BTreeMap<AttemptId, Option<Outputs>> {
    let mut kept = BTreeMap::new();
    let all = instances_with_files(state);
    for (graph, id, instance) in all.filter(|(graph, id, _)| graph.shape().options(id.node).launch.keeps_files()) {
        for fence in instance.closed.iter().filter(|it| matches!(it.ending, Ending::Failed(_))).map(|it| it.fence) {
            let details = instance.observed(fence).and_then(|it| serde_json::from_str(it.details.as_deref()?).ok());
            let files = details.and_then(|details: Details| details.kept_files.map(|files| *files));
            kept.extend(graph.as_assigned(AttemptId { instance: id, fence }).map(|attempt| (attempt, files)));
        }
    }
    kept
}

fn instances_with_files(state: &State) -> impl Iterator<Item = (&GraphRecord, InstanceId, &Instance)> {
    let retention = state.settings().map_or_default(|it| it.policy).retention;
    let is_given_up = move |graph: &GraphRecord| {
        state.has_expired_outputs(graph)
            && graph.finished_at.is_some_and(|(_, end)| end.plus(retention) < state.elapsed())
    };
    let graphs = state.graphs_from(GraphNo(0)).filter(move |graph| graph.shape().has_outputs() && !is_given_up(graph));
    graphs.flat_map(|graph| {
        let ids = graph.shape().nodes().flat_map(move |(node, _)| {
            (0..graph.instance_count(node)).map(move |index| InstanceId { graph: graph.no, node, index })
        });
        ids.filter_map(move |id| Some((graph, id, graph.instance(id.node, id.index)?)))
    })
}

impl SimulatedStore {
    pub(super) fn new(collector: &Collector, seed: u64) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            objects: MemoryObjects::default(),
            copy: Default::default(),
            is_full: false,
            written: BTreeSet::new(),
            faults: BTreeMap::new(),
            in_flight: 0,
            needed: BTreeMap::new(),
            seen: BTreeSet::new(),
            random: Random::new(seed ^ 0x5707e),
            records: collector.writer("store"),
        })))
    }

    pub(super) fn connect(&self, host: Host, position: PositionReader) -> Arc<dyn Backend> {
        Arc::new(Connection { store: self.clone(), host, position })
    }

    /// Applies a fault to the requests of `hosts` for a while. Returns the number of requests that it affected.
    pub(in crate::sim) async fn disturb(&self, fault: u64, trouble: Trouble, hosts: Vec<Host>, lasts: Duration) -> u64 {
        self.inner().faults.insert(fault, ActiveFault { trouble, hosts, requests: 0 });
        sleep(lasts).await;
        self.inner().faults.remove(&fault).map_or(0, |fault| fault.requests)
    }

    /// Refuses all writes until an output is deleted.
    pub(super) fn fill(&self) {
        self.inner().is_full = true;
    }

    /// Copies all objects, and sends the requests of these hosts to the copy.
    pub(super) fn copy_for(&self, hosts: Vec<Host>) {
        let mut inner = self.inner();
        inner.copy = (inner.objects.clone(), hosts);
    }

    /// Removes the objects below a prefix while `during` runs, as if everyone had moved to a copy that lacks them.
    pub(super) async fn without(&self, prefix: &str, during: impl Future<Output = bool>) {
        let complete = self.inner().objects.clone();
        let keys: Vec<_> = complete.keys().into_iter().filter(|key| key.starts_with(prefix)).collect();
        for key in &keys {
            self.inner().objects.delete(key);
        }
        during.await;
        for key in &keys {
            self.inner().objects.put(key, &complete.get(key, None, u64::MAX).expect("it was listed"));
        }
    }

    pub(in crate::sim) fn keys(&self) -> Vec<String> {
        self.inner().objects.keys()
    }

    /// The number of keys with this prefix that were ever written.
    pub(super) fn count_written(&self, prefix: &str) -> usize {
        self.inner().written.range(prefix.to_owned()..).take_while(|key| key.starts_with(prefix)).count()
    }

    /// Adds an object without a request.
    pub(in crate::sim) fn insert(&self, key: &str) {
        self.inner().objects.put(key, b"inserted");
    }

    /// Deletes the backups of all clusters but one, as an operator does with the store's own tools.
    pub(super) fn delete_backups_except(&self, own: &str) {
        for key in self.keys().iter().filter(|key| key.contains("/backups/") && !key.starts_with(own)) {
            self.inner().objects.delete(key);
        }
    }

    pub(super) fn has_changes_in_flight(&self) -> bool {
        self.inner().in_flight > 0
    }

    /// Notes the outputs that a queen's state refers to.
    pub(in crate::sim) fn note_needed(&self, state: &State) {
        let (Some(cluster), applied) = (state.namespace(), state.applied().index.0) else { return };
        let Inner { needed, written, seen, .. } = &mut *self.inner();
        if !seen.insert((cluster, applied)) {
            return;
        }
        let kept = kept_failures(state).into_values().flatten();
        for Outputs { key, bytes, .. } in committed_outputs(state).into_iter().chain(kept) {
            let names = (0..bytes.div_ceil(BLOCK_BYTES)).map(|block| block.to_string()).chain(["listing".to_owned()]);
            let first_sight = || (applied, names.into_iter().all(|name| written.contains(&(prefix_of(key) + &name))));
            let (last, _) = needed.entry((cluster, key)).or_insert_with(first_sight);
            *last = applied.max(*last);
        }
    }

    /// Records everything that [`Self::note_needed`] has seen.
    pub(in crate::sim) fn record_needed(&self) {
        let mut inner = self.inner();
        for ((cluster, key), (applied, was_stored)) in std::mem::take(&mut inner.needed) {
            inner.record(ObjectEvent::Needed {
                prefix: prefix_of(key),
                cluster: cluster.to_string(),
                applied,
                was_stored,
            });
        }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    fn objects_of(&mut self, host: Host) -> &mut MemoryObjects {
        if self.copy.1.contains(&host) { &mut self.copy.0 } else { &mut self.objects }
    }

    fn draw_fate(&mut self, host: Host, request: Request) -> Fate {
        let applies = |fault: &&mut ActiveFault| {
            fault.hosts.contains(&host)
                && (request != Request::Read || fault.trouble != Trouble::Late)
                && (request == Request::Write || fault.trouble != Trouble::Full)
        };
        let trouble = self.faults.values_mut().find(applies).map(|fault| {
            fault.requests += 1;
            fault.trouble
        });
        let trouble = if self.is_full && request == Request::Write { Some(Trouble::Full) } else { trouble };
        let fails = trouble == Some(Trouble::Flaky) && self.random.percent(FLAKY_PERCENT);
        let has_effect = fails && self.random.percent(50);
        let mut up_to = |max_ms| Duration::from_millis(1 + self.random.below(max_ms));
        match trouble {
            Some(Trouble::Refuses) => {
                Fate { arrives: None, returns: up_to(MAX_LATENCY_MS), error: Some("connection refused") }
            }
            Some(Trouble::Full) => Fate { arrives: None, returns: up_to(MAX_LATENCY_MS), error: Some("no space left") },
            Some(Trouble::Hangs) => Fate { arrives: None, returns: TIMEOUT, error: Some("timed out") },
            Some(Trouble::Late) => {
                Fate { arrives: Some(TIMEOUT + up_to(MAX_LATE_MS)), returns: TIMEOUT, error: Some("timed out") }
            }
            Some(Trouble::Flaky) if fails => {
                let arrives = up_to(MAX_LATENCY_MS);
                Fate {
                    arrives: has_effect.then_some(arrives),
                    returns: arrives + up_to(MAX_LATENCY_MS),
                    error: Some(CUT),
                }
            }
            Some(Trouble::Slow | Trouble::Flaky) | None => {
                let max_ms = if trouble == Some(Trouble::Slow) { MAX_SLOW_MS } else { MAX_LATENCY_MS };
                let arrives = up_to(max_ms);
                Fate { arrives: Some(arrives), returns: arrives + up_to(max_ms), error: None }
            }
        }
    }

    fn record(&mut self, event: ObjectEvent) {
        self.records.write(What::Object { event });
    }
}

type PositionReader = Box<dyn Fn() -> Option<Position> + Send + Sync>;

/// One process's access to the store.
struct Connection {
    store: SimulatedStore,
    host: Host,
    position: PositionReader,
}

impl Connection {
    /// Sends a request, which takes effect even if its sender is paused or killed meanwhile. `effect` learns whether the
    /// sender was told of a failure before.
    async fn request<T: Send + 'static>(
        &self,
        request: Request,
        effect: impl FnOnce(&mut Inner, bool) -> T + Send + 'static,
    ) -> Result<T, BackendError> {
        let Fate { arrives, returns, error } = self.store.inner().draw_fate(self.host, request);
        let is_change = request != Request::Read;
        let applied = arrives.map(|after| {
            let store = self.store.clone();
            store.inner().in_flight += usize::from(is_change);
            tokio::spawn(async move {
                sleep(after).await;
                let mut inner = store.inner();
                inner.in_flight -= usize::from(is_change);
                effect(&mut inner, after > returns)
            })
        });
        sleep(returns).await;
        match applied.filter(|_| error.is_none()) {
            Some(applied) => applied.await.map_err(BackendError::new),
            None if error == Some(CUT) => Err(BackendError::transient(CUT)),
            None => Err(BackendError::new(error.unwrap_or_default())),
        }
    }
}

impl Backend for Connection {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        // Keeping `bytes` itself would keep the uploader's share of the store's memory.
        let (key, bytes, host) = (key.to_owned(), bytes.to_vec(), self.host);
        Box::pin(self.request(Request::Write, move |inner, is_late| {
            if is_late {
                inner.record(ObjectEvent::WrittenLate { key: key.clone() });
            }
            inner.objects_of(host).put(&key, &bytes);
            inner.written.insert(key);
        }))
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>> {
        let (key, host) = (key.to_owned(), self.host);
        Box::pin(self.request(Request::Read, move |inner, _| inner.objects_of(host).get(&key, range, max_bytes)))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>> {
        let (prefix, host) = (prefix.to_owned(), self.host);
        Box::pin(self.request(Request::Read, move |inner, _| inner.objects_of(host).list(&prefix)))
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>> {
        let (keys, position, host) = (keys.to_vec(), (self.position)(), self.host);
        Box::pin(self.request(Request::Deletion, move |inner, _| {
            for key in keys {
                let harmed = harmed_by_deleting(&inner.objects, &key);
                if inner.objects_of(host).delete(&key) {
                    inner.is_full &= !key.contains("/files/");
                    if let Some(backup) = harmed {
                        inner.record(ObjectEvent::BackupHarmed { key: key.clone(), backup });
                    }
                    let owner =
                        || (key.trim_start_matches("archive/").split('/').next().unwrap_or_default().to_owned(), 0);
                    let (cluster, applied) = position.map_or_else(owner, |(id, applied)| (id.to_string(), applied));
                    inner.record(ObjectEvent::Deleted { key, cluster, applied });
                }
            }
        }))
    }
}

//! Stores the state as a sequence of records, each small enough to be written, sent and verified separately.

mod additions;
mod backlog;
mod digest;
mod excerpt;
mod files;
mod flow;
mod graph;
mod resources;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{
    Elapsed, FeatureLevel, ForagerNo, GraphNo, Manifest, MemberId, Name, NodeDefinition, ToolNo, WallTime,
};
use antfarm_planted::{Bug, planted};

use crate::command::CodecError;
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{
    AttemptId, ClusterUid, Core, Drill, DrillHistory, ForagerRecord, GraphRecord, GraphSummary, Instance, Limiter,
    NodeProgress, Outbox, Position, RequestsRecord, Restore, Settings, Tombstone, ToolRecord, Turns, Upload, of_core,
};
use crate::storage::codec;
pub(crate) use additions::{AccessRecord, LeaseRecord, SchedulesRecord};
pub(crate) use backlog::BacklogRecord;
pub(crate) use files::FilesRecord;
use files::count_bundle_users;
pub(crate) use flow::{FlowRecord, StoredChild};
use graph::{GraphBody, graph_records};
pub(crate) use graph::{GraphHead, WorkflowRecord};
pub(crate) use resources::ResourceRecord;

/// A copy-on-write copy of the state, which later entries do not change.
#[derive(Debug, Clone)]
pub struct Snapshot(Core);

/// Why a snapshot could not be loaded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoadError {
    /// A record does not decode.
    #[error("record {number} of the snapshot: {error}")]
    BadRecord {
        /// The record's number, from 0.
        number: usize,
        /// The decoding error.
        error: CodecError,
    },
    /// A record is out of order or inconsistent with the others, or the end record is missing.
    #[error("record {number} of the snapshot is out of place, or the snapshot ends too early")]
    OutOfPlace {
        /// The record's number, from 0.
        number: usize,
    },
}

/// A record in memory. The stored forms are in `codec`.
#[derive(Debug)]
pub(crate) enum Record {
    Header {
        generation: u16,
        applied: Position,
        wall: WallTime,
        elapsed: Elapsed,
        turns: Turns,
        next_graph: GraphNo,
        next_tool: ToolNo,
        next_forager: ForagerNo,
    },
    Tool {
        no: ToolNo,
        name: Name,
        manifest: Option<Arc<Manifest>>,
        users: u32,
    },
    Forager(Arc<ForagerRecord>),
    Upload {
        upload: u64,
        part: u32,
        bytes: Arc<[u8]>,
        dropped_at: Elapsed,
    },
    Tombstone {
        name: Name,
        until: Elapsed,
    },
    Graph(GraphHead),
    Nodes(Vec<NodeDefinition>),
    Progress(Vec<NodeProgress>),
    Instances(Vec<Instance>),
    GraphEnd,
    End,
    RemovedMembers(BTreeSet<MemberId>),
    /// The cluster's feature level. From level 2 on, this record follows the header.
    FeatureLevel(FeatureLevel),
    Settings {
        settings: Settings,
        lease_horizon: Elapsed,
    },
    Backlog(BacklogRecord),
    Lease(LeaseRecord),
    Restore(Restore),
    ClusterUid(ClusterUid),
    Drill(Drill),
    DrillHistory(Arc<DrillHistory>),
    Outbox(Arc<Outbox>),
    /// A part of the schedules. These records follow those of the graphs.
    Schedules(SchedulesRecord),
    Access(AccessRecord),
    Requests(RequestsRecord),
    Files(FilesRecord),
    Resources(ResourceRecord),
    Limiter(ToolNo, Arc<Limiter>),
    /// Extra data of the current graph. These records precede its `GraphEnd`.
    Workflow(WorkflowRecord),
    /// A tombstone with a summary.
    RemovedGraph {
        name: Name,
        until: Elapsed,
        summary: Arc<GraphSummary>,
    },
}

impl Snapshot {
    pub(crate) fn new(core: Core) -> Self {
        Self(core)
    }

    /// The position of the last log entry that the snapshot includes.
    pub fn position(&self) -> Position {
        self.0.applied
    }

    /// Memory use of the state in bytes, excluding indexes. O(chunks), plus the changes since the last call.
    pub fn bytes(&self) -> usize {
        of_core(&self.0)
    }

    /// The part of [`Self::bytes`] that the graphs take.
    #[doc(hidden)]
    pub fn graph_bytes(&self) -> usize {
        self.0.graphs.bytes(|graph| graph.bytes())
    }

    /// All graphs, in submission order.
    #[doc(hidden)]
    pub fn graphs(&self) -> impl Iterator<Item = &GraphRecord> {
        self.0.graphs.values().map(Arc::as_ref)
    }

    /// The encoded records, in the order that [`State::load`] expects.
    pub fn records(&self) -> impl Iterator<Item = Vec<u8>> + Send + '_ {
        records(&self.0).map(|record| codec::encode_record(&record))
    }

    /// A digest of the whole state, equal on replicas that applied the same entries. O(chunks), plus the changes since
    /// the last digest of the state or of any copy of it.
    pub fn digest(&self) -> [u8; 32] {
        digest::of_core(&self.0)
    }
}

/// Boxed, because a long chain of iterator adapters is slow to compile in every crate that uses it.
type Records<'a> = Box<dyn Iterator<Item = Record> + Send + 'a>;

fn concat<const N: usize>(parts: [Records<'_>; N]) -> Records<'_> {
    Box::new(parts.into_iter().flatten())
}

fn records(core: &Core) -> Records<'_> {
    concat([
        leading_records(core),
        Box::new(FilesRecord::bundle_parts(core).map(Record::Files)),
        Box::new(core.requests.records().map(Record::Requests)),
        Box::new(core.graphs.values().flat_map(|graph| graph_records(graph, core.follows(Rule::MemoryBudget)))),
        Box::new(BacklogRecord::all(core).map(Record::Backlog)),
        Box::new(SchedulesRecord::all(core).map(Record::Schedules)),
        Box::new(std::iter::once(Record::End)),
    ])
}

fn leading_records(core: &Core) -> Records<'_> {
    let Core { generation, applied, wall, elapsed, turns, next_graph, next_tool, next_forager, .. } = *core;
    let header = Record::Header { generation, applied, wall, elapsed, turns, next_graph, next_tool, next_forager };
    let tools = core.tools.iter().map(|(no, tool)| Record::Tool {
        no: *no,
        name: tool.name.clone(),
        manifest: tool.manifest.clone(),
        users: tool.users,
    });
    let foragers = core.foragers.values().map(|forager| Record::Forager(Arc::clone(forager)));
    let uploads = core.uploads.iter().flat_map(|(upload, kept)| {
        kept.parts.iter().map(|(part, bytes)| Record::Upload {
            upload: *upload,
            part: *part,
            bytes: Arc::clone(bytes),
            dropped_at: kept.dropped_at,
        })
    });
    let tombstones = core.tombstones.iter().filter(|_| !planted(Bug::TombstonesNotKept)).map(|(name, kept)| match kept
        .summary
        .clone()
    {
        Some(summary) => Record::RemovedGraph { name: name.clone(), until: kept.until, summary },
        None => Record::Tombstone { name: name.clone(), until: kept.until },
    });
    let removed = (!core.removed_members.is_empty()).then(|| Record::RemovedMembers(core.removed_members.clone()));
    let level = (core.feature_level > FeatureLevel::V1).then_some(Record::FeatureLevel(core.feature_level));
    let settings = core.settings.map(|settings| Record::Settings { settings, lease_horizon: core.lease_horizon });
    let (restore, uid) = (core.restore.map(Record::Restore), core.cluster_uid.map(Record::ClusterUid));
    let drills = (!core.drill_history.runs.is_empty()).then(|| Record::DrillHistory(Arc::clone(&core.drill_history)));
    let singles = [Some(header), level, settings, restore, uid, core.drill.clone().map(Record::Drill), drills];
    concat([
        Box::new(singles.into_iter().flatten()),
        Box::new(tools),
        Box::new(core.tools.iter().filter_map(|(no, tool)| Some(Record::Limiter(*no, tool.limiter.clone()?)))),
        Box::new(foragers),
        Box::new(uploads),
        Box::new(tombstones),
        Box::new(removed.into_iter()),
        Box::new(LeaseRecord::all(core).map(Record::Lease)),
        Box::new(AccessRecord::all(core).map(Record::Access)),
        Box::new(FilesRecord::leading(core).map(Record::Files)),
        Box::new(ResourceRecord::all(core).map(Record::Resources)),
        Box::new((core.outbox != Arc::default()).then(|| Record::Outbox(Arc::clone(&core.outbox))).into_iter()),
    ])
}

impl State {
    /// Builds the state that [`Snapshot::records`] wrote.
    ///
    /// # Errors
    /// The first error of `records`, or what is wrong with the first bad record.
    pub fn load<E: From<LoadError>>(records: impl IntoIterator<Item = Result<Vec<u8>, E>>) -> Result<Self, E> {
        let mut loader = Loader::default();
        for bytes in records {
            loader.add(&bytes?)?;
        }
        Ok(loader.finish()?)
    }

    /// Takes a snapshot, which later entries do not change. O(chunks).
    pub fn snapshot(&self) -> Snapshot {
        Snapshot::new(self.core.clone())
    }
}

/// Builds a state from one record at a time, for a caller that cannot offer an iterator to [`State::load`].
pub struct Loader {
    core: Core,
    partial: Option<(GraphHead, GraphBody)>,
    /// The records that precede the graphs which they extend, each with its number.
    additions: Vec<(usize, Record)>,
    is_complete: bool,
    count: usize,
}

impl Default for Loader {
    fn default() -> Self {
        Self { core: Core::empty(0), partial: None, additions: Vec::new(), is_complete: false, count: 0 }
    }
}

impl Loader {
    /// Adds the next record.
    pub fn add(&mut self, bytes: &[u8]) -> Result<(), LoadError> {
        let number = self.count;
        let record = codec::decode_record(bytes).map_err(|error| LoadError::BadRecord { number, error })?;
        if self.is_complete || (number == 0) != matches!(record, Record::Header { .. }) {
            return Err(LoadError::OutOfPlace { number });
        }
        (self.is_complete, self.count) = (matches!(record, Record::End), number + 1);
        if matches!(record, Record::Lease(_) | Record::Access(_) | Record::Resources(_)) {
            self.additions.push((number, record));
            return Ok(());
        }
        take(&mut self.core, &mut self.partial, record).ok_or(LoadError::OutOfPlace { number })
    }

    /// The state, if the records were complete and consistent.
    pub fn finish(self) -> Result<State, LoadError> {
        let Self { mut core, mut partial, additions, is_complete, count } = self;
        for (number, record) in additions.into_iter().filter(|_| is_complete) {
            take(&mut core, &mut partial, record).ok_or(LoadError::OutOfPlace { number })?;
        }
        if is_complete && partial.is_none() && count_bundle_users(&mut core).is_some() && is_coherent(&core) {
            if planted(Bug::FollowerReaps) {
                core.foragers.retain(|_, forager| !forager.lost);
            }
            Ok(State::from_core(core))
        } else {
            Err(LoadError::OutOfPlace { number: count.saturating_sub(1) })
        }
    }
}

/// Adds one record to the state being loaded. Returns `None` if the record is out of place.
fn take(core: &mut Core, partial: &mut Option<(GraphHead, GraphBody)>, record: Record) -> Option<()> {
    match record {
        Record::Header { generation, applied, wall, elapsed, turns, next_graph, next_tool, next_forager } => {
            let empty = Core::empty(generation);
            *core = Core { applied, wall, elapsed, turns, next_graph, next_tool, next_forager, ..empty };
        }
        Record::Tool { no, name, manifest, users } => {
            core.tools.insert(no, ToolRecord { users, ..ToolRecord::new(name, manifest) });
        }
        Record::Forager(mut forager) => {
            if planted(Bug::OpenAttemptsNotKept) {
                Arc::make_mut(&mut forager).open = <[BTreeMap<_, _>; 3]>::default();
            }
            core.foragers.insert(forager.no, forager);
        }
        Record::Upload { upload, part, bytes, dropped_at } => {
            let kept = core.uploads.entry(upload).or_insert(Upload { parts: BTreeMap::new(), dropped_at });
            kept.parts.insert(part, bytes);
        }
        Record::Tombstone { name, until } => {
            core.tombstones.insert(name, Tombstone { until, summary: None });
        }
        Record::RemovedGraph { name, until, summary } => {
            core.tombstones.insert(name, Tombstone { until, summary: Some(summary) });
        }
        Record::Limiter(tool, limiter) => core.tools.get_mut(&tool)?.limiter = Some(limiter),
        Record::Lease(record) => record.load(core)?,
        Record::Access(record) => record.load(core)?,
        Record::Requests(record) => core.requests.load(record),
        Record::Files(record) => record.load(core)?,
        Record::Resources(record) => record.load(core)?,
        Record::Restore(restore) => core.restore = Some(restore),
        Record::ClusterUid(uid) => core.cluster_uid = Some(uid),
        Record::Drill(drill) => core.drill = Some(drill),
        Record::DrillHistory(history) => core.drill_history = history,
        Record::Outbox(outbox) => core.outbox = Some(outbox).filter(|it| it.is_sound())?,
        Record::RemovedMembers(removed) => core.removed_members = removed,
        Record::Settings { settings, lease_horizon } => {
            (core.settings, core.lease_horizon) = (Some(settings), lease_horizon);
        }
        Record::FeatureLevel(level) => core.feature_level = core.feature_level.max(level),
        Record::Graph(head) => {
            if partial.replace((head, GraphBody::default())).is_some() {
                return None;
            }
        }
        Record::Nodes(nodes) => partial.as_mut()?.1.nodes.extend(nodes),
        Record::Progress(progress) => {
            let (_, body) = partial.as_mut()?;
            for one in progress {
                body.progress.push(one);
            }
        }
        Record::Instances(instances) => {
            let (_, body) = partial.as_mut()?;
            for mut one in instances {
                if planted(Bug::OpenAttemptsNotKept) {
                    one.history_mut().open.clear();
                }
                body.instances.push(one);
            }
        }
        Record::Workflow(record) if core.follows(Rule::Workflows) => partial.as_mut()?.1.add(record)?,
        Record::Workflow(_) => return None,
        Record::GraphEnd => {
            let (head, body) = partial.take()?;
            let graph = body.complete(head, core)?;
            core.graphs.insert(graph.no, Arc::new(graph));
        }
        Record::Backlog(record) => record.load(core)?,
        Record::Schedules(record) => record.load(core)?,
        Record::End => {}
    }
    Some(())
}

/// Whether a loaded state is consistent, so that later lookups between its records cannot fail.
fn is_coherent(core: &Core) -> bool {
    let known = |tool: &ToolNo| core.tools.contains_key(tool);
    let foragers = core.foragers.values().all(|forager| forager.tools.iter().all(known));
    let numbers = core.graphs.keys().all(|graph| graph < core.next_graph)
        && core.tools.keys().all(|tool| *tool < core.next_tool)
        && core.foragers.keys().all(|forager| *forager < core.next_forager);
    let mut users: BTreeMap<ToolNo, u32> = core.tools.keys().map(|tool| (*tool, 0)).collect();
    for tool in core.graphs.values().flat_map(|graph| graph.shape.tools()) {
        *users.entry(tool.tool).or_default() += 1;
    }
    let used = core.tools.values().map(|tool| tool.users).eq(users.into_values());
    foragers && numbers && used && core.elapsed <= Elapsed::LAST && attempts_agree(core)
}

/// Whether instances and foragers agree on the open attempts.
fn attempts_agree(core: &Core) -> bool {
    let mut at_instances = 0;
    let known = core.graphs.values().flat_map(|graph| graph.each_instance()).all(|(instance, record)| {
        at_instances += record.open.len();
        record.open.iter().all(|open| {
            let id = AttemptId { instance, fence: open.fence };
            let forager = core.foragers.get(&open.forager);
            let attempt = forager.and_then(|forager| Some((forager, forager.attempt(&id)?)));
            attempt.is_some_and(|(forager, attempt)| attempt.incarnation == forager.incarnation)
        })
    });
    known && at_instances == core.foragers.values().map(|forager| forager.attempts().count()).sum::<usize>()
}

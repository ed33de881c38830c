//! The replicated state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use antfarm_model::{
    CostClass, Elapsed, Epoch, FeatureLevel, Fence, ForagerNo, GraphNo, LogIndex, Manifest, MemberId, Name, SHELL_TOOL,
    Span, ToolLimits, ToolNo, WallTime,
};
use antfarm_planted::{Bug, planted};

use crate::access::Access;
use crate::backlog::Backlog;
use crate::cluster_uid::ClusterUid;
use crate::drill::Drill;
use crate::entry::Position;
use crate::forager::{Forager, ForagerRecord};
use crate::garbage::Garbage;
use crate::graph_record::GraphRecord;
use crate::index::Index;
use crate::instance::Instance;
use crate::instances::{AttemptId, InstanceId};
use crate::levels::Rule;
use crate::limiter::Limiter;
use crate::request::Requests;
use crate::restore::Restore;
use crate::schedule::Schedules;
use crate::settings::Settings;
use crate::shared_map::SharedMap;
use crate::snapshot::Snapshot;
use crate::tombstone::Tombstone;
use crate::tool::ToolRecord;
use crate::turns::Turns;

/// The bit offset of the generation in the epochs and fences of a cluster that was never restored.
pub(crate) const GENERATION_SHIFT: u32 = 48;

/// A graph that is being uploaded in parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Upload {
    pub(crate) parts: BTreeMap<u32, Arc<[u8]>>,
    pub(crate) dropped_at: Elapsed,
}

impl Upload {
    /// All parts in order, if exactly the parts `0..parts` have arrived.
    pub(crate) fn whole(&self, parts: u32) -> Option<Vec<Arc<[u8]>>> {
        (0..parts).eq(self.parts.keys().copied()).then(|| self.parts.values().cloned().collect())
    }
}

/// The state that snapshots store. A clone shares all graphs, chunks and foragers with the original.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Core {
    pub(crate) generation: u16,
    pub(crate) feature_level: FeatureLevel,
    pub(crate) settings: Option<Settings>,
    pub(crate) lease_horizon: Elapsed,
    pub(crate) restore: Option<Restore>,
    pub(crate) cluster_uid: Option<ClusterUid>,
    pub(crate) drill: Option<Drill>,
    pub(crate) schedules: Schedules,
    pub(crate) access: Access,
    pub(crate) requests: Requests,
    pub(crate) applied: Position,
    pub(crate) wall: WallTime,
    pub(crate) elapsed: Elapsed,
    /// The cost classes, least recently served first.
    pub(crate) turns: Turns,
    pub(crate) next_graph: GraphNo,
    pub(crate) next_tool: ToolNo,
    pub(crate) next_forager: ForagerNo,
    pub(crate) tools: BTreeMap<ToolNo, ToolRecord>,
    pub(crate) foragers: BTreeMap<ForagerNo, Arc<ForagerRecord>>,
    pub(crate) graphs: BTreeMap<GraphNo, Arc<GraphRecord>>,
    pub(crate) backlog: Backlog,
    pub(crate) uploads: BTreeMap<u64, Upload>,
    pub(crate) tombstones: SharedMap<Name, Tombstone>,
    /// Removed cluster members, whose ids are never reused.
    pub(crate) removed_members: BTreeSet<MemberId>,
}

impl Core {
    /// Whether the cluster's level has a rule.
    pub(crate) fn follows(&self, rule: Rule) -> bool {
        rule.applies_at(self.feature_level)
    }

    /// Whether limits and `overlap` count programs that may outlive their attempt or their graph.
    pub(crate) fn counts_lingering(&self) -> bool {
        self.follows(Rule::LingeringPrograms) && !planted(Bug::LostProgramNotCounted)
    }

    pub(crate) fn limiter(&self, tool: ToolNo) -> Option<&Limiter> {
        self.tools.get(&tool)?.limiter.as_deref()
    }

    /// The tools that have limits. O(tools).
    pub(crate) fn limited_tools(&self) -> impl Iterator<Item = ToolNo> {
        self.tools.iter().filter(|(_, tool)| tool.limiter.is_some()).map(|(no, _)| *no)
    }

    /// An empty state, without even the built-in tools.
    pub(crate) fn empty(generation: u16) -> Self {
        Self {
            generation,
            feature_level: FeatureLevel::V1,
            settings: None,
            lease_horizon: Elapsed::default(),
            restore: None,
            cluster_uid: None,
            drill: None,
            schedules: Schedules::default(),
            access: Access::default(),
            requests: Requests::default(),
            applied: Position::default(),
            wall: WallTime::default(),
            elapsed: Elapsed::default(),
            turns: Turns::default(),
            next_graph: GraphNo(1),
            next_tool: ToolNo(0),
            next_forager: ForagerNo(0),
            tools: BTreeMap::new(),
            foragers: BTreeMap::new(),
            graphs: BTreeMap::new(),
            backlog: Backlog::default(),
            uploads: BTreeMap::new(),
            tombstones: SharedMap::default(),
            removed_members: BTreeSet::new(),
        }
    }
}

/// The state machine. [`State::apply`] is the only thing that changes it.
#[derive(Debug)]
pub struct State {
    pub(crate) core: Core,
    pub(crate) index: Index,
    /// Graphs that the last entry removed, kept until the caller frees them.
    pub(crate) removed: Vec<Arc<GraphRecord>>,
    pub(crate) garbage: Garbage,
    pub(crate) last_work: u64,
}

impl State {
    /// The initial state, which contains only the manifests of the built-in tools. `generation` is the number of times
    /// that the cluster was restored from a backup.
    pub fn new(generation: u16) -> Self {
        let built_in = Manifest::built_in().into_iter().map(|it| ToolRecord::new(it.name.clone(), Some(Arc::new(it))));
        let mut core = Core { tools: (0..).map(ToolNo).zip(built_in).collect(), ..Core::empty(generation) };
        core.next_tool = core.tools.last_key_value().map_or(ToolNo(0), |(last, _)| ToolNo(last.0 + 1));
        Self::from_core(core)
    }

    pub(crate) fn from_core(core: Core) -> Self {
        let index = Index::rebuild(&core);
        Self { core, index, removed: Vec::new(), garbage: Garbage::default(), last_work: 0 }
    }

    /// Memory use of the indexes in bytes. They are not part of a snapshot. O(graphs).
    pub fn index_bytes(&self) -> usize {
        self.index.bytes()
    }

    /// Takes the graphs that the last entry removed. Freeing a large graph is slow, so the caller can do it outside the
    /// state lock. Graphs that are not taken are freed when the next entry is applied.
    pub fn take_removed(&mut self) -> Vec<Arc<GraphRecord>> {
        std::mem::take(&mut self.removed)
    }

    /// A copy that later entries do not change. O(chunks).
    pub fn snapshot(&self) -> Snapshot {
        Snapshot::new(self.core.clone())
    }

    /// The parts of an upload if all `parts` have arrived, so that the graph can be decoded before its submission.
    pub fn uploaded(&self, upload: u64, parts: u32) -> Option<Vec<Arc<[u8]>>> {
        self.core.uploads.get(&upload)?.whole(parts)
    }

    /// Whether the upload exists, which it does until it is submitted or expires.
    pub fn is_uploading(&self, upload: u64) -> bool {
        self.core.uploads.contains_key(&upload)
    }

    /// The last entry that was applied.
    pub fn applied(&self) -> Position {
        self.core.applied
    }

    /// How often the cluster was restored from a backup.
    pub fn generation(&self) -> u16 {
        self.core.generation
    }

    /// The epoch of a term.
    pub fn epoch(&self, term: u64) -> Epoch {
        Epoch(self.restore_base().map_or_else(|| self.stamped(term), |base| base.saturating_add(term)))
    }

    /// The fence of an entry.
    pub fn fence(&self, index: LogIndex) -> Fence {
        Fence(match self.activated() {
            Some(activated) => activated.base.saturating_add(index.0.saturating_sub(activated.index.0)),
            None => self.stamped(index.0),
        })
    }

    fn stamped(&self, number: u64) -> u64 {
        (u64::from(self.core.generation) << GENERATION_SHIFT) | number
    }

    /// The members that were removed from the cluster.
    pub fn removed_members(&self) -> &BTreeSet<MemberId> {
        &self.core.removed_members
    }

    /// The cluster's wall clock.
    pub fn wall(&self) -> WallTime {
        self.core.wall
    }

    /// The cluster's monotonic clock.
    pub fn elapsed(&self) -> Elapsed {
        self.core.elapsed
    }

    /// Whether a timer is due by these clocks or work is left over, so that an entry is needed even without commands.
    pub fn is_due(&self, wall: WallTime, elapsed: Elapsed) -> bool {
        self.index.timers.is_due(wall, elapsed)
            || self.has_backlog()
            || self.index.ready.is_moving()
            || self.is_expiry_due(wall)
    }

    /// The graph with that number.
    pub fn graph(&self, graph: GraphNo) -> Option<&GraphRecord> {
        self.core.graphs.get(&graph).map(Arc::as_ref)
    }

    /// The graph with that id.
    pub fn graph_named(&self, id: &str) -> Option<&GraphRecord> {
        self.index.graphs.get(id).and_then(|graph| self.graph(*graph))
    }

    /// All graphs from a number on, in submission order.
    pub fn graphs_from(&self, graph: GraphNo) -> impl DoubleEndedIterator<Item = &GraphRecord> {
        self.core.graphs.range(graph..).map(|(_, graph)| graph.as_ref())
    }

    /// All graphs before a number, in submission order.
    pub fn graphs_before(&self, graph: GraphNo) -> impl DoubleEndedIterator<Item = &GraphRecord> {
        self.core.graphs.range(..graph).map(|(_, graph)| graph.as_ref())
    }

    /// An instance with its graph.
    pub fn instance(&self, id: InstanceId) -> Option<(&GraphRecord, &Instance)> {
        let graph = self.graph(id.graph)?;
        Some((graph, graph.instance(id.node, id.index)?))
    }

    /// The forager with that number.
    pub fn forager(&self, forager: ForagerNo) -> Option<&Forager> {
        self.forager_record(forager).map(|record| &record.forager)
    }

    pub(crate) fn forager_record(&self, forager: ForagerNo) -> Option<&ForagerRecord> {
        self.core.foragers.get(&forager).map(Arc::as_ref)
    }

    /// The forager with that name.
    pub fn forager_named(&self, name: &str) -> Option<&Forager> {
        self.index.foragers.get(name).and_then(|forager| self.forager(*forager))
    }

    /// All foragers in registry order.
    pub fn foragers(&self) -> impl Iterator<Item = &Forager> {
        self.core.foragers.values().map(|record| &record.forager)
    }

    /// The foragers after `forager`, in registry order.
    pub fn foragers_after(&self, forager: ForagerNo) -> impl Iterator<Item = &Forager> {
        self.core.foragers.range(ForagerNo(forager.0.saturating_add(1))..).map(|(_, record)| &record.forager)
    }

    /// Foragers that changed, or whose work changed, after that entry.
    pub fn foragers_changed_since(&self, index: LogIndex) -> impl Iterator<Item = &Forager> {
        self.index.changed.since(index).filter_map(|forager| self.forager(forager))
    }

    /// The forager that holds the attempt, if it is open.
    pub fn holder(&self, attempt: &AttemptId) -> Option<ForagerNo> {
        let (_, instance) = self.instance(attempt.instance)?;
        instance.open.iter().find(|open| open.fence == attempt.fence).map(|open| open.forager)
    }

    /// The manifest of a tool. From feature level 2, the shell tool has a default one, which is not stored.
    pub fn manifest(&self, name: &str) -> Option<&Manifest> {
        static SHELL: LazyLock<Manifest> = LazyLock::new(Manifest::shell);
        let declared = self.tool_record(name).and_then(|tool| tool.manifest.as_deref());
        declared.or_else(|| (name == SHELL_TOOL && self.follows(Rule::ShellTool)).then(|| &*SHELL))
    }

    /// All manifests, by name. The shell tool's default is among them while a forager offers it or a graph uses it.
    pub fn manifests(&self) -> impl Iterator<Item = &Manifest> {
        self.index.tools.keys().filter_map(|name| self.manifest(name.as_str()))
    }

    /// The disconnect grace of a tool.
    pub fn tool_grace(&self, name: &str) -> Option<Span> {
        self.tool_record(name)?.disconnect_grace
    }

    /// The limits of a tool.
    pub fn tool_limits(&self, name: &str) -> ToolLimits {
        self.tool_record(name).map(ToolRecord::limits).unwrap_or_default()
    }

    pub(crate) fn tool_record(&self, name: &str) -> Option<&ToolRecord> {
        self.core.tools.get(self.index.tools.get(name)?)
    }

    /// The name of a tool.
    pub fn tool_name(&self, tool: ToolNo) -> Option<&Name> {
        self.core.tools.get(&tool).map(|tool| &tool.name)
    }

    /// The number of ready instances of a class.
    pub fn ready_count(&self, class: CostClass) -> u64 {
        self.index.ready.count(class)
    }

    /// The number of open attempts.
    pub fn open_count(&self) -> usize {
        self.index.holding.total()
    }

    /// The number of graphs.
    pub fn graph_count(&self) -> usize {
        self.core.graphs.len()
    }

    /// The open attempts of a graph.
    pub fn open_attempts(&self, graph: GraphNo) -> impl Iterator<Item = (&AttemptId, ForagerNo)> {
        let holders = self.index.holding.holders(graph).filter_map(|forager| self.forager(forager));
        holders.flat_map(move |forager| forager.attempts_of(graph).map(|id| (id, forager.no)))
    }
}

//! [`State`]: the stored records together with their indexes, and the queries on them.

mod access;
mod archive;
mod blockers;
mod datasets;
mod drill;
mod files;
mod foragers;
mod invariants;
mod limits;
mod pending;
mod quarantine;
mod render;
mod requests;
mod resources;
mod restore;
mod schedules;
mod settings;
mod subjects;
mod tombstones;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::Bound;
use std::sync::{Arc, LazyLock};

use antfarm_model::{
    CostClass, Elapsed, Epoch, Fence, ForagerNo, GraphNo, LogIndex, Manifest, MemberId, Name, SHELL_TOOL, Span,
    ToolLimits, ToolNo, WallTime,
};

use crate::collections::Garbage;
use crate::index::Index;
use crate::levels::Rule;
use crate::state::{
    AttemptId, Backlog, Core, Forager, ForagerRecord, GENERATION_SHIFT, GraphRecord, Instance, InstanceId, Position,
    ToolRecord,
};
pub use pending::Pending;
pub use subjects::Subjects;

/// The state machine. [`State::apply`] is the only thing that changes it.
#[derive(Debug)]
pub struct State {
    pub(crate) core: Core,
    pub(crate) index: Index,
    /// Graphs that the last entry removed, kept until the caller frees them.
    pub(crate) removed: Vec<Arc<GraphRecord>>,
    pub(crate) garbage: Garbage,
    pub(crate) last_work: u64,
    pub(crate) total_work: u64,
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
        Self { core, index, removed: Vec::new(), garbage: Garbage::default(), last_work: 0, total_work: 0 }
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

    /// The parts of an upload if all `parts` have arrived, so that the graph can be decoded before its submission.
    pub fn uploaded(&self, upload: u64, parts: u32) -> Option<Vec<Arc<[u8]>>> {
        self.core.uploads.get(&upload)?.whole(parts)
    }

    /// Whether the upload has begun, and has been neither submitted nor expired.
    pub fn is_uploading(&self, upload: u64) -> bool {
        self.core.uploads.contains_key(&upload)
    }

    /// The last entry that was applied.
    pub fn applied(&self) -> Position {
        self.core.applied
    }

    /// The number of times that the cluster was restored from a backup.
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
    ///
    /// These are Raft ids. They include the earlier generations of a repaired member, the first of which is its member id.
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

    /// Whether a timer is due at these times or the backlog has work, so that an entry is needed even without commands.
    pub fn is_due(&self, wall: WallTime, elapsed: Elapsed) -> bool {
        self.has_backlog() || self.is_due_besides_backlog(wall, elapsed)
    }

    /// Like [`Self::is_due`], for a caller that decides about the backlog itself.
    #[doc(hidden)]
    pub fn is_due_besides_backlog(&self, wall: WallTime, elapsed: Elapsed) -> bool {
        self.index.timers.is_due(wall, elapsed) || self.index.ready.is_moving() || self.is_expiry_due(wall)
    }

    /// Looks up a graph by number.
    pub fn graph(&self, graph: GraphNo) -> Option<&GraphRecord> {
        self.core.graphs.get(&graph).map(Arc::as_ref)
    }

    /// A handle to the current version of a graph. While it exists, the next change copies the graph's chunk pointers.
    #[doc(hidden)]
    pub fn shared_graph(&self, graph: GraphNo) -> Option<Arc<GraphRecord>> {
        self.core.graphs.get(&graph).cloned()
    }

    /// Looks up a graph by id.
    pub fn graph_named(&self, id: &str) -> Option<&GraphRecord> {
        self.index.graphs.get(id).and_then(|graph| self.graph(*graph))
    }

    /// All graphs numbered `graph` or higher, in submission order.
    pub fn graphs_from(&self, graph: GraphNo) -> impl DoubleEndedIterator<Item = &GraphRecord> {
        self.core.graphs.values_from(graph).map(Arc::as_ref)
    }

    /// All graphs numbered below `graph`, in submission order.
    pub fn graphs_before(&self, graph: GraphNo) -> impl DoubleEndedIterator<Item = &GraphRecord> {
        self.core.graphs.values_before(graph).map(Arc::as_ref)
    }

    /// An instance with its graph.
    pub fn instance(&self, id: InstanceId) -> Option<(&GraphRecord, &Instance)> {
        let graph = self.graph(id.graph)?;
        Some((graph, graph.instance(id.node, id.index)?))
    }

    /// Looks up a forager by number.
    pub fn forager(&self, forager: ForagerNo) -> Option<&Forager> {
        self.forager_record(forager).map(|record| &record.forager)
    }

    pub(crate) fn forager_record(&self, forager: ForagerNo) -> Option<&ForagerRecord> {
        self.core.foragers.get(&forager).map(Arc::as_ref)
    }

    /// Looks up a forager by name.
    pub fn forager_named(&self, name: &str) -> Option<&Forager> {
        self.index.foragers.get(name).and_then(|forager| self.forager(*forager))
    }

    /// The names of all foragers. O(1).
    #[doc(hidden)]
    pub fn forager_names(&self) -> Arc<BTreeMap<ForagerNo, Name>> {
        Arc::clone(&self.index.forager_names)
    }

    /// All foragers in registry order.
    pub fn foragers(&self) -> impl Iterator<Item = &Forager> {
        self.core.foragers.values().map(|record| &record.forager)
    }

    /// The foragers after `forager`, in registry order.
    pub fn foragers_after(&self, forager: ForagerNo) -> impl Iterator<Item = &Forager> {
        self.core.foragers.range(ForagerNo(forager.0.saturating_add(1))..).map(|(_, record)| &record.forager)
    }

    /// Foragers that changed, or whose work changed, after the entry at `index`.
    pub fn foragers_changed_since(&self, index: LogIndex) -> impl Iterator<Item = &Forager> {
        self.index.changed.since(index).filter_map(|forager| self.forager(forager))
    }

    /// The forager that holds the attempt, if it is open.
    pub fn holder(&self, attempt: &AttemptId) -> Option<ForagerNo> {
        let (_, instance) = self.instance(attempt.instance)?;
        instance.open.iter().find(|open| open.fence == attempt.fence).map(|open| open.forager)
    }

    /// The manifest of a tool. From feature level 2, the shell tool has a default manifest, which is not stored.
    pub fn manifest(&self, name: &str) -> Option<&Manifest> {
        static SHELL: LazyLock<Manifest> = LazyLock::new(Manifest::shell);
        let declared = self.tool_record(name).and_then(|tool| tool.manifest.as_deref());
        declared.or_else(|| (name == SHELL_TOOL && self.follows(Rule::ShellTool)).then(|| &*SHELL))
    }

    /// All manifests, by name. The shell tool's default manifest is included while a forager offers that tool or a
    /// graph uses it.
    pub fn manifests(&self) -> impl Iterator<Item = &Manifest> {
        self.manifests_after("")
    }

    /// Like [`State::manifests`], from the first name after `name` on.
    #[doc(hidden)]
    pub fn manifests_after(&self, name: &str) -> impl Iterator<Item = &Manifest> + use<'_> {
        let later = self.index.tools.range::<str, _>((Bound::Excluded(name), Bound::Unbounded));
        later.filter_map(|(name, _)| self.manifest(name.as_str()))
    }

    /// The disconnect grace of a tool.
    pub fn tool_grace(&self, name: &str) -> Option<Span> {
        self.tool_record(name)?.disconnect_grace
    }

    /// The limits of a tool.
    pub fn tool_limits(&self, name: &str) -> ToolLimits {
        self.tool_record(name).map_or_default(ToolRecord::limits)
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
        self.index.open_attempts.total()
    }

    /// The number of graphs.
    pub fn graph_count(&self) -> usize {
        self.core.graphs.len()
    }

    /// Whether the cluster has never had both a graph and a forager.
    #[doc(hidden)]
    pub fn is_unused(&self) -> bool {
        let core = &self.core;
        core.next_graph == GraphNo(1) || core.next_forager == ForagerNo::default()
    }

    /// The open attempts of a graph.
    pub fn open_attempts(&self, graph: GraphNo) -> impl Iterator<Item = (&AttemptId, ForagerNo)> {
        let holders = self.index.open_attempts.holders(graph).filter_map(|forager| self.forager(forager));
        holders.flat_map(move |forager| forager.attempts_of(graph).map(|id| (id, forager.no)))
    }

    /// Takes the values that the last entry discarded, including [removed graphs](State::take_removed), so that the
    /// caller can free them outside the state lock. Otherwise the next entry frees them.
    pub fn take_garbage(&mut self) -> Garbage {
        let mut garbage = std::mem::take(&mut self.garbage);
        if !self.removed.is_empty() {
            garbage.keep(self.take_removed());
        }
        garbage
    }

    /// Work units for each of the three phases of an entry: timers, commands and backlog.
    pub const DEFAULT_WORK_BUDGET: u32 = Backlog::DEFAULT_BUDGET;

    /// Whether any graph has work left over for the next entry, because it exceeded the work budget.
    pub fn has_backlog(&self) -> bool {
        !self.core.backlog.tasks.is_empty()
    }

    /// The work units that the last entry spent. From feature level 2 on, this is the same on all replicas.
    pub fn last_work(&self) -> u64 {
        self.last_work
    }

    /// The work units of all entries since this state was created or loaded.
    #[doc(hidden)]
    pub fn total_work(&self) -> u64 {
        self.total_work
    }

    /// Memory use of all graphs in bytes. O(graphs / 64), plus the changes since the last call.
    #[doc(hidden)]
    pub fn graph_bytes(&self) -> usize {
        self.core.graphs.bytes(|graph| graph.bytes())
    }
}

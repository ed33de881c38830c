//! Extra state that lets a restored or retried graph keep its dependency order and deadlines.

use antfarm_model::{Fence, NodeNo, WallTime};

use super::Restore;
use crate::collections::{SharedMap, allocated};
use crate::state::Child;
use crate::state::graph::{GraphPhase, GraphRecord};
use crate::state::ids::{AttemptId, InstanceId};
use crate::state::instance::{ClosedAttempt, InstanceState};
use crate::state::shape::Scheduled;

/// Maximum number of instance indexes or nodes in one snapshot record.
const PER_RECORD: usize = 65_536;

/// The extra state of a graph that continues after a restore or a retry. It exists from feature level 3 on.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Continuation {
    /// Why the graph is paused; `None` once it is resumed.
    pub(crate) pause: Option<RestorePause>,
    /// The instances that have a result while their node still waits for a dependency or `not_before`, because of a
    /// report, a decision or a retry that kept them. Their successors are released once that wait ends.
    pub(crate) unreleased: SharedMap<NodeNo, SharedMap<u32, ()>>,
    /// For each irrevocable `for_each` node whose list was computed after a restore, and each irrevocable node of a child
    /// that started after one, the fence of that log entry.
    /// An attempt with a lower fence may have had a different item at the same index.
    pub(crate) listed_at: SharedMap<NodeNo, Fence>,
    /// The nodes with a failed instance that an operator has marked as succeeded since the last run ended. From feature
    /// level 4.
    pub(crate) corrected: SharedMap<NodeNo, ()>,
}

/// Why a restored graph is paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestorePause {
    /// The graph was running in the backup, so the restore paused it.
    ByRestore,
    /// An operator paused the graph, before the backup or after the restore.
    ByOperator,
}

/// A part of a [`Continuation`] in a snapshot. `Head` comes first.
#[derive(Debug)]
pub(crate) enum RestoredRecord {
    Head { pause: Option<RestorePause>, waived_until: Option<WallTime> },
    Unreleased { node: NodeNo, indexes: Vec<u32> },
    ListedAt(Vec<(NodeNo, Fence)>),
    Corrected(Vec<NodeNo>),
}

impl GraphRecord {
    /// Why a restored graph is paused; `None` once it is resumed or stopped.
    #[doc(hidden)]
    pub fn restore_pause(&self) -> Option<RestorePause> {
        self.continuation.as_ref()?.pause.filter(|_| self.phase == GraphPhase::Paused)
    }

    /// Whether the graph's deadlines are suspended until an operator resumes the graph. The previous cluster may have
    /// met those deadlines, so they must not trigger conditional nodes such as a rollback.
    pub(crate) fn holds_deadlines(&self) -> bool {
        self.restore_pause().is_some() && self.shape.has_conditions()
    }

    /// The first passed deadline of an unfinished node that an operator must waive or let expire.
    #[doc(hidden)]
    pub fn held_deadline(&self, now: WallTime) -> Option<(NodeNo, WallTime)> {
        let passed = self.shape.schedule().iter().take_while(|(moment, _)| self.holds_deadlines() && *moment <= now);
        let mut deadlines = passed.filter_map(|(moment, item)| match *item {
            Scheduled::Deadline(kind) => Some((kind, *moment)),
            Scheduled::NotBefore(_) => None,
        });
        let is_unfinished = |node: &&NodeNo| self.distinct_instances(**node).any(|one| !one.state.is_final());
        let submitted = deadlines
            .find_map(|(kind, moment)| Some((*self.shape.with_deadline(kind).iter().find(is_unfinished)?, moment)));
        let mut added = self.shape.children().take_while(|_| self.holds_deadlines()).flat_map(Child::nodes);
        let overdue = |node| Some((node, self.shape.deadline(node).filter(|at| *at <= now && is_unfinished(&&node))?));
        submitted.or_else(|| added.find_map(overdue))
    }

    /// Whether the node is a `for_each` node whose list has not been computed, so that it has one placeholder instance.
    #[doc(hidden)]
    pub fn lacks_list(&self, node: NodeNo) -> bool {
        self.shape.node(node).is_some() && self.shape.expands(node) && self.array_len(node).is_none()
    }

    /// Whether the attempt is known to have processed the `for_each` item that its instance has now.
    ///
    /// After the backup, the previous cluster may have retried the graph and computed another list. So for a list that
    /// comes from a result, the index identifies the item only for attempts in the instance's history. The same
    /// holds for the number of a child's node.
    #[doc(hidden)]
    pub fn had_same_item(&self, attempt: &AttemptId) -> bool {
        let node = attempt.instance.node;
        let is_fixed = self.expanded.get(&node).is_none() && self.shape.owner(node).is_none();
        self.had_list_before(node, attempt.fence) && (is_fixed || self.has_record_of(attempt))
    }

    /// Whether the attempt is among the closed ones of its instance.
    #[doc(hidden)]
    pub fn has_record_of(&self, AttemptId { instance, fence }: &AttemptId) -> bool {
        let is_it = |closed: &ClosedAttempt| closed.fence == *fence && closed.forager != Restore::UNKNOWN_FORAGER;
        self.instance(instance.node, instance.index).is_some_and(|instance| instance.closed.iter().any(is_it))
    }

    /// Whether the node's current `for_each` list already existed when the attempt with this fence was assigned. For
    /// other nodes, whether the current revision did.
    #[doc(hidden)]
    pub fn had_list_before(&self, node: NodeNo, fence: Fence) -> bool {
        let listed_at = self.continuation.as_ref().and_then(|restored| restored.listed_at.get(&node));
        self.revision_at(fence) == self.revision()
            && !self.lacks_list(node)
            && listed_at.is_none_or(|listed_at| fence >= *listed_at)
    }

    /// The instances that need a decision, in order. O(ranges of identical instances), plus the instances returned.
    #[doc(hidden)]
    pub fn undecided(&self) -> impl Iterator<Item = InstanceId> {
        let any = self.counts.of(InstanceState::NeedsDecision) > 0;
        let nodes = (0..).map(NodeNo).take(if any { self.shape.node_count() } else { 0 });
        let runs = nodes.flat_map(|node| self.equal_ranges(&self.all_of(node)));
        runs.filter(|run| self.instance(run.node, run.start).is_some_and(|it| it.state == InstanceState::NeedsDecision))
            .flat_map(|run| run.iter())
    }

    pub(crate) fn continuation_mut(&mut self) -> &mut Continuation {
        self.continuation.get_or_insert_default()
    }

    pub(crate) fn is_unreleased(&self, node: NodeNo, index: u32) -> bool {
        self.unreleased(node).is_some_and(|indexes| indexes.contains_key(&index))
    }

    pub(crate) fn unreleased_count(&self, node: NodeNo) -> u32 {
        self.unreleased(node).map_or(0, |indexes| u32::try_from(indexes.len()).unwrap_or(u32::MAX))
    }

    pub(crate) fn unreleased(&self, node: NodeNo) -> Option<&SharedMap<u32, ()>> {
        self.continuation.as_ref()?.unreleased.get(&node)
    }

    pub(crate) fn restored_records(&self) -> Vec<RestoredRecord> {
        let Some(restored) = &self.continuation else { return Vec::new() };
        let mut records =
            vec![RestoredRecord::Head { pause: restored.pause, waived_until: self.shape.anchor().waived_until }];
        for (&node, indexes) in restored.unreleased.iter() {
            let indexes: Vec<u32> = indexes.iter().map(|(index, ())| *index).collect();
            let record = |part: &[u32]| RestoredRecord::Unreleased { node, indexes: part.to_vec() };
            records.extend(indexes.chunks(PER_RECORD).map(record));
        }
        let listed_at: Vec<_> = restored.listed_at.iter().map(|(node, fence)| (*node, *fence)).collect();
        records.extend(listed_at.chunks(PER_RECORD).map(|part| RestoredRecord::ListedAt(part.to_vec())));
        let corrected: Vec<_> = restored.corrected.iter().map(|(node, ())| *node).collect();
        records.extend(corrected.chunks(PER_RECORD).map(|part| RestoredRecord::Corrected(part.to_vec())));
        records
    }
}

impl Continuation {
    /// Reverses [`GraphRecord::restored_records`]. Also returns the time up to which deadlines are waived.
    pub(crate) fn load(records: Vec<RestoredRecord>) -> (Option<Box<Self>>, Option<WallTime>) {
        let (mut loaded, mut waived) = (None::<Box<Self>>, None);
        for record in records {
            let restored = loaded.get_or_insert_default();
            match record {
                RestoredRecord::Head { pause, waived_until } => (restored.pause, waived) = (pause, waived_until),
                RestoredRecord::Unreleased { node, indexes } => restored.withhold(node, indexes),
                RestoredRecord::ListedAt(nodes) => {
                    for (node, fence) in nodes {
                        restored.listed_at.insert(node, fence);
                    }
                }
                RestoredRecord::Corrected(nodes) => {
                    for node in nodes {
                        restored.corrected.insert(node, ());
                    }
                }
            }
        }
        (loaded, waived)
    }

    pub(crate) fn withhold(&mut self, node: NodeNo, indexes: impl IntoIterator<Item = u32>) {
        if !self.unreleased.contains_key(&node) {
            self.unreleased.insert(node, SharedMap::default());
        }
        if let Some(unreleased) = self.unreleased.get_mut(&node) {
            indexes.into_iter().for_each(|index| unreleased.insert(index, ()));
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        let indexes: usize = self.unreleased.iter().map(|(_, indexes)| indexes.bytes()).sum();
        allocated(size_of::<Self>())
            + self.unreleased.bytes()
            + indexes
            + self.listed_at.bytes()
            + self.corrected.bytes()
    }
}

//! The replicated record of a forager and its open attempts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use antfarm_model::{
    CostClass, Elapsed, Epoch, Fence, ForagerNo, GraphNo, Incarnation, Labels, Name, NodeNo, ProtocolLevel,
    SecretNames, StoreMarker, ToolNo, WallTime,
};
use serde::{Deserialize, Serialize};

use super::ids::{AttemptId, InstanceId};
use super::instance::AttemptTimes;
use super::quarantine::Penalties;
use super::{FileSupport, ForagerCapacity};
use crate::levels::Capability;

/// The number of cost classes.
pub(crate) const CLASSES: usize = CostClass::ALL.len();

/// Whether a forager accepts work, and if not, why.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ForagerState {
    /// The forager accepts work.
    Ready,
    /// The forager finishes its open attempts and gets no new ones.
    Draining,
    /// The forager has missed heartbeats or is disconnected.
    Suspect,
    /// The forager's lease has expired.
    Lost,
    /// The forager temporarily gets no work after too many consecutive rejections.
    Quarantined,
    /// The forager stopped cleanly. Only [`State::forager_state`](crate::State::forager_state) and events report this.
    Stopped,
}

impl ForagerState {
    /// The name used in JSON and text output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Draining => "draining",
            Self::Suspect => "suspect",
            Self::Lost => "lost",
            Self::Stopped => "stopped",
            Self::Quarantined => "quarantined",
        }
    }
}

/// Why an attempt is being cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CancelReason {
    /// The attempt's graph was cancelled or failed.
    GraphStopped,
    /// The node's deadline passed.
    Deadline,
    /// The attempt exceeded its timeout.
    Timeout,
    /// Another attempt of the same instance finished first.
    Superseded,
}

/// An open attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// The forager incarnation that holds the attempt.
    pub incarnation: Incarnation,
    /// The epoch of the leader that assigned the attempt.
    pub epoch: Epoch,
    /// When the attempt was assigned.
    pub assigned_at: Elapsed,
    /// When the attempt's start was committed, if it was.
    pub started_at: Option<Elapsed>,
    /// Why the attempt is being cancelled, if it is.
    pub cancel: Option<CancelReason>,
    /// The assignment and start times by the cluster's wall clock, for display.
    pub times: AttemptTimes,
}

impl Attempt {
    /// Records the start. Returns `false` if it was already recorded.
    pub(crate) fn note_start(&mut self, now: Elapsed, wall: WallTime) -> bool {
        let new = self.started_at.is_none();
        self.started_at.get_or_insert(now);
        self.times.started_at.get_or_insert(wall);
        new
    }
}

/// The full record of a forager. It dereferences to the public part, `Forager`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ForagerRecord {
    pub(crate) forager: Forager,
    /// The forager's protocol level; `None` until the leader has recorded it. See
    /// [`Rule::ExplicitProtocolLevels`](crate::Rule::ExplicitProtocolLevels).
    pub(crate) protocol: Option<ProtocolLevel>,
    /// The forager's labels; `None` if it has none.
    pub(crate) labels: Option<Arc<Labels>>,
    /// The secrets that the current incarnation has.
    pub(crate) secrets: SecretNames,
    /// The tools that the forager prefetches, if it chooses its prefetch depth itself. A configured depth applies to
    /// all tools.
    pub(crate) prefetch_tools: Option<Arc<BTreeSet<ToolNo>>>,
    pub(crate) absence: Option<Absence>,
    /// `None` while all its fields have their defaults.
    pub(crate) files: Option<Box<ForagerFiles>>,
    /// `None` until the current incarnation has reported it.
    pub(crate) capacity: Option<Arc<ForagerCapacity>>,
}

/// A forager's store, and its uploads to it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct ForagerFiles {
    /// The marker that the current incarnation has found in its store.
    pub(crate) marker: Option<StoreMarker>,
    /// The open attempts whose programs have succeeded, and whose outputs are being stored.
    pub(crate) uploading: BTreeSet<AttemptId>,
}

/// Why a forager gets no lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absence {
    Silent {
        since: Elapsed,
    },
    /// The forager was lost, and still has attempts within their disconnect grace.
    InGrace {
        lost_at: Elapsed,
    },
    Stopped,
}

impl From<Forager> for ForagerRecord {
    fn from(forager: Forager) -> Self {
        Self {
            forager,
            protocol: None,
            labels: None,
            secrets: SecretNames::NONE,
            prefetch_tools: None,
            absence: None,
            files: None,
            capacity: None,
        }
    }
}

impl ForagerRecord {
    /// The most that the forager supports in a cluster with this store. A renewal of the marker does not change that.
    pub(crate) fn file_support(&self, store: Option<StoreMarker>) -> FileSupport {
        let found = self.files.as_ref().and_then(|files| files.marker);
        if !Capability::Files.is_offered_at(self.protocol.unwrap_or(ProtocolLevel::V1)) {
            FileSupport::None
        } else if store.zip(found).is_some_and(|(store, found)| store.is_same_store(found)) {
            FileSupport::Store
        } else {
            FileSupport::Bundle
        }
    }

    pub(crate) fn is_uploading(&self, id: &AttemptId) -> bool {
        self.files.as_ref().is_some_and(|files| files.uploading.contains(id))
    }

    pub(crate) fn change_files<T>(&mut self, change: impl FnOnce(&mut ForagerFiles) -> T) -> T {
        let result = change(self.files.get_or_insert_default());
        self.files.take_if(|files| **files == ForagerFiles::default());
        result
    }

    /// Removes an open attempt.
    pub(crate) fn remove_attempt(&mut self, id: &AttemptId) -> Option<Attempt> {
        if self.is_uploading(id) {
            self.change_files(|files| files.uploading.remove(id));
        }
        self.open.iter_mut().find_map(|open| open.remove(id))
    }
}

impl Deref for ForagerRecord {
    type Target = Forager;

    fn deref(&self) -> &Forager {
        &self.forager
    }
}

impl DerefMut for ForagerRecord {
    fn deref_mut(&mut self) -> &mut Forager {
        &mut self.forager
    }
}

/// A registered forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forager {
    /// The forager's number, which defines the registry order.
    pub no: ForagerNo,
    /// The forager's name.
    pub name: Name,
    /// The current incarnation.
    pub incarnation: Incarnation,
    /// When the forager was registered.
    pub registered_at: Elapsed,
    /// The random number that the registered process picked at startup, if it sent one.
    pub process: Option<u64>,
    /// How many attempts the forager runs at once.
    pub slots: u32,
    /// The slot limit of each cost class, indexed by [`CostClass::index`].
    pub class_slots: [Option<u32>; CLASSES],
    /// How many attempts the forager queues beyond its slots.
    pub prefetch: u32,
    /// The tools that the forager offers.
    pub tools: Arc<BTreeSet<ToolNo>>,
    /// The number of consecutive forager losses after which an instance fails as poison.
    pub poison_limit: u32,
    /// Whether the forager is being drained.
    pub draining: bool,
    /// Whether the forager has missed heartbeats or is disconnected.
    pub suspect: bool,
    /// Whether the forager's lease has ended.
    pub lost: bool,
    /// When a lost forager will be removed from the registry.
    pub forget_at: Option<Elapsed>,
    /// The forager's backoffs and quarantines.
    pub standing: Penalties,
    /// The forager's open attempts, by cost class. Free slots are derived from them.
    pub open: [BTreeMap<AttemptId, Attempt>; CLASSES],
}

impl Forager {
    /// Whether the forager accepts work, and if not, why.
    pub fn state(&self) -> ForagerState {
        if self.lost {
            ForagerState::Lost
        } else if self.suspect {
            ForagerState::Suspect
        } else if self.standing.quarantined_until.is_some() {
            ForagerState::Quarantined
        } else if self.draining {
            ForagerState::Draining
        } else {
            ForagerState::Ready
        }
    }

    /// Whether the forager's lease and all its disconnect graces have ended.
    pub(crate) fn is_gone(&self) -> bool {
        self.lost && self.open_count() == 0
    }

    /// Whether `number` identifies the registered process.
    pub fn is_process(&self, number: Option<u64>) -> bool {
        number.is_some() && number == self.process
    }

    /// Whether a process may register under this name: it is the registered process, it holds the current incarnation's
    /// journal, or that incarnation is lost and has no open attempts. Two processes thus never share a name.
    pub fn may_be_followed_by(&self, process: Option<u64>, former: Option<Incarnation>) -> bool {
        self.is_gone() || self.is_process(process) || former == Some(self.incarnation)
    }

    /// Whether the forager offers the tool and is not quarantined for it.
    pub(crate) fn may_use(&self, tool: ToolNo) -> bool {
        self.tools.contains(&tool) && self.standing.tool_quarantined_until(tool).is_none()
    }

    /// The number of the forager's open attempts.
    pub fn open_count(&self) -> u32 {
        self.open.iter().map(|attempts| u32::try_from(attempts.len()).unwrap_or(u32::MAX)).sum()
    }

    /// The forager's free slots for `class`, after adding `more` (which may be negative) to the open attempts of each
    /// class.
    pub fn free(&self, class: CostClass, more: &[i64; CLASSES]) -> u32 {
        self.left(class, more, 0)
    }

    /// Like `free`, but including the forager's prefetch depth.
    pub fn room(&self, class: CostClass, more: &[i64; CLASSES]) -> u32 {
        self.left(class, more, self.prefetch)
    }

    fn left(&self, class: CostClass, more: &[i64; CLASSES], beyond: u32) -> u32 {
        let open = |class: usize| i64::try_from(self.open[class].len()).unwrap_or(i64::MAX).saturating_add(more[class]);
        let total = (0..CLASSES).map(open).fold(0, i64::saturating_add);
        let of_class = class.index();
        let left = |limit: u32, open: i64| i64::from(limit.saturating_add(beyond)).saturating_sub(open);
        let of_class = self.class_slots[of_class].map_or(i64::MAX, |limit| left(limit, open(of_class)));
        u32::try_from(left(self.slots, total).min(of_class).max(0)).unwrap_or(u32::MAX)
    }

    /// The attempt, if it is open on this forager.
    pub fn attempt(&self, id: &AttemptId) -> Option<&Attempt> {
        self.open.iter().find_map(|attempts| attempts.get(id))
    }

    /// The attempt and the later ones of its cost class, in order; `None` unless it is open on this forager.
    pub(crate) fn attempts_from(
        &self,
        first: AttemptId,
    ) -> Option<impl Iterator<Item = (&AttemptId, &Attempt)> + Clone> {
        Some(self.open.iter().find(|attempts| attempts.contains_key(&first))?.range(first..))
    }

    pub(crate) fn attempt_mut(&mut self, id: &AttemptId) -> Option<&mut Attempt> {
        self.open.iter_mut().find_map(|attempts| attempts.get_mut(id))
    }

    /// The forager's open attempts of a graph, grouped by cost class.
    pub(crate) fn attempts_of(&self, graph: GraphNo) -> impl Iterator<Item = &AttemptId> {
        let first = |graph| AttemptId { instance: InstanceId { graph, node: NodeNo(0), index: 0 }, fence: Fence(0) };
        let all = first(graph)..first(GraphNo(graph.0.saturating_add(1)));
        self.open.iter().flat_map(move |attempts| attempts.range(all.clone())).map(|(id, _)| id)
    }

    /// All of the forager's open attempts, grouped by cost class.
    pub fn attempts(&self) -> impl Iterator<Item = (&AttemptId, &Attempt)> {
        self.open.iter().flatten()
    }
}

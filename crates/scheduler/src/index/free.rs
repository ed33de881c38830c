//! Finds the foragers that have a tool and a free slot or prefetch room, in registry order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{CostClass, ForagerNo, ToolNo};

use super::forager_set::{ForagerSet, leave};
use crate::collections::of_map;
use crate::state::{CLASSES, Forager, ForagerState, ToolQuarantine};

/// The kind of capacity that an assignment needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Capacity {
    /// A slot that is free now.
    Slot,
    /// A free slot, or room to prefetch an attempt.
    Room,
}

impl Capacity {
    const ALL: [Self; 2] = [Self::Slot, Self::Room];

    /// A forager's capacity of this kind, after adding `open_delta` (which may be negative) to its open attempts.
    pub(crate) fn available(self, forager: &Forager, class: CostClass, open_delta: &[i64; CLASSES]) -> u32 {
        match self {
            Self::Slot => forager.free(class, open_delta),
            Self::Room => forager.room(class, open_delta),
        }
    }
}

/// Indexes foragers by capacity and, separately, by tool. When a forager becomes full or free, only the capacity sets
/// change, even if the forager has a thousand tools.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct FreeSlots {
    /// For each kind of capacity and each class, the ready foragers that have such capacity.
    with: [[ForagerSet; CLASSES]; Capacity::ALL.len()],
    /// For each tool, the foragers that offer it and are not quarantined for it, whether or not they are ready.
    running: BTreeMap<ToolNo, ForagerSet>,
    /// The last indexed values of each forager, so that a refresh updates only the differences.
    entered: BTreeMap<ForagerNo, IndexedForager>,
    /// The tools that have gained their first forager or lost their last one in the current entry.
    pub(super) toggled: Vec<ToolNo>,
}

/// The indexed values of one forager.
#[derive(Debug, Default, PartialEq)]
struct IndexedForager {
    tools: Arc<BTreeSet<ToolNo>>,
    /// The tools that are quarantined on this forager, and so are left out of `running`.
    quarantined: Vec<ToolNo>,
    free: [[bool; CLASSES]; Capacity::ALL.len()],
}

impl IndexedForager {
    fn new(forager: &Forager) -> Self {
        let takes_work = forager.state() == ForagerState::Ready;
        let is_quarantined = |(tool, standing): (ToolNo, &ToolQuarantine)| standing.quarantined_until.map(|_| tool);
        Self {
            tools: Arc::clone(&forager.tools),
            quarantined: forager.standing.tools().filter_map(is_quarantined).collect(),
            free: Capacity::ALL.map(|wanted| {
                CostClass::ALL.map(|class| takes_work && wanted.available(forager, class, &[0; CLASSES]) > 0)
            }),
        }
    }

    fn has_same_tools(&self, other: &Self) -> bool {
        self.quarantined == other.quarantined && Arc::ptr_eq(&self.tools, &other.tools)
    }

    fn running(&self) -> impl Iterator<Item = ToolNo> {
        self.tools.iter().copied().filter(|tool| !self.quarantined.contains(tool))
    }
}

impl FreeSlots {
    /// Memory use in bytes, excluding the bit sets.
    pub(crate) fn bytes(&self) -> usize {
        of_map(&self.running) + of_map(&self.entered)
    }

    /// Updates a forager's entries. O(log n) unless its tools changed.
    pub(crate) fn refresh(&mut self, forager: &Forager) {
        self.enter(forager.no, IndexedForager::new(forager));
    }

    /// Removes a forager's entries.
    pub(crate) fn remove(&mut self, forager: ForagerNo) {
        self.enter(forager, IndexedForager::default());
        self.entered.remove(&forager);
    }

    fn enter(&mut self, no: ForagerNo, entered: IndexedForager) {
        let before = self.entered.entry(no).or_default();
        for (wanted, class) in
            (0..Capacity::ALL.len()).flat_map(|wanted| (0..CLASSES).map(move |class| (wanted, class)))
        {
            match (before.free[wanted][class], entered.free[wanted][class]) {
                (false, true) => self.with[wanted][class].insert(no),
                (true, false) => self.with[wanted][class].remove(no),
                (true, true) | (false, false) => {}
            }
        }
        if !before.has_same_tools(&entered) {
            before.running().for_each(|tool| leave(&mut self.running, &tool, no));
            let tools = before.running().chain(entered.running());
            self.toggled.extend(tools.filter(|tool| !self.running.contains_key(tool)));
            entered.running().for_each(|tool| self.running.entry(tool).or_default().insert(no));
        }
        *before = entered;
    }

    /// Whether a forager, ready or not, offers the tool and is not quarantined for it.
    pub(super) fn is_offered(&self, tool: ToolNo) -> bool {
        self.running.contains_key(&tool)
    }

    /// Whether one of these foragers can run `tool`, and has a slot or prefetch room in `class`.
    pub(crate) fn has_room_among(&self, class: CostClass, tool: ToolNo, foragers: &ForagerSet) -> bool {
        let mut with_room = self.with[Capacity::Room as usize][class.index()].common(foragers, ForagerNo(0));
        with_room.any(|no| self.running.get(&tool).is_some_and(|running| running.contains(no)))
    }

    /// The foragers from `first` on that have the wanted capacity in `class` and can run `tool`, if one is given, in
    /// registry order. Finding the next one costs at most O(foragers / 64).
    pub(crate) fn with(
        &self,
        wanted: Capacity,
        class: CostClass,
        tool: Option<ToolNo>,
        first: ForagerNo,
    ) -> impl Iterator<Item = ForagerNo> + use<'_> {
        let with = &self.with[wanted as usize][class.index()];
        let all = tool.is_none().then(|| with.from(first));
        let running = tool.and_then(|tool| self.running.get(&tool)).map(|running| with.common(running, first));
        all.into_iter().flatten().chain(running.into_iter().flatten())
    }
}

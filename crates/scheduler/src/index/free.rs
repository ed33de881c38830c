//! Who has a free slot, or room to keep something until a slot is free, for which tool, in registry order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{CostClass, ForagerNo, ToolNo};

use super::forager_set::ForagerSet;
use crate::forager::{Forager, ForagerState};
use crate::memory::of_map;
use crate::standing::ToolStanding;

const CLASSES: usize = CostClass::ALL.len();

/// What is asked of a forager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// A slot that is free now.
    Slot,
    /// A slot, or room to keep an attempt until one is free.
    Room,
}

impl Wanted {
    const ALL: [Self; 2] = [Self::Slot, Self::Room];

    /// How much of it there is at a forager, where so many more attempts than it has are counted as open, or fewer.
    pub(crate) fn at(self, forager: &Forager, class: CostClass, more: &[i64; CLASSES]) -> u32 {
        match self {
            Self::Slot => forager.free(class, more),
            Self::Room => forager.room(class, more),
        }
    }
}

/// Who has what is wanted, and who runs which tool. That a forager has become full, or free, changes what is said of it
/// and not of its tools, of which it may have a thousand.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct FreeSlots {
    /// For everything that can be wanted and every class: the foragers that take work and have that.
    with: [[ForagerSet; CLASSES]; Wanted::ALL.len()],
    /// The foragers that have each tool and are not kept from it, whether they take work or not.
    running: BTreeMap<ToolNo, ForagerSet>,
    /// What is said of a forager, so that only changes cost.
    entered: BTreeMap<ForagerNo, Entered>,
}

/// A forager as it was entered.
#[derive(Debug, Default, PartialEq)]
struct Entered {
    tools: Arc<BTreeSet<ToolNo>>,
    /// Tools that are quarantined there, so that they were not entered.
    quarantined: Vec<ToolNo>,
    free: [[bool; CLASSES]; Wanted::ALL.len()],
}

impl Entered {
    fn new(forager: &Forager) -> Self {
        let takes_work = forager.state() == ForagerState::Ready;
        let is_quarantined = |(tool, standing): (ToolNo, &ToolStanding)| standing.quarantined_until.map(|_| tool);
        Self {
            tools: Arc::clone(&forager.tools),
            quarantined: forager.standing.tools().filter_map(is_quarantined).collect(),
            free: Wanted::ALL
                .map(|wanted| CostClass::ALL.map(|class| takes_work && wanted.at(forager, class, &[0; CLASSES]) > 0)),
        }
    }

    fn runs_the_same(&self, other: &Self) -> bool {
        self.quarantined == other.quarantined && Arc::ptr_eq(&self.tools, &other.tools)
    }

    fn running(&self) -> impl Iterator<Item = ToolNo> {
        self.tools.iter().copied().filter(|tool| !self.quarantined.contains(tool))
    }
}

impl FreeSlots {
    /// The bytes that it takes, but for the bits of the sets.
    pub(crate) fn bytes(&self) -> usize {
        of_map(&self.running) + of_map(&self.entered)
    }

    /// Brings what is said of a forager up to date. O(log n) unless its tools changed.
    pub(crate) fn refresh(&mut self, forager: &Forager) {
        self.enter(forager.no, Entered::new(forager));
    }

    /// Forgets a forager.
    pub(crate) fn remove(&mut self, forager: ForagerNo) {
        self.enter(forager, Entered::default());
        self.entered.remove(&forager);
    }

    fn enter(&mut self, no: ForagerNo, entered: Entered) {
        let before = self.entered.entry(no).or_default();
        for (wanted, class) in (0..Wanted::ALL.len()).flat_map(|wanted| (0..CLASSES).map(move |class| (wanted, class)))
        {
            match (before.free[wanted][class], entered.free[wanted][class]) {
                (false, true) => self.with[wanted][class].insert(no),
                (true, false) => self.with[wanted][class].remove(no),
                (true, true) | (false, false) => {}
            }
        }
        if !before.runs_the_same(&entered) {
            before.running().for_each(|tool| leave(&mut self.running, tool, no));
            entered.running().for_each(|tool| self.running.entry(tool).or_default().insert(no));
        }
        *before = entered;
    }

    /// The foragers from `first` on that have what is wanted for `class`, and run `tool` if one is named, in registry order.
    /// O(foragers / 64) at most to find the next.
    pub(crate) fn with(
        &self,
        wanted: Wanted,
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

fn leave(running: &mut BTreeMap<ToolNo, ForagerSet>, tool: ToolNo, forager: ForagerNo) {
    if let Some(foragers) = running.get_mut(&tool) {
        foragers.remove(forager);
        if foragers.is_empty() {
            running.remove(&tool);
        }
    }
}

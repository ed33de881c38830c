//! Removes a long-lost forager from the registry, together with its name and tools.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{Elapsed, ForagerNo, Name, Span};

use super::Step;
use crate::command::Event;
use crate::index::Timer;

/// How long a lost forager stays registered. The period repeats while an unfinished graph pins a node to the forager.
const LOST_FORAGER_RETENTION: Span = Span::from_secs(7 * 24 * 3_600);

impl Step<'_> {
    /// Schedules the removal of a lost forager.
    pub(super) fn schedule_removal(&mut self, forager: ForagerNo) {
        self.cancel_removal(forager);
        let until = self.elapsed().plus(LOST_FORAGER_RETENTION);
        self.change_forager(forager, |record| record.forget_at = Some(until));
        self.state.index.timers.at_elapsed(until, Timer::Forget(forager));
    }

    /// Cancels the scheduled removal of a forager, if any.
    pub(super) fn cancel_removal(&mut self, forager: ForagerNo) {
        let before = self.change_forager(forager, |record| record.forget_at.take());
        if let Some(Some(at)) = before {
            self.state.index.timers.cancel_elapsed(at, Timer::Forget(forager));
        }
    }

    /// Removes a lost forager whose retention has ended. If an unfinished graph pins a node to it, or it still has open
    /// attempts, postpones the removal instead. O(graphs).
    pub(super) fn forget_forager(&mut self, forager: ForagerNo) {
        let now = self.elapsed();
        let due = |at: Option<Elapsed>| at.is_some_and(|at| at <= now);
        let Some(record) = self.state.forager(forager).filter(|record| due(record.forget_at)) else { return };
        let name = record.name.clone();
        if !record.is_gone() || self.has_pinned_nodes(&name) {
            self.schedule_removal(forager);
            return;
        }
        self.unregister(forager, name);
    }

    /// Removes a lost forager from the state and its indexes.
    pub(super) fn unregister(&mut self, forager: ForagerNo, name: Name) {
        self.clear_quarantines(forager);
        self.set_tools(forager, BTreeSet::new());
        self.state.core.foragers.remove(&forager);
        self.state.index.foragers.remove(&name);
        Arc::make_mut(&mut self.state.index.forager_names).remove(&forager);
        self.state.index.offers.touch(forager);
        self.state.index.free.remove(forager);
        self.state.index.allocations.remove(forager);
        self.state.index.auto_prefetching.remove(&forager);
        self.state.index.restricted.remove(&forager);
        self.state.index.changed.forget(forager);
        self.emit(Event::ForagerForgotten { forager, name });
    }

    fn has_pinned_nodes(&self, name: &Name) -> bool {
        self.state.core.graphs.values().any(|graph| graph.finished_at.is_none() && graph.shape().pins(name))
    }
}

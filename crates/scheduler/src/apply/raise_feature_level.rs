//! `RaiseFeatureLevel`: enables the formats and rules of a newer level from this command on.

use std::sync::Arc;

use antfarm_model::FeatureLevel;

use super::Step;
use crate::state::{Checkpoint, Reply};

impl Step<'_> {
    pub(super) fn raise_feature_level(&mut self, level: FeatureLevel) -> Reply {
        let (was_budgeted, counted_lingering) = (self.is_budgeted(), self.state.core.counts_lingering());
        self.state.core.feature_level = self.state.core.feature_level.max(level);
        if self.is_budgeted() && !was_budgeted {
            self.reset_checkpoints();
            self.begin_phase();
        }
        if self.state.core.counts_lingering() && !counted_lingering {
            self.count_lingering();
        }
        Reply::Done
    }

    /// Resets each graph's `Checkpoint`. Feature level 1 does not store checkpoints, so they can differ on a replica
    /// that loaded a snapshot.
    fn reset_checkpoints(&mut self) {
        let timers = &mut self.state.index.timers;
        for graph in self.state.core.graphs.values_mut().filter(|graph| graph.checkpoint != Checkpoint::default()) {
            timers.cancel_schedule(graph);
            Arc::make_mut(graph).checkpoint = Checkpoint::default();
            timers.set_schedule(graph);
        }
    }
}

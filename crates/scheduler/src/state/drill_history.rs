//! The results of recent drills.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use antfarm_model::{DrillId, Name, Span, WallTime};
use serde::{Deserialize, Serialize};

use super::DrillOutcome;

/// The latest runs of drills, and when each drill last passed. Empty below feature level 3.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DrillHistory {
    /// The runs that have ended, oldest first.
    pub runs: VecDeque<DrillRun>,
    /// The time of each drill's last pass. It outlives its run, so that many failures cannot hide its age.
    pub last_passes: BTreeMap<Name, WallTime>,
}

/// A run of one or more drills that has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrillRun {
    /// The run's id.
    pub id: DrillId,
    /// A human-readable description.
    pub plan: Arc<str>,
    /// How the run ended.
    pub outcome: DrillOutcome,
    /// The cluster's time at the end.
    pub ended_at: WallTime,
    /// One result for each drill that began. Empty if the run expired, or if its client reported none.
    pub results: Vec<DrillResult>,
}

/// What a client measured in one drill of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillResult {
    /// The drill's name, such as `kill-leader`. The cluster accepts any.
    pub name: Name,
    /// How the drill ended.
    pub outcome: DrillOutcome,
    /// The number of completed trials.
    pub trials: u32,
    /// The longest write gap, if one was measured.
    pub write_gap: Option<Span>,
    /// What the drill observed, or why it did not pass.
    pub detail: Arc<str>,
}

impl DrillHistory {
    /// The number of runs that are kept.
    pub const MAX_RUNS: usize = 50;

    /// The most results in a run, and the number of drills whose last pass is kept.
    pub const MAX_DRILLS: usize = 32;

    /// Adds a run, and drops the oldest run and passes that exceed the bounds.
    pub(crate) fn record(&mut self, mut run: DrillRun) {
        run.results.truncate(Self::MAX_DRILLS);
        for result in run.results.iter().filter(|result| result.outcome == DrillOutcome::Passed) {
            self.last_passes.remove(&result.name);
            if self.last_passes.len() >= Self::MAX_DRILLS
                && let Some((oldest, _)) = self.last_passes.iter().min_by_key(|(_, at)| **at)
            {
                self.last_passes.remove(&oldest.clone());
            }
            self.last_passes.insert(result.name.clone(), run.ended_at);
        }
        if self.runs.len() >= Self::MAX_RUNS {
            self.runs.pop_front();
        }
        self.runs.push_back(run);
    }
}

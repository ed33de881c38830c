//! Caches the totals of array nodes' outputs, so that each page or file does not add up all instances again.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use antfarm_api::views::OutputsView;
use antfarm_model::{GraphNo, NodeNo};
use antfarm_scheduler::{GraphRecord, InstanceState};

const MAX_NODES: usize = 64;

/// The sum of a node's outputs, and the number of its instances without any.
pub(super) type Total = (OutputsView, u32);

/// The most recently computed totals, the newest first.
#[derive(Default)]
pub(super) struct Totals(Mutex<VecDeque<(Version, Total)>>);

/// Identifies a state of a node's outputs. Within a run, they change only when an instance succeeds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Version {
    graph: GraphNo,
    run: u32,
    node: NodeNo,
    succeeded: u32,
}

impl Totals {
    pub(super) fn find(&self, version: Version) -> Option<Total> {
        self.all().iter().find(|(known, _)| *known == version).map(|(_, total)| *total)
    }

    pub(super) fn insert(&self, version: Version, total: Total) {
        let mut all = self.all();
        all.push_front((version, total));
        all.truncate(MAX_NODES);
    }

    fn all(&self) -> MutexGuard<'_, VecDeque<(Version, Total)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Version {
    pub(super) fn of(graph: &GraphRecord, node: NodeNo) -> Self {
        Self { graph: graph.no, run: graph.run(), node, succeeded: graph.counts().of(InstanceState::Succeeded) }
    }
}

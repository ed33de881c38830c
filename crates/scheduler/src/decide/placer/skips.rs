//! Bounds the search for a node that a restricted forager may run.
//!
//! Such a forager can be idle while any number of nodes with its failing command wait, and each decision would
//! otherwise visit them all.

use std::collections::BTreeMap;

use antfarm_model::CostClass;

use super::{Place, Placer};
use crate::index::SubqueueId;
use crate::state::{CLASSES, InstanceId};

/// Every this many skipped nodes of a subqueue, the rest of the current graph is skipped too.
const SKIPS_PER_GRAPH: u32 = 16;

/// After this many, the rest of the subqueue is.
const MAX_SKIPS: u32 = 256;

/// The number of skipped nodes in each subqueue.
#[derive(Default)]
pub(super) struct Skips([BTreeMap<SubqueueId, u32>; CLASSES]);

impl Skips {
    pub(super) fn has_given_up(&self, class: CostClass, subqueue: &SubqueueId) -> bool {
        self.0[class.index()].get(subqueue).is_some_and(|skips| *skips >= MAX_SKIPS)
    }
}

impl Placer<'_> {
    /// Like [`Self::place`], for a caller that walks through the subqueue.
    pub(in crate::decide) fn place_in_turn(
        &mut self,
        class: CostClass,
        subqueue: &SubqueueId,
        id: InstanceId,
    ) -> Place {
        let place = self.place(class, subqueue, id);
        let is_withheld = |no: &_| self.state.withheld_until(*no, id, self.now.elapsed).is_some();
        if !matches!(place, Place::SkipNode) || !self.state.index.restricted.iter().any(is_withheld) {
            return place;
        }
        let skips = self.skips.0[class.index()].entry(subqueue.clone()).or_default();
        *skips += 1;
        match *skips {
            MAX_SKIPS.. => Place::Full,
            skips if skips.is_multiple_of(SKIPS_PER_GRAPH) => Place::SkipGraph,
            _ => Place::SkipNode,
        }
    }
}

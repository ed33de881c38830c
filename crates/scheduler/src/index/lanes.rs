//! The lanes of one cost class, ordered by their first ready instance. A lane holds the instances that the same
//! foragers may run.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{GraphNo, Labels, Name, NodeNo, ToolNo, WallTime};

use super::ready::Bucket;
use super::throttle::Throttle;
use crate::state::{InstanceId, Shape};

/// Identifies a queue of instances that the same foragers may run, under the same limits.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lane {
    pub(crate) tool: ToolNo,
    pub(crate) pin: Option<Name>,
    pub(crate) requires: Option<Arc<Labels>>,
    /// The graph, if it has `max_parallel`.
    pub(crate) capped: Option<GraphNo>,
}

impl Lane {
    /// The lane of a node's instances.
    pub(crate) fn of(shape: &Shape, graph: GraphNo, node: NodeNo) -> Self {
        Self {
            tool: shape.tool(node).tool,
            pin: shape.pin_and_deadline(node).0.cloned(),
            requires: shape.requires(node).cloned(),
            capped: shape.max_parallel().map(|_| graph),
        }
    }

    /// A range bound that sorts before all other lanes of the tool.
    pub(super) const fn first_of(tool: ToolNo) -> Self {
        Self { tool, pin: None, requires: None, capped: None }
    }
}

/// An instance's sort key within its class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Head {
    pub(crate) deadline: WallTime,
    pub(crate) instance: InstanceId,
}

/// A lane's buckets, by deadline and graph. No bucket is empty.
pub(super) type Buckets = BTreeMap<(WallTime, GraphNo), Bucket>;

/// The non-empty lanes of a class.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Lanes {
    all: BTreeMap<Lane, Waiting>,
    /// The first instance of each lane, as of the last `settle`.
    fronts: BTreeMap<Head, Lane>,
    /// The first instance of each lane that is throttled by a limit. These lanes are not in `fronts`.
    held: BTreeMap<Head, Lane>,
    /// Lanes that have changed since the last `settle`.
    changed: Vec<Lane>,
}

/// The ready instances of a lane.
#[derive(Debug, Clone, Default, PartialEq)]
struct Waiting {
    buckets: Buckets,
    /// The lane's key in `fronts` or `held`.
    front: Option<Head>,
    is_held: bool,
}

impl Lanes {
    /// A lane's buckets.
    pub(super) fn buckets(&self, lane: &Lane) -> Option<&Buckets> {
        self.all.get(lane).map(|waiting| &waiting.buckets)
    }

    /// Mutable access to a lane's buckets. Marks the lane as changed.
    pub(super) fn change(&mut self, lane: &Lane) -> &mut Buckets {
        if self.changed.last() != Some(lane) {
            self.changed.push(lane.clone());
        }
        &mut self.all.entry(lane.clone()).or_default().buckets
    }

    /// Reorders the changed lanes, so that a lane moves at most once per entry. O(log n) for each change.
    pub(super) fn settle(&mut self, throttle: &Throttle) {
        let Self { all, fronts, held, changed } = self;
        for lane in changed.drain(..) {
            let Some(waiting) = all.get_mut(&lane) else { continue };
            let (front, is_held) = (first_of(&waiting.buckets), throttle.holds(&lane));
            if (front, is_held) != (waiting.front, waiting.is_held) {
                let from = if waiting.is_held { &mut *held } else { &mut *fronts };
                waiting.front.take().map(|before| from.remove(&before));
                (waiting.front, waiting.is_held) = (front, is_held);
                let to = if is_held { &mut *held } else { &mut *fronts };
                front.map(|front| to.insert(front, lane.clone()));
            }
            if front.is_none() {
                all.remove(&lane);
            }
        }
    }

    /// Marks these lanes as changed, so that the next [`settle`](Self::settle) reorders them.
    pub(super) fn touch(&mut self, lanes: Vec<Lane>) {
        self.changed.extend(lanes);
    }

    pub(super) fn of_tool(&self, tool: ToolNo) -> impl Iterator<Item = &Lane> {
        self.all.range(Lane::first_of(tool)..).map(|(lane, _)| lane).take_while(move |lane| lane.tool == tool)
    }

    /// Like [`fronts`](Self::fronts), for the lanes that wait for a limit.
    pub(super) fn held(&self) -> impl Iterator<Item = (&Head, &Lane)> {
        self.held.iter()
    }

    /// The unthrottled lanes with their first instances, ordered by those instances.
    pub(super) fn fronts(&self) -> impl Iterator<Item = (&Head, &Lane)> {
        self.fronts.iter()
    }

    /// All buckets.
    pub(super) fn all_buckets(&self) -> impl Iterator<Item = &Bucket> {
        self.all.values().flat_map(|waiting| waiting.buckets.values())
    }
}

fn first_of(buckets: &Buckets) -> Option<Head> {
    let ((deadline, graph), bucket) = buckets.first_key_value()?;
    let ((node, index), _) = bucket.runs.first_key_value()?;
    Some(Head { deadline: *deadline, instance: InstanceId { graph: *graph, node: *node, index: *index } })
}

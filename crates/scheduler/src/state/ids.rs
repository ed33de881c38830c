//! Identifiers of instances and attempts, singly and in ranges.

use std::fmt;
use std::ops::Range;

use antfarm_model::{Fence, GraphNo, NodeNo, ObjectKey};
use serde::{Deserialize, Serialize};

/// Identifies one instance of a node. A node that is not an array has only index 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InstanceId {
    /// The graph.
    pub graph: GraphNo,
    /// The node.
    pub node: NodeNo,
    /// The instance's index within the node.
    pub index: u32,
}

/// A range of instances of one node. A node that is not an array is a range of length 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Instances {
    /// The graph.
    pub graph: GraphNo,
    /// The node.
    pub node: NodeNo,
    /// The first index.
    pub start: u32,
    /// The number of instances, at least 1.
    pub len: u32,
}

/// Identifies one attempt of an instance. No two attempts of an instance have the same fence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AttemptId {
    /// The instance.
    pub instance: InstanceId,
    /// The fence, derived from the log index of the assignment.
    pub fence: Fence,
}

/// One attempt for each instance in a range, all assigned by one entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Attempts {
    /// The instances.
    pub instances: Instances,
    /// The fence, derived from the log index of the assignment.
    pub fence: Fence,
}

impl Instances {
    /// A range that contains only `instance`.
    pub fn one(instance: InstanceId) -> Self {
        Self { graph: instance.graph, node: instance.node, start: instance.index, len: 1 }
    }

    /// The first instance.
    pub(crate) fn first(&self) -> InstanceId {
        InstanceId { graph: self.graph, node: self.node, index: self.start }
    }

    /// Splits off and returns the first `len` instances, or all if there are fewer.
    pub(crate) fn take_first(&mut self, len: u32) -> Self {
        let first = Self { len: len.min(self.len), ..*self };
        self.start += first.len;
        self.len -= first.len;
        first
    }

    /// Appends `next` if it directly follows these instances. Returns whether it did.
    pub(crate) fn join(&mut self, next: &Self) -> bool {
        let follows =
            (self.graph, self.node) == (next.graph, next.node) && self.start.checked_add(self.len) == Some(next.start);
        if follows {
            self.len += next.len;
        }
        follows
    }

    /// The indices; empty if the end of the range overflows `u32`.
    pub fn range(&self) -> Range<u32> {
        self.start.checked_add(self.len).map_or(0..0, |end| self.start..end)
    }

    /// Iterates over the instances.
    pub fn iter(&self) -> impl Iterator<Item = InstanceId> + use<> {
        let Self { graph, node, .. } = *self;
        self.range().map(move |index| InstanceId { graph, node, index })
    }
}

impl From<ObjectKey> for AttemptId {
    fn from(ObjectKey { graph, node, index, fence, namespace: _ }: ObjectKey) -> Self {
        Self { instance: InstanceId { graph, node, index }, fence }
    }
}

impl From<AttemptId> for Attempts {
    fn from(attempt: AttemptId) -> Self {
        Self { instances: Instances::one(attempt.instance), fence: attempt.fence }
    }
}

impl Attempts {
    /// Appends `next` if it has the same fence and directly follows these attempts. Returns whether it did.
    pub(crate) fn join(&mut self, next: &Self) -> bool {
        self.fence == next.fence && self.instances.join(&next.instances)
    }

    /// The first attempt.
    pub(crate) fn first(&self) -> AttemptId {
        AttemptId { instance: self.instances.first(), fence: self.fence }
    }

    /// Iterates over the attempts.
    pub fn iter(&self) -> impl Iterator<Item = AttemptId> + use<> {
        let fence = self.fence;
        self.instances.iter().map(move |instance| AttemptId { instance, fence })
    }
}

impl fmt::Display for InstanceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{}/n{}[{}]", self.graph, self.node, self.index)
    }
}

impl fmt::Display for AttemptId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.instance, self.fence)
    }
}

//! Compact forms of dependencies and references, since a graph may have millions.

use std::num::NonZeroU32;

use antfarm_model::{Dependency, NodeNo};

/// One instance of a node, or all of them, in four bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InstanceSelector(Option<NonZeroU32>);

impl InstanceSelector {
    /// All instances. Sorts before every single instance.
    pub(super) const ALL: Self = Self(None);

    /// The instance's index; `None` for all instances.
    pub(super) fn index(self) -> Option<u32> {
        self.0.map(|above| above.get() - 1)
    }
}

impl From<Option<u32>> for InstanceSelector {
    /// Stores the index plus one. That cannot overflow, because a graph has at most 2²⁸ instances.
    fn from(index: Option<u32>) -> Self {
        Self(index.map(|index| NonZeroU32::MIN.saturating_add(index)))
    }
}

/// A [`Dependency`] in eight bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PackedDependency {
    node: NodeNo,
    which: InstanceSelector,
}

impl From<Dependency> for PackedDependency {
    fn from(of: Dependency) -> Self {
        Self { node: of.node, which: of.index.into() }
    }
}

impl From<PackedDependency> for Dependency {
    fn from(of: PackedDependency) -> Self {
        Self { node: of.node, index: of.which.index() }
    }
}

/// A [`Reference`](antfarm_model::Reference) in sixteen bytes. Its JSON pointer is stored in a separate table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PackedReference {
    pub(super) at: u32,
    pub(super) of: PackedDependency,
    /// The row in the table of pointers.
    pub(super) pointer: InstanceSelector,
}

/// A node that depends on another node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Successor {
    /// The instances of the dependency that the successor waits for.
    pub(super) which: InstanceSelector,
    /// The node that waits.
    pub(crate) node: NodeNo,
    /// Whether the successor needs the dependency's result or outputs, or must only run after it.
    pub(crate) needs_result: bool,
    /// Whether the successor has `when: failure` or `always`, so that its [gate](crate::state::Gate) releases it
    /// instead of this edge.
    pub(crate) conditional: bool,
}

impl Successor {
    /// The one instance that the successor waits for, unless it waits for all.
    pub(crate) fn awaited_index(&self) -> Option<u32> {
        self.which.index()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_dependencies_round_trip_and_occupy_8_bytes() {
        for index in [None, Some(0), Some(7), Some(antfarm_model::Graph::MAX_INSTANCES - 1)] {
            let of = Dependency { node: NodeNo(3), index };
            assert_eq!(Dependency::from(PackedDependency::from(of)), of);
        }
        assert!(
            InstanceSelector::ALL < InstanceSelector::from(Some(0))
                && InstanceSelector::from(Some(0)) < InstanceSelector::from(Some(1))
        );
        let sizes = (size_of::<PackedDependency>(), size_of::<PackedReference>(), size_of::<Successor>());
        assert_eq!(sizes, (8, 16, 12));
    }
}

//! The revisions of a graph, each of which replaced its document.
//!
//! A revision numbers the nodes anew, but an attempt's files and logs stay under the numbers that it was assigned with.
//! Its fence tells which revision that was.

mod approvals;
mod carry;
mod difference;
mod renumbering;

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{ContentDigest, Fence, Name, NodeNo, WallTime};

use super::{AttemptId, GraphRecord, InstanceId};
use crate::collections::{of_shared, of_text};
pub(crate) use carry::{Carried, CompileChild};
pub(crate) use renumbering::{Moved, Renumbering};

/// One replacement of a graph's document. The submitted document is revision 1, and has no such record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Revision {
    /// The first run with this document.
    pub run: u32,
    /// When it was made.
    pub at: WallTime,
    /// Who made it, in the request's own words.
    pub by: Arc<str>,
    /// The name of the request's token.
    pub token: Option<Name>,
    /// The digest of the document's canonical form.
    pub digest: [u8; 32],
    /// The bundle of the revision before it.
    pub(crate) former_bundle: Option<ContentDigest>,
    /// All attempts of earlier revisions have lower fences.
    pub(crate) first_fence: Fence,
    pub(crate) moves: Moves,
}

/// Where a revision has put the instances of the one before it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Moves {
    pub(crate) nodes: Renumbering,
    /// The indexes of each node whose literal list has changed, by the node's new number.
    pub(crate) items: BTreeMap<NodeNo, Renumbering>,
}

impl Revision {
    /// The most revisions that a graph has, including the submitted one.
    pub const MAX: u32 = 100;

    pub(crate) fn bytes(&self) -> usize {
        let lists = self.moves.items.values().chain([&self.moves.nodes]);
        of_shared::<Self>() + of_text(&self.by) + lists.map(Renumbering::bytes).sum::<usize>()
    }
}

impl Moves {
    pub(crate) fn forward(&self, id: InstanceId) -> Option<InstanceId> {
        let node = NodeNo(self.nodes.forward(id.node.0)?);
        let index = self.items.get(&node).map_or(Some(id.index), |items| items.forward(id.index))?;
        Some(InstanceId { node, index, ..id })
    }

    fn back(&self, id: InstanceId) -> Option<InstanceId> {
        let index = self.items.get(&id.node).map_or(Some(id.index), |items| items.back(id.index))?;
        Some(InstanceId { node: NodeNo(self.nodes.back(id.node.0)?), index, ..id })
    }
}

impl GraphRecord {
    /// The revisions from the second on.
    #[doc(hidden)]
    pub fn revisions(&self) -> &[Arc<Revision>] {
        &self.revisions
    }

    /// The number of the current revision, from 1.
    #[doc(hidden)]
    pub fn revision(&self) -> u32 {
        self.revision_at(Fence(u64::MAX))
    }

    /// The number of the revision that an attempt with this fence belongs to.
    #[doc(hidden)]
    pub fn revision_at(&self, fence: Fence) -> u32 {
        u32::try_from(1 + self.revisions.len() - self.revisions_after(fence).len()).unwrap_or(u32::MAX)
    }

    /// Whether the submitted document or a later one has this digest.
    pub(crate) fn has_had(&self, digest: &[u8; 32]) -> bool {
        self.digest == *digest || self.revisions.iter().any(|revision| revision.digest == *digest)
    }

    /// The digest of the current document.
    #[doc(hidden)]
    pub fn current_digest(&self) -> &[u8; 32] {
        self.revisions.last().map_or(&self.digest, |revision| &revision.digest)
    }

    /// The bundle that an attempt with this fence ran with.
    pub(crate) fn bundle_at(&self, fence: Fence) -> Option<ContentDigest> {
        self.revisions_after(fence).first().map_or(self.shape.bundle(), |next| next.former_bundle)
    }

    /// The id that an attempt had when it was assigned. Its forager and the object store know it by that.
    #[doc(hidden)]
    pub fn as_assigned(&self, attempt: AttemptId) -> Option<AttemptId> {
        let mut later = self.revisions_after(attempt.fence).iter().rev();
        Some(AttemptId { instance: later.try_fold(attempt.instance, |id, it| it.moves.back(id))?, ..attempt })
    }

    /// The instance that now has the attempt which was assigned with this id; `None` if a revision has removed it.
    #[doc(hidden)]
    pub fn instance_now(&self, attempt: &AttemptId) -> Option<InstanceId> {
        self.revisions_after(attempt.fence).iter().try_fold(attempt.instance, |id, it| it.moves.forward(id))
    }

    fn revisions_after(&self, fence: Fence) -> &[Arc<Revision>] {
        &self.revisions[self.revisions.partition_point(|revision| revision.first_fence <= fence)..]
    }

    /// Whether a revision has changed the literal list of the node, or that of one of its parents.
    pub(crate) fn has_revised_items(&self, node: NodeNo) -> bool {
        let is_revised = |node: NodeNo| self.history_of(node).any(|(_, moves, node)| moves.items.contains_key(&node));
        !self.revisions.is_empty()
            && self.shape.owners(node).map(|child| child.origin.node).chain([node]).any(is_revised)
    }

    /// What stands for an instance's index in idempotency keys: the index that its item had first, and the revision
    /// that added the item, if one did.
    pub(crate) fn key_index(&self, node: NodeNo, mut index: u32) -> String {
        for (number, moves, node) in self.history_of(node) {
            match moves.items.get(&node).map(|items| items.back(index)) {
                Some(Some(former)) => index = former,
                Some(None) => return format!("{index}r{number}"),
                None => {}
            }
        }
        index.to_string()
    }

    /// The revisions that have taken over a node, from the latest on, each with its number and the node's number in it.
    fn history_of(&self, node: NodeNo) -> impl Iterator<Item = (usize, &Moves, NodeNo)> {
        self.revisions.iter().enumerate().rev().scan(node, |node, (at, revision)| {
            let former = NodeNo(revision.moves.nodes.back(node.0)?);
            Some((at + 2, &revision.moves, std::mem::replace(node, former)))
        })
    }
}

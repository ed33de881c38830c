//! The stored forms of a graph's revisions, and of the command that makes one.

use std::sync::Arc;

use antfarm_model::Name;

use crate::command::{NewRevision, RetryCommand};
use crate::state::{Moved, Moves, Renumbering, Revision};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::entry::GraphSourceV1;

frozen! {
    struct RetryCommandV4 for RetryCommand {
        graph: u64,
        run: u32,
        from: Vec<u32>,
        repeat_irrevocable: bool,
        revision: Option<NewRevisionV4>,
    }
}
frozen! { struct NewRevisionV4 for NewRevision { source: GraphSourceV1, bypass_approvals: bool, by: Arc<str> } }

frozen! {
    struct RevisionV4 for Revision {
        run: u32,
        at: u64,
        by: Arc<str>,
        token: Option<Name>,
        digest: [u8; 32],
        former_bundle: Option<[u8; 32]>,
        first_fence: u64,
        moves: MovesV4,
    }
}
frozen! { struct MovesV4 for Moves { nodes: Vec<MovedV4>, items: Vec<(u32, Vec<MovedV4>)> } }
frozen! { struct MovedV4 for Moved { from: u32, to: u32, len: u32 } }

impl Frozen<Renumbering> for Vec<MovedV4> {
    fn freeze(live: &Renumbering) -> Self {
        Frozen::freeze(live.ranges())
    }

    fn thaw(self) -> Renumbering {
        Renumbering::from_ranges(Frozen::<Vec<Moved>>::thaw(self))
    }
}

//! The stored forms of the restore commands and records that feature level 3 adds.

use crate::command::PassedDeadlines;
use crate::state::{Predecessor, Restore, RestorePause, RestoredRecord};
use crate::storage::codec::frozen::{Frozen, frozen, stored_enum};
use crate::storage::codec::v2::restore::ActivatedV2;

frozen! {
    struct RestoreV3 for Restore {
        seed: [u64; 2],
        family: u64,
        floor: u64,
        activated: Option<ActivatedV2>,
        predecessor: Option<PredecessorV3>,
    }
}

frozen! { struct PredecessorV3 for Predecessor { first_lost: u64, oldest_open: u64, written_at: u64, lease: u64, replaced_at: u64 } }

stored_enum! {
    RestoreCommandV3 {
        Resume { graph: u64, deadlines: PassedDeadlinesV3 },
        PreviousLease { ttl: u64 },
    }
}

frozen! { enum PassedDeadlinesV3 for PassedDeadlines { Expire, Waive } }
frozen! { enum RestorePauseV3 for RestorePause { ByRestore, ByOperator } }

frozen! {
    enum RestoredRecordV3 for RestoredRecord {
        Head { pause: Option<RestorePauseV3>, waived_until: Option<u64> },
        Unreleased { node: u32, indexes: Vec<u32> },
        ListedAt(nodes: Vec<(u32, u64)>),
    }
    except RestoredRecord::Corrected(_)
}

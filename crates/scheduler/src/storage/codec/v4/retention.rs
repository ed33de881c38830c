//! The stored forms of `retention.failed` and of expired outputs.

use crate::command::ArchiveCommand;
use crate::state::{ArchiveRoot, OutputsHorizon};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v3::files::BatchIdV3;

frozen! {
    enum ArchiveCommandV4 for ArchiveCommand {
        SetFailedRetention { configured: Option<u64>, default: Option<u64> },
        ExpireOutputs,
    }
    except ArchiveCommand::SetRetention(_)
        | ArchiveCommand::Expire(_)
        | ArchiveCommand::Graphs { .. }
        | ArchiveCommand::Changes { .. }
}

frozen! {
    struct ArchiveRootV4 for ArchiveRoot {
        retention: Option<u64>,
        horizon: u64,
        predecessor: Option<[u64; 2]>,
        dropped_changes: u64,
        next_change: u64,
        heads: [Option<BatchIdV3>; 2],
        failed_retention: Option<u64>,
        default_failed_retention: Option<u64>,
        outputs_horizon: OutputsHorizonV4,
    }
}

frozen! { struct OutputsHorizonV4 for OutputsHorizon { ordinary: u64, failed: u64 } }

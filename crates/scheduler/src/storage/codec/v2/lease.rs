//! The stored forms of lease commands and records.

use antfarm_model::{FeatureLevel, Name, ProtocolLevel};

use super::limits::LabelsV2;
use crate::command::LeaseCommand;
use crate::state::Absence;
use crate::storage::codec::frozen::{Frozen, frozen, unwrapped};
use crate::storage::codec::v1::values::{AttemptIdV1, ManifestV1};
use crate::storage::snapshot::LeaseRecord;

unwrapped!(u16: FeatureLevel, ProtocolLevel);

frozen! {
    enum LeaseCommandV2 for LeaseCommand {
        PutToolWithGrace { manifest: ManifestV1, grace: u64 },
        SetLevel { forager: u32, incarnation: u64, level: u16 },
        MarkSilent { forager: u32, incarnation: u64, since: u64 },
        ExpireGrace { forager: u32, incarnation: u64, up_to: u64 },
        Interrupt { forager: u32, attempt: AttemptIdV1 },
        Leave { name: Name, process: u64, unconfirmed: Vec<AttemptIdV1> },
        SetLabels { forager: u32, incarnation: u64, labels: LabelsV2 },
        SetPrefetch { forager: u32, incarnation: u64, depth: u32, tools: Vec<Name> },
    }
    except LeaseCommand::SetSecrets { .. }
}

frozen! {
    enum LeaseRecordV2 for LeaseRecord {
        ToolGrace { tool: u32, grace: u64 },
        GraphGraces { graph: u64, graces: Vec<(u32, u64)> },
        Level { forager: u32, level: u16 },
        Absence { forager: u32, absence: AbsenceV2 },
        LargeArguments { graph: u64, nodes: Vec<u32> },
        Labels { forager: u32, labels: Box<LabelsV2> },
        ShortTools { forager: u32, tools: Vec<u32> },
    }
}

frozen! { enum AbsenceV2 for Absence { Silent { since: u64 }, InGrace { lost_at: u64 }, Stopped } }

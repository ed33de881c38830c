//! The stored form of a forager with secrets, trials and failing commands.

use antfarm_model::{Name, SecretNames};
use serde::{Deserialize, Serialize};

use crate::state::{CommandDigest, Forager, ForagerRecord, Penalties, ToolQuarantine};
use crate::storage::codec::frozen::{Frozen, frozen, unwrapped};
use crate::storage::codec::v1::snapshot::{AttemptV1, NodeBackoffV1};
use crate::storage::codec::v1::values::{AttemptIdV1, InstanceIdV1, RejectReasonV1};

frozen! {
    struct ForagerV4 for Forager {
        no: u32,
        name: Name,
        incarnation: u64,
        registered_at: u64,
        process: Option<u64>,
        slots: u32,
        class_slots: [Option<u32>; 3],
        prefetch: u32,
        tools: Box<Vec<u32>>,
        poison_limit: u32,
        draining: bool,
        suspect: bool,
        lost: bool,
        forget_at: Option<u64>,
        standing: PenaltiesV4,
        open: [Vec<(AttemptIdV1, AttemptV1)>; 3],
    }
}

/// As in version 1, separate records store the other fields.
#[derive(Serialize, Deserialize)]
pub(in crate::storage) struct ForagerRecordV4 {
    forager: ForagerV4,
    secrets: SecretNames,
}

impl Frozen<ForagerRecord> for ForagerRecordV4 {
    fn fits(record: &ForagerRecord) -> bool {
        let ForagerRecord {
            forager,
            protocol: _,
            labels: _,
            secrets: _,
            prefetch_tools: _,
            absence: _,
            files: _,
            capacity: _,
        } = record;
        ForagerV4::fits(forager)
    }

    fn freeze(record: &ForagerRecord) -> Self {
        Self { forager: Frozen::freeze(&record.forager), secrets: record.secrets.clone() }
    }

    fn thaw(self) -> ForagerRecord {
        ForagerRecord { secrets: self.secrets, ..self.forager.thaw().into() }
    }
}

frozen! {
    struct PenaltiesV4 for Penalties {
        rejects: u32,
        last_reject: Option<RejectReasonV1>,
        quarantined_until: Option<u64>,
        rejected: u64,
        quarantines: u32,
        backoffs: Vec<((u64, u32), NodeBackoffV1)>,
        tools: Vec<(u32, ToolQuarantineV4)>,
        commands: Vec<(u64, ToolQuarantineV4)>,
    }
}

unwrapped!(u64: CommandDigest);

frozen! {
    struct ToolQuarantineV4 for ToolQuarantine {
        failures: u32,
        quarantined_until: Option<u64>,
        last: InstanceIdV1,
        quarantines: u32,
        trial_until: Option<u64>,
        failed_at: u64,
        spans_graphs: bool,
    }
}

//! Version 1 of the values that both entries and snapshots contain.

use antfarm_model::{Backoff, CostClass, EffectClass, Manifest, Name};

use crate::state::{AttemptId, FailureKind, InstanceId, RejectReason};
use crate::storage::codec::frozen::{Frozen, frozen};

frozen! {
    struct ManifestV1 for Manifest {
        name: Name,
        cost_class: CostClassV1,
        effects: EffectClassV1,
        timeout: u64,
        retries: u32,
        backoff: BackoffV1,
    }
}

frozen! { struct BackoffV1 for Backoff { initial: u64, factor_percent: u32, max: u64 } }
frozen! { enum CostClassV1 for CostClass { Cpu, Io, Model } }
frozen! { enum EffectClassV1 for EffectClass { Pure, Idempotent, Guarded, Irrevocable } }
frozen! { struct InstanceIdV1 for InstanceId { graph: u64, node: u32, index: u32 } }
frozen! { struct AttemptIdV1 for AttemptId { instance: InstanceIdV1, fence: u64 } }
frozen! { enum RejectReasonV1 for RejectReason { NoSlot, UnknownTool, Draining, DeadlinePassed, StaleEpoch } }

frozen! {
    enum FailureKindV1 for FailureKind {
        Exit,
        Temporary,
        Fenced,
        Signal,
        NotStarted,
        BadResult,
        ResultTooLarge,
    }
}

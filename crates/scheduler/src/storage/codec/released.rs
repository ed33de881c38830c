//! Makes it a compile error to add a variant to a released format, which older replicas could not read.
//!
//! Instead, list the new variant after `except` in the `frozen!` declaration, and store it in the newest version.

use super::frozen::Variants;
use super::{v1, v2};

macro_rules! released {
    ($($stored:ty: $count:literal,)*) => {
        $(const _: () = assert!(<$stored>::COUNT == $count, concat!(stringify!($stored), " is released and must not change"));)*
    };
}

released! {
    v1::entry::CommandV1: 20,
    v1::entry::GraphSourceV1: 2,
    v1::entry::VerdictV1: 3,
    v1::entry::AttemptOutcomeV1: 4,
    v1::graph::OnFailureV1: 2,
    v1::graph::OnDeadlineV1: 3,
    v1::snapshot::RecordV1: 12,
    v1::snapshot::CancelReasonV1: 4,
    v1::snapshot::GraphPhaseV1: 3,
    v1::snapshot::GraphStateV1: 6,
    v1::snapshot::InstanceStateV1: 10,
    v1::snapshot::EndingV1: 8,
    v1::snapshot::VerdictKindV1: 3,
    v1::values::CostClassV1: 3,
    v1::values::EffectClassV1: 4,
    v1::values::RejectReasonV1: 5,
    v1::values::FailureKindV1: 7,
    v2::CommandV2: 15,
    v2::RecordV2: 13,
    v2::access::AccessCommandV2: 6,
    v2::access::AccessRecordV2: 3,
    v2::access::TokenRoleV2: 3,
    v2::backlog::BacklogRecordV2: 3,
    v2::backlog::TaskV2: 12,
    v2::backlog::ChangeV2: 5,
    v2::backlog::EdgesV2: 3,
    v2::drill::DrillCommandV2: 3,
    v2::drill::DrillOutcomeV2: 4,
    v2::lease::LeaseCommandV2: 8,
    v2::lease::LeaseRecordV2: 7,
    v2::lease::AbsenceV2: 3,
    v2::limits::OrderV2: 2,
    v2::limits::PlacementV2: 3,
    v2::schedule::ScheduleCommandV2: 8,
    v2::schedule::SchedulesRecordV2: 2,
    v2::schedule::RunOutcomeV2: 3,
    v2::schedule::TimingV2: 2,
    v2::schedule::OverlapV2: 3,
    v2::schedule::CatchUpV2: 3,
    v2::schedule::NextV2: 3,
    v2::schedule::PauseV2: 3,
    v2::schedule::RunKindV2: 3,
    v2::schedule::SkipReasonV2: 5,
    v2::workflow::WhenV2: 3,
    v2::workflow::ForEachV2: 2,
    v2::workflow::VariableV2: 2,
    v2::workflow::WorkflowRecordV2: 6,
}

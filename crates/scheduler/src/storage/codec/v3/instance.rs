//! The stored form of instances that format version 1 cannot express.

use std::sync::Arc;

use super::files::OutputsV3;
use super::resources::ObservedV3;
use crate::state::{AttemptHistory, ClosedAttempt, Ending, Extras, History, Instance, OlderAttempts};
use crate::storage::codec::frozen::{Frozen, frozen, unwrapped};
use crate::storage::codec::v1::snapshot::{AttemptTimesV1, DecidedV1, InstanceStateV1, OpenAttemptV1};
use crate::storage::codec::v1::values::{FailureKindV1, RejectReasonV1};

frozen! {
    struct InstanceV3 for Instance {
        state: InstanceStateV1,
        history: Option<Box<HistoryV3>>,
        masked: bool,
        stage: super::flow::StageV3,
    }
}
frozen! { struct HistoryV3 for History { attempts: AttemptHistoryV3, extras: Option<Box<ExtrasV3>> } }
frozen! { struct ExtrasV3 for Extras { outputs: Option<Box<OutputsV3>>, observed: Vec<(u64, ObservedV3)> } }

frozen! {
    struct AttemptHistoryV3 for AttemptHistory {
        attempts: u32,
        failures: u32,
        losses: u32,
        held_until: Option<u64>,
        open: Vec<OpenAttemptV1>,
        closed: Vec<ClosedAttemptV3>,
        older: Option<Box<Vec<(EndingV3, u32)>>>,
        text: Option<Arc<str>>,
    }
}

unwrapped!(Vec<(EndingV3, u32)>: OlderAttempts);

frozen! {
    struct ClosedAttemptV3 for ClosedAttempt {
        fence: u64,
        forager: u32,
        epoch: u64,
        times: AttemptTimesV1,
        closed_at: u64,
        ending: EndingV3,
        message: Option<Arc<str>>,
        decided: Option<Box<DecidedV1>>,
    }
}

frozen! {
    enum EndingV3 for Ending {
        Succeeded,
        Failed(kind: FailureKindV1),
        Cancelled,
        TimedOut,
        Interrupted,
        Lost,
        Rejected(reason: RejectReasonV1),
        Returned,
        SucceededMasked,
    }
}

//! Version 1 of a log entry.

use antfarm_model::Name;

use super::values::{AttemptIdV1, FailureKindV1, InstanceIdV1, ManifestV1, RejectReasonV1};
use crate::command::{AttemptOutcome, Command, Decision, Entry, GraphSource, Registration, Verdict};
use crate::state::{Attempts, Instances};
use crate::storage::codec::buffers::{Bytes, Text};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v3::commands_after_v2;

frozen! { struct EntryV1 for Entry { epoch: u64, wall: u64, elapsed: u64, commands: Vec<CommandV1> } }

frozen! {
    enum CommandV1 for Command {
        PutTool(manifest: ManifestV1),
        DeleteTool { name: Name },
        Upload { upload: u64, part: u32, bytes: Bytes, parts: u32 },
        Submit(source: GraphSourceV1),
        CancelGraph { graph: u64 },
        PauseGraph { graph: u64 },
        ResumeGraph { graph: u64 },
        RemoveGraph { graph: u64, dedupe_window: u64 },
        Decide(decision: DecisionV1),
        Register(registration: RegistrationV1),
        Drain { forager: u32 },
        Undrain { forager: u32 },
        Suspect { forager: u32, incarnation: u64 },
        Trust { forager: u32, incarnation: u64 },
        Lose { forager: u32, incarnation: u64 },
        Assign { forager: u32, incarnation: u64, instances: InstancesV1 },
        Started { forager: u32, attempts: AttemptsV1 },
        Reject { forager: u32, attempts: AttemptsV1, reason: RejectReasonV1 },
        Return { forager: u32, attempts: AttemptsV1 },
        End { forager: u32, attempts: AttemptsV1, outcome: AttemptOutcomeV1 },
    }
    except Command::PutLimitedTool(_) | Command::Lease(_)
        | Command::Activate(_)
        | Command::Schedule(_)
        | Command::RaiseFeatureLevel { .. } | Command::RemoveForager { .. } | Command::Configure(_)
        | Command::SetWorkBudget { .. }
        | Command::SetClusterUid(_) | Command::RewindWall | Command::Drill(_)
        | Command::Access(_) | Command::RetryGraph(_)
        | commands_after_v2!()
}

frozen! { enum GraphSourceV1 for GraphSource { Inline(bytes: Bytes), Uploaded { upload: u64, parts: u32 } } }
frozen! { struct InstancesV1 for Instances { graph: u64, node: u32, start: u32, len: u32 } }
frozen! { struct AttemptsV1 for Attempts { instances: InstancesV1, fence: u64 } }
frozen! { enum VerdictV1 for Verdict { Retry { assume_ended: bool }, Succeed { result: Text }, Fail } }

frozen! {
    struct DecisionV1 for Decision {
        instance: InstanceIdV1,
        fence: u64,
        verdict: VerdictV1,
        by: Text,
        why: Text,
    }
}

frozen! {
    struct RegistrationV1 for Registration {
        name: Name,
        process: Option<u64>,
        former: Option<u64>,
        known: Vec<AttemptIdV1>,
        rebooted: bool,
        slots: u32,
        class_slots: [Option<u32>; 3],
        prefetch: u32,
        tools: Vec<Name>,
        poison_limit: u32,
    }
}

frozen! {
    enum AttemptOutcomeV1 for AttemptOutcome {
        Succeeded { result: Text },
        Failed { kind: FailureKindV1, message: Text },
        Cancelled { started: bool },
        Interrupted,
    }
    except AttemptOutcome::SucceededMasked { .. } | AttemptOutcome::FailedPermanently { .. }
        | AttemptOutcome::SucceededWithOutputs { .. }
}

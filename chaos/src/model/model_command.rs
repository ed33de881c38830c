//! Commands with small ids in place of log indexes, so that equivalent histories lead to equal states.

use std::fmt;

use antfarm_model::{CostClass, Elapsed, ForagerNo, GraphNo, NodeNo, Span};
use antfarm_scheduler::{
    AttemptId, AttemptOutcome, Command, Decision, InstanceId, Instances, LeaseCommand, Registration, Verdict,
};

use super::leader::NOW;
use super::state_cache::{CachedState, name};

/// The id of the model's only instance.
pub(super) const INSTANCE: InstanceId = InstanceId { graph: GraphNo(1), node: NodeNo(0), index: 0 };

/// The name of the tool that the model's only node runs.
pub(super) const TOOL: &str = "tool";

/// How an attempt ended at its forager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Ended {
    Succeeded,
    Interrupted,
    Cancelled { started: bool },
}

/// A bit set of attempts.
pub(super) type AttemptSet = u8;

/// A scheduler command, expressed with the model's ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum ModelCommand {
    Assign {
        forager: usize,
        incarnation: u8,
        attempt: usize,
    },
    Lose {
        forager: usize,
        incarnation: u8,
    },
    Mark {
        forager: usize,
        incarnation: u8,
    },
    Trust {
        forager: usize,
        incarnation: u8,
    },
    ExpireGrace {
        forager: usize,
        incarnation: u8,
        up_to: Span,
    },
    /// Registers a forager. `unstarted` and `running` are the attempts that its hello listed in those states.
    Register {
        forager: usize,
        process: u8,
        journal: u8,
        unstarted: AttemptSet,
        running: AttemptSet,
    },
    End {
        forager: usize,
        attempt: usize,
        ended: Ended,
    },
    Retry {
        attempt: usize,
        assume_ended: bool,
    },
}

/// The process id of a forager that has restarted `process` times. A real forager chooses its id at random.
pub(super) fn process_number(forager: usize, process: u8) -> u64 {
    forager as u64 * 100 + u64::from(process)
}

/// A forager's number in the state machine.
pub(super) fn forager_no(forager: usize) -> ForagerNo {
    ForagerNo(u32::try_from(forager).expect("there are two"))
}

/// The registration that a forager process sends.
pub(super) fn registration(forager: usize, process: u8) -> Registration {
    Registration {
        name: name(["f0", "f1"][forager]),
        process: Some(process_number(forager, process)),
        former: None,
        known: Vec::new(),
        rebooted: false,
        slots: 2,
        prefetch: 0,
        class_slots: [None; CostClass::ALL.len()],
        tools: vec![name(TOOL)],
        poison_limit: 3,
    }
}

impl ModelCommand {
    /// Converts this model command to a scheduler command, with the fences and incarnations of `cached`.
    pub(super) fn command(self, cached: &CachedState) -> Command {
        let id = |attempt| AttemptId { instance: INSTANCE, fence: cached.fence(attempt) };
        match self {
            Self::Assign { forager, incarnation, .. } => Command::Assign {
                forager: forager_no(forager),
                incarnation: cached.incarnation(forager, incarnation),
                instances: Instances::one(INSTANCE),
            },
            Self::Lose { forager, incarnation } => {
                Command::Lose { forager: forager_no(forager), incarnation: cached.incarnation(forager, incarnation) }
            }
            Self::Mark { forager, incarnation } => Command::Lease(LeaseCommand::MarkSilent {
                forager: forager_no(forager),
                incarnation: cached.incarnation(forager, incarnation),
                since: Elapsed(NOW),
            }),
            Self::Trust { forager, incarnation } => {
                Command::Trust { forager: forager_no(forager), incarnation: cached.incarnation(forager, incarnation) }
            }
            Self::ExpireGrace { forager, incarnation, up_to } => Command::Lease(LeaseCommand::ExpireGrace {
                forager: forager_no(forager),
                incarnation: cached.incarnation(forager, incarnation),
                up_to,
            }),
            Self::Register { forager, process, journal, .. } => Command::Register(Registration {
                former: Some(cached.incarnation(forager, journal)),
                ..registration(forager, process)
            }),
            Self::End { forager, attempt, ended } => {
                let outcome = match ended {
                    Ended::Succeeded => AttemptOutcome::Succeeded { result: attempt.to_string().into() },
                    Ended::Interrupted => AttemptOutcome::Interrupted,
                    Ended::Cancelled { started } => AttemptOutcome::Cancelled { started },
                };
                Command::End { forager: forager_no(forager), attempts: id(attempt).into(), outcome }
            }
            Self::Retry { attempt, assume_ended } => Command::Decide(Decision {
                instance: INSTANCE,
                fence: cached.fence(attempt),
                verdict: Verdict::Retry { assume_ended },
                by: "somebody".into(),
                why: "it is over".into(),
            }),
        }
    }
}

impl fmt::Display for ModelCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Assign { forager, attempt, .. } => write!(f, "assign a{attempt} to f{forager}"),
            Self::Lose { forager, .. } => write!(f, "lose f{forager}"),
            Self::Mark { forager, .. } => write!(f, "mark f{forager} silent"),
            Self::Trust { forager, .. } => write!(f, "trust f{forager}"),
            Self::ExpireGrace { forager, .. } => write!(f, "expire the grace at f{forager}"),
            Self::Register { forager, .. } => write!(f, "register f{forager}"),
            Self::End { forager, attempt, ended } => write!(f, "a{attempt} has ended at f{forager}: {ended:?}"),
            Self::Retry { attempt, .. } => write!(f, "an operator retries after a{attempt}"),
        }
    }
}

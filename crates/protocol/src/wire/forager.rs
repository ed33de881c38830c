//! The binary wire types of forager messages. Their encoding must not change.

use std::sync::Arc;

use antfarm_model::{Epoch, Incarnation, Name};
use serde::{Deserialize, Serialize};

use crate::error::DecodeError;
use crate::forager_message::{
    Accept, Cancelled, ClassSlots, ForagerMessage, Heartbeat, Hello, Load, Log, Reject, Returned, TaskResult,
};
use crate::outcome::Outcome;
use crate::wire::values::{
    AttemptV1, OutcomeV1, RangeV1, RejectReasonV1, attempts_from_wire, attempts_to_wire, expand_range, range_length,
};

#[derive(Serialize, Deserialize)]
pub(crate) enum ForagerMessageV1 {
    Hello(HelloV1),
    Heartbeat {
        epoch_seen: u64,
        sequence: u64,
        running: u32,
        load_average_percent: u32,
        running_digest: u64,
    },
    Accept {
        attempts: Vec<AttemptV1>,
    },
    Reject {
        attempt: AttemptV1,
        reason: RejectReasonV1,
    },
    /// The results of a range of instances with the same outcome.
    Result {
        attempts: RangeV1,
        outcome: OutcomeV1,
    },
    Cancelled {
        attempt: AttemptV1,
        started: bool,
    },
    Returned {
        attempts: Vec<AttemptV1>,
    },
    Log {
        request: u64,
        found: bool,
        text: Arc<str>,
    },
}

#[derive(Serialize, Deserialize)]
pub(crate) struct HelloV1 {
    cluster: Option<Name>,
    name: Name,
    process: Option<u64>,
    former: Option<u64>,
    incarnation: Option<u64>,
    epoch_seen: u64,
    rebooted: bool,
    slots: u32,
    cpu_slots: Option<u32>,
    io_slots: Option<u32>,
    model_slots: Option<u32>,
    prefetch: u32,
    tools: Vec<Name>,
    draining: bool,
    running: Vec<AttemptV1>,
    unstarted: Vec<AttemptV1>,
    ended: Vec<AttemptV1>,
}

impl From<&ForagerMessage> for ForagerMessageV1 {
    fn from(message: &ForagerMessage) -> Self {
        match message {
            ForagerMessage::Hello(hello) => Self::Hello(hello.into()),
            ForagerMessage::Heartbeat(heartbeat) => Self::Heartbeat {
                epoch_seen: heartbeat.epoch_seen.0,
                sequence: heartbeat.sequence,
                running: heartbeat.load.running,
                load_average_percent: heartbeat.load.load_average_percent,
                running_digest: heartbeat.running_digest,
            },
            ForagerMessage::Accept(accept) => Self::Accept { attempts: attempts_to_wire(&accept.attempts) },
            ForagerMessage::Reject(reject) => {
                Self::Reject { attempt: reject.attempt.into(), reason: reject.reason.into() }
            }
            ForagerMessage::Result(result) => {
                Self::Result { attempts: (result.attempt.into(), 1), outcome: (&result.outcome).into() }
            }
            ForagerMessage::Cancelled(cancelled) => {
                Self::Cancelled { attempt: cancelled.attempt.into(), started: cancelled.started }
            }
            ForagerMessage::Returned(returned) => Self::Returned { attempts: attempts_to_wire(&returned.attempts) },
            ForagerMessage::Log(log) => Self::Log { request: log.request, found: log.found, text: log.text.clone() },
        }
    }
}

impl ForagerMessageV1 {
    /// Merges the leading messages that differ only in their consecutive instance indexes into one wire message. Also
    /// returns the number of messages merged.
    pub(crate) fn from_leading_range(messages: &[ForagerMessage]) -> (Self, usize) {
        let follows = |one: &ForagerMessage, next: &ForagerMessage| match (one, next) {
            (ForagerMessage::Result(one), ForagerMessage::Result(next)) => one.is_followed_by(next),
            (_, _) => false,
        };
        let mut wire_form = Self::from(&messages[0]);
        let length = range_length(messages, follows);
        if let Self::Result { attempts: (_, count), .. } = &mut wire_form {
            *count = length;
        }
        (wire_form, length as usize)
    }

    /// Expands this wire message and appends the result to `messages`. Fails if it expands to more than `room`
    /// messages.
    pub(crate) fn expand(self, room: usize, messages: &mut Vec<ForagerMessage>) -> Result<(), DecodeError> {
        let message = match self {
            Self::Result { attempts, outcome } => {
                let outcome = Outcome::try_from(outcome)?;
                let attempts = expand_range(attempts, room)?;
                messages.extend(attempts.map(|attempt| TaskResult { attempt, outcome: outcome.clone() }.into()));
                return Ok(());
            }
            Self::Hello(hello) => Hello::from(hello).into(),
            Self::Heartbeat { epoch_seen, sequence, running, load_average_percent, running_digest } => {
                let load = Load { running, load_average_percent };
                Heartbeat { epoch_seen: Epoch(epoch_seen), sequence, load, running_digest }.into()
            }
            Self::Accept { attempts } => Accept { attempts: attempts_from_wire(attempts) }.into(),
            Self::Reject { attempt, reason } => Reject { attempt: attempt.into(), reason: reason.into() }.into(),
            Self::Cancelled { attempt, started } => Cancelled { attempt: attempt.into(), started }.into(),
            Self::Returned { attempts } => Returned { attempts: attempts_from_wire(attempts) }.into(),
            Self::Log { request, found, text } => Log { request, found, text }.into(),
        };
        messages.push(message);
        Ok(())
    }
}

impl From<&Hello> for HelloV1 {
    fn from(hello: &Hello) -> Self {
        let [cpu_slots, io_slots, model_slots] = hello.class_slots.0;
        Self {
            cluster: hello.cluster.clone(),
            name: hello.name.clone(),
            process: hello.process,
            former: hello.former.map(|incarnation| incarnation.0),
            incarnation: hello.incarnation.map(|incarnation| incarnation.0),
            epoch_seen: hello.epoch_seen.0,
            rebooted: hello.rebooted,
            slots: hello.slots,
            cpu_slots,
            io_slots,
            model_slots,
            prefetch: hello.prefetch,
            tools: hello.tools.clone(),
            draining: hello.draining,
            running: attempts_to_wire(&hello.running),
            unstarted: attempts_to_wire(&hello.unstarted),
            ended: attempts_to_wire(&hello.ended),
        }
    }
}

impl From<HelloV1> for Hello {
    fn from(wire: HelloV1) -> Self {
        Self {
            cluster: wire.cluster,
            name: wire.name,
            process: wire.process,
            former: wire.former.map(Incarnation),
            incarnation: wire.incarnation.map(Incarnation),
            epoch_seen: Epoch(wire.epoch_seen),
            rebooted: wire.rebooted,
            slots: wire.slots,
            class_slots: ClassSlots([wire.cpu_slots, wire.io_slots, wire.model_slots]),
            prefetch: wire.prefetch,
            tools: wire.tools,
            draining: wire.draining,
            running: attempts_from_wire(wire.running),
            unstarted: attempts_from_wire(wire.unstarted),
            ended: attempts_from_wire(wire.ended),
        }
    }
}

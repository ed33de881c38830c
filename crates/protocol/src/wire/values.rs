//! The binary wire types of values that several messages use. Their encoding must not change.

use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass, Fence, GraphNo, NodeNo};
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;
use crate::bounds::MAX_MESSAGES;
use crate::error::{Bounded, DecodeError};
use crate::forager_message::RejectReason;
use crate::json_text::JsonText;
use crate::outcome::{FailureKind, Outcome};
use crate::queen_message::CancelReason;

/// Defines the stable wire or stored type of a fieldless enum, with conversions in both directions. The caller must
/// import serde's `Serialize` and `Deserialize`.
#[doc(hidden)]
#[macro_export]
macro_rules! wire_enum {
    ($name:ident = $wire_form:ident { $($variant:ident),* }) => {
        #[derive(Debug, Clone, Copy, Serialize, Deserialize)]
        pub(crate) enum $wire_form { $($variant),* }

        impl From<$name> for $wire_form {
            fn from(value: $name) -> Self {
                match value { $($name::$variant => Self::$variant),* }
            }
        }

        impl From<$wire_form> for $name {
            fn from(value: $wire_form) -> Self {
                match value { $($wire_form::$variant => Self::$variant),* }
            }
        }
    };
}

wire_enum!(CostClass = CostClassV1 { Cpu, Io, Model });
wire_enum!(EffectClass = EffectClassV1 { Pure, Idempotent, Guarded, Irrevocable });
wire_enum!(RejectReason = RejectReasonV1 { NoSlot, UnknownTool, Draining, DeadlinePassed, StaleEpoch });
wire_enum!(CancelReason = CancelReasonV1 { GraphStopped, Deadline, Timeout, Superseded, Unknown });
wire_enum!(FailureKind = FailureKindV1 { Exit, Temporary, Fenced, Signal, NotStarted, BadResult, ResultTooLarge });

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct AttemptV1 {
    graph: u64,
    node: u32,
    index: u32,
    fence: u64,
}

impl From<AttemptRef> for AttemptV1 {
    fn from(attempt: AttemptRef) -> Self {
        Self { graph: attempt.graph.0, node: attempt.node.0, index: attempt.index, fence: attempt.fence.0 }
    }
}

impl From<AttemptV1> for AttemptRef {
    fn from(wire: AttemptV1) -> Self {
        Self { graph: GraphNo(wire.graph), node: NodeNo(wire.node), index: wire.index, fence: Fence(wire.fence) }
    }
}

/// A range of attempts with consecutive instance indexes and the same node and fence: the first attempt and the count.
pub(crate) type RangeV1 = (AttemptV1, u32);

/// The length of the longest prefix of `messages` in which each message `follows` the previous one. It is at least 1
/// and at most `MAX_MESSAGES`.
pub(crate) fn range_length<M>(messages: &[M], follows: impl Fn(&M, &M) -> bool) -> u32 {
    let pairs = messages.windows(2).take(MAX_MESSAGES - 1);
    pairs.take_while(|pair| follows(&pair[0], &pair[1])).map(|_| 1).sum::<u32>() + 1
}

pub(crate) fn attempts_to_wire(attempts: &[AttemptRef]) -> Vec<AttemptV1> {
    attempts.iter().map(|attempt| (*attempt).into()).collect()
}

pub(crate) fn attempts_from_wire(attempts: Vec<AttemptV1>) -> Vec<AttemptRef> {
    attempts.into_iter().map(Into::into).collect()
}

/// Expands a range into its attempts. Fails if it is empty, overflows the index, or has more than `room` attempts.
pub(crate) fn expand_range(
    (first, count): RangeV1,
    room: usize,
) -> Result<impl Iterator<Item = AttemptRef>, DecodeError> {
    Bounded::check("messages in a frame", count as usize, room).map_err(DecodeError::Unbounded)?;
    let end = first.index.checked_add(count).filter(|_| count > 0).ok_or(DecodeError::Malformed)?;
    let first = AttemptRef::from(first);
    Ok((first.index..end).map(move |index| AttemptRef { index, ..first }))
}

/// Validates JSON that a binary frame carried as a string.
pub(crate) fn json(text: Arc<str>) -> Result<JsonText, DecodeError> {
    JsonText::new(text).map_err(|invalid| DecodeError::Json(invalid.to_string()))
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum OutcomeV1 {
    Succeeded { result: Arc<str> },
    Failed { kind: FailureKindV1, message: Arc<str> },
    Interrupted,
}

impl From<&Outcome> for OutcomeV1 {
    fn from(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Succeeded { result } => Self::Succeeded { result: result.clone().into_text() },
            Outcome::Failed { kind, message } => Self::Failed { kind: (*kind).into(), message: message.clone() },
            Outcome::Interrupted => Self::Interrupted,
        }
    }
}

impl TryFrom<OutcomeV1> for Outcome {
    type Error = DecodeError;

    fn try_from(wire: OutcomeV1) -> Result<Self, DecodeError> {
        Ok(match wire {
            OutcomeV1::Succeeded { result } => Self::Succeeded { result: json(result)? },
            OutcomeV1::Failed { kind, message } => Self::Failed { kind: kind.into(), message },
            OutcomeV1::Interrupted => Self::Interrupted,
        })
    }
}

//! The trait through which the codecs handle the messages of either direction.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::{Bounded, DecodeError};
use crate::forager_message::{Accept, Cancelled, ForagerMessage, Heartbeat, Hello, Log, Reject, Returned, TaskResult};
use crate::queen_message::{
    Assign, Cancel, Confirmed, HeartbeatAck, LogRequest, QueenMessage, Recall, Refused, Welcome,
};
use crate::wire;
use crate::wire::forager::ForagerMessageV1;
use crate::wire::queen::QueenMessageV1;

/// A message type of one direction: forager to queen, or queen to forager. Only this crate implements it.
pub trait Direction: Serialize + Sized {
    /// The first byte of a binary frame.
    #[doc(hidden)]
    const KIND: u8;

    /// The sender's role, for error messages.
    #[doc(hidden)]
    const FROM: &'static str;

    /// The value of the JSON `type` field.
    #[doc(hidden)]
    fn type_name(&self) -> &'static str;

    /// Checks the size limits of all fields.
    #[doc(hidden)]
    fn check(&self) -> Result<(), Bounded>;

    /// Decodes a JSON message of the type `name`. Returns `None` if the type is unknown.
    #[doc(hidden)]
    fn of_json(name: &str, json: &str) -> Option<serde_json::Result<Self>>;

    /// Encodes the leading messages that differ only in their consecutive instance indexes as one binary message.
    /// Returns the bytes and the number of messages encoded.
    #[doc(hidden)]
    fn to_binary(messages: &[Self]) -> (Vec<u8>, usize);

    /// Decodes one binary message from the start of `bytes`, and appends the messages that it expands to. Fails if
    /// there are more than `room` of them. Returns the number of bytes consumed.
    #[doc(hidden)]
    fn of_binary(bytes: &[u8], room: usize, messages: &mut Vec<Self>) -> Result<usize, DecodeError>;
}

fn read<T: DeserializeOwned + Into<M>, M>(json: &str) -> serde_json::Result<M> {
    serde_json::from_str::<T>(json).map(Into::into)
}

impl Direction for ForagerMessage {
    const KIND: u8 = 1;
    const FROM: &'static str = "forager";

    fn type_name(&self) -> &'static str {
        self.type_name()
    }

    fn check(&self) -> Result<(), Bounded> {
        self.check()
    }

    fn of_json(name: &str, json: &str) -> Option<serde_json::Result<Self>> {
        Some(match name {
            "forager.hello" => read::<Hello, _>(json),
            "forager.heartbeat" => read::<Heartbeat, _>(json),
            "task.accept" => read::<Accept, _>(json),
            "task.reject" => read::<Reject, _>(json),
            "task.result" => read::<TaskResult, _>(json),
            "task.cancelled" => read::<Cancelled, _>(json),
            "task.returned" => read::<Returned, _>(json),
            "task.log" => read::<Log, _>(json),
            _ => return None,
        })
    }

    fn to_binary(messages: &[Self]) -> (Vec<u8>, usize) {
        let (wire_form, count) = ForagerMessageV1::from_leading_range(messages);
        (antfarm_binary::encode(&wire_form), count)
    }

    fn of_binary(bytes: &[u8], room: usize, messages: &mut Vec<Self>) -> Result<usize, DecodeError> {
        let (wire_form, consumed) = wire::decode_message::<ForagerMessageV1>(bytes)?;
        wire_form.expand(room, messages)?;
        Ok(consumed)
    }
}

impl Direction for QueenMessage {
    const KIND: u8 = 2;
    const FROM: &'static str = "queen";

    fn type_name(&self) -> &'static str {
        self.type_name()
    }

    fn check(&self) -> Result<(), Bounded> {
        self.check()
    }

    fn of_json(name: &str, json: &str) -> Option<serde_json::Result<Self>> {
        Some(match name {
            "queen.welcome" => read::<Welcome, _>(json),
            "queen.heartbeat_ack" => read::<HeartbeatAck, _>(json),
            "task.assign" => read::<Assign, _>(json),
            "task.cancel" => read::<Cancel, _>(json),
            "task.recall" => read::<Recall, _>(json),
            "task.confirmed" => read::<Confirmed, _>(json),
            "task.log_request" => read::<LogRequest, _>(json),
            "queen.refused" => read::<Refused, _>(json),
            _ => return None,
        })
    }

    fn to_binary(messages: &[Self]) -> (Vec<u8>, usize) {
        let (wire_form, count) = QueenMessageV1::from_leading_range(messages);
        (antfarm_binary::encode(&wire_form), count)
    }

    fn of_binary(bytes: &[u8], room: usize, messages: &mut Vec<Self>) -> Result<usize, DecodeError> {
        let (wire_form, consumed) = wire::decode_message::<QueenMessageV1>(bytes)?;
        wire_form.expand(room, messages)?;
        Ok(consumed)
    }
}

/// Implements the conversion from each body type to the message variant that holds it.
macro_rules! from_body {
    ($message:ident: $($body:ident => $variant:ident),*) => {$(
        impl From<$body> for $message {
            fn from(body: $body) -> Self {
                Self::$variant(body)
            }
        }
    )*};
}

from_body!(
    ForagerMessage: Hello => Hello, Heartbeat => Heartbeat, Accept => Accept, Reject => Reject, TaskResult => Result,
    Cancelled => Cancelled, Returned => Returned, Log => Log
);
from_body!(
    QueenMessage: Welcome => Welcome, HeartbeatAck => HeartbeatAck, Assign => Assign, Cancel => Cancel,
    Confirmed => Confirmed, LogRequest => LogRequest, Refused => Refused, Recall => Recall
);

//! The final report of an attempt, which the forager resends until a leader confirms it.

use std::sync::Arc;

use antfarm_model::{Outputs, ResourceUsage};
use antfarm_protocol::{
    AttemptRef, Cancelled, Codec, ForagerMessage, Frame, LARGEST_FRAME_BYTES, Outcome, Reject, RejectReason, Returned,
    TaskResult,
};

use crate::files::ProgramSuccess;

/// The final report of an attempt: a result, a cancellation, a rejection or a return.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Report {
    attempt: AttemptRef,
    /// Shared by the attempt table and the journal.
    message: Arc<ForagerMessage>,
    /// Whether the attempt succeeded, and its result was changed by masking a secret.
    masked: bool,
    /// The files that a successful attempt has stored.
    outputs: Option<Box<Outputs>>,
    /// What the attempt's program used.
    usage: Option<Box<ResourceUsage>>,
}

impl Report {
    fn new(attempt: AttemptRef, message: ForagerMessage) -> Self {
        Self { attempt, message: Arc::new(message), masked: false, outputs: None, usage: None }
    }

    /// The report of an attempt that ran and ended with `outcome`.
    pub(crate) fn result(attempt: AttemptRef, outcome: Outcome) -> Self {
        Self::new(attempt, TaskResult { attempt, outcome }.into())
    }

    /// The report of an attempt whose program succeeded, and whose outputs are in the store.
    pub(crate) fn stored(attempt: AttemptRef, success: ProgramSuccess, outputs: Outputs) -> Self {
        let ProgramSuccess { result, masked, usage } = success;
        Self { masked, outputs: Some(Box::new(outputs)), ..Self::result(attempt, Outcome::Succeeded { result }) }
            .with_usage(usage)
    }

    /// The report of a cancelled attempt. `started` is whether it had been launched.
    pub(crate) fn cancelled(attempt: AttemptRef, started: bool) -> Self {
        Self::new(attempt, Cancelled { attempt, started }.into())
    }

    /// The report of an attempt that the forager refuses to run.
    pub(crate) fn rejected(attempt: AttemptRef, reason: RejectReason) -> Self {
        Self::new(attempt, Reject { attempt, reason }.into())
    }

    /// The report of an attempt that the forager gives back to the leader without having started it.
    pub(crate) fn returned(attempt: AttemptRef) -> Self {
        Self::new(attempt, Returned { attempts: vec![attempt] }.into())
    }

    /// Records whether masking changed the result. Only a successful attempt has a result.
    pub(crate) fn with_masked(self, masked: bool) -> Self {
        Self { masked: masked && self.is_success(), ..self }
    }

    pub(crate) fn with_usage(self, usage: Option<ResourceUsage>) -> Self {
        Self { usage: usage.map(Box::new), ..self }
    }

    pub(crate) fn usage(&self) -> Option<ResourceUsage> {
        self.usage.as_deref().copied()
    }

    pub(crate) fn is_success(&self) -> bool {
        matches!(*self.message, ForagerMessage::Result(TaskResult { outcome: Outcome::Succeeded { .. }, .. }))
    }

    /// The result, if the attempt succeeded.
    pub(crate) fn success(&self) -> Option<ProgramSuccess> {
        let ForagerMessage::Result(TaskResult { outcome: Outcome::Succeeded { result }, .. }) = &*self.message else {
            return None;
        };
        Some(ProgramSuccess { result: result.clone(), masked: self.masked, usage: self.usage() })
    }

    pub(crate) fn outputs(&self) -> Option<&Outputs> {
        self.outputs.as_deref()
    }

    pub(crate) fn is_masked(&self) -> bool {
        self.masked
    }

    pub(crate) fn attempt(&self) -> AttemptRef {
        self.attempt
    }

    /// The message to send to the leader.
    pub(crate) fn message(&self) -> &ForagerMessage {
        &self.message
    }

    /// The approximate memory use, in bytes.
    pub(crate) fn size(&self) -> usize {
        let text = match &*self.message {
            ForagerMessage::Result(TaskResult { outcome: Outcome::Succeeded { result }, .. }) => result.as_str().len(),
            ForagerMessage::Result(TaskResult { outcome: Outcome::Failed { message, .. }, .. }) => message.len(),
            ForagerMessage::Result(TaskResult { outcome: Outcome::Interrupted, .. })
            | ForagerMessage::Hello(_)
            | ForagerMessage::Heartbeat(_)
            | ForagerMessage::Accept(_)
            | ForagerMessage::Reject(_)
            | ForagerMessage::Cancelled(_)
            | ForagerMessage::Returned(_)
            | ForagerMessage::Log(_) => 0,
        };
        size_of::<Self>() + text
    }

    /// Encodes reports for the journal as frames of the binary protocol. That format is already stable and versioned,
    /// and merges consecutive instances with the same outcome. It has no room for outputs.
    pub(crate) fn encode(reports: &[Self]) -> Vec<Vec<u8>> {
        let messages: Vec<ForagerMessage> = reports.iter().map(|report| report.message().clone()).collect();
        let frames = Codec::Binary.encode(&messages, LARGEST_FRAME_BYTES);
        let frames = frames.expect("a final report fits into a frame").into_iter();
        frames.map(Frame::into_bytes).collect()
    }

    /// Reads one of the frames that [`Report::encode`] wrote.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Vec<Self>> {
        let messages = Codec::Binary.decode(bytes, LARGEST_FRAME_BYTES).ok()?;
        messages.into_iter().map(Self::of).collect()
    }

    fn of(message: ForagerMessage) -> Option<Self> {
        let attempt = match &message {
            ForagerMessage::Result(TaskResult { attempt, .. })
            | ForagerMessage::Cancelled(Cancelled { attempt, .. })
            | ForagerMessage::Reject(Reject { attempt, .. }) => *attempt,
            ForagerMessage::Returned(Returned { attempts }) => *attempts.first()?,
            ForagerMessage::Hello(_)
            | ForagerMessage::Heartbeat(_)
            | ForagerMessage::Accept(_)
            | ForagerMessage::Log(_) => return None,
        };
        Some(Self::new(attempt, message))
    }
}

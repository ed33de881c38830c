//! The bounded queue that carries commands from the HTTP API to the leader task.

use antfarm_replication::QueueLength;
use antfarm_scheduler::{Command, Refusal, Reply};
use tokio::sync::{mpsc, oneshot};

use crate::sessions::queue_length;

/// Capacity of the queue. Further requests are refused.
const MAX_WAITING: usize = 4_096;

/// A client's commands, with the channel on which it waits for their answers.
pub(crate) struct Request {
    pub(crate) commands: Vec<Command>,
    pub(crate) reply_to: oneshot::Sender<Result<Answers, ProposeFailure>>,
}

/// One answer for each command, in order.
pub(crate) type Answers = Vec<Result<Reply, Refusal>>;

/// Why a proposal returned no answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ProposeFailure {
    /// This queen does not lead; nothing was proposed.
    #[error("this queen is not the leader")]
    NotLeading,
    /// The queue is full; nothing was proposed.
    #[error("too many queued requests")]
    Overloaded,
    /// Leadership was lost after the request was queued, so the commands may still commit.
    #[error("the outcome is unknown: leadership was lost before the request was applied")]
    OutcomeUnknown,
}

/// A cheap handle to the queue.
#[derive(Debug, Clone)]
pub(crate) struct ProposalQueue(mpsc::Sender<Request>);

impl ProposalQueue {
    /// Returns the handle and the receiving end.
    pub(crate) fn new() -> (Self, mpsc::Receiver<Request>) {
        let (sender, receiver) = mpsc::channel(MAX_WAITING);
        (Self(sender), receiver)
    }

    pub(crate) fn length(&self) -> QueueLength {
        QueueLength { name: "proposal queue", length: queue_length(&self.0), limit: MAX_WAITING }
    }

    /// Proposes commands in one entry and waits until it is applied. Dropping the future does not withdraw them.
    pub(crate) async fn propose(&self, commands: Vec<Command>) -> Result<Answers, ProposeFailure> {
        let (reply_to, outcome) = oneshot::channel();
        self.0.try_send(Request { commands, reply_to }).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => ProposeFailure::Overloaded,
            mpsc::error::TrySendError::Closed(_) => ProposeFailure::NotLeading,
        })?;
        outcome.await.unwrap_or(Err(ProposeFailure::OutcomeUnknown))
    }
}

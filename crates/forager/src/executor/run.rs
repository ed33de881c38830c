//! The handle to a running attempt.

use antfarm_protocol::AttemptRef;
use tokio::sync::oneshot;

use crate::executor::{Stop, StopCause};
use crate::keeper::KeeperClient;

/// A handle for stopping a running attempt.
#[derive(Debug)]
pub(crate) struct Run(Kind);

#[derive(Debug)]
enum Kind {
    /// A task in this process. Dropping the handle stops it.
    BuiltIn(Option<oneshot::Sender<StopCause>>),
    /// A program under the keeper. It keeps running when the handle is dropped.
    Program(AttemptRef, KeeperClient),
}

impl Run {
    pub(super) fn built_in(stop: oneshot::Sender<StopCause>) -> Self {
        Self(Kind::BuiltIn(Some(stop)))
    }

    pub(crate) fn program(attempt: AttemptRef, keeper: KeeperClient) -> Self {
        Self(Kind::Program(attempt, keeper))
    }

    /// Whether the attempt runs under the keeper, and so outlives this process.
    pub(crate) fn is_program(&self) -> bool {
        matches!(self.0, Kind::Program(..))
    }

    /// Stops the attempt. If it is stopped twice, the earlier deadline and the first cause apply.
    pub(crate) fn stop(&mut self, Stop { grace, cause }: Stop) {
        match &mut self.0 {
            Kind::BuiltIn(stop) => {
                // The task may have been stopped already, or may have just finished.
                let _ = stop.take().map(|stop| stop.send(cause));
            }
            Kind::Program(attempt, keeper) => keeper.stop(*attempt, grace, cause),
        }
    }
}

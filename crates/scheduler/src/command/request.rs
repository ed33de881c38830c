//! The commands that record a request.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::state::{Request, RequestError};

/// Records a request. Each is refused with [`Refusal::RequestRepeated`] if the request has its final answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestCommand {
    /// Applies the following commands of the entry only if the request is new, and remembers the last one's reply.
    /// If that command is refused, nothing is remembered.
    Guard {
        /// The request.
        request: Request,
        /// The number of commands that belong to it.
        commands: u8,
    },
    /// Starts a request that takes effect outside the state, such as a membership change. A copy may start again until
    /// another request has started, because only then could it undo something.
    Start(Request),
    /// Remembers the answer of a request that applied no command.
    Finish {
        /// The request.
        request: Request,
        /// `None` if it succeeded.
        error: Option<Arc<RequestError>>,
    },
}

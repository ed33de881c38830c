//! The commands that record a client's request for deduplication.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::state::{Request, RequestError};

/// Records a client's request for deduplication. Each variant is refused with [`Refusal::RequestRepeated`](crate::Refusal::RequestRepeated) if the
/// request already has its final answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestCommand {
    /// Applies the following commands of the entry only if the request is new, and stores the last command's reply. If
    /// that command is refused, nothing is stored.
    Guard {
        /// The request.
        request: Request,
        /// The number of following commands that belong to the request.
        commands: u8,
    },
    /// Starts a request that takes effect outside the state, such as a membership change. A duplicate is accepted only
    /// until a different request starts, because it could then undo that request's change.
    Start(Request),
    /// Stores the answer of a request that applied no command, for deduplication.
    Finish {
        /// The request.
        request: Request,
        /// The error; `None` if the request succeeded.
        error: Option<Arc<RequestError>>,
    },
}

//! Requests for an attempt's log.

pub(crate) use antfarm_store::{Log, Slice};

use crate::session::SessionNo;

/// A queen's request for a log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LogRequest {
    pub(crate) session: SessionNo,
    pub(crate) number: u64,
    /// The log offset to read from. `None` requests the end of the log, which is returned in a `task.log` message.
    pub(crate) offset: Option<u64>,
}

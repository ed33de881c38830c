//! Requests for an attempt's log, and their replies at each protocol level.

use antfarm_model::ProtocolLevel;
use antfarm_protocol::{Extension, LogBytes, LogChunk};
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

/// Turns `task.log_bytes` into `task.log_chunk` for a session below protocol level 3. Other messages are unchanged.
pub(crate) fn at_level(extension: Extension, level: ProtocolLevel) -> Extension {
    if extension.since() > level
        && let Extension::LogBytes(LogBytes { request, found, running, omitted, ref data, next, more }) = extension
    {
        let text = String::from_utf8_lossy(data).into_owned();
        return Extension::LogChunk(LogChunk { request, found, running, omitted, text, next, more });
    }
    extension
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queen_below_level_3_receives_text_with_the_same_offsets() {
        let bytes =
            LogBytes { request: 4, found: true, omitted: 5, data: b"a\xff".into(), next: 7, ..LogBytes::default() };
        let text =
            LogChunk { request: 4, found: true, omitted: 5, text: "a\u{fffd}".into(), next: 7, ..LogChunk::default() };
        let reply = Extension::LogBytes(bytes);
        assert_eq!(at_level(reply.clone(), ProtocolLevel::V2), Extension::LogChunk(text));
        assert_eq!(at_level(reply.clone(), ProtocolLevel::V3), reply);
    }
}

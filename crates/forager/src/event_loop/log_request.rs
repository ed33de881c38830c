//! `task.log_request` and `task.log_read`: any queen may ask for an attempt's log.

use antfarm_protocol::{AttemptRef, Extension, Log, LogChunk};

use crate::event_loop::EventLoop;
use crate::logs::{Request, Slice};

impl EventLoop {
    /// The keeper has the log of a running attempt, and the store all others.
    pub(super) fn read_log(&mut self, attempt: AttemptRef, request: Request) {
        if self.parts.table.is_program(&attempt) {
            self.parts.runner.keeper().read_log(attempt, request);
        } else {
            self.read_stored_log(attempt, request);
        }
    }

    pub(super) fn read_stored_log(&mut self, attempt: AttemptRef, request: Request) {
        if let Some(slice) = self.parts.logs.read(attempt, request) {
            self.send_log(request, Some(slice), false);
        }
    }

    pub(super) fn send_log(&mut self, request: Request, slice: Option<Slice>, running: bool) {
        let Request { session, number: request, offset } = request;
        if let Some(offset) = offset {
            let missing = || LogChunk { request, next: offset, ..LogChunk::default() };
            let chunk = slice.map_or_else(missing, |slice| slice.into_chunk(request, offset, running));
            return self.parts.sessions.reply(session, Extension::LogChunk(chunk));
        }
        let text = slice.as_ref().map(|slice| String::from_utf8_lossy(&slice.bytes));
        let reply = Log { request, found: text.is_some(), text: text.unwrap_or_default().into() };
        self.parts.sessions.send(session, reply.into());
    }
}

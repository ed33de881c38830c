//! Splits large arguments into parts, which a session sends between its other messages.

use std::sync::Arc;

use antfarm_protocol::{ArgsPart, JsonText};

const PART_BYTES: usize = 64 << 10;

/// A transfer of large arguments to one forager. Dropped when the last part has been written, or with the session.
#[derive(Debug)]
pub(crate) struct Transfer {
    /// The arguments to send, or `None` to make the forager release its cached arguments.
    pub(crate) args: Option<Arc<JsonText>>,
}

impl Transfer {
    /// The part that starts at `offset`.
    pub(super) fn part(&self, offset: usize) -> ArgsPart {
        let whole = self.args.as_deref().map_or("", JsonText::as_str);
        let end = whole.floor_char_boundary(offset + PART_BYTES);
        ArgsPart { offset, total: whole.len(), text: whole[offset..end].to_owned() }
    }
}

//! Errors of encoding and decoding frames.

/// Why messages could not be encoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// A single message exceeds the frame size limit.
    #[error("a {kind} of {bytes} bytes does not fit into a frame of {limit}: raise limits.frame_bytes, or send less")]
    TooLarge {
        /// The message's type.
        kind: &'static str,
        /// The message's encoded size.
        bytes: usize,
        /// The frame size limit.
        limit: usize,
    },
    /// A field of a message exceeds its limit.
    #[error("a {kind} was not sent: {bounded}")]
    Unbounded {
        /// The message's type.
        kind: &'static str,
        /// The exceeded limit.
        bounded: Bounded,
    },
}

/// Why a frame could not be decoded. All its messages are discarded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The frame exceeds the size limit.
    #[error("a frame of {bytes} bytes exceeds the limit of {limit}")]
    TooLarge {
        /// The frame's size.
        bytes: usize,
        /// The size limit.
        limit: usize,
    },
    /// A field, or the number of messages, exceeds its limit.
    #[error("a frame was refused: {0}")]
    Unbounded(Bounded),
    /// The header has the wrong kind byte for this direction.
    #[error("expected a frame of kind {expected}, found kind {found}: the peer is not a {from}")]
    WrongKind {
        /// The kind that was expected.
        expected: u8,
        /// The kind in the header, 0 if there is none.
        found: u8,
        /// The role of the expected sender.
        from: &'static str,
    },
    /// The frame has an unsupported version.
    #[error("the frame has version {found}, but this build reads version {known}: upgrade this process")]
    Version {
        /// The version in the header.
        found: u16,
        /// The version that this build reads.
        known: u16,
    },
    /// The binary frame is truncated, corrupt or has trailing bytes.
    #[error("cannot decode a binary frame: it is truncated, damaged or has trailing bytes")]
    Malformed,
    /// The JSON is invalid, or a required field is missing.
    #[error("cannot decode a JSON frame: {0}")]
    Json(String),
    /// The message type is unknown.
    #[error("unknown message type {0:?}: crates/protocol/DESIGN.md lists the types")]
    UnknownType(String),
}

/// A size limit that was exceeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{what} would have {count}, and at most {limit} are allowed")]
pub struct Bounded {
    /// The item that the limit applies to.
    pub what: &'static str,
    /// The actual count.
    pub count: usize,
    /// The maximum count.
    pub limit: usize,
}

impl Bounded {
    /// Fails if `count` exceeds `limit`.
    pub(crate) fn check(what: &'static str, count: usize, limit: usize) -> Result<(), Self> {
        if count > limit { Err(Self { what, count, limit }) } else { Ok(()) }
    }
}

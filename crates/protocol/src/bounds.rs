//! Size limits of frames, lists and strings.

/// The maximum frame size, whatever the configuration.
pub const LARGEST_FRAME_BYTES: usize = 64 << 20;

/// The maximum number of messages in a frame.
pub const MAX_MESSAGES: usize = 16_384;

/// The maximum number of attempts in a list, chosen so that a hello's three lists fit into a JSON frame of 4 MiB.
pub const MAX_ATTEMPTS: usize = 16_384;

/// The maximum number of tools or cluster members in a list.
pub const MAX_NAMES: usize = 1_024;

/// The maximum size of a human-readable message or an address. Senders truncate longer ones.
pub const LARGEST_TEXT_BYTES: usize = 8 << 10;

/// The maximum size of the log text in a message. Replacing invalid UTF-8 can triple it on the wire.
pub const LARGEST_LOG_BYTES: usize = 64 << 10;

/// The maximum size of an attempt's arguments when they are sent in parts.
pub const LARGEST_ARGS_BYTES: usize = 64 << 20;

/// The frame size that senders aim for, so that on a slow link the receiver regularly gets a complete frame.
pub(crate) const SMALL_FRAME_BYTES: usize = 256 << 10;

/// The time to send `bytes` at 4 Mbit/s, the usable rate of the slowest supported link. Callers add this time to their
/// timeouts.
pub const fn transfer_time(bytes: usize) -> std::time::Duration {
    std::time::Duration::from_micros(2 * bytes as u64)
}

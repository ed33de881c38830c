//! Messages to foragers. Once sent, a message can arrive at any later time, in any order, repeatedly or never.
//!
//! Sent messages are therefore kept as sets, and delivery does not remove them. A message is removed only when it can
//! have no further effect, which reduces the number of states.

use super::world::{ATTEMPTS, FORAGERS, LEADERS};

/// A leader's response to a hello. It is valid only in the session of the forager process that sent the hello.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Welcome {
    pub(super) process: u8,
    pub(super) incarnation: u8,
}

/// The messages that one leader has sent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Sent {
    /// For each attempt, the incarnation to which its assignment was sent.
    pub(super) assigns: [Option<u8>; ATTEMPTS],
    /// For each attempt, the incarnation to which its cancellation was sent.
    pub(super) cancels: [Option<u8>; ATTEMPTS],
    pub(super) confirmed: [bool; ATTEMPTS],
    pub(super) welcomes: [Option<Welcome>; FORAGERS],
}

/// The messages that each leader has sent.
pub(super) type SentMessages = [Sent; LEADERS];

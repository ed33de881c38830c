//! The ways in which a decoder can fail a fuzz run.

use std::fmt;

/// A failure of a decoder on one input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The decoder panicked with this message.
    Panicked(String),
    /// The decoder's peak memory exceeded the limit for the input's size. Both fields are in bytes.
    ExceededMemory { peak: usize, allowed: usize },
    /// The decoded value failed the target's property check with this message.
    ViolatedProperty(String),
}

impl Failure {
    /// Whether both failures are the same variant. Minimization keeps a shorter input only if it fails in the same way.
    pub(crate) fn is_same_kind(&self, other: &Self) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Panicked(message) => write!(f, "the decoder panicked: {message}"),
            Self::ExceededMemory { peak, allowed } => {
                write!(f, "the decoder held {peak} bytes at once, and its input accounts for {allowed}")
            }
            Self::ViolatedProperty(message) => write!(f, "what was read does not keep a promise: {message}"),
        }
    }
}

//! The length of a bounded queue, for monitoring.

/// The current length of a queue, and its limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct QueueLength {
    /// Describes what the queue holds. If there are several queues of this kind, the longest is reported.
    pub name: &'static str,
    /// The current length.
    pub length: usize,
    /// The maximum length.
    pub limit: usize,
}

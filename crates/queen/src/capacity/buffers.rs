//! The part of a queen's memory that each buffer may take.

const MIB: u64 = 1 << 20;

/// A queue or cache whose size depends on the load. A full one waits, refuses or evicts.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Buffer {
    RequestBodies,
    LargeArguments,
    /// The newest entries, including those that are not written yet.
    Log,
    ForagerMessages,
    Events,
    Listings,
}

impl Buffer {
    /// The buffer's bound on a queen that may use `memory_bytes`.
    pub(crate) fn max_bytes(self, memory_bytes: Option<u64>) -> usize {
        let (divisor, max_mib) = match self {
            Self::RequestBodies => (8, 256),
            Self::LargeArguments => (32, 128),
            Self::Log => (32, 64),
            Self::ForagerMessages => (64, 64),
            Self::Events => (64, 16),
            Self::Listings => (64, 32),
        };
        let bytes = (memory_bytes.unwrap_or(u64::MAX) / divisor).min(max_mib * MIB);
        usize::try_from(bytes).expect("it is at most 256 MiB")
    }
}

#[cfg(test)]
mod tests {
    use super::Buffer::{Events, ForagerMessages, LargeArguments, Listings, Log, RequestBodies};
    use super::MIB;
    use crate::capacity::watermarks::{default_state_limit, operation_bytes, response_bytes};

    #[test]
    fn the_state_and_all_shares_and_buffers_leave_a_sixth_of_the_memory_and_at_least_100_mib() {
        for bytes in (256..65_536).step_by(64).map(|mib| mib * MIB) {
            let (memory, ceiling) = (Some(bytes), default_state_limit(bytes) * 5 / 4);
            let buffers = [RequestBodies, LargeArguments, Log, ForagerMessages, Events, Listings];
            let buffered: usize = buffers.map(|buffer| buffer.max_bytes(memory)).iter().sum();
            let total = ceiling + operation_bytes(memory) + response_bytes(memory) + buffered as u64;
            assert!(total + (bytes / 6).max(100 * MIB) <= bytes, "{total} of {bytes}");
        }
    }
}

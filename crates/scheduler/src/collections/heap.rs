//! Estimates the heap memory of standard containers.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::size_of;

/// The bytes that an allocation of this size occupies. jemalloc has four size classes per doubling, at least 16 bytes
/// apart. For a large allocation, only the used pages count.
pub(crate) fn allocated(bytes: usize) -> usize {
    bytes.next_multiple_of((bytes.next_power_of_two() / 8).clamp(16, 4_096))
}

/// The heap bytes of an `Arc<T>`, excluding allocations that `T` owns.
pub(crate) fn of_shared<T>() -> usize {
    allocated(COUNTERS + size_of::<T>())
}

/// The size of the strong and weak counts at the start of an `Arc` allocation.
pub(crate) const COUNTERS: usize = 2 * size_of::<usize>();

/// The heap bytes of an `Arc<str>`.
pub(crate) fn of_text(text: &str) -> usize {
    allocated(COUNTERS + text.len())
}

/// The heap bytes of a `BTreeMap`.
pub(crate) fn of_map<K, V>(map: &BTreeMap<K, V>) -> usize {
    of_entries::<(K, V)>(map.len())
}

/// The heap bytes of a `BTreeSet`.
pub(crate) fn of_set<T>(set: &BTreeSet<T>) -> usize {
    of_entries::<T>(set.len())
}

/// The heap bytes of `number` B-tree entries. A tree node has room for eleven entries, but holds six if keys are
/// inserted in ascending order, as they mostly are in this crate.
pub(crate) fn of_entries<T>(number: usize) -> usize {
    number.div_ceil(6) * allocated(16 + 11 * size_of::<T>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocation_sizes_are_rounded_up_to_size_classes() {
        assert_eq!([0, 1, 17, 128, 129, 1_025, 100_000].map(allocated), [0, 16, 32, 128, 160, 1_280, 102_400]);
    }
}

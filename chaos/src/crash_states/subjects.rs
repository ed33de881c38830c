//! The stores under test, each with its workload.

pub(crate) mod journal;
pub(crate) mod log;
pub(crate) mod segments;
pub(crate) mod small_file;
pub(crate) mod snapshots;

#[cfg(test)]
use crate::crash_states::subject::Subject;

/// A store of each kind that is written through the `Disk` trait.
#[cfg(test)]
pub(crate) const ON_DISK: [Subject; 4] =
    [segments::SEGMENTS, snapshots::SNAPSHOTS, journal::JOURNAL, small_file::SMALL_FILE];

/// Non-zero bytes that vary with the position and the step.
pub(crate) fn payload(step: usize, length: usize) -> Vec<u8> {
    (0..length).map(|place| u8::try_from((step * 31 + place * 7 + place / 251) % 255).unwrap_or_default() + 1).collect()
}

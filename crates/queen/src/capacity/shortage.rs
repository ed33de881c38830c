//! Why a submission is refused or a graph is held.

use antfarm_model::MemberId;

use super::watermarks::format_size;

/// Advice for an operator when memory is short.
pub(crate) const MEMORY_REMEDY: &str = "delete graphs with `antfarm graph delete`, or raise limits.state_bytes";

/// Advice for an operator when disk space is short.
pub(crate) const DISK_REMEDY: &str = "free space on that disk, or delete graphs with `antfarm graph delete`";

/// A shortage of memory or disk space on one member.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(crate) enum Shortage {
    #[error("the state needs {}, and limits.state_bytes is {} on queen {member}", format_size(*.needed), format_size(*.limit))]
    Memory { member: MemberId, needed: u64, limit: u64 },
    #[error(
        "the state and the room reserved for the results of {attempts} open attempts need {}, and limits.state_bytes is \
         {} on queen {member}",
        format_size(*.needed),
        format_size(*.limit)
    )]
    MemoryForResults { member: MemberId, attempts: u64, needed: u64, limit: u64 },
    #[error(
        "queen {member} has {} of disk left besides room for a snapshot, and storage.min_free is {}",
        format_size(*.left),
        format_size(*.min_free)
    )]
    Disk { member: MemberId, left: u64, min_free: u64 },
    #[error("the disk of queen {member} has room for the results of only {attempts} open attempts")]
    DiskForResults { member: MemberId, attempts: u64 },
}

impl Shortage {
    pub(super) fn remedy(self) -> &'static str {
        match self {
            Self::Memory { .. } => MEMORY_REMEDY,
            Self::MemoryForResults { .. } => "let attempts end, raise limits.state_bytes or lower limits.result_bytes",
            Self::Disk { .. } => DISK_REMEDY,
            Self::DiskForResults { .. } => "let attempts end, free space on that disk or lower limits.result_bytes",
        }
    }
}

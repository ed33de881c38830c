//! The commands by which the leader commits its automatic backups.

use antfarm_model::{LogIndex, WallTime};
use serde::{Deserialize, Serialize};

/// A step of an automatic backup. Each is safe to repeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupCommand {
    /// Begins a backup in place of any pending one, and pins the files of the open graphs.
    Begin {
        /// The leader's clock.
        taken_at: WallTime,
    },
    /// Records that the pending backup was read back and loaded. Does nothing if another has begun since.
    Keep {
        /// The entry that began the backup.
        index: LogIndex,
    },
    /// Forgets older backups, but never the newest. This permits their deletion.
    Forget {
        /// The oldest backup that stays.
        before: LogIndex,
    },
}

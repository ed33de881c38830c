//! Errors that prevent a forager from starting, or make it stop.

use std::path::PathBuf;

use antfarm_storage::StorageError;

use crate::config::ConfigError;
use crate::keeper::KeeperError;

/// Why a forager failed to start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The data directory cannot be used.
    #[error("cannot use the forager's data directory: {0}")]
    Storage(#[from] StorageError),
    /// The journal's checksums are valid, but this version cannot read one of its records.
    #[error(
        "the forager's journal has a record that this version cannot read: run the version that wrote it, or a newer \
         one"
    )]
    JournalVersion,
    /// The epoch file is corrupt.
    #[error(
        "the forager's epoch file is damaged, so it cannot distinguish a deposed queen from the leader: wipe the data \
         directory once the cluster has closed this forager's attempts"
    )]
    EpochDamaged,
    /// Either the journal or the epoch file is missing, although the remaining file shows that both existed.
    #[error(
        "{} is missing, so this forager has lost its record of attempts or leaders: restore the data \
         directory, or wipe it once the cluster has closed this forager's attempts",
        missing.display()
    )]
    MemoryIncomplete {
        /// The missing file.
        missing: PathBuf,
    },
    /// The keeper, which programs need, cannot be started or reached.
    #[error(transparent)]
    Keeper(#[from] KeeperError),
    /// An operation on a file or directory failed.
    #[error("{what} failed: {source}")]
    System {
        /// The operation that failed.
        what: &'static str,
        /// The underlying I/O error.
        source: std::io::Error,
    },
}

/// Why a forager stopped without being asked to. Its programs have been killed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StopError {
    /// The journal or the epoch file cannot be written.
    #[error("the forager stopped because it cannot write its journal or epoch file: {0}")]
    Storage(#[from] StorageError),
    /// The forager's task was dropped, for example because its runtime shut down.
    #[error("the forager's task was aborted; the state of its attempts is unknown until it restarts")]
    Abandoned,
}

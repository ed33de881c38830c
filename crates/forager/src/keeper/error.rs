//! Errors of starting a keeper or connecting to one.

use std::io;
use std::path::PathBuf;

/// Why a keeper cannot be started or reached.
#[derive(Debug, thiserror::Error)]
pub enum KeeperError {
    /// The keeper's directory cannot be created or used.
    #[error("cannot use the keeper's directory {}: {source}", folder.display())]
    Folder {
        /// The keeper's directory.
        folder: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The program cannot be started.
    #[error("cannot start the keeper ({} keeper): {source}", program.display())]
    Program {
        /// The path of the keeper's executable.
        program: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The keeper exited before it accepted a connection.
    #[error("the keeper exited immediately after starting; see its log {}", log.display())]
    EndedAtOnce {
        /// The keeper's log file.
        log: PathBuf,
    },
    /// The keeper was started, but does not respond.
    #[error("the keeper was started but does not respond; see its log {}", log.display())]
    Silent {
        /// The keeper's log file.
        log: PathBuf,
    },
    /// Another keeper is using the directory.
    #[error("another keeper is using {}: stop the `antfarm keeper` process with that directory", folder.display())]
    Taken {
        /// The keeper's directory.
        folder: PathBuf,
    },
    /// A system call that the keeper needs failed.
    #[error("the kernel does not let this process {what}: {source}")]
    Kernel {
        /// The operation that failed.
        what: &'static str,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// This many processes of earlier attempts were sent SIGKILL but have not exited.
    #[error(
        "{0} processes of earlier attempts survived SIGKILL: they belong to another user or are stuck in the kernel, for example on an unresponsive file system; start again when they are gone"
    )]
    Unkillable(usize),
}

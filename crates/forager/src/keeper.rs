//! The keeper: a small process that supervises a forager's programs.
//!
//! ```text
//!  forager ── socket ── keeper ──┬── sentry ── program ── whatever that starts
//!   client              server   ├── sentry ── program
//!                                └── …         one sentry for each attempt that runs
//! ```
//!
//! The keeper and sentries run the forager's binary with other subcommands, each in its own session. Both know an
//! attempt's kill deadline and can enforce it alone. If one of them dies, the other kills the attempt. The keeper
//! outlives its forager, and retains each program's output until the next forager has journaled it. The crate's
//! `DESIGN.md` has the proof.

mod address;
mod channel;
mod client;
mod codec;
mod command;
mod deadlines;
mod descriptors;
mod environment;
mod error;
mod frame;
#[cfg(test)]
mod fuzz;
mod kind;
mod protocol;
mod sentry;
mod server;
mod simulated;

pub use command::KeeperCommand;
pub use error::KeeperError;
pub use kind::KeeperKind;
pub use sentry::run_sentry;
pub use server::run_keeper;
pub use simulated::{ProgramCall, ProgramEnd, ProgramSimulator, SimulatedKeeper};

pub(crate) use client::{Connection, Context, KeeperClient, find, start};
pub(crate) use deadlines::{Deadlines, Suspension};

use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// The subdirectory of the data directory for the keeper's socket, lock and log.
const KEEPER_DIR: &str = "keeper";

/// The subdirectory of the data directory for the working directories of programs.
pub(crate) const WORK_DIR: &str = "work";

/// Returns the identifying number (mark) that is set in the environment of reusable sentries. It is derived from the
/// data directory, so that a forager can find those sentries after their keeper has died.
pub(crate) fn reusable_sentry_mark(data: &Path) -> Result<u64, KeeperError> {
    match std::fs::metadata(data) {
        Ok(dir) => Ok(dir.ino().rotate_left(32) ^ dir.dev()),
        // Without the data directory, the number that identifies its sentries cannot be derived. Programs are still
        // found by their own environment variable and process group.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(0),
        Err(source) => Err(KeeperError::Folder { folder: data.to_owned(), source }),
    }
}

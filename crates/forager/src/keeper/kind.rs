//! Selects between a real keeper process and a simulated one.

use std::io;
use std::path::Path;

use crate::keeper::client::Connection;
use crate::keeper::{KeeperCommand, KeeperError, SimulatedKeeper, WORK_DIR, reusable_sentry_mark};
use crate::process::{Leftover, kill_leftovers, load_average_percent};
use crate::remove_tree::prepare_work_dir;

/// The kind of keeper that runs a machine's programs.
#[derive(Debug, Clone)]
pub enum KeeperKind {
    /// A separate process, started with this command. Programs are its descendants.
    Process(KeeperCommand),
    /// A simulation that does not use the operating system.
    Simulated(SimulatedKeeper),
}

impl KeeperKind {
    /// Kills the processes of attempts that no keeper supervises, and returns their number, which is 0 in a simulation.
    ///
    /// If the keeper has died, `dead_keeper_dir` is its data directory, and its sentries and workers are killed too.
    pub(crate) async fn kill_leftovers(
        &self,
        left: &[Leftover],
        dead_keeper_dir: Option<&Path>,
    ) -> Result<usize, KeeperError> {
        match self {
            Self::Process(_) if left.is_empty() && !dead_keeper_dir.is_some_and(may_have_left_workers) => Ok(0),
            Self::Process(_) => {
                let sentries =
                    dead_keeper_dir.map(reusable_sentry_mark).transpose()?.map(|mark| Leftover { mark, program: None });
                kill_leftovers(&left.iter().copied().chain(sentries).collect::<Vec<_>>()).await
            }
            Self::Simulated(_) => Ok(0),
        }
    }

    /// Creates the parent of the working directories, and empties it unless a running keeper was found.
    pub(crate) async fn prepare_work_dir(&self, dir: &Path, found: Option<&Connection>) -> io::Result<()> {
        match self {
            Self::Process(_) => prepare_work_dir(dir, found.is_some()).await,
            Self::Simulated(_) => Ok(()),
        }
    }

    /// The load average of the last minute, in percent of one processor.
    pub(crate) fn load_average_percent(&self) -> u32 {
        match self {
            Self::Process(_) => load_average_percent(),
            Self::Simulated(_) => 0,
        }
    }
}

/// An idle worker has no attempt in the journal, but it has a working directory, which a keeper removes before it exits.
fn may_have_left_workers(data: &Path) -> bool {
    std::fs::read_dir(data.join(WORK_DIR)).is_ok_and(|mut entries| entries.next().is_some())
}

impl From<KeeperCommand> for KeeperKind {
    fn from(command: KeeperCommand) -> Self {
        Self::Process(command)
    }
}

//! Builds the commands that start a keeper and a sentry.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use antfarm_model::Span;
use tokio::process::{Child, Command};

use crate::keeper::KeeperError;
use crate::keeper::environment::is_withheld;
use crate::process::{GRACE_VARIABLE, LEASE_PREFIX, ProcessMark, SENTRY_VARIABLE, open_files};

/// The running binary, even if its file was replaced, so that a keeper or sentry has the same version as its parent.
pub(super) const THIS_PROGRAM: &str = "/proc/self/exe";

/// The process name that `ps` shows.
const NAME: &str = "antfarm";

/// How to start a keeper. The program must run a keeper for `PROGRAM keeper --data DIR [--exit-with PID:TICKS]`, and a
/// sentry for `PROGRAM sentry DIR`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeeperCommand {
    /// The path of the executable that runs the keeper and its sentries.
    pub program: PathBuf,
    /// A process whose exit makes the keeper and its programs exit too.
    pub exit_with: Option<ProcessMark>,
}

impl KeeperCommand {
    /// Uses the running binary. The keeper outlives its forager.
    pub fn this_program() -> Self {
        Self { program: THIS_PROGRAM.into(), exit_with: None }
    }

    /// Starts the keeper of a data directory, with its standard error redirected to `log`.
    ///
    /// The keeper starts in the caller's process group, because a group leader could not call `setsid`.
    pub(super) fn spawn(&self, data: &Path, log: File, withheld: &[&str]) -> Result<Child, KeeperError> {
        let mut command = Command::new(&self.program);
        command.arg0(NAME).args(["keeper", "--data"]).arg(data);
        if let Some(process) = self.exit_with {
            command.arg("--exit-with").arg(process.to_string());
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).env_remove("ANTFARM_TOKEN");
        for (name, _) in std::env::vars_os().filter(|(name, _)| is_withheld(name, withheld)) {
            command.env_remove(name);
        }
        command.spawn().map_err(|source| KeeperError::Program { program: self.program.clone(), source })
    }
}

/// The tag in a sentry's environment that states which attempts the sentry may run. It lets a forager find the
/// processes of attempts without the keeper.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SentryMark {
    /// The sentry runs only the attempt whose processes this number identifies.
    Attempt(u64),
    /// The sentry runs only guarded attempts with this disconnect grace, which all end together. Only a worker's sentry
    /// has a grace above zero. The number identifies the data directory.
    Lease(u64, Span),
    /// The sentry runs attempts that are not guarded. The number identifies the data directory.
    Unguarded(u64),
}

/// Builds the command that starts a sentry. The tag `mark` is set in the sentry's environment, so that a forager can
/// find the sentry without the keeper. `dir`, the working directory of the first attempt, is passed only to show an
/// operator which forager the sentry belongs to.
pub(super) fn sentry(dir: &Path, mark: SentryMark) -> Command {
    let value = match mark {
        SentryMark::Attempt(mark) | SentryMark::Unguarded(mark) => format!("{mark:016x}"),
        SentryMark::Lease(mark, _) => format!("{LEASE_PREFIX}{mark:016x}"),
    };
    let mut command = Command::new(THIS_PROGRAM);
    command.arg0(NAME).arg("sentry").arg(dir).env_clear().env(SENTRY_VARIABLE, value);
    if let SentryMark::Lease(_, Span(grace_ms @ 1..)) = mark {
        command.env(GRACE_VARIABLE, format!("{grace_ms:x}"));
    }
    command.envs(open_files::sentry_variable());
    command
}

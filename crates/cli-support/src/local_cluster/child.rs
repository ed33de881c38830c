//! Starts and stops one child process of a local cluster.

use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use antfarm_model::TokenSecret;
use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, ChildStderr, ChildStdin, Command};
use tokio::time::{sleep, timeout};

#[expect(deprecated, reason = "these names were released")]
pub use crate::compat::{how, was_told_to_end};
use crate::logging;

/// How long a child may take to exit after SIGTERM.
const TERM_GRACE: Duration = Duration::from_secs(5);
/// How long a child may take to exit after its standard input is closed, before it is killed.
const EOF_GRACE: Duration = Duration::from_secs(4);

/// How many log lines are shown when a child dies, and how many bytes are read to find them.
const LAST_LINES: usize = 8;
const LAST_BYTES: u64 = 4 << 10;

/// Additional environment variables of a child.
#[doc(hidden)]
pub type Variables = &'static [(&'static str, &'static str)];

/// The name, configuration and log file of a queen or forager to start as a child process.
#[derive(Debug, Clone)]
pub struct Spec {
    /// The child's name, such as `queen-1` or `forager-2`.
    pub name: String,
    /// The child's subcommand: `queen` or `forager`.
    pub role: &'static str,
    /// The child's configuration file.
    pub config: PathBuf,
    /// The file that receives the child's standard error.
    pub log: PathBuf,
    /// The child's `ANTFARM_TOKEN`. Only the canary foragers of a drill have a token.
    pub token: Option<TokenSecret>,
    /// The executable to run, or `None` for the current executable.
    pub binary: Option<PathBuf>,
}

/// A running child. Dropping it kills the process.
pub struct Running {
    child: Child,
    pid: Pid,
    /// The pipe to the child's standard input. The child exits when the pipe closes, so it cannot outlive this process.
    stdin: Option<ChildStdin>,
}

impl Spec {
    /// Starts the child under the name `antfarm`, in its own process group, so that Ctrl-C reaches only the parent.
    pub fn start(&self) -> anyhow::Result<Running> {
        self.start_with_env(&[])
    }

    pub(super) fn start_with_env(&self, variables: Variables) -> anyhow::Result<Running> {
        self.start_with(self.open_log()?, variables)
    }

    /// Like [`Spec::start_logging`], but the log goes into a pipe.
    pub fn start_piped(&self, filter: &str) -> anyhow::Result<Running> {
        self.start_with(Stdio::piped(), &timed_log(filter))
    }

    /// Like [`Spec::start`], but sets `RUST_LOG` to `filter` and makes the child log `CLOCK_MONOTONIC` timestamps.
    pub fn start_logging(&self, filter: &str) -> anyhow::Result<Running> {
        self.start_with(self.open_log()?, &timed_log(filter))
    }

    fn open_log(&self) -> anyhow::Result<Stdio> {
        let log = OpenOptions::new().create(true).append(true).open(&self.log);
        Ok(log.with_context(|| format!("cannot open the log {}", self.log.display()))?.into())
    }

    fn start_with(&self, log: Stdio, variables: &[(&str, &str)]) -> anyhow::Result<Running> {
        let program = self
            .binary
            .clone()
            .map_or_else(std::env::current_exe, Ok)
            .context("the path of this program is unknown")?;
        let mut command = Command::new(program);
        command.arg0("antfarm").args([self.role, "run", "--config"]).arg(&self.config).arg("--exit-with-parent");
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log).process_group(0).kill_on_drop(true);
        command.env_remove("ANTFARM_TOKEN").env_remove("NOTIFY_SOCKET").envs(variables.iter().copied());
        command.envs(self.token.iter().map(|token| ("ANTFARM_TOKEN", token.expose())));
        let mut child = command.spawn().with_context(|| format!("cannot start {}", self.name))?;
        let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("a new child has a pid")?;
        let stdin = child.stdin.take();
        Ok(Running { child, pid, stdin })
    }

    /// The last lines of the log, each indented and preceded by a line break. Empty if there are none.
    pub fn last_lines(&self) -> String {
        let text = File::open(&self.log).and_then(|mut file| {
            let length = file.metadata()?.len();
            file.seek(SeekFrom::Start(length.saturating_sub(LAST_BYTES)))?;
            let mut bytes = Vec::new();
            file.take(LAST_BYTES).read_to_end(&mut bytes)?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        });
        let text = text.unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        let last = &lines[lines.len().saturating_sub(LAST_LINES)..];
        last.iter().flat_map(|line| ["\n    ", line]).collect()
    }
}

/// The variables for a text log with `CLOCK_MONOTONIC` timestamps.
fn timed_log(filter: &str) -> [(&str, &str); 3] {
    [("RUST_LOG", filter), (logging::LOG_MONOTONIC, "1"), (logging::LOG_FORMAT, "text")]
}

impl Running {
    /// The process id.
    pub fn pid(&self) -> i32 {
        self.pid.as_raw_nonzero().get()
    }

    /// Takes the pipe with the child's log, if the child was started with one.
    pub fn take_log(&mut self) -> Option<ChildStderr> {
        self.child.stderr.take()
    }

    /// Sends a signal to the child.
    pub fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        kill_process(self.pid, signal).with_context(|| format!("cannot signal process {}", self.pid()))
    }

    /// Waits until the child exits.
    pub async fn wait(&mut self) -> ExitStatus {
        self.child.wait().await.unwrap_or_else(|_| ExitStatus::from_raw(0)) // fails only if already reaped
    }

    /// Stops the child with SIGTERM, then by closing its standard input, and finally with SIGKILL. The wait after
    /// SIGTERM ends early if `hurry` completes.
    pub async fn stop(mut self, hurry: impl Future<Output = ()>) {
        let _ = kill_process(self.pid, Signal::TERM); // the child may already have exited
        tokio::select! {
            _ = self.child.wait() => return,
            () = sleep(TERM_GRACE) => {}
            () = hurry => {}
        }
        drop(self.stdin.take());
        if timeout(EOF_GRACE, self.child.wait()).await.is_err() {
            let _ = self.child.kill().await; // fails only if the child has already exited
        }
    }
}

/// Whether SIGKILL, SIGTERM or SIGINT ended the child. If so, the child's log does not show the cause.
#[doc(hidden)]
pub fn was_terminated(status: ExitStatus) -> bool {
    let signals = [Signal::KILL, Signal::TERM, Signal::INT];
    status.signal().is_some_and(|signal| signals.iter().any(|one| one.as_raw() == signal))
}

/// Describes an exit status for a message, such as `exited with status 3`.
#[doc(hidden)]
pub fn describe_exit(status: ExitStatus) -> String {
    match (status.signal(), status.code()) {
        (Some(signal), _) => format!("was killed by signal {signal}"),
        (None, Some(code)) => format!("exited with status {code}"),
        (None, None) => "ended".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_descriptions_name_the_exit_code_or_the_signal() {
        assert!(was_terminated(ExitStatus::from_raw(9)));
        assert!(!was_terminated(ExitStatus::from_raw(6)));
        assert_eq!(describe_exit(ExitStatus::from_raw(9)), "was killed by signal 9");
        assert_eq!(describe_exit(ExitStatus::from_raw(3 << 8)), "exited with status 3");
    }

    #[test]
    fn last_lines_returns_only_the_end_of_a_long_log() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let log = folder.path().join("log");
        let spec = Spec {
            name: "queen-1".to_owned(),
            role: "queen",
            config: PathBuf::new(),
            log: log.clone(),
            token: None,
            binary: None,
        };
        assert_eq!(spec.last_lines(), "");
        let lines = crate::table::lines((0..10_000).map(|number| format!("line {number}")));
        std::fs::write(&log, lines).expect("a file");
        assert!(spec.last_lines().starts_with("\n    line 9992\n"));
        assert!(spec.last_lines().ends_with("\n    line 9999"));
    }
}

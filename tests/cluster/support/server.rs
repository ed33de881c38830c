//! Runs a third-party server for a test.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use antfarm_testkit::wait_until;

/// A server process, which is killed on drop.
pub(crate) struct Server {
    process: Child,
    command_line: String,
    log: PathBuf,
}

impl Server {
    /// A command whose process is killed when the thread that started it ends, even if nothing is dropped.
    pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
        Self::command_with(Command::new, program)
    }

    /// Like [`Server::command`], but `new` replaces [`Command::new`], for example to enter a namespace.
    pub(crate) fn command_with(new: impl FnOnce(&'static str) -> Command, program: impl AsRef<OsStr>) -> Command {
        let mut command = new("setpriv");
        command.arg("--pdeathsig=KILL").arg(program);
        command
    }

    /// Spawns a [`Server::command`], and waits until `ready` succeeds. Panics as soon as the process exits.
    pub(crate) fn start<T>(
        command: Command,
        log: &Path,
        within: Duration,
        mut ready: impl FnMut() -> anyhow::Result<T>,
    ) -> Self {
        let what = format!("{command:?}");
        let mut server = Self::spawn(command, log);
        wait_until(&what, within, || {
            server.assert_running();
            ready()
        });
        server
    }

    /// Spawns a [`Server::command`], and appends its standard error to `log`.
    pub(crate) fn spawn(mut command: Command, log: &Path) -> Self {
        let stderr = File::options().create(true).append(true).open(log).expect("the log is writable");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(stderr);
        let process = command.spawn().expect("setpriv can be run");
        Self { process, command_line: format!("{command:?}"), log: log.to_owned() }
    }

    /// Panics with the log if the process has exited.
    pub(crate) fn assert_running(&mut self) {
        if let Some(status) = self.process.try_wait().expect("a child process has a status") {
            let log = fs::read_to_string(&self.log).unwrap_or_default();
            panic!("{} ended with {status}; the scripts in .ci show how to install it\n{log}", self.command_line);
        }
    }

    /// Sends SIGKILL and waits for the process to exit. Unlike a drop, it panics if either fails.
    pub(crate) fn kill(mut self) {
        self.try_kill().expect("a child process can be killed");
    }

    fn try_kill(&mut self) -> io::Result<ExitStatus> {
        self.process.kill().and_then(|()| self.process.wait())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.try_kill(); // a panic here would abort a test that is already failing
    }
}

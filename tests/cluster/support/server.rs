//! Runs a third-party server for a test.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use antfarm_testkit::wait_until;

/// A server process, which is killed on drop.
pub(crate) struct Server(Child);

impl Server {
    /// A command whose process is killed when the thread that started it ends, even if nothing is dropped.
    pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        command.arg("--pdeathsig=KILL").arg(program);
        command
    }

    /// Starts a [`Server::command`], appends its standard error to `log`, and waits until `ready` succeeds.
    ///
    /// Panics with the log as soon as the process exits.
    pub(crate) fn start<T>(
        mut command: Command,
        log: &Path,
        within: Duration,
        mut ready: impl FnMut() -> anyhow::Result<T>,
    ) -> Self {
        let stderr = File::options().create(true).append(true).open(log).expect("the log is writable");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(stderr);
        let mut server = Self(command.spawn().expect("setpriv can be run"));
        wait_until(&format!("{command:?}"), within, || {
            if let Some(status) = server.0.try_wait()? {
                let log = fs::read_to_string(log).unwrap_or_default();
                panic!("{command:?} ended with {status}; .ci/run shows how to install it\n{log}");
            }
            ready()
        });
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait()); // it may have exited
    }
}

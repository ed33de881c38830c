//! Starts, kills, pauses, stops and restarts one process of a cluster.

use std::fs::OpenOptions;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context;
use rustix::process::Signal;

use crate::{Http, processes, wait_until};

/// The timeout for a started queen to answer HTTP requests.
const LISTEN_WITHIN: Duration = Duration::from_mins(1);

/// The timeout for a graceful stop, including draining.
const STOP_WITHIN: Duration = Duration::from_mins(1);

/// A queen or forager process. Dropping it kills the process.
#[derive(Debug)]
pub struct Daemon {
    name: String,
    role: &'static str,
    config: PathBuf,
    log: PathBuf,
    /// Its HTTP client, if it is a queen.
    http: Option<Http>,
    binary: Mutex<PathBuf>,
    child: Mutex<Option<Child>>,
}

impl Daemon {
    /// Creates a daemon without starting it. `role` is `queen` or `forager`.
    pub(crate) fn new(name: String, role: &'static str, config: PathBuf, binary: &Path) -> Self {
        let log = config.with_extension("log");
        Self { name, role, config, log, http: None, binary: Mutex::new(binary.to_owned()), child: Mutex::new(None) }
    }

    pub(crate) fn listening_at(mut self, http: Http) -> Self {
        self.http = Some(http);
        self
    }

    /// Its name, such as `queen-1` or `forager-2`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The pid of its process. Panics if there is none.
    pub fn pid(&self) -> i32 {
        self.child().as_ref().unwrap_or_else(|| panic!("{} does not run", self.name)).id().cast_signed()
    }

    /// Whether its process is alive and not paused.
    pub fn runs(&self) -> bool {
        let child = self.child();
        child
            .as_ref()
            .and_then(|child| processes::state(child.id().cast_signed()))
            .is_some_and(|state| !"TZ".contains(state))
    }

    /// Its log so far, across all restarts.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// The executable that [`Daemon::start`] runs.
    pub fn binary(&self) -> PathBuf {
        self.binary.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Starts the process from another executable, which later starts use too. It must not be running.
    pub fn start_with(&self, binary: &Path) {
        binary.clone_into(&mut self.binary.lock().unwrap_or_else(PoisonError::into_inner));
        self.start();
    }

    /// Starts the process, which must not be running. For a queen, waits until it answers requests or has exited.
    pub fn start(&self) {
        self.spawn();
        if let Some(http) = self.http {
            wait_until(&format!("{} to listen", self.name), LISTEN_WITHIN, || {
                if self.runs() { http.get("/healthz").map(drop) } else { Ok(()) }
            });
        }
    }

    pub(crate) fn spawn(&self) {
        let mut child = self.child();
        assert!(child.is_none(), "{} runs already", self.name);
        let log = OpenOptions::new().create(true).append(true).open(&self.log).expect("its folder can be written");
        let mut command = Command::new(self.binary());
        command.args([self.role, "run", "--config"]).arg(&self.config);
        // The daemon exits when its standard input closes, which happens however this process ends.
        command.arg("--exit-with-parent").stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log);
        command.process_group(0).env("RUST_BACKTRACE", "1");
        *child = Some(command.spawn().expect("the binary can be run"));
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&self) {
        let mut child = self.child().take().unwrap_or_else(|| panic!("{} does not run", self.name));
        child.kill().expect("an own child can be killed");
        child.wait().expect("an own child can be waited for");
    }

    /// Kills the process with SIGKILL and restarts it at once.
    pub fn kill_and_restart(&self) {
        self.kill();
        self.start();
    }

    /// Sends SIGSTOP and waits until all threads have stopped.
    pub fn pause(&self) {
        processes::pause(self.pid());
    }

    /// Sends SIGCONT.
    pub fn resume(&self) {
        processes::resume(self.pid());
    }

    /// Sends SIGTERM and waits for a graceful exit.
    pub fn stop(&self) -> ExitStatus {
        self.stop_by(Signal::TERM)
    }

    /// Sends SIGHUP and waits until the process has handed over its work and exited.
    pub fn hang_up(&self) -> ExitStatus {
        self.stop_by(Signal::HUP)
    }

    /// Kills the process, if there is one.
    pub(crate) fn end(&self) {
        if let Some(mut child) = self.child().take() {
            let _ = child.kill(); // it may have exited already
            let _ = child.wait();
        }
    }

    fn stop_by(&self, signal: Signal) -> ExitStatus {
        processes::signal(self.pid(), signal);
        let status = wait_until(&format!("{} to stop after {signal:?}", self.name), STOP_WITHIN, || {
            let status = self.child().as_mut().context("it runs")?.try_wait()?;
            status.context("it still runs")
        });
        *self.child() = None;
        status
    }

    fn child(&self) -> MutexGuard<'_, Option<Child>> {
        self.child.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        self.end();
    }
}

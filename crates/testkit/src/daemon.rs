//! Controls one process of a test cluster, and fails the test if an operation fails.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context;
use rustix::process::Signal;

use crate::{Http, Process, processes, wait_until};

/// The timeout for a started queen to answer HTTP requests.
const LISTEN_TIMEOUT: Duration = Duration::from_mins(1);

/// The timeout for a graceful stop, including draining.
const STOP_TIMEOUT: Duration = Duration::from_mins(1);

/// A queen or forager process. Dropping it kills the process.
#[derive(Debug)]
pub struct Daemon {
    process: Process,
    log: PathBuf,
    /// The HTTP client, if the daemon is a queen.
    http: Option<Http>,
    binary: Mutex<PathBuf>,
}

impl Daemon {
    /// Creates a daemon without starting it. `role` is `queen` or `forager`.
    pub(crate) fn new(name: String, role: &'static str, config: PathBuf, binary: &Path) -> Self {
        let log = config.with_extension("log");
        Self { process: Process::new(name, role, config), log, http: None, binary: Mutex::new(binary.to_owned()) }
    }

    pub(crate) fn listening_at(mut self, http: Http) -> Self {
        self.http = Some(http);
        self
    }

    /// The daemon's name, such as `queen-1` or `forager-2`.
    pub fn name(&self) -> &str {
        self.process.name()
    }

    /// The daemon's configuration file.
    pub fn config(&self) -> &Path {
        self.process.config()
    }

    /// The pid of the daemon's process. Panics if there is no process.
    pub fn pid(&self) -> i32 {
        self.process.pid().unwrap_or_else(|| panic!("{} is not running", self.name()))
    }

    /// Whether the daemon's process is alive and not paused.
    pub fn runs(&self) -> bool {
        self.process.pid().and_then(processes::state).is_some_and(|state| !"TZ".contains(state))
    }

    /// The daemon's log so far, across all restarts.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// The executable that [`Daemon::start`] runs.
    pub fn binary(&self) -> PathBuf {
        self.binary.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Starts the process from another executable, which later starts also use. The process must not be running.
    pub fn start_with(&self, binary: &Path) {
        binary.clone_into(&mut self.binary.lock().unwrap_or_else(PoisonError::into_inner));
        self.start();
    }

    /// Starts the process, which must not be running. For a queen, waits until it answers requests or has exited.
    pub fn start(&self) {
        self.spawn();
        if let Some(http) = self.http {
            wait_until(&format!("{} to listen", self.name()), LISTEN_TIMEOUT, || {
                if self.runs() { http.get("/healthz").map(drop) } else { Ok(()) }
            });
        }
    }

    pub(crate) fn spawn(&self) {
        self.process.start_with_log(Command::new(self.binary()), &self.log).expect("the process starts");
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&self) {
        let killed = self.process.kill().expect("a child process can be killed");
        assert!(killed.is_some(), "{} is not running", self.name());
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

    /// Sends SIGHUP and waits for the process to exit. A forager then leaves its programs running under its keeper.
    pub fn hang_up(&self) -> ExitStatus {
        self.stop_by(Signal::HUP)
    }

    pub(crate) fn kill_if_running(&self) {
        let _ = self.process.kill(); // the process may have exited already
    }

    fn stop_by(&self, signal: Signal) -> ExitStatus {
        processes::signal(self.pid(), signal);
        wait_until(&format!("{} to stop after {signal:?}", self.name()), STOP_TIMEOUT, || {
            self.process.try_wait()?.context("it is still running")
        })
    }
}

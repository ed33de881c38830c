//! Starts, signals and inspects one queen or forager process.

use std::fs::OpenOptions;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use rustix::process::Signal;

use crate::{signal, state};

/// The timeout for a signal to take effect.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(5);

/// The interval between checks of the process state.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// A queen or forager process that can be restarted, with one log file per start. Dropping it kills the process.
#[derive(Debug)]
pub struct Process {
    name: String,
    role: &'static str,
    config: PathBuf,
    start_count: AtomicU32,
    child: Mutex<Option<Child>>,
}

impl Process {
    /// Describes a process without starting it. `role` is `queen` or `forager`.
    pub fn new(name: String, role: &'static str, config: PathBuf) -> Self {
        Self { name, role, config, start_count: AtomicU32::new(0), child: Mutex::new(None) }
    }

    /// The process's name, such as `queen-1` or `forager-2`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The path of the process's configuration file.
    pub fn config(&self) -> &Path {
        &self.config
    }

    /// The number of times that the process has been started.
    pub fn life(&self) -> u32 {
        self.start_count.load(Ordering::Acquire)
    }

    /// The path of the log file for start number `life`, counted from 1.
    pub fn log(&self, life: u32) -> PathBuf {
        self.config.with_file_name(format!("{}.{life}.log", self.name))
    }

    /// Starts the process with `command`, which runs the binary, and returns its pid. Fails if it is already running.
    pub fn start(&self, command: Command) -> anyhow::Result<i32> {
        self.start_with_log(command, &self.log(self.life() + 1))
    }

    /// Like [`Process::start`], but appends to `log` instead of writing one log file per start.
    pub(crate) fn start_with_log(&self, mut command: Command, log: &Path) -> anyhow::Result<i32> {
        let mut child = self.child();
        ensure!(child.is_none(), "{} is already running", self.name);
        let file = OpenOptions::new().create(true).append(true).open(log);
        let log = file.with_context(|| format!("cannot open {}", log.display()))?;
        command.args([self.role, "run", "--config"]).arg(&self.config);
        // The daemon exits when its standard input closes, which happens whenever the test process ends, even by a
        // crash.
        command.arg("--exit-with-parent").stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log);
        command.process_group(0).env("RUST_BACKTRACE", "1");
        let started = command.spawn().with_context(|| format!("cannot start {}", self.name))?;
        let pid = started.id().cast_signed();
        *child = Some(started);
        self.start_count.fetch_add(1, Ordering::Release);
        Ok(pid)
    }

    /// Sends SIGKILL and reaps the process. Returns its pid, or `None` if it was not running.
    pub fn kill(&self) -> anyhow::Result<Option<i32>> {
        let Some(mut child) = self.child().take() else { return Ok(None) };
        child.kill()?;
        child.wait()?;
        Ok(Some(child.id().cast_signed()))
    }

    /// Sends SIGSTOP and waits until the process has stopped. Returns its pid, or `None` if it is not running.
    pub fn pause(&self) -> anyhow::Result<Option<i32>> {
        let Some(pid) = self.pid() else { return Ok(None) };
        signal(pid, Signal::STOP);
        let until = Instant::now() + SIGNAL_TIMEOUT;
        while state(pid) != Some('T') {
            ensure!(Instant::now() < until, "{} did not stop after SIGSTOP: {:?}", self.name, state(pid));
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(Some(pid))
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) {
        if let Some(pid) = self.pid() {
            signal(pid, Signal::TERM);
        }
    }

    /// Sends SIGCONT.
    pub fn resume(&self) {
        if let Some(pid) = self.pid() {
            signal(pid, Signal::CONT);
        }
    }

    /// The resident memory in KiB, or `None` if the process is not running.
    pub fn memory_kib(&self) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid()?)).ok()?;
        let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
        resident.trim().strip_suffix(" kB")?.parse().ok()
    }

    /// The exit status, if the process exited by itself. Each exit is returned only once.
    pub fn try_wait(&self) -> anyhow::Result<Option<ExitStatus>> {
        let mut child = self.child();
        let Some(status) = child.as_mut().map(Child::try_wait).transpose()?.flatten() else { return Ok(None) };
        *child = None;
        Ok(Some(status))
    }

    /// The pid, if the process was started and has not been reaped.
    pub fn pid(&self) -> Option<i32> {
        self.child().as_ref().map(|child| child.id().cast_signed())
    }

    fn child(&self) -> MutexGuard<'_, Option<Child>> {
        self.child.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.kill(); // the process may have exited already
    }
}

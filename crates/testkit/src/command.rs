//! Runs `antfarm` commands with a timeout and captures their output.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{Seek, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;

use crate::{binary, processes, seed, temp_root, wait};

/// The default timeout of a command.
const TIMEOUT: Duration = Duration::from_mins(2);

/// A builder for an `antfarm` command.
#[derive(Debug)]
pub struct Command {
    command: std::process::Command,
    within: Duration,
}

/// A running command. Dropping it kills the process.
#[derive(Debug)]
pub struct Running {
    child: Child,
    shown: String,
    stdout: File,
    stderr: File,
    deadline: Instant,
}

/// The result of a finished command.
#[derive(Debug, Clone)]
pub struct Finished {
    /// The command's arguments, for failure messages.
    pub shown: String,
    /// The exit status, or `None` if a signal killed the process.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
    /// How long the caller waited for the command to exit.
    pub took: Duration,
}

impl Command {
    /// Prepares a command that runs the `antfarm` binary under test with these arguments.
    pub fn antfarm<A: AsRef<OsStr>>(arguments: impl IntoIterator<Item = A>) -> Self {
        Self::with_binary(binary(), arguments)
    }

    /// Prepares a command that runs any executable, such as another build of `antfarm`, with these arguments.
    pub fn with_binary<A: AsRef<OsStr>>(binary: &Path, arguments: impl IntoIterator<Item = A>) -> Self {
        let mut command = std::process::Command::new(binary);
        command
            .args(arguments)
            .stdin(Stdio::null())
            .env_remove("ANTFARM_SERVER")
            .env_remove("ANTFARM_TOKEN")
            .env_remove("ANTFARM_CA");
        command.env("TMPDIR", temp_root());
        Self { command, within: TIMEOUT }
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.command.env(name, value);
        self
    }

    /// Sets the working directory.
    #[must_use]
    pub fn in_folder(mut self, folder: &Path) -> Self {
        self.command.current_dir(folder);
        self
    }

    /// Supplies `text` as standard input.
    #[must_use]
    pub fn stdin(mut self, text: &str) -> Self {
        let mut file = tempfile::tempfile_in(temp_root()).expect("a temporary file can be created");
        file.write_all(text.as_bytes()).and_then(|()| file.rewind()).expect("it can be written");
        self.command.stdin(file);
        self
    }

    /// Sets the timeout.
    #[must_use]
    pub fn within(mut self, within: Duration) -> Self {
        self.within = within;
        self
    }

    /// Starts the command in its own process group.
    pub fn start(mut self) -> Running {
        let file = || tempfile::tempfile_in(temp_root()).expect("a temporary file can be created");
        let (stdout, stderr) = (file(), file());
        let copy = |file: &File| file.try_clone().expect("a file can be opened twice");
        self.command.stdout(copy(&stdout)).stderr(copy(&stderr)).process_group(0);
        let shown = self.command.get_args().map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ");
        let child = self.command.spawn().expect("the binary can be run");
        Running { child, shown, stdout, stderr, deadline: Instant::now() + self.within }
    }

    /// Runs the command and waits for it to exit.
    pub fn run(self) -> Finished {
        self.start().finish()
    }
}

impl Running {
    /// The pid of the command's process.
    pub fn pid(&self) -> i32 {
        self.child.id().cast_signed()
    }

    /// What the command has written to standard output so far.
    pub fn stdout(&self) -> String {
        read(&self.stdout)
    }

    /// What the command has written to standard error so far.
    pub fn stderr(&self) -> String {
        read(&self.stderr)
    }

    /// Sends SIGINT, like Ctrl-C.
    pub fn interrupt(&self) {
        processes::signal(self.pid(), Signal::INT);
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self) {
        self.child.kill().expect("a child process can be killed");
        self.child.wait().expect("a child process can be waited for");
    }

    /// Waits for the command to exit. Panics if it exceeds its timeout.
    pub fn finish(mut self) -> Finished {
        let begun = Instant::now();
        let status = loop {
            if let Some(status) = self.child.try_wait().expect("a child process can be waited for") {
                break status;
            }
            if Instant::now() >= self.deadline {
                let (shown, out, err) = (self.shown.clone(), self.stdout(), self.stderr());
                panic!("`antfarm {shown}` did not exit in time; ANTFARM_SEED={}\n{out}\n{err}", seed());
            }
            std::thread::sleep(wait::POLL_INTERVAL);
        };
        let took = begun.elapsed();
        let (shown, stdout, stderr) = (self.shown.clone(), self.stdout(), self.stderr());
        Finished { shown, code: status.code(), stdout, stderr, took }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill(); // fails if the process has already exited
        let _ = self.child.wait();
    }
}

/// Reads a whole file without moving the file offset, because the child process shares that offset and may still be
/// writing.
fn read(file: &File) -> String {
    let length = file.metadata().map_or(0, |metadata| metadata.len());
    let mut bytes = vec![0; usize::try_from(length).expect("an output fits into memory")];
    file.read_exact_at(&mut bytes, 0).expect("a temporary file can be read");
    String::from_utf8_lossy(&bytes).into_owned()
}

impl Finished {
    /// Asserts that the command exited with this status.
    #[must_use]
    pub fn exits(self, code: i32) -> Self {
        // The likely cause comes first, because a CI log may keep only a few lines.
        let Self { code: actual, shown, stdout, stderr, .. } = &self;
        let last = stderr.lines().next_back().unwrap_or_default();
        assert!(*actual == Some(code), "status {actual:?}, not {code}: {last}\n`antfarm {shown}`\n{stdout}\n{stderr}");
        self
    }

    /// Standard output as one JSON document.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| {
            panic!("`antfarm {}` wrote no JSON: {error}\n{}\n{}", self.shown, self.stdout, self.stderr)
        })
    }
}

//! A program that the test itself runs, with all its descendants.

use std::fs;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::process::{ExitStatus, Stdio};

use antfarm_forager::MARK_VARIABLE;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::process::{Child, Command};

/// How much of the output is quoted.
const LAST_LINES: usize = 10;
const LAST_BYTES: u64 = 2 << 10;

/// Dropping it kills the program and its descendants.
pub(super) struct Process {
    pub(super) child: Child,
    /// The entry in the descendants' environment. `None` once they may stay.
    mark: Option<String>,
    output: fs::File,
}

impl Process {
    /// Starts it in its own process group. Standard output is piped or, like standard error, kept.
    pub(super) fn start(mut command: Command, pipes_output: bool) -> io::Result<Self> {
        let (mark, output) = (format!("{:016x}", rand::random::<u64>()), tempfile::tempfile()?);
        command.stdout(if pipes_output { Stdio::piped() } else { output.try_clone()?.into() });
        let child = command.stderr(output.try_clone()?).env(MARK_VARIABLE, &mark).process_group(0).spawn()?;
        Ok(Self { child, mark: Some(format!("{MARK_VARIABLE}={mark}")), output })
    }

    /// Runs a user's shell command to its end, and returns its status and last lines. It may leave a server running.
    pub(super) async fn run_script(script: &str) -> io::Result<(ExitStatus, String)> {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", "--", script]).stdin(Stdio::null());
        let mut process = Self::start(command, false)?;
        let status = process.child.wait().await?;
        process.mark = None;
        Ok((status, process.last_lines()))
    }

    /// Signals the process group, and then the descendants that have left it.
    pub(super) fn signal(&self, signal: Signal) {
        // Each of them may have exited already.
        if let Some(group) = self.child.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            let _ = kill_process_group(group, signal);
        }
        let Some(mark) = &self.mark else { return };
        for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
            if let Some(pid) = entry.file_name().to_str().and_then(|name| Pid::from_raw(name.parse().ok()?))
                && let Ok(variables) = fs::read(entry.path().join("environ"))
                && variables.split(|byte| *byte == 0).any(|variable| variable == mark.as_bytes())
            {
                let _ = kill_process(pid, signal);
            }
        }
    }

    pub(super) fn last_lines(&self) -> String {
        let (mut file, mut bytes) = (&self.output, Vec::new());
        let length = file.metadata().map_or(0, |metadata| metadata.len());
        let _ =
            file.seek(SeekFrom::Start(length.saturating_sub(LAST_BYTES))).and_then(|_| file.read_to_end(&mut bytes));
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<_> = text.trim().lines().collect();
        lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Stopped processes cannot start others while they are being killed.
        self.signal(Signal::STOP);
        self.signal(Signal::KILL);
    }
}

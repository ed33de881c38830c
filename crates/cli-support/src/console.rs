//! Console output: results go to standard output, and everything else to standard error.
//!
//! Control characters are escaped here, so commands can print remote text as they receive it.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context;
use serde::Serialize;

use crate::escape;
use crate::table::shortened;

/// The minimum interval between progress updates on a terminal.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(100);

/// The minimum interval between progress lines when standard error is not a terminal.
const PLAIN_INTERVAL: Duration = Duration::from_secs(2);

const MIN_COLUMNS_FOR_BAR: usize = 100;

/// A command's output streams. Clones share their state.
#[derive(Clone)]
pub struct Console(Arc<Settings>);

#[derive(Default)]
struct Settings {
    json: bool,
    quiet: bool,
    /// Whether standard error is a terminal, where a line can be overwritten.
    is_terminal: bool,
    /// The latest progress line.
    progress: Mutex<String>,
    /// Whether the reader of standard output has closed the pipe.
    is_closed: AtomicBool,
}

/// The error that ends a command early if standard output is closed and the command has nothing left to do but print.
/// The process then exits quietly with status 0.
#[derive(Debug, thiserror::Error)]
#[error("standard output is closed")]
pub struct OutputClosed;

impl Console {
    /// A console that follows `--json` and `--quiet`.
    pub fn new(json: bool, quiet: bool) -> Self {
        let is_terminal = io::stderr().is_terminal();
        Self(Arc::new(Settings { json, quiet, is_terminal, ..Settings::default() }))
    }

    /// Whether results are JSON.
    pub fn json(&self) -> bool {
        self.0.json
    }

    /// Whether standard error is a terminal, where progress is updated in place.
    pub fn is_terminal(&self) -> bool {
        self.0.is_terminal
    }

    /// Whether a progress line has room for a bar before its text.
    #[doc(hidden)]
    pub fn shows_bar(&self) -> bool {
        self.0.is_terminal && self.columns().is_none_or(|columns| columns >= MIN_COLUMNS_FOR_BAR)
    }

    /// The width of standard error, if that is a terminal that reports one.
    fn columns(&self) -> Option<usize> {
        let size = self.0.is_terminal.then(|| rustix::termios::tcgetwinsize(io::stderr()))?.ok()?;
        (size.ws_col > 0).then_some(size.ws_col.into())
    }

    /// Prints a command's result: `value` as one line of JSON with `--json`, and otherwise the output of `text`.
    pub fn result<T: Serialize>(&self, value: &T, text: impl FnOnce() -> String) -> anyhow::Result<()> {
        if !self.0.json {
            return self.print(&text());
        }
        let json = serde_json::to_string(value).context("cannot encode the result as JSON")?;
        self.write(format!("{}\n", escape::flattened(&json)).as_bytes())
    }

    /// Escapes `text` and writes it to standard output. A closed pipe is not an error, so that the command still
    /// finishes and returns its real exit status.
    pub fn print(&self, text: &str) -> anyhow::Result<()> {
        self.write(escape::text(text).as_bytes())
    }

    /// Like [`Console::print`], but leaves the data unchanged unless standard output is a terminal.
    pub fn print_verbatim(&self, data: &str) -> anyhow::Result<()> {
        self.print_bytes(data.as_bytes())
    }

    /// Like [`Console::print_verbatim`], for data that need not be UTF-8.
    #[doc(hidden)]
    pub fn print_bytes(&self, data: &[u8]) -> anyhow::Result<()> {
        if io::stdout().is_terminal() { self.print(&String::from_utf8_lossy(data)) } else { self.write(data) }
    }

    /// Fails once the reader has closed standard output. Use it only in loops that do nothing but print.
    pub fn ensure_open(&self) -> Result<(), OutputClosed> {
        if self.0.is_closed.load(Ordering::Relaxed) { Err(OutputClosed) } else { Ok(()) }
    }

    fn write(&self, data: &[u8]) -> anyhow::Result<()> {
        let progress = self.lock_progress();
        let is_visible = self.0.is_terminal && !progress.is_empty();
        if is_visible {
            let _ = write!(io::stderr().lock(), "\r\x1b[K"); // both streams may be the same terminal
        }
        let mut out = io::stdout().lock();
        match out.write_all(data).and_then(|()| out.flush()) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => self.0.is_closed.store(true, Ordering::Relaxed),
            Err(error) => return Err(error).context("cannot write to standard output"),
        }
        if is_visible {
            let _ = write!(io::stderr().lock(), "{progress}");
        }
        Ok(())
    }

    /// Prints a status message to standard error, unless `--quiet` is set.
    #[doc(hidden)]
    pub fn info(&self, text: &str) {
        if !self.0.quiet {
            self.notice(text);
        }
    }

    /// Prints suggested next steps, unless `--json` or `--quiet` is set.
    pub fn hint(&self, lines: &str) {
        if !lines.is_empty() && !self.0.json {
            self.info(lines.trim_end());
        }
    }

    /// Prints a message to standard error, even with `--quiet`.
    #[doc(hidden)]
    pub fn notice(&self, text: &str) {
        let text = escape::text(text);
        let mut progress = self.lock_progress();
        let mut err = io::stderr().lock();
        // A failed write to standard error cannot be reported.
        let _ = if self.0.is_terminal && !progress.is_empty() {
            write!(err, "\r\x1b[K{text}\n{progress}")
        } else {
            writeln!(err, "{text}")
        };
        let _ = err.flush();
        if !self.0.is_terminal {
            progress.clear();
        }
    }

    /// Asks a question, and returns whether the next line of standard input says yes.
    pub async fn confirm(&self, question: &str) -> bool {
        self.notice(&format!("{question} [y/N]"));
        let answer = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()?.ok()).await;
        matches!(answer.ok().flatten().map(|line| line.trim().to_lowercase()).as_deref(), Some("y" | "yes"))
    }

    /// The minimum interval between progress updates.
    pub fn progress_every(&self) -> Duration {
        if self.0.is_terminal { TERMINAL_INTERVAL } else { PLAIN_INTERVAL }
    }

    /// Shows progress: in place on a terminal, and otherwise as a new line.
    pub fn progress(&self, line: &str) {
        // A line that wraps cannot be overwritten.
        let line = shortened(&escape::line(line), self.columns().unwrap_or(usize::MAX) - 1);
        let mut progress = self.lock_progress();
        if self.0.quiet || *progress == line {
            return;
        }
        let mut err = io::stderr().lock();
        // A failed write to standard error cannot be reported.
        let _ = if self.0.is_terminal { write!(err, "\r\x1b[K{line}") } else { writeln!(err, "{line}") };
        let _ = err.flush();
        *progress = line;
    }

    /// Clears the progress line.
    pub fn end_progress(&self) {
        let mut progress = self.lock_progress();
        if self.0.is_terminal && !progress.is_empty() {
            let _ = write!(io::stderr().lock(), "\r\x1b[K");
        }
        progress.clear();
    }

    fn lock_progress(&self) -> MutexGuard<'_, String> {
        self.0.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

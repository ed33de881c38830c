//! Gives log lines their priority in systemd's journal, with the prefixes of sd-daemon(3).

use std::io::{self, Write};

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

use crate::escape;

/// Standard error as the destination of a log. Each write must be one whole record.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stderr {
    pub(super) is_journal: bool,
    level: Level,
}

impl Stderr {
    pub(super) fn new() -> Self {
        // A process whose standard error was redirected still inherits the variable, so its presence is not enough.
        let stream = rustix::fs::fstat(io::stderr()).map(|stat| format!("{}:{}", stat.st_dev, stat.st_ino));
        let is_journal = stream.is_ok_and(|stream| std::env::var("JOURNAL_STREAM") == Ok(stream));
        Self { is_journal, level: Level::ERROR }
    }

    /// Writes the error that ends the process, which may have several lines.
    pub(super) fn fatal(mut self, message: &str) {
        let _ = self.write_all(format!("{}\n", escape::text(message)).as_bytes()); // there is nowhere else to report it
    }
}

impl MakeWriter<'_> for Stderr {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        *self
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Self {
        Self { level: *event.level(), ..*self }
    }
}

impl Write for Stderr {
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        let prefix: &[u8] = match self.level {
            _ if !self.is_journal => b"",
            Level::ERROR => b"<3>",
            Level::WARN => b"<4>",
            Level::INFO => b"<6>",
            _ => b"<7>",
        };
        let parts: Vec<_> = record.split_inclusive(|byte| *byte == b'\n').flat_map(|line| [prefix, line]).collect();
        io::stderr().write_all(&parts.concat())?;
        Ok(record.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

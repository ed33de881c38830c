//! The log of a queen, forager or keeper on standard error, as text or JSON.

use std::io::{self, IsTerminal, Write};
use std::os::unix::process::CommandExt;

use antfarm_cli_support::logging::{LOG, LOG_FORMAT, LOG_MONOTONIC, LOG_STARTS};
use antfarm_env::SystemClocks;
use antfarm_forager::start_log;
use anyhow::Context;
use clap::{Args, ValueEnum};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

use crate::daemon::log_fields::EscapedFields;
use crate::daemon::log_priority::Stderr;
use crate::daemon::same_command_line;
use crate::escape;
use crate::exit::Exit;

/// The `tracing` target of the record that reports a fatal error or panic. `RUST_LOG` cannot hide it.
const FATAL: &str = "fatal";

/// The log options of a daemon.
#[derive(Debug, Args)]
pub(crate) struct LogArgs {
    /// Format of the log
    #[arg(long, value_name = "FORMAT", env = LOG_FORMAT, default_value = "text")]
    log_format: Format,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    /// One line of text per record
    Text,
    /// One JSON object per line
    Json,
}

impl LogArgs {
    /// Initializes logging and runs `daemon`. With the JSON format, a fatal error or panic is also logged as a JSON
    /// record.
    pub(crate) fn run(&self, daemon: impl FnOnce() -> anyhow::Result<Exit>) -> anyhow::Result<Exit> {
        let mut filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(LOG));
        if std::env::var_os(LOG_STARTS).is_some() {
            filter = filter.add_directive(format!("{}=trace", start_log::TARGET).parse()?);
        }
        let timer = Timer { is_monotonic: std::env::var_os(LOG_MONOTONIC).is_some() };
        // Ignore failed log writes, as on a full disk. Reporting the failure would write to standard error again, and
        // that would panic.
        let log = tracing_subscriber::fmt().log_internal_errors(false).with_timer(timer);
        let stderr = Stderr::new();
        match self.log_format {
            Format::Text => {
                let log = log.with_env_filter(filter).with_ansi(io::stderr().is_terminal());
                log.fmt_fields(EscapedFields).with_writer(stderr).init();
                if !stderr.is_journal {
                    return daemon();
                }
                let print_panic = std::panic::take_hook();
                std::panic::set_hook(Box::new(move |panic| {
                    stderr.fatal(&panic.to_string());
                    print_panic(panic); // for the thread's name and the backtrace
                }));
                daemon().or_else(|error| {
                    stderr.fatal(&format!("antfarm: {}", crate::exit::describe(&error)));
                    Ok(Exit::of(&error))
                })
            }
            Format::Json => {
                let filter = filter.add_directive(format!("{FATAL}=error").parse()?);
                let log = log.json().with_span_list(false).with_env_filter(filter);
                log.with_writer(EscapedJson(stderr)).init();
                std::panic::set_hook(Box::new(|panic| tracing::error!(target: FATAL, "{panic}")));
                daemon().or_else(|error| {
                    tracing::error!(target: FATAL, "{}", crate::exit::describe(&error));
                    Ok(Exit::of(&error))
                })
            }
        }
    }

    /// Sets `ANTFARM_LOG_FORMAT` to the selected format, so that the keeper inherits it.
    ///
    /// Safe Rust cannot change a process's environment, so this re-executes the same command line if necessary.
    pub(crate) fn export(&self) -> anyhow::Result<()> {
        let name = match self.log_format {
            Format::Text => "text",
            Format::Json => "json",
        };
        if std::env::var_os(LOG_FORMAT).unwrap_or_else(|| "text".into()) == name {
            return Ok(());
        }
        let program = std::env::current_exe().context("cannot find this program in /proc")?;
        let error = same_command_line(&program).env(LOG_FORMAT, name).exec();
        Err(error).context("cannot execute this program with the log format in its environment")
    }
}

struct Timer {
    is_monotonic: bool,
}

impl FormatTime for Timer {
    fn format_time(&self, writer: &mut Writer<'_>) -> std::fmt::Result {
        if self.is_monotonic {
            write!(writer, "{}", SystemClocks::monotonic().as_micros())
        } else {
            SystemTime.format_time(writer)
        }
    }
}

/// A writer that escapes the control characters that JSON allows unescaped. Each write is one whole log record.
struct EscapedJson<W>(W);

impl MakeWriter<'_> for EscapedJson<Stderr> {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        Self(self.0)
    }

    fn make_writer_for(&self, event: &tracing::Metadata<'_>) -> Self {
        Self(self.0.make_writer_for(event))
    }
}

impl<W: Write> Write for EscapedJson<W> {
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        self.0.write_all(escape::text(&String::from_utf8_lossy(record)).as_bytes())?;
        Ok(record.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_json_log_record_escapes_control_characters_without_changing_its_values() {
        let (file, path) = tempfile::NamedTempFile::new().expect("a temporary file").into_parts();
        let log = tracing_subscriber::fmt().json().with_writer(std::sync::Mutex::new(EscapedJson(file))).finish();
        let remote = "\"}\n{\"forged\r\n\x1b[2J\x7f\u{9b}\u{2028}\u{202e}";
        tracing::subscriber::with_default(log, || tracing::warn!(%remote, level = 2, "{remote}"));
        let log = std::fs::read_to_string(path).expect("it was written");
        assert!(log.trim_end().bytes().all(|byte| matches!(byte, b' '..=b'~')), "{log:?}");
        let record: serde_json::Value = log.parse().expect("it is JSON");
        assert_eq!(record["level"], "WARN");
        assert_eq!(record["fields"], serde_json::json!({"message": remote, "remote": remote, "level": 2}));
    }
}

//! `antfarm forager reload`: makes a forager on this machine read its configuration again.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use antfarm_forager::ProcessMark;
use anyhow::{Context, bail, ensure};
use clap::{Args, CommandFactory, FromArgMatches};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

use crate::cli::Cli;
use crate::console::Console;
use crate::daemon::{self, DaemonArgs, reload};
use crate::exit::{Exit, Stop};

/// How long the forager may take to check its configuration and restart.
const RELOAD_TIMEOUT: Duration = Duration::from_mins(2);

/// The interval between checks whether the forager has restarted.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The longest reply that is read.
const MAX_REPLY_BYTES: u64 = 1 << 20;

/// Reload a forager on this machine
///
/// The forager checks its configuration, and then executes the installed binary with the same process id. Its programs
/// keep running. If the configuration is invalid, nothing changes. The check contacts no queen. Run this as the
/// forager's user or as root.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/forager-reload.txt"))]
pub(super) struct Reload {
    /// Process id of the forager
    #[arg(long, value_parser = clap::value_parser!(i32).range(1..))]
    pid: i32,
    /// If the process is a container's PID 1 or older than 0.2.0, check its configuration and send SIGHUP
    #[arg(long)]
    or_hangup: bool,
}

impl Reload {
    pub(super) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let is_reloaded = daemon::block_on(async {
            let reloaded = tokio::time::timeout(RELOAD_TIMEOUT, self.reload()).await;
            reloaded.context("the forager did not finish the reload in time; see its log")?
        })?;
        let text = if is_reloaded { "reloaded\n" } else { "the configuration is valid; sent SIGHUP\n" };
        console.result(&json!({"pid": self.pid, "sent_sighup": !is_reloaded}), || text.to_owned())?;
        Ok(Exit::Done)
    }

    /// Returns false if it sent SIGHUP instead.
    async fn reload(&self) -> anyhow::Result<bool> {
        let pid = self.pid;
        kill(Pid::from_raw(pid), None).with_context(|| format!("cannot reload process {pid}"))?;
        let process = ProcessMark::of(pid.cast_unsigned()).with_context(|| format!("cannot read /proc/{pid}"))?;
        let Some(mut forager) = connect(process).await else { return self.hang_up().map(|()| false) };
        let mut reply = Vec::new();
        let exchange = async {
            forager.write_u8(reload::REQUEST).await?;
            forager.take(MAX_REPLY_BYTES).read_to_end(&mut reply).await
        };
        let Some((&status, reason)) = exchange.await.ok().and(reply.split_first()) else {
            bail!("the forager did not reply, because it is stopping or already reloading");
        };
        let refusal = format!("not reloaded: {}", String::from_utf8_lossy(reason));
        if status == Exit::Usage.code() {
            return Err(Stop::usage(refusal));
        }
        ensure!(status == Exit::Done.code(), refusal);
        while connect(process).await.is_none() {
            let is_running = ProcessMark::of(process.id) == Some(process);
            ensure!(is_running, "the forager exited during the reload; see its log");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(true)
    }

    fn hang_up(&self) -> anyhow::Result<()> {
        let pid = self.pid;
        let args = self.arguments().with_context(|| format!("process {pid} is not a forager"))?;
        ensure!(self.or_hangup, "process {pid} accepts no reloads: it is still starting, or needs --or-hangup");
        std::env::set_current_dir(format!("/proc/{pid}/cwd")).context("cannot enter the forager's directory")?;
        args.read_config().and_then(|text| text.forager()).context("not reloaded")?;
        kill(Pid::from_raw(pid), Signal::SIGHUP).context("cannot send SIGHUP")
    }

    /// The process's arguments, if it is `antfarm forager run`.
    fn arguments(&self) -> Option<DaemonArgs> {
        let line = std::fs::read(format!("/proc/{}/cmdline", self.pid)).ok()?;
        let words = line.strip_suffix(&[0])?.split(|byte| *byte == 0).map(OsStr::from_bytes);
        let matches = Cli::command().try_get_matches_from(words).ok()?;
        DaemonArgs::from_arg_matches(matches.subcommand_matches("forager")?.subcommand_matches("run")?).ok()
    }
}

/// Any process can bind an abstract address, so this checks which one listens.
async fn connect(process: ProcessMark) -> Option<UnixStream> {
    let stream = UnixStream::connect(reload::address(process)).await.ok()?;
    (stream.peer_cred().ok()?.pid()? == process.id.cast_signed()).then_some(stream)
}

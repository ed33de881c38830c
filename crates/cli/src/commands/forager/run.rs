//! `antfarm forager run`: the daemon that runs attempts.

use std::path::Path;
use std::pin::pin;
use std::sync::Arc;

use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_forager::{ForagerConfig, Host, KeeperCommand, Status};
use antfarm_storage::{Disk, SystemDisk};
use anyhow::Context;
use clap::Args;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::daemon::{self, ConfigText, DaemonArgs, Orphaned};
use crate::exit::Exit;
use crate::interrupts::Interrupts;

/// Run a forager in the foreground
///
/// SIGTERM or SIGINT drains the forager: it accepts no new work, finishes running attempts and exits. A second signal
/// terminates running attempts and exits immediately. On SIGHUP it exits immediately while its keeper keeps the
/// programs running; the next forager with the same data directory, such as a newer version, takes them over. Logs go
/// to standard error; RUST_LOG sets the level (default: `info`, and only errors for openraft).
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/forager-run.txt"))]
pub(super) struct Run {
    #[command(flatten)]
    daemon: DaemonArgs,
}

impl Run {
    pub(super) fn run(&self) -> anyhow::Result<Exit> {
        let config = parse(&self.daemon.read_config()?)?;
        daemon::start_log();
        let keeper = KeeperCommand { exit_with: self.daemon.parent()?, ..KeeperCommand::this_program() };
        let orphaned = self.daemon.orphaned();
        daemon::block_on(serve(config, keeper, orphaned))
    }
}

/// Reads a configuration; its relative paths are relative to the file.
pub(crate) fn parse(text: &ConfigText) -> anyhow::Result<ForagerConfig> {
    let config = ForagerConfig::parse(&text.overridden()?).map_err(|why| text.faulty(&why))?;
    let folder = Path::new(&text.name).parent().unwrap_or(Path::new(""));
    let folder = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned()); // fails only without a current folder
    let config = config.resolved_in(&folder);
    config.check().map_err(|why| text.faulty(&why))?;
    Ok(config)
}

/// How a forager is to end.
enum Ending {
    Itself,
    Drain,
    HandOver,
    Orphaned,
}

async fn serve(config: ForagerConfig, keeper: KeeperCommand, mut orphaned: Orphaned) -> anyhow::Result<Exit> {
    let interrupts = Interrupts::listen()?;
    let mut hangup = signal(SignalKind::hangup()).context("cannot handle SIGHUP")?;
    let disk: Arc<dyn Disk> = Arc::new(SystemDisk);
    let (env, net) = (Env::new(SystemEnvironment::current()), Net::new(TcpNetwork));
    let host = Host::this(keeper).context("cannot read this machine's boot id")?;
    let forager =
        antfarm_forager::Forager::start(env, disk, net, host, config).await.context("cannot start the forager")?;
    tracing::info!("forager started");
    let status = forager.watch();
    let mut ended = pin!(ended(status.clone()));
    let ending = tokio::select! {
        () = &mut ended => Ending::Itself,
        () = interrupts.reach(1) => Ending::Drain,
        _ = hangup.recv() => Ending::HandOver,
        () = orphaned.wait() => Ending::Orphaned,
    };
    match ending {
        Ending::Itself | Ending::Orphaned => forager.stop(),
        Ending::HandOver => {
            tracing::info!("handing over: the keeper keeps programs running");
            forager.hand_over();
        }
        Ending::Drain => {
            tracing::info!("draining; send another signal to stop immediately");
            forager.drain();
            tokio::select! {
                () = &mut ended => {}
                _ = hangup.recv() => forager.hand_over(),
                () = interrupts.reach(2) => forager.stop(),
                () = orphaned.wait() => forager.stop(),
            }
        }
    }
    forager.wait().await?;
    let calls = status.borrow().calls;
    tracing::info!(calls = calls.number, digest = calls.digest, "stopped");
    Ok(Exit::Done)
}

/// Waits until the forager has ended, and says nothing more.
async fn ended(mut status: watch::Receiver<Status>) {
    while status.changed().await.is_ok() {}
}

//! `antfarm forager run`: the daemon that runs attempts.

use std::pin::pin;
use std::sync::Arc;

use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_forager::{ForagerConfig, ForagerOptions, Host, KeeperCommand, Status};
use antfarm_storage::{Disk, SystemDisk};
use anyhow::Context;
use clap::Args;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::cli::Global;
use crate::daemon::{self, DaemonArgs, Orphaned};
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
    pub(super) fn run(&self, global: &Global) -> anyhow::Result<Exit> {
        self.daemon.log.export()?;
        self.daemon.log.run(|| self.start(global))
    }

    fn start(&self, global: &Global) -> anyhow::Result<Exit> {
        let (config, mut options) = self.daemon.read_config()?.forager()?;
        options.canary_token.clone_from(&global.token);
        if config.builtin_tools && options.tls.is_none() && options.append_dirs.is_none() {
            tracing::warn!(
                "the built-in tool `append` can write to any file of this user; set `append_dirs`, or `builtin_tools = false`"
            );
        }
        for problem in options.unusable_paths() {
            tracing::warn!("{problem}; attempts fail until this is corrected");
        }
        let keeper = KeeperCommand { exit_with: self.daemon.parent()?, ..KeeperCommand::this_program() };
        let orphaned = self.daemon.orphaned();
        daemon::block_on(serve((config, options), keeper, orphaned))
    }
}

async fn serve(
    config: (ForagerConfig, ForagerOptions),
    keeper: KeeperCommand,
    mut orphaned: Orphaned,
) -> anyhow::Result<Exit> {
    let interrupts = Interrupts::listen()?;
    let mut hangup = signal(SignalKind::hangup()).context("cannot handle SIGHUP")?;
    let disk: Arc<dyn Disk> = Arc::new(SystemDisk);
    let (env, net) = (Env::new(SystemEnvironment::current()), Net::new(TcpNetwork));
    let host = Host::this(keeper).context("cannot read this machine's boot id")?;
    let forager = antfarm_forager::Forager::start_with_options(env, disk, net, host, config)
        .await
        .context("cannot start the forager")?;
    tracing::info!("forager started");
    let status = forager.watch();
    let mut wait_until_stopped = pin!(wait_until_stopped(status.clone()));
    tokio::select! {
        () = &mut wait_until_stopped => forager.stop(),
        () = orphaned.wait() => forager.stop(),
        _ = hangup.recv() => {
            tracing::info!("exiting for a restart; the keeper keeps programs running");
            forager.hand_over();
        }
        () = interrupts.reach(1) => {
            tracing::info!("draining; send another signal to stop immediately");
            forager.drain();
            tokio::select! {
                () = &mut wait_until_stopped => {}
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

/// Waits until the forager has stopped, which closes its status channel.
async fn wait_until_stopped(mut status: watch::Receiver<Status>) {
    while status.changed().await.is_ok() {}
}

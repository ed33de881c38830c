//! `antfarm forager run`: the daemon that runs attempts.

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;

use antfarm_cli_support::profile;
use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_forager::{ForagerConfig, ForagerHandle, ForagerOptions, Host, KeeperCommand};
use antfarm_storage::{Disk, SystemDisk};
use anyhow::Context;
use clap::Args;
use nix::sys::signal::Signal;

use crate::cli::Global;
use crate::daemon::reload::{self, Reloads};
use crate::daemon::signals::Signals;
use crate::daemon::{self, DaemonArgs, Orphaned, notify};
use crate::exit::Exit;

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
        let (config, mut options) = self.daemon.read_config()?.forager().map_err(daemon::restartable)?;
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
        Signals::block()?;
        let orphaned = self.daemon.orphaned();
        daemon::block_on(serve(&self.daemon, (config, options), keeper, orphaned))
    }
}

async fn serve(
    args: &DaemonArgs,
    mut config: (ForagerConfig, ForagerOptions),
    keeper: KeeperCommand,
    orphaned: Orphaned,
) -> anyhow::Result<Exit> {
    let signals = Signals::open().context("cannot handle signals")?;
    let running = config.0.clone();
    let disk: Arc<dyn Disk> = Arc::new(SystemDisk);
    let (env, net) = (Env::new(SystemEnvironment::current()), Net::new(TcpNetwork));
    config.1.fit_to_machine(&env, &running.name).context("cannot use `enforcement = \"cgroup\"`")?;
    let host = Host::this(keeper).context("cannot read this machine's boot id")?;
    let forager = antfarm_forager::Forager::start_with_options(env, disk, net, host, config)
        .await
        .context("cannot start the forager")?;
    let reloads = Reloads::listen(args, running);
    tracing::info!("forager started");
    if let Some(warning) = profile::warning() {
        tracing::warn!("{warning}");
    }
    notify::ready();
    let status = forager.watch();
    let next_program = tokio::select! {
        never = notify::feed_watchdog(async || forager.responds().await) => match never {},
        next_program = control(&forager, &signals, reloads, orphaned) => next_program?,
    };
    forager.wait().await?;
    let calls = status.borrow().calls;
    tracing::info!(calls = calls.number, digest = calls.digest, "stopped");
    next_program.map_or(Ok(Exit::Done), |program| Err(reload::execute(&program)))
}

/// Handles signals and reload requests until the forager is about to exit. For a reload, returns the program to execute.
async fn control(
    forager: &ForagerHandle,
    signals: &Signals,
    reloads: Reloads<'_>,
    mut orphaned: Orphaned,
) -> anyhow::Result<Option<PathBuf>> {
    let mut stopped = pin!(forager.stopped());
    let mut is_draining = false;
    loop {
        let signal = tokio::select! {
            () = &mut stopped => break,
            () = orphaned.wait() => break,
            signal = signals.next() => signal.context("cannot read a signal")?,
            client = reloads.next(is_draining) => {
                tracing::info!("reloading; the keeper keeps programs running");
                notify::restarting();
                forager.hand_over();
                return Ok(Some(reloads.confirm(client).await));
            }
        };
        if signal == Signal::SIGHUP {
            tracing::info!("exiting for a restart; the keeper keeps programs running");
            forager.hand_over();
            return Ok(None);
        }
        if std::mem::replace(&mut is_draining, true) {
            break;
        }
        tracing::info!("draining; send another signal to stop immediately");
        notify::stopping("Waiting for running attempts");
        forager.drain();
    }
    forager.stop();
    Ok(None)
}

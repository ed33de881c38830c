//! `antfarm queen run`: runs a replica of the scheduler.

use std::path::Path;
use std::sync::Arc;

use antfarm_cli_support::profile;
use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_model::FeatureLevel;
use antfarm_queen::{ProcessFault, QueenConfig, QueenHandle, QueenOptions};

use antfarm_replication::bad_entry::BadEntry;
use antfarm_replication::{Failure, SystemRuntime};
use antfarm_storage::{Disk, SystemDisk};
use anyhow::Context;
use clap::{Args, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

use crate::daemon::{self, DaemonArgs, Orphaned};
use crate::daemon::{bad_data, data_dir, lost_disk, memory, notify, process_fault, process_name};
use crate::exit::Exit;
use crate::interrupts::Interrupts;

/// File descriptors reserved for the log, snapshots and peers, besides those for clients and foragers.
const OTHER_FILES: u64 = 256;

/// The file descriptors per client connection. The second is for forwarding a request to the leader.
const FILES_PER_CONNECTION: u64 = 2;

/// The minimum connection limit, which applies however low the open-file limit is.
const MIN_CONNECTIONS: u32 = 64;

/// Run a queen: a replica of the control plane
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/queen.txt"))]
pub(crate) struct Queen {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Run(Run),
}

/// Run a queen in the foreground
///
/// On SIGTERM or SIGINT the queen transfers leadership and exits. A second signal exits immediately, which is also
/// safe. SIGHUP is ignored. Logs go to standard error; RUST_LOG sets the level (default: `info`, and only errors for
/// openraft).
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../help/queen-run.txt"))]
struct Run {
    #[command(flatten)]
    daemon: DaemonArgs,
    /// Allow non-loopback addresses without TLS and tokens; anyone who can reach them controls the cluster
    #[arg(long)]
    insecure: bool,
}

impl Queen {
    pub(crate) fn run(&self) -> anyhow::Result<Exit> {
        let Command::Run(run) = &self.command;
        memory::tune_allocator();
        process_name::restore();
        run.daemon.log.run(|| {
            let (mut config, options) = run.config().map_err(daemon::restartable)?;
            if let Some(warning) = daemon::certificate_address_warning(&config, &options) {
                tracing::warn!("{warning}");
            }
            config.limits.connections = cap_connections(config.limits.connections);
            explain_panics();
            let orphaned = run.daemon.orphaned();
            antfarm_cli_support::runtime::block_on_with(memory::runtime(), serve(run, config, options, orphaned))
        })
    }
}

impl Run {
    fn config(&self) -> anyhow::Result<(QueenConfig, QueenOptions)> {
        let mut text = self.daemon.read_config()?;
        if self.insecure {
            text.overrides.push(("insecure".to_owned(), "true".to_owned()));
        }
        text.queen()
    }
}

/// Caps `connections` to fit the open-file limit, so that clients cannot use up the descriptors that storage needs.
fn cap_connections(connections: u32) -> u32 {
    let files = daemon::raise_open_files();
    let most = files.saturating_sub(OTHER_FILES) / FILES_PER_CONNECTION;
    let most = u32::try_from(most).unwrap_or(u32::MAX).max(MIN_CONNECTIONS);
    if most < connections {
        tracing::warn!(
            "the open-file limit is {files}, so this queen accepts {most} concurrent connections instead of \
             {connections}: raise that limit (ulimit -n, LimitNOFILE), or lower limits.connections"
        );
    }
    connections.min(most)
}

async fn serve(run: &Run, config: QueenConfig, options: QueenOptions, mut orphaned: Orphaned) -> anyhow::Result<Exit> {
    let interrupts = Interrupts::listen()?;
    ignore_hangups()?;
    let disk: Arc<dyn Disk> = Arc::new(SystemDisk);
    let lock = data_dir::acquire(&config.data_dir).context("cannot use the queen's data directory (`data_dir`)")?;
    data_dir::complete_replacement(&config.data_dir).context("cannot complete an interrupted restore")?;
    antfarm_queen::Queen::make_room(&disk, &config.data_dir).context("cannot free space on the full disk")?;
    let directory = config.data_dir.clone();
    std::mem::forget(lock); // consensus may write until the process exits
    let queen = match start(disk, config.clone(), options.clone()).await {
        Ok(queen) => queen,
        Err(error) => return Err(bad_data::repair_or(error, &config, &options).await),
    };
    tracing::info!(http = queen.http_address(), "queen started");
    if let Some(warning) = profile::warning() {
        tracing::warn!("{warning}");
    }
    notify::ready();
    let mut restart = false;
    tokio::select! {
        never = notify::feed_watchdog(async || queen.responds().await) => match never {},
        restarting = until_restart(run, &queen, &directory) => restart = restarting.map(|()| true)?,
        () = lost_disk::delete_after_repair(directory.clone(), &queen) => {}
        error = bad_data::repair_when_due(&directory, &queen) => return Err(error),
        failure = queen.failed() => if queen.awaits_restart() {
            restart = true;
        } else {
            // Exit with status 0 if this queen was removed from the cluster, so that a supervisor does not restart it.
            anyhow::ensure!(failure == Failure::Removed, "the queen stopped: {failure}");
            tracing::warn!("{failure}");
            return Ok(Exit::Done);
        },
        () = interrupts.reach(1) => notify::stopping("Stopping"),
        () = orphaned.wait() => {
            tracing::info!("the parent process exited");
            return Ok(Exit::Done);
        }
    }
    tracing::info!("stopping; send another signal to stop immediately");
    tokio::select! {
        () = queen.stop() => tracing::info!("stopped"),
        () = interrupts.reach(2) => tracing::info!("stopped immediately"),
        () = orphaned.wait() => restart = false,
    }
    if restart && !interrupts.any() {
        return Err(process_fault::restart());
    }
    Ok(Exit::Done)
}

async fn start(disk: Arc<dyn Disk>, config: QueenConfig, options: QueenOptions) -> anyhow::Result<QueenHandle> {
    let engine = data_dir::open_log(&config.data_dir, config.storage.engine).context("cannot open the log")?;
    let (env, net) = (Env::new(SystemEnvironment::current()), Net::new(TcpNetwork));
    let started = antfarm_queen::Queen::start_with_options::<SystemRuntime>(
        env,
        daemon::start_consensus_runtime()?,
        engine,
        disk,
        net,
        (config, options),
        FeatureLevel::LATEST,
    );
    started.await.context("cannot start the queen")
}

/// Makes a panic in `apply` name its log entry and the way out.
fn explain_panics() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        if let Some(bad) = BadEntry::of_panic(panic) {
            tracing::error!("{}", bad.advice());
            std::process::abort(); // a build that unwinds would keep serving a half-changed state
        }
    }));
}

/// By default SIGHUP would kill the queen, and systemd would take that for a clean exit.
fn ignore_hangups() -> anyhow::Result<()> {
    let mut hangups = signal(SignalKind::hangup()).context("cannot handle SIGHUP")?;
    tokio::spawn(async move {
        while hangups.recv().await.is_some() {
            tracing::warn!("ignoring SIGHUP: certificates reload by themselves, and other changes need a restart");
        }
    });
    Ok(())
}

/// Injects the process faults that a drill requests. Returns when the drill requests a clean restart.
async fn until_restart(run: &Run, queen: &QueenHandle, data_dir: &Path) -> anyhow::Result<()> {
    loop {
        match queen.process_fault().await {
            ProcessFault::Restart => match run.config() {
                Ok((_, options)) if queen.must_lose_disk() && !options.repair_enabled => {
                    tracing::error!(
                        "not losing the disk for the drill, because the configuration has lost `repair.enabled`"
                    );
                }
                Ok(_) if queen.must_lose_disk() => match lost_disk::request(data_dir) {
                    Ok(()) => return Err(process_fault::restart()), // without a leadership transfer, as in a real loss
                    Err(error) => tracing::error!("not losing the disk for the drill: {error:#}"),
                },
                Ok(_) => return Ok(()),
                Err(error) => {
                    tracing::error!("not restarting for the drill, because the queen would not start: {error:#}");
                }
            },
            ProcessFault::Kill => process_fault::kill(),
            ProcessFault::Pause(duration) => {
                if let Err(error) = process_fault::pause(duration) {
                    tracing::error!("cannot pause for the drill: {error:#}");
                }
            }
        }
    }
}

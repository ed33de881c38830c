//! The cluster that is measured: real processes under one temporary folder, with default settings.

use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_cli_support::Global;
use antfarm_cli_support::Tool;
use antfarm_cli_support::connection;
use antfarm_cli_support::local_cluster::child::{Running, Spec};
use antfarm_cli_support::local_cluster::layout::{Layout, Reservation, Scheduling};
use antfarm_cli_support::logging::LOG;
use antfarm_client::views::{self, Forager};
use antfarm_client::{Client, Page};
use antfarm_drill::Sightings;
use antfarm_env::{Env, SystemEnvironment};
use antfarm_model::{Order, Span};
use anyhow::{Context, ensure};
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::relays::Relays;

/// How long the cluster may take to become healthy.
const HEALTHY_TIMEOUT: Duration = Duration::from_mins(1);
/// The interval between health polls.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running cluster. Dropping it kills its processes.
pub(super) struct Cluster {
    pub(super) env: Env,
    pub(super) client: Client,
    pub(super) sightings: Sightings,
    /// One client per queen, in order of member id from 1.
    pub(super) each: Vec<Client>,
    queens: Vec<(Spec, Option<Running>)>,
    foragers: Vec<(Spec, Running)>,
    relays: Option<Relays>,
    ledgers: PathBuf,
    _ports: Reservation,
    // The directory with the processes' files. It is the last field, so it is removed after the processes are killed.
    folder: TempDir,
}

/// The Antfarm build to measure, and the command-line options for connecting to it.
pub(super) struct Target {
    pub(super) global: Global,
    /// The executable to run as the daemons, or `None` for the current executable.
    pub(super) binary: Option<PathBuf>,
}

/// The size and settings of a cluster.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Shape {
    pub(super) queens: u16,
    pub(super) foragers: u16,
    pub(super) slots: u32,
    /// The number of attempts that each forager may queue beyond its slots. `None` selects automatic prefetch.
    pub(super) prefetch: Option<u32>,
    /// The daemons' `RUST_LOG` filter. `None` uses the default filter, and also parses the foragers' logs to time the
    /// first assignment of each epoch.
    pub(super) log: Option<&'static str>,
    /// If set, queens reach each other through relays that add this round-trip time and can isolate a queen.
    pub(super) relayed: Option<Duration>,
    /// How long finished graphs are kept. `None` uses the default.
    pub(super) retention: Option<Span>,
    /// Whether the cluster uses TLS and tokens.
    pub(super) secure: bool,
    /// Whether the cluster has an object store, in its directory.
    pub(super) store: bool,
    pub(super) order: Order,
}

/// The status of a healthy cluster.
pub(super) struct Healthy {
    /// The leader's member id.
    pub(super) leader: u64,
    pub(super) term: u64,
    pub(super) foragers: Vec<Forager>,
}

impl Cluster {
    /// Starts a cluster whose foragers have `tools` in addition to the built-in ones.
    pub(super) async fn start(shape: Shape, tools: &[Tool], target: &Target) -> anyhow::Result<Self> {
        let Shape { queens, foragers, slots, prefetch, log, relayed, retention, secure, store, order } = shape;
        let env = Env::new(SystemEnvironment::current());
        let folder = tempfile::Builder::new().prefix("antfarm-bench-").tempdir();
        let folder = folder.context("cannot create a temporary directory")?;
        let dir = folder.path().canonicalize().context("cannot resolve the temporary directory")?;
        let layout = Layout {
            dir,
            queens,
            foragers,
            slots,
            prefetch,
            relayed: relayed.is_some(),
            secure,
            binary: target.binary.clone(),
            retention,
            scheduling: Scheduling { order, ..Scheduling::default() },
            ..Layout::default()
        };
        let (layout, ports) = layout.on_reserved_ports(&env)?;
        let relays = if let Some(round_trip) = relayed {
            let ports = (1..=queens).map(|queen| (layout.raft(queen), layout.raft_listen(queen)));
            Some(Relays::start(&ports.collect::<Vec<_>>(), round_trip / 2).await?)
        } else {
            None
        };
        let store = store.then(|| layout.create_store()).transpose()?;
        let specs = layout.write_queens_with(&env, store.as_ref())?;
        let global = &layout.credentials(&target.global);
        let each = (1..=queens).map(|queen| connection::client(global, &[layout.url(queen)]));
        let each = each.collect::<anyhow::Result<_>>()?;
        let queens = specs.into_iter().map(|spec| {
            let running = log.map_or_else(|| spec.start(), |log| spec.start_logging(log))?;
            Ok((spec, Some(running)))
        });
        let queens = queens.collect::<anyhow::Result<_>>()?;
        let ledgers = layout.ledgers();
        std::fs::create_dir_all(&ledgers).context("cannot create a directory for ledgers")?;
        let sightings = Sightings::default();
        let foragers = layout
            .write_foragers_with(tools, None, &antfarm_forager::Secrets::default(), store.as_ref(), &[])?
            .into_iter()
            .map(|spec| {
                let running =
                    if let Some(log) = log { spec.start_logging(log)? } else { sightings.start(&spec, LOG)? };
                Ok((spec, running))
            });
        let foragers = foragers.collect::<anyhow::Result<_>>()?;
        Ok(Self {
            client: layout.client(global)?,
            env,
            sightings,
            each,
            queens,
            foragers,
            relays,
            ledgers,
            _ports: ports,
            folder,
        })
    }

    /// A client that connects only to the queen with this member id.
    pub(super) fn client_of(&self, queen: u64) -> anyhow::Result<Client> {
        Ok(self.each[self.index(queen)?].clone())
    }

    /// The pids of all queens.
    pub(super) fn queen_pids(&self) -> Vec<i32> {
        self.queens.iter().filter_map(|(_, running)| Some(running.as_ref()?.pid())).collect()
    }

    /// The pids of all foragers.
    pub(super) fn forager_pids(&self) -> Vec<i32> {
        self.foragers.iter().map(|(_, running)| running.pid()).collect()
    }

    /// The directory with the data and logs of all processes.
    pub(super) fn directory(&self) -> &Path {
        self.folder.path()
    }

    /// The path of the file `name` in the directory where foragers may write with the `append` tool.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.ledgers.join(name)
    }

    /// Waits until all queens agree on a leader, the leader can reach every queen, and all foragers are ready.
    pub(super) async fn healthy(&self) -> anyhow::Result<Healthy> {
        let mut why = anyhow::anyhow!("no status received");
        let polling = async {
            loop {
                match self.check_health().await {
                    Ok(healthy) => return healthy,
                    Err(missing) => why = missing,
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        let healthy = timeout(HEALTHY_TIMEOUT, polling).await.ok();
        healthy.ok_or(why).with_context(|| format!("the cluster is not healthy after {} s", HEALTHY_TIMEOUT.as_secs()))
    }

    async fn check_health(&self) -> anyhow::Result<Healthy> {
        let each = self.client.show_cluster_of_each().await;
        let each: Vec<views::Cluster> = each.into_iter().flatten().collect();
        ensure!(each.len() == self.queens.len(), "{} of {} queens respond", each.len(), self.queens.len());
        let (leader, term) = (each[0].leader.context("no leader")?, each[0].term);
        ensure!(
            each.iter().all(|view| (view.leader, view.term) == (Some(leader), term)),
            "they follow different leaders"
        );
        let cluster = self.client.show_cluster().await?;
        let members = &cluster.members;
        ensure!(members.iter().all(|member| member.reachable), "the leader cannot reach a queen");
        let mut foragers = self.client.list_foragers(&Page::first()).await?.foragers;
        foragers.retain(|forager| self.foragers.iter().any(|(spec, _)| spec.name == forager.name));
        let ready = foragers.iter().filter(|forager| forager.state == "ready").count();
        ensure!(ready == self.foragers.len(), "{ready} of {} foragers are ready", self.foragers.len());
        Ok(Healthy { leader, term, foragers })
    }

    pub(super) fn signal(&self, queen: u64, signal: Signal) -> anyhow::Result<()> {
        self.queens[self.index(queen)?].1.as_ref().context("the queen is not running")?.signal(signal)
    }

    /// Isolates a queen from the other queens, or ends the isolation if `queen` is `None`. Requires `Shape::relayed`.
    pub(super) fn isolate(&self, queen: Option<u64>) -> anyhow::Result<()> {
        self.relays.as_ref().context("there are relays between these queens")?.isolate(queen);
        Ok(())
    }

    /// Waits until a queen's process has ended, and starts it again.
    pub(super) async fn restart(&mut self, queen: u64) -> anyhow::Result<()> {
        let index = self.index(queen)?;
        let (spec, running) = &mut self.queens[index];
        if let Some(mut running) = running.take() {
            running.wait().await;
        }
        *running = Some(spec.start()?);
        Ok(())
    }

    /// Stops `forager-1` and starts it again, without waiting for its registration.
    pub(super) async fn restart_forager(&mut self) -> anyhow::Result<()> {
        let (spec, running) = self.foragers.remove(0);
        running.stop(std::future::pending()).await;
        let running = spec.start_logging(LOG)?;
        self.foragers.insert(0, (spec, running));
        Ok(())
    }

    /// Stops the queens and starts them from a backup. Guarded work then waits for `previous_lease`.
    pub(super) async fn restore(&mut self, backup: &Path, previous_lease: Span) -> anyhow::Result<()> {
        stop_all(self.queens.iter_mut().filter_map(|(_, running)| running.take())).await;
        for (spec, _) in &self.queens {
            let mut command = Command::new(spec.binary.clone().map_or_else(std::env::current_exe, Ok)?);
            command.args(["cluster", "restore", "--force", "--previous-lease", &previous_lease.to_string()]);
            command.arg("--config").arg(&spec.config).arg(backup).kill_on_drop(true);
            let output = command.output().await.context("cannot run `antfarm cluster restore`")?;
            let message = String::from_utf8_lossy(&output.stderr);
            ensure!(output.status.success(), "cannot restore {}: {}", spec.name, message.trim());
        }
        for (spec, running) in &mut self.queens {
            *running = Some(spec.start_logging(LOG)?);
        }
        Ok(())
    }

    /// Stops all processes, foragers first, and returns their logs.
    pub(super) async fn stop(self) -> Logs {
        let (queens, foragers) = (logs(&self.queens), logs(&self.foragers));
        stop_all(self.foragers.into_iter().map(|(_, running)| running)).await;
        stop_all(self.queens.into_iter().filter_map(|(_, running)| running)).await;
        Logs { queens, foragers, _folder: self.folder }
    }

    /// The position in `queens` and `each` of the queen with this member id.
    fn index(&self, queen: u64) -> anyhow::Result<usize> {
        (1..).take(self.queens.len()).position(|member: u64| member == queen).context("it is one of the queens")
    }
}

/// The log files of a stopped cluster. Dropping this value deletes them.
pub(super) struct Logs {
    /// The queens' log files, in order of member id.
    pub(super) queens: Vec<PathBuf>,
    pub(super) foragers: Vec<PathBuf>,
    _folder: TempDir,
}

fn logs<T>(children: &[(Spec, T)]) -> Vec<PathBuf> {
    children.iter().map(|(spec, _)| spec.log.clone()).collect()
}

async fn stop_all(running: impl Iterator<Item = Running>) {
    let mut ending: JoinSet<()> = running.map(|one| one.stop(std::future::pending())).collect();
    while ending.join_next().await.is_some() {}
}

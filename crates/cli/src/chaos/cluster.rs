//! The temporary cluster of a chaos test, and the faults that affect it as a whole.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use antfarm_cli_support::local_cluster::layout::{Layout, Reservation};
use antfarm_cli_support::local_cluster::supervise::{Group, Pids, Supervision};
use antfarm_client::Client;
use antfarm_client::api::StoreStatus;
use antfarm_client::views::LeaderView;
use antfarm_env::{Env, SystemEnvironment};
use antfarm_forager::Secrets;
use antfarm_model::Span;
use anyhow::{Context as _, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::net::UnixListener;
use tokio::time::{sleep, timeout};

use super::fault::{Fault, Kind};
use super::gate::Prefix;
use crate::cli::Global;
use crate::connection;
use crate::dev::{self, ClusterArgs};
use crate::input::tools_file::Tool;

/// How long the store is away.
const OUTAGE: Duration = Duration::from_secs(1);

/// How long to wait for a new leader, or for a queen that restarts.
const TIMEOUT: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Span = Span(120_000);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

pub(super) struct Cluster {
    pub(super) client: Client,
    /// Where the gates ask.
    pub(super) listener: UnixListener,
    pub(super) gate: Prefix,
    /// A client for each queen alone.
    queens: Vec<Client>,
    layout: Layout,
    specs: dev::Specs,
    tools: Vec<Tool>,
    pids: Pids,
    groups: [Group; 2],
    _ports: Reservation,
    _dir: TempDir,
}

/// Runs its function when it is dropped, so that an interrupted fault ends too.
struct Undo<F: FnMut()>(F);

impl<F: FnMut()> Drop for Undo<F> {
    fn drop(&mut self) {
        self.0();
    }
}

impl Cluster {
    /// Starts the daemons, with a gate before each tool.
    pub(super) fn start(
        args: &ClusterArgs,
        (layout, secrets): (Layout, Secrets),
        mut tools: Vec<Tool>,
        has_stubs: bool,
        global: &Global,
        supervision: &Supervision,
    ) -> anyhow::Result<Self> {
        // Whoever can reach the socket can have the test run a command.
        let dir =
            tempfile::Builder::new().prefix("antfarm-chaos-").permissions(Permissions::from_mode(0o700)).tempdir();
        let (dir, env) = (dir.context("cannot create a temporary directory")?, Env::new(SystemEnvironment::current()));
        // Stubs are shell commands. Without --allow-shell, a token keeps other local users from running their own.
        let secure = layout.secure || (has_stubs && !args.allow_shell);
        let (layout, ports) = Layout { dir: dir.path().canonicalize()?, secure, ..layout }.on_reserved_ports(&env)?;
        let socket = layout.dir.join("gate");
        let listener = UnixListener::bind(&socket).with_context(|| format!("cannot listen on {}", socket.display()))?;
        let gate = Prefix::new(&socket)?;
        for tool in &mut tools {
            if let Some(command) = &mut tool.base.command {
                *command = gate.before(command.iter().map(String::as_str), tool.base.options.persistent);
            }
        }
        let specs = args.write(
            &layout,
            (&tools, &secrets),
            (args.allow_shell || has_stubs, antfarm_queen::QueenOptions::default()),
            &env,
        )?;
        // The programs under test may keep the machine too busy for an election.
        let global = &Global { timeout: global.timeout.max(REQUEST_TIMEOUT), ..global.clone() };
        let queens = layout.urls().into_iter().map(|url| connection::client(&layout.credentials(global), &[url]));
        let (queens, client) = (queens.collect::<anyhow::Result<_>>()?, layout.client(global)?.waiting_for_quorum());
        let groups = [
            Group::start(specs.foragers.clone(), true, supervision)?,
            Group::start(specs.queens.clone(), true, supervision)?,
        ];
        let pids = supervision.pids.clone();
        Ok(Self { client, listener, gate, queens, layout, specs, tools, pids, groups, _ports: ports, _dir: dir })
    }

    pub(super) async fn wait_until_ready(&self, console: &crate::console::Console) -> anyhow::Result<()> {
        dev::apply_tools(&self.client, &self.tools, &self.specs.queens, console).await?;
        dev::wait_for_daemons(&self.client, self.specs.foragers.len()).await
    }

    /// Waits until each queen responds and knows a leader, so that the next fault leaves a majority.
    pub(super) async fn wait_for_queens(&self) -> anyhow::Result<()> {
        for queen in &self.queens {
            leader_after(queen, 0).await.context("a queen did not return after a fault")?;
        }
        Ok(())
    }

    pub(super) async fn stop(self) {
        for group in self.groups {
            group.stop().await;
        }
    }

    /// Has the daemons' files, and so all private working directories.
    pub(super) fn dir(&self) -> &Path {
        &self.layout.dir
    }

    pub(super) fn queens(&self) -> usize {
        self.queens.len()
    }

    /// Injects a fault of the cluster, and returns its evidence when it is over.
    pub(super) async fn disturb(&self, Fault { kind, instance, .. }: &Fault) -> anyhow::Result<String> {
        if *kind == Kind::StoreOutage {
            let (store, away) = (self.dir().join("store"), self.dir().join("store-away"));
            fs::rename(&store, &away)?;
            let _undo = Undo(|| drop(fs::rename(&away, &store)));
            let (view, ()) = tokio::join!(self.client.check_store(), sleep(OUTAGE));
            fs::rename(&away, &store).context("the store could not be put back")?;
            ensure!(view?.status() != StoreStatus::Same, "the leader did not notice that the store was away");
            return Ok(format!("the store was unreachable for {} s when {instance} started", OUTAGE.as_secs()));
        }
        ensure!(self.queens() >= 3, "a failover needs three queens");
        let (old, term) = leader_after(&self.client, 0).await?;
        let pid = self.pids.of(&format!("queen-{old}")).and_then(Pid::from_raw).context("the leader is not running")?;
        let (signal, done) =
            if *kind == Kind::KillLeader { (Signal::KILL, "killed") } else { (Signal::STOP, "paused") };
        kill_process(pid, signal)?;
        let _undo = (signal == Signal::STOP).then(|| Undo(|| _ = kill_process(pid, Signal::CONT)));
        let (new, _) = leader_after(&self.queens[usize::from(old == 1)], term).await?;
        Ok(format!("the leader was {done} when {instance} started, and queen-{new} took over from queen-{old}"))
    }
}

/// Waits for a leader of a later term, and returns its id and its term.
async fn leader_after(client: &Client, earlier: u64) -> anyhow::Result<(u64, u64)> {
    let polling = async {
        loop {
            match client.leader().await {
                Ok(LeaderView { leader: Some(leader), term }) if term > earlier => return (leader, term),
                Ok(_) | Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    };
    timeout(TIMEOUT, polling).await.with_context(|| format!("there was no leader after {} s", TIMEOUT.as_secs()))
}

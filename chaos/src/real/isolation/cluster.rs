//! A loopback cluster whose queens have little memory and whose foragers have small disks.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use antfarm_testkit::{Http, Ports, Process, Scratch, Turn};
use anyhow::{Context, ensure};
use rustix::thread::{CpuSet, sched_getaffinity};
use tempfile::TempDir;

use super::IsolationArguments;
use crate::history::metric;
use crate::real::cluster::queen_name;
use crate::real::system::run;

pub(super) const QUEENS: [u16; 3] = [1, 2, 3];
pub(super) const FORAGERS: [&str; 2] = ["forager-1", "forager-2"];

const METRICS_TIMEOUT: Duration = Duration::from_secs(2);

/// The number of lines shown from the log of a daemon that died.
const LAST_LINES: usize = 15;

/// Elections are slow so that load causes few. The log is short so that a restarted queen often needs a snapshot.
const QUEEN_SETTINGS: &str = "cluster_id = 'chaos'
raft.election_timeout_min = '1s'
raft.election_timeout_max = '2s'
scheduler.order = 'fair'
storage.snapshot_floor = '1MiB'
storage.entries_kept = 64
retention.finished = '3s'
backup.every = '10s'
backup.keep = 2
";

const FORAGER_SETTINGS: &str = "allow_shell = true
slots = 16
kill_grace = '500ms'
enforcement = 'watch'
resources.gpus = 1
";

/// The processes of a run. Dropping it kills them and removes their files.
pub(super) struct Cluster {
    queens: [Process; 3],
    foragers: [Process; 2],
    binary: PathBuf,
    memory_bytes: u64,
    /// The CPUs of the queens and of the foragers.
    cpus: [String; 2],
    requests: AtomicUsize,
    ports: Ports,
    scratch: Scratch,
    /// The archive can take gigabytes, so it is not in `scratch`, which may be in memory.
    _store: TempDir,
    _turn: Turn,
}

impl Cluster {
    /// Starts the processes, without waiting for them.
    pub(super) fn start(arguments: &IsolationArguments) -> anyhow::Result<Self> {
        let binary = arguments.binary().to_owned();
        let (turn, ports, scratch, store) = (Turn::take(), Ports::take(), Scratch::new(), TempDir::new()?);
        run(on_small_disk(&scratch.path("probe")).arg("true")).context("small disks need mount namespaces")?;
        let process = |name: &str, role, settings: String| {
            let (data, store) = (scratch.path(name), store.path().display());
            let config = format!("data_dir = '{}'\nstore.url = 'file://{store}'\n{settings}", data.display());
            Process::new(name.to_owned(), role, scratch.write(&format!("{name}.toml"), &config))
        };
        let member = |id| format!("{{ id = {id}, http = '{}', raft = '{}' }}", ports.http(id), ports.raft(id));
        // A small graph must stay readable for as long as its client waits for it.
        let shared = format!(
            "initial_members = [{}]\nretention.archive = '{}s'\nstorage.engine = '{}'\n{QUEEN_SETTINGS}",
            QUEENS.map(member).join(", "),
            arguments.timeout_seconds,
            arguments.engine,
        );
        let urls = QUEENS.map(|id| Http::at(ports.http(id)).url());
        let forager =
            |name| process(name, "forager", format!("name = '{name}'\nqueens = {urls:?}\n{FORAGER_SETTINGS}"));
        let cluster = Self {
            queens: QUEENS.map(|id| process(&queen_name(id), "queen", format!("id = {id}\n{shared}"))),
            foragers: FORAGERS.map(forager),
            binary,
            memory_bytes: u64::from(arguments.memory_mib) << 20,
            cpus: cpu_lists(arguments.speed)?,
            requests: AtomicUsize::new(0),
            ports,
            scratch,
            _store: store,
            _turn: turn,
        };
        QUEENS.into_iter().try_for_each(|id| cluster.start_queen(id))?;
        for forager in &cluster.foragers {
            let mut command = on_small_disk(&cluster.scratch.path(forager.name()));
            command.args(["taskset", "--cpu-list", &cluster.cpus[1]]).arg(&cluster.binary);
            forager.start(command)?;
        }
        Ok(cluster)
    }

    pub(super) fn start_queen(&self, id: u16) -> anyhow::Result<()> {
        let mut command = Command::new("prlimit");
        command.arg(format!("--data={}", self.memory_bytes));
        // Printing a backtrace needs memory, which a queen does not have after a failed allocation.
        command.args(["--core=0", "env", "RUST_BACKTRACE=0"]);
        command.args(["taskset", "--cpu-list", &self.cpus[0]]).arg(&self.binary);
        self.queen(id).start(command).map(drop)
    }

    pub(super) fn queen(&self, id: u16) -> &Process {
        &self.queens[usize::from(id) - 1]
    }

    pub(super) fn address(&self, id: u16) -> SocketAddr {
        self.ports.http(id)
    }

    /// A client for each running queen in turn, so that followers forward requests too.
    pub(super) fn http(&self) -> Http {
        let first = self.requests.fetch_add(1, Ordering::Relaxed) % QUEENS.len();
        let mut queens = QUEENS.into_iter().cycle().skip(first).take(QUEENS.len());
        Http::at(self.address(queens.find(|id| self.queen(*id).pid().is_some()).unwrap_or(QUEENS[first])))
    }

    /// A queen's metrics, which are empty if it does not respond.
    pub(super) fn metrics(&self, id: u16) -> String {
        Http::at(self.address(id)).within(METRICS_TIMEOUT).get("/metrics").map_or_default(|answer| answer.body)
    }

    pub(super) fn leader(&self) -> anyhow::Result<u16> {
        QUEENS.into_iter().find(|id| metric(&self.metrics(*id), "antfarm_is_leader") == Some(1)).context("no leader")
    }

    /// Fails with the end of the log of each daemon that has exited by itself.
    pub(super) fn check_daemons(&self) -> anyhow::Result<()> {
        let mut deaths = Vec::new();
        for process in self.queens.iter().chain(&self.foragers) {
            if let Some(status) = process.try_wait()? {
                deaths.push(format!("{} died ({status}). Its log ends:\n{}", process.name(), log_tail(process)));
            }
        }
        ensure!(deaths.is_empty(), "{}", deaths.join("\n"));
        Ok(())
    }

    pub(super) fn kill_all(&self) -> anyhow::Result<()> {
        self.queens.iter().chain(&self.foragers).try_for_each(|process| process.kill().map(drop))
    }

    /// Copies the daemons' logs to a new directory that outlasts the run, and returns its path.
    pub(super) fn keep_logs(&self) -> anyhow::Result<PathBuf> {
        let folder = TempDir::with_prefix("antfarm-isolation-")?.keep();
        for process in self.queens.iter().chain(&self.foragers) {
            for log in (1..=process.life()).map(|life| process.log(life)) {
                std::fs::copy(&log, folder.join(log.strip_prefix(self.scratch.folder())?))?;
            }
        }
        Ok(folder)
    }
}

/// Two lists of the allowed CPUs. With `are_apart`, each gets half of them, as if queens and foragers had machines of
/// their own. Otherwise a time would mostly show how the foragers' 32 programs keep the queens from running.
fn cpu_lists(are_apart: bool) -> anyhow::Result<[String; 2]> {
    let allowed = sched_getaffinity(None)?;
    let all: Vec<_> = (0..CpuSet::MAX_CPU).filter(|cpu| allowed.is_set(*cpu)).map(|cpu| cpu.to_string()).collect();
    let (queens, foragers) = if are_apart && all.len() > 1 { all.split_at(all.len() / 2) } else { (&*all, &*all) };
    Ok([queens.join(","), foragers.join(",")])
}

/// A command that runs its further arguments in a private mount namespace, where `folder` is a small tmpfs.
fn on_small_disk(folder: &Path) -> Command {
    let mut command = Command::new("unshare");
    if !rustix::process::geteuid().is_root() {
        command.arg("--map-root-user");
    }
    let script = r#"mkdir "$0"; mount -t tmpfs -o size=64m,nr_inodes=8192,mode=700 none "$0"; exec "$@""#;
    command.args(["--mount", "--propagation=private", "sh", "-ec", script]).arg(folder);
    command
}

fn log_tail(process: &Process) -> String {
    let log = std::fs::read(process.log(process.life())).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    let lines = log.lines().skip(log.lines().count().saturating_sub(LAST_LINES));
    lines.map(|line| format!("  {line:.300}")).collect::<Vec<_>>().join("\n")
}

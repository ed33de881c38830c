//! Measures one cluster of three queens with default settings behind slow links and disks.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use antfarm_testkit::{Http, Ports, Process, Scratch};
use anyhow::{Context, ensure};
use serde_json::json;

use crate::history::QueenStatus;
use crate::real::slow_disk::SlowDisk;
use crate::real::slow_link::{Shape, SlowLink};

const QUEENS: [u16; 3] = [1, 2, 3];

/// The slots of the only forager. On slow links, about this many nodes finish in the time that two commits take.
const SLOTS: u32 = 1_024;

const NODES: u64 = 1_000_000;

/// The timeout for every wait.
const TIMEOUT: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The pause before each failure, so that the previous failure does not affect the measurement.
const SETTLE: Duration = Duration::from_secs(2);

/// The pause after each failover, so that the recovering queen takes no CPU from another cluster's trial.
const RECOVERY: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, Copy)]
pub(super) enum Failure {
    Kill,
    Pause,
}

/// The cluster for one combination of round trip and sync delay.
pub(super) struct Cell {
    queens: Vec<Process>,
    links: Vec<SlowLink>,
    disk: SlowDisk,
    binary: PathBuf,
    ports: Ports,
    scratch: Scratch,
}

impl Cell {
    /// Starts a cluster and slows it down once it has a leader.
    pub(super) fn start(binary: &Path, shape: Shape, sync_delay: Duration) -> anyhow::Result<Self> {
        let (ports, scratch) = (Ports::take(), Scratch::new());
        let links = QUEENS.iter().map(|id| SlowLink::to(ports.raft(*id))).collect::<Result<Vec<_>, _>>()?;
        let relay = |id: u16| links[usize::from(id) - 1].address();
        let members = QUEENS.map(|id| format!("{{ id = {id}, http = '{}', raft = '{}' }}", ports.http(id), relay(id)));
        let queens = QUEENS.map(|id| {
            let name = format!("queen-{id}");
            let config = format!(
                "id = {id}\ncluster_id = 'chaos'\ndata_dir = '{}'\nhttp = '{}'\nadvertise_raft = '{}'\n\
                 raft.address = '{}'\ninitial_members = [{}]\n",
                scratch.path(&name).display(),
                ports.http(id),
                relay(id),
                ports.raft(id),
                members.join(", "),
            );
            let path = scratch.write(&format!("{name}.toml"), &config);
            Process::new(name, "queen", path)
        });
        let disk = SlowDisk::build(scratch.folder(), "queens")?;
        let cell = Self { queens: queens.into(), links, disk, binary: binary.to_owned(), ports, scratch };
        cell.queens.iter().try_for_each(|queen| cell.start_queen(queen))?;
        cell.leader()?;
        cell.links.iter().for_each(|link| link.set(shape));
        cell.disk.set(sync_delay)?;
        Ok(cell)
    }

    /// Returns by how much the Raft term rises while the cluster is idle for `idle`.
    pub(super) fn elections(&self, idle: Duration) -> anyhow::Result<u64> {
        let term = || QUEENS.iter().try_fold(0, |term, id| anyhow::Ok(self.status(*id)?.epoch.max(term)));
        let before = term()?;
        sleep(idle);
        Ok(term()? - before)
    }

    /// The time from the leader's failure until a follower acknowledges a submission. Locks `turn`, so that clusters
    /// measure one at a time.
    pub(super) fn failover_ms(&self, failure: Failure, turn: &Mutex<()>) -> anyhow::Result<u64> {
        self.leader()?;
        sleep(SETTLE);
        let _turn = turn.lock().unwrap_or_else(PoisonError::into_inner);
        let QueenStatus { queen: leader, epoch, .. } = self.leader()?;
        let (process, follower) = (&self.queens[usize::from(leader) - 1], self.http(leader % 3 + 1));
        let graph = json!({"id": format!("after-{epoch}"), "nodes": {"a": {"tool": "noop"}}}).to_string();
        let began = Instant::now();
        match failure {
            Failure::Kill => process.kill()?,
            Failure::Pause => process.pause()?,
        };
        let took = retry(|| follower.post("/v1/graphs", &graph)?.ok()).map(|_| began.elapsed());
        match failure {
            Failure::Kill => self.start_queen(process)?,
            Failure::Pause => process.resume(),
        }
        sleep(RECOVERY);
        Ok(took.context("no write after the failure")?.as_millis().try_into()?)
    }

    /// The rate at which independent `noop` nodes succeed.
    pub(super) fn nodes_per_second(&self, load: Duration) -> anyhow::Result<u64> {
        let (urls, folder) = (json!(QUEENS.map(|id| self.http(id).url())), self.scratch.path("forager"));
        let config = format!("name = 'forager'\nqueens = {urls}\ndata_dir = '{}'\nslots = {SLOTS}\n", folder.display());
        let forager = Process::new("forager".to_owned(), "forager", self.scratch.write("forager.toml", &config));
        forager.start(Command::new(&self.binary))?;
        let leader = self.http(self.leader()?.queen);
        let graph = json!({"id": "load", "nodes": {"each": {"tool": "noop", "array": {"count": NODES}}}}).to_string();
        retry(|| leader.post("/v1/graphs", &graph)?.ok())?;
        // Results commit in batches, so start and stop the measurement when the count of succeeded nodes changes.
        let next_after = |known: u64| {
            retry(|| {
                let graph = leader.get("/v1/graphs/load?consistency=stale")?.ok()?;
                let done = graph["nodes"]["succeeded"].as_u64().filter(|done| *done > known);
                done.with_context(|| format!("no node succeeds: {graph}"))
            })
        };
        let (first, began) = (next_after(0)?, Instant::now());
        let mut done = first;
        while began.elapsed() < load && done < NODES {
            sleep(POLL_INTERVAL);
            done = next_after(done)?;
        }
        Ok((u128::from(done - first) * 1_000 / began.elapsed().as_millis().max(1)).try_into()?)
    }

    fn start_queen(&self, queen: &Process) -> anyhow::Result<()> {
        let mut command = Command::new(&self.binary);
        self.disk.attach(&mut command);
        queen.start(command).map(drop)
    }

    /// Waits until all queens are ready and one leads.
    fn leader(&self) -> anyhow::Result<QueenStatus> {
        retry(|| {
            for id in QUEENS {
                let ready = self.http(id).get("/readyz")?;
                ensure!(ready.status == 200, "queen-{id} is not ready: {}", ready.body);
            }
            QUEENS.iter().flat_map(|id| self.status(*id)).find(|status| status.leads).context("no queen leads")
        })
    }

    fn status(&self, id: u16) -> anyhow::Result<QueenStatus> {
        QueenStatus::read(id, 0, &self.http(id).get("/metrics")?.body).context("the metrics lack the epoch")
    }

    fn http(&self, id: u16) -> Http {
        Http::at(self.ports.http(id))
    }
}

fn retry<T>(attempt: impl Fn() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let began = Instant::now();
    loop {
        match attempt() {
            Err(_) if began.elapsed() < TIMEOUT => sleep(POLL_INTERVAL.min(began.elapsed() / 4)),
            result => return result,
        }
    }
}

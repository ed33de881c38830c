//! Manages the queen and forager processes, each in its own network namespace if the machine supports that.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use antfarm_testkit::{Hosts, Http, Process, kill, processes_in};
use anyhow::Context;

use super::capability::Capability;
use super::config::{self, FORAGERS, Settings};
use super::machine::Machine;
use super::network::Network;
use super::programs;
use super::setup::Setup;
use super::store::{STORE, Store};
use super::watch::MEMBERSHIP_LOG;
use crate::history::{QueenStatus, RecordWriter, What, Workload};

/// The timeout for reading a queen's metrics.
const POLL_TIMEOUT: Duration = Duration::from_millis(300);

/// The processes of a run. Dropping it kills them and everything that they started.
pub(super) struct Cluster {
    pub(super) setup: Setup,
    /// The initial queens, then the spare queens, then the foragers.
    processes: Vec<Process>,
    /// The disk and clock of each queen, in the order of `processes`.
    machines: Vec<Machine>,
    members: Mutex<Vec<u16>>,
    has_alternative_settings: AtomicBool,
    /// The S3 server, in a run with files.
    pub(super) store: Option<Store>,
    pub(super) network: Network,
    pub(super) folder: PathBuf,
    /// The path of the ledger.
    pub(super) ledger: String,
}

impl Cluster {
    /// Prepares the initial queens, the foragers and `spares` queens that can join later, without starting them.
    pub(super) fn prepare(
        folder: &Path,
        setup: Setup,
        spares: u16,
        capabilities: &[Capability],
    ) -> anyhow::Result<Self> {
        let ledger = folder.join("ledger");
        fs::write(&ledger, "")?;
        let queens: Vec<String> = (1..=setup.queens + spares).map(queen_name).collect();
        let names: Vec<String> = queens.iter().cloned().chain(Self::forager_names()).collect();
        let processes = names.iter().map(|name| {
            let role = if queens.contains(name) { "queen" } else { "forager" };
            Process::new(name.clone(), role, folder.join(format!("{name}.toml")))
        });
        let has_store = setup.workload == Workload::Files;
        let network = Network::new(&[&names[..], has_store.then(|| STORE.to_owned()).as_slice()].concat());
        let cluster = Self {
            setup,
            processes: processes.collect(),
            machines: queens.iter().map(|name| Machine::new(folder, name, capabilities)).collect::<Result<_, _>>()?,
            members: Mutex::new((1..=setup.queens).collect()),
            has_alternative_settings: AtomicBool::new(false),
            store: has_store.then(|| Store::spawn(&network, folder)).transpose()?,
            network,
            folder: folder.to_owned(),
            ledger: ledger.to_str().context("the folder's name is not UTF-8")?.to_owned(),
        };
        programs::install(&cluster)?;
        Ok(cluster)
    }

    /// Starts the current members and the foragers, once the store is ready.
    pub(super) fn start_all(&self) -> anyhow::Result<()> {
        self.store.iter().try_for_each(Store::await_ready)?;
        self.names().try_for_each(|name| self.start(&name).map(drop))
    }

    /// Starts a process with the current members and settings in its configuration, and returns its pid.
    pub(super) fn start(&self, name: &str) -> anyhow::Result<i32> {
        let mut command = self.network.command(name);
        if self.store.is_some() {
            Store::isolate(&mut command);
        }
        let process = self.process(name)?;
        let text = if let Some(id) = queen_id(name) {
            self.machine(name)?.attach(&mut command);
            command.envs(self.setup.repairs.then_some(("RUST_LOG", MEMBERSHIP_LOG)));
            config::queen(id, self)
        } else {
            let forager = programs::Forager::of(self, name, process.life());
            forager.attach(&mut command);
            config::forager(&forager)
        } + &self.store.as_ref().map_or_default(Store::section);
        let path = process.config();
        fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))?;
        process.start(command)
    }

    /// The disk and clock of a queen.
    pub(super) fn machine(&self, name: &str) -> anyhow::Result<&Machine> {
        let machine = queen_id(name).and_then(|id| self.machines.get(usize::from(id) - 1));
        machine.with_context(|| format!("no queen is named {name}"))
    }

    /// The ids of the current members, in ascending order.
    pub(super) fn queens(&self) -> Vec<u16> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The ids of all past, current and future members.
    pub(super) fn all_queens(&self) -> impl Iterator<Item = u16> {
        (1..).take(self.machines.len())
    }

    /// The member with the next higher id after `queen`, wrapping around to the lowest.
    pub(super) fn queen_after(&self, queen: u16) -> u16 {
        let queens = self.queens();
        queens.iter().copied().find(|other| *other > queen).unwrap_or(queens[0])
    }

    /// The id of a spare queen that has never been started, if one is left.
    pub(super) fn spare(&self) -> Option<u16> {
        self.all_queens().find(|queen| self.start_count(*queen) == 0)
    }

    /// Records the result of a membership change.
    pub(super) fn set_queens(&self, queens: Vec<u16>) {
        *self.members.lock().unwrap_or_else(PoisonError::into_inner) = queens;
    }

    /// The settings that a queen gets at its next start.
    pub(super) fn settings(&self) -> Settings {
        Settings::of(self.has_alternative_settings.load(Ordering::Acquire))
    }

    /// Toggles between the default and the alternative settings. Queens pick up the change at their next start.
    pub(super) fn switch_settings(&self) {
        self.has_alternative_settings.fetch_not(Ordering::AcqRel);
    }

    /// Looks up a process by name.
    pub(super) fn process(&self, name: &str) -> anyhow::Result<&Process> {
        self.processes
            .iter()
            .find(|process| process.name() == name)
            .with_context(|| format!("no process is named {name}"))
    }

    /// The processes of all queens and foragers, including spares.
    pub(super) fn processes(&self) -> &[Process] {
        &self.processes
    }

    /// The names of the current members and the foragers.
    pub(super) fn names(&self) -> impl Iterator<Item = String> {
        self.queens().into_iter().map(queen_name).chain(Self::forager_names())
    }

    /// The names of all foragers.
    pub(super) fn forager_names() -> impl Iterator<Item = String> {
        (1..=FORAGERS).map(|number| format!("forager-{number}"))
    }

    /// The number of times that a queen was started.
    pub(super) fn start_count(&self, queen: u16) -> u32 {
        self.processes.get(usize::from(queen) - 1).map_or(0, Process::life)
    }

    /// An HTTP client for a queen.
    pub(super) fn http(&self, queen: u16) -> Http {
        Http::at(self.network.http(queen))
    }

    /// The network namespaces, or `None` if the processes run on loopback.
    pub(super) fn hosts(&self) -> Option<&Hosts> {
        self.network.hosts()
    }

    /// A queen's status according to its metrics, if it responds.
    pub(super) fn status(&self, queen: u16) -> Option<QueenStatus> {
        let metrics = self.http(queen).within(POLL_TIMEOUT).get("/metrics").ok()?;
        QueenStatus::read(queen, self.start_count(queen), &metrics.body)
    }

    /// The status of the first queen that reports itself as leader.
    pub(super) fn leader(&self) -> Option<QueenStatus> {
        self.queens().into_iter().find_map(|queen| self.status(queen).filter(|status| status.leads))
    }

    /// Records and restarts the processes that exited unexpectedly.
    pub(super) fn report_deaths(&self, records: &mut RecordWriter<'_>) -> anyhow::Result<()> {
        for process in &self.processes {
            if let Some(status) = process.try_wait()? {
                let (name, life) = (process.name().to_owned(), process.life());
                records.write(What::Died { process: name.clone(), life, status: status.to_string() });
                self.start(&name)?;
            }
        }
        Ok(())
    }

    /// Kills all processes.
    pub(super) fn kill_all(&self) -> anyhow::Result<()> {
        self.processes.iter().try_for_each(|process| process.kill().map(drop))
    }
}

pub(super) fn queen_name(id: u16) -> String {
    format!("queen-{id}")
}

/// The id in a queen's name, or `None` for a forager.
pub(super) fn queen_id(name: &str) -> Option<u16> {
    name.strip_prefix("queen-")?.parse().ok()
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = self.kill_all(); // a process may have exited already
        processes_in(&self.folder).into_iter().for_each(kill);
    }
}

//! A simulated machine with one daemon, which can be started, killed or paused. Its disk survives restarts.

mod damage;
mod data_copy;
mod offline;

use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use antfarm_forager::{
    Forager, ForagerConfig, ForagerOptions, Host as ForagerHost, KeeperKind, SimulatedKeeper, Status,
};
use antfarm_model::{FeatureLevel, Span};
use antfarm_queen::{Queen, QueenConfig, QueenHandle};
use antfarm_storage::MemoryEngine;
use tokio::sync::{mpsc, watch};

use super::clock::{Clocks, consensus_env, env};
use super::disk::{Health, SNAPSHOTS, SimulatedDisk};
use super::disk_recorder::DiskRecorder;
use super::engine::{SimulatedEngine, SyncBehavior};
use super::files::MachineFiles;
use super::ledger::Ledger;
use super::limits::LimitsSetup;
use super::network::{Fabric, Host, net};
use super::process::{Runtime, SimulatedProcess};
use super::programs::Programs;
use super::settings::SettingsVariation;
use crate::random::Random;

/// The queen or forager that a machine runs.
#[derive(Clone)]
pub(super) enum Daemon {
    Queen(Box<QueenConfig>, SettingsVariation),
    Forager(Box<ForagerConfig>),
}

/// Reports that a daemon exited without being killed.
pub(super) struct Exit {
    pub(super) machine: usize,
    pub(super) start_number: u32,
    pub(super) why: String,
}

/// A host with its clocks, disk and daemon.
pub(super) struct Machine {
    /// The machine's index among all machines.
    pub(super) number: usize,
    pub(super) name: String,
    pub(super) host: Host,
    pub(super) clocks: Clocks,
    pub(super) health: Health,
    /// Set in a run with files.
    pub(super) files: Option<MachineFiles>,
    daemon: Daemon,
    /// The bootstrap token, if a queen requires tokens.
    secret: Option<&'static str>,
    limited: Option<LimitsSetup>,
    auto_prefetch: bool,
    self_repair: bool,
    has_resources: bool,
    /// Records a queen's disk events. Unused on a forager's machine.
    disk_recorder: DiskRecorder,
    disk: SimulatedDisk,
    ledger: Ledger,
    fabric: Fabric,
    exits: mpsc::UnboundedSender<Exit>,
    start_count: AtomicU32,
    state: Mutex<State>,
    /// The queen's handle, once it has started.
    handle: Handle,
    /// The forager's status, once it has started.
    status: Arc<Mutex<Option<watch::Receiver<Status>>>>,
    /// Whether the daemon is allowed to exit by itself.
    exit_expected: AtomicBool,
    /// The highest feature level that the queen's build supports at its next start.
    next_level: AtomicU16,
    /// The same for the latest start.
    level: AtomicU16,
    /// Whether the forager allows shell commands, from its next start.
    pub(super) allow_shell: AtomicBool,
    /// Whether the queen has a receiver of notifications from its next start on.
    pub(super) notifies: AtomicBool,
    /// Replaces the queen's `retention.finished`, and stops its settings from varying, from its next start.
    pub(super) retention: OnceLock<Span>,
    /// Whether the queen's `apply` does not return.
    pub(super) is_apply_stuck: watch::Sender<bool>,
}

type Handle = Arc<Mutex<Option<Arc<QueenHandle>>>>;

struct State {
    random: Random,
    process: Option<SimulatedProcess>,
    engine: Option<SimulatedEngine>,
    /// The durable log of a stopped queen.
    durable: MemoryEngine,
    sync_behavior: SyncBehavior,
    /// The process that runs the programs' tasks. It survives a restart of the daemon.
    programs: SimulatedProcess,
    keeper: SimulatedKeeper,
    boots: u32,
    /// Whether the queen runs on a disk that it had lost, and that the cluster may have replaced.
    has_old_disk: bool,
    /// Whether the machine is suspended. A daemon that is started meanwhile stays paused.
    is_suspended: bool,
    has_power: bool,
    /// The number of failed disk operations when the current daemon started.
    failed_before: u64,
}

/// The arguments of `Machine::new`.
pub(super) struct MachineParts {
    pub(super) number: usize,
    pub(super) name: String,
    pub(super) host: Host,
    pub(super) clocks: Clocks,
    pub(super) sync_behavior: SyncBehavior,
    pub(super) ledger: Ledger,
    pub(super) fabric: Fabric,
    pub(super) disk_recorder: DiskRecorder,
    pub(super) exits: mpsc::UnboundedSender<Exit>,
    pub(super) random: Random,
    pub(super) secret: Option<&'static str>,
    pub(super) limited: Option<LimitsSetup>,
    pub(super) auto_prefetch: bool,
    pub(super) self_repair: bool,
    pub(super) has_resources: bool,
    pub(super) files: Option<MachineFiles>,
}

impl Machine {
    pub(super) fn new(place: MachineParts, daemon: Daemon) -> Self {
        let MachineParts {
            number,
            name,
            host,
            clocks,
            sync_behavior,
            ledger,
            fabric,
            disk_recorder,
            exits,
            mut random,
            secret,
            limited,
            auto_prefetch,
            self_repair,
            has_resources,
            files,
        } = place;
        let health = Health::default();
        let disk = SimulatedDisk::new(health.clone(), ledger.clone(), disk_recorder.clone(), &name);
        let (programs, keeper) = boot(&name, 1, &clocks, &ledger, files.as_ref(), &mut random);
        let state = State {
            random,
            process: None,
            engine: None,
            durable: MemoryEngine::held(),
            sync_behavior,
            programs,
            keeper,
            boots: 1,
            has_old_disk: false,
            is_suspended: false,
            has_power: true,
            failed_before: 0,
        };
        let (start_count, state, handle) = (AtomicU32::new(0), Mutex::new(state), Handle::default());
        let exit_expected = AtomicBool::new(false);
        Self {
            number,
            name,
            host,
            clocks,
            health,
            files,
            daemon,
            secret,
            limited,
            auto_prefetch,
            self_repair,
            has_resources,
            disk_recorder,
            disk,
            ledger,
            fabric,
            exits,
            start_count,
            state,
            handle,
            status: Arc::default(),
            exit_expected,
            next_level: AtomicU16::new(FeatureLevel::LATEST.0),
            level: AtomicU16::new(FeatureLevel::LATEST.0),
            retention: OnceLock::new(),
            is_apply_stuck: watch::Sender::default(),
            allow_shell: AtomicBool::new(false),
            notifies: AtomicBool::new(false),
        }
    }

    /// Makes the queen use a build that supports feature levels up to `level`, for its next start only.
    pub(super) fn install_old_build(&self, level: FeatureLevel) {
        self.next_level.store(level.0, Ordering::Relaxed);
    }

    pub(super) fn runs_old_build(&self) -> bool {
        self.level.load(Ordering::Relaxed) < FeatureLevel::LATEST.0
    }

    /// The number of times that the daemon was started.
    pub(super) fn start_count(&self) -> u32 {
        self.start_count.load(Ordering::Relaxed)
    }

    /// Whether the daemon is a queen that considers itself the leader.
    pub(super) fn leads(&self) -> bool {
        self.handle.lock().unwrap_or_else(PoisonError::into_inner).as_ref().is_some_and(|handle| handle.leads())
    }

    /// Calls `f` with the queen's handle and log engine; `None` unless a queen is running.
    pub(super) fn with_queen<T>(&self, f: impl FnOnce(&QueenHandle, &SimulatedEngine) -> T) -> Option<T> {
        let state = self.state();
        let handle = self.handle.lock().unwrap_or_else(PoisonError::into_inner);
        Some(f(handle.as_ref()?, state.engine.as_ref()?))
    }

    /// The forager's status; `None` unless a forager is running.
    pub(super) fn status(&self) -> Option<Status> {
        let status = self.status.lock().unwrap_or_else(PoisonError::into_inner);
        status.as_ref().map(|status| status.borrow().clone())
    }

    /// Starts the daemon, booting the machine if it lost power. Returns false if the daemon was already running.
    pub(super) fn start(&self) -> bool {
        let mut state = self.state();
        if state.process.is_some() {
            return false;
        }
        if !std::mem::replace(&mut state.has_power, true) {
            self.clocks.boot();
            self.fabric.power_on(self.host);
            state.boots += 1;
            state.is_suspended = false;
            let State { random, boots, .. } = &mut *state;
            self.files.iter().for_each(|files| files.tear(random));
            let (programs, keeper) = boot(&self.name, *boots, &self.clocks, &self.ledger, self.files.as_ref(), random);
            (state.programs, state.keeper) = (programs, keeper);
        }
        let number = self.start_count.fetch_add(1, Ordering::Relaxed) + 1;
        let process = SimulatedProcess::new(&self.name, number, Random::new(state.random.next()));
        if state.is_suspended {
            process.pause();
        }
        state.failed_before = self.health.failed();
        match self.daemon.clone() {
            Daemon::Queen(config, variation) => {
                let mut config = self.active(variation).draw(*config, number, &mut state.random);
                config.retention.finished = self.retention.get().copied().unwrap_or(config.retention.finished);
                self.start_queen(&mut state, &process, config);
            }
            Daemon::Forager(config) => self.start_forager(&state, &process, *config),
        }
        state.process = Some(process);
        true
    }

    /// Kills the daemon, and returns whether it was running. A random prefix of its unsynced log changes survives.
    pub(super) fn kill(&self) -> bool {
        self.end(|engine, random| engine.after_crash(random.below(101)))
    }

    /// Cuts the power, which loses some or all unsynced changes. Returns whether the daemon was running.
    pub(super) fn cut_power(&self) -> bool {
        self.fabric.power_off(self.host);
        let ran = self.end(|engine, random| engine.after_crash(if random.percent(50) { 0 } else { random.below(101) }));
        let mut state = self.state();
        state.has_power = false;
        state.programs.end();
        self.disk.cut_power();
        ran
    }

    /// Cuts the power and leaves the writes in progress incomplete. Returns the number of torn writes.
    pub(super) fn cut_power_in_a_write(&self) -> usize {
        self.fabric.power_off(self.host);
        let mut torn = 0;
        self.end(|engine, random| {
            let (durable, is_torn) = engine.after_torn_write(random.below(101));
            torn += usize::from(is_torn);
            durable
        });
        let mut state = self.state();
        state.has_power = false;
        state.programs.end();
        torn + self.disk.cut_power_in_a_write(&mut state.random)
    }

    /// Allows the daemon to exit by itself, because it is leaving the cluster.
    pub(super) fn expect_exit(&self) {
        self.exit_expected.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_exit_expected(&self) -> bool {
        self.exit_expected.load(Ordering::Relaxed)
    }

    /// Pauses the daemon's tasks. Returns whether the daemon was running.
    pub(super) fn pause(&self) -> bool {
        let state = self.state();
        state.process.iter().for_each(SimulatedProcess::pause);
        state.process.is_some()
    }

    /// Resumes the daemon's tasks, unless the machine is suspended.
    pub(super) fn resume(&self) {
        let state = self.state();
        if !state.is_suspended {
            state.process.iter().for_each(SimulatedProcess::resume);
        }
    }

    /// Suspends the machine, which pauses the programs and their keeper. The caller must pause the daemon with `pause`.
    pub(super) fn suspend(&self) {
        let mut state = self.state();
        state.is_suspended = true;
        state.programs.pause();
    }

    /// Ends a suspension of length `after`, which the monotonic clock excludes. Does nothing if the machine has
    /// rebooted.
    pub(super) fn wake(&self, after: Duration) {
        let mut state = self.state();
        if std::mem::take(&mut state.is_suspended) {
            self.clocks.suspended(after);
            state.programs.resume();
        }
    }

    /// Cleans up an exited daemon, and returns whether its disk had failed. `None` if the process with this
    /// `start_number` was already killed.
    pub(super) fn reap(&self, start_number: u32) -> Option<bool> {
        let disk_failed = {
            let state = self.state();
            state.process.as_ref().filter(|current| current.number() == start_number)?;
            self.health.failed() > state.failed_before
        };
        self.kill();
        Some(disk_failed)
    }

    /// The number of unsynced changes in the queen's log.
    pub(super) fn unsynced(&self) -> usize {
        self.state().engine.as_ref().map_or(0, SimulatedEngine::unsynced)
    }

    fn end(&self, survive: impl FnOnce(&SimulatedEngine, &mut Random) -> MemoryEngine) -> bool {
        let mut state = self.state();
        self.handle.lock().unwrap_or_else(PoisonError::into_inner).take();
        self.status.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(process) = state.process.take() else { return false };
        process.end();
        if let Some(engine) = state.engine.take() {
            // `survive` runs the callbacks of the surviving writes, which is harmless because the waiting tasks were
            // aborted.
            state.durable = survive(&engine, &mut state.random);
        }
        true
    }

    fn start_queen(&self, state: &mut State, process: &SimulatedProcess, config: QueenConfig) {
        let durable = std::mem::replace(&mut state.durable, MemoryEngine::held());
        let snapshots = config.data_dir.join(SNAPSHOTS);
        self.disk_recorder.on_start(process.number(), self.disk.newest_snapshot(&snapshots));
        let (disk_recorder, health) = (self.disk_recorder.clone(), self.health.clone());
        let engine = SimulatedEngine::new(durable, disk_recorder, health, process.clone(), state.sync_behavior);
        state.engine = Some(engine.clone());
        let (env, net) = (env(process, &self.clocks), net(&self.fabric, self.host));
        let (disk, exits, number) = (Arc::new(self.disk.clone()), self.exits.clone(), self.number);
        let (start_number, shown) = (process.number(), self.handle.clone());
        let mut config = (config, super::tokens::options(self.secret));
        if let (Some(limited), Daemon::Queen(_, variation)) = (self.limited, &self.daemon) {
            limited.configure_queen(&mut config.1, self.active(*variation), start_number);
        }
        super::repairs::configure_queen(&mut config.1, self.self_repair);
        if self.notifies.load(Ordering::Relaxed) {
            super::notifications::configure_queen(&mut config.1);
        }
        let handle = self.handle.clone();
        let position = move || {
            let handle = handle.lock().unwrap_or_else(PoisonError::into_inner).clone()?;
            handle.read(|state| Some((state.namespace()?, state.applied().index.0)))
        };
        self.files.iter().for_each(|files| files.configure_queen(&mut config.1));
        config.1.set_store_backend(self.files.as_ref().and_then(|files| files.backend(position)));
        let consensus = consensus_env(process, &self.clocks, self.is_apply_stuck.subscribe());
        let level = FeatureLevel(self.next_level.swap(FeatureLevel::LATEST.0, Ordering::Relaxed));
        self.level.store(level.0, Ordering::Relaxed);
        process.spawn(Box::pin(async move {
            let queen =
                Queen::start_with_options::<Runtime>(env, consensus, Arc::new(engine), disk, net, config, level).await;
            let why = match queen {
                Ok(handle) => {
                    let handle = Arc::new(handle);
                    *shown.lock().unwrap_or_else(PoisonError::into_inner) = Some(handle.clone());
                    handle.failed().await.to_string()
                }
                Err(error) => error.to_string(),
            };
            let _ = exits.send(Exit { machine: number, start_number, why }); // the run may be over
        }));
    }

    fn active(&self, variation: SettingsVariation) -> SettingsVariation {
        if self.retention.get().is_some() { SettingsVariation::Nothing } else { variation }
    }

    fn start_forager(&self, state: &State, process: &SimulatedProcess, mut config: ForagerConfig) {
        let (env, net) = (env(process, &self.clocks), net(&self.fabric, self.host));
        let (disk, exits, number) = (Arc::new(self.disk.clone()), self.exits.clone(), self.number);
        let boot_id = format!("{}-{}", self.name, state.boots).into();
        let host = ForagerHost { boot_id, keeper: KeeperKind::Simulated(state.keeper.clone()) };
        let (start_number, shown) = (process.number(), self.status.clone());
        let mut options = ForagerOptions::default();
        options.auto_prefetch = self.auto_prefetch;
        options.allow_shell = self.allow_shell.load(Ordering::Relaxed);
        self.files.iter().for_each(|files| files.configure_forager(&mut options));
        if self.has_resources {
            super::resources::configure_forager(&mut config, &mut options, start_number + u32::from(self.host.0));
        }
        process.spawn(Box::pin(async move {
            let why = match Forager::start_with_options(env, disk, net, host, (config, options)).await {
                Ok(forager) => {
                    *shown.lock().unwrap_or_else(PoisonError::into_inner) = Some(forager.watch());
                    match forager.wait().await {
                        Ok(()) => "it stopped without a request to stop".to_owned(),
                        Err(error) => error.to_string(),
                    }
                }
                Err(error) => error.to_string(),
            };
            let _ = exits.send(Exit { machine: number, start_number, why }); // the run may be over
        }));
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Creates the simulated process that runs a forager's programs, and their keeper. Both last until the machine loses
/// power.
fn boot(
    name: &str,
    boots: u32,
    clocks: &Clocks,
    ledger: &Ledger,
    files: Option<&MachineFiles>,
    random: &mut Random,
) -> (SimulatedProcess, SimulatedKeeper) {
    let process = SimulatedProcess::new(&format!("{name}-programs"), boots, Random::new(random.next()));
    let directory = files.map(|files| files.directory.clone());
    let programs = Programs { forager: name.to_owned(), env: env(&process, clocks), ledger: ledger.clone(), directory };
    (process, SimulatedKeeper::new(Arc::new(programs)))
}

//! The shared context of a simulated run: machines, network, history, submitted graphs and API clients.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_client::{Answer, Ask, Client, ClientError};
use antfarm_env::{Env, Net};
use anyhow::Context as _;
use tokio::sync::watch;

use super::clock::{Clocks, Time, env};
use super::collector::{Collector, RecordWriter};
use super::features::Feature;
use super::files::Files;
use super::ledger::{LEDGER, Ledger};
use super::machine::Machine;
use super::network::{Fabric, Host};
use super::process::SimulatedProcess;
use crate::history::{Call, Phase, What};
use crate::random::Random;
use crate::work::{RequestOutcome, Submitted, ask};

/// The queens' port for clients and foragers. Peers use `RAFT_PORT`.
pub(super) const HTTP_PORT: u16 = 7_100;
pub(super) const RAFT_PORT: u16 = 7_200;

/// The client timeout. It exceeds the 1.2 s for which a queen waits for a leader before it returns an error.
pub(super) const TIMEOUT: Duration = Duration::from_millis(2_500);

/// A handle to the context of a run. Clones share it.
#[derive(Clone)]
pub(super) struct Harness {
    parts: Arc<Parts>,
    progress: Arc<Progress>,
}

/// The parts of a run that never change.
#[derive(Clone)]
pub(super) struct Parts {
    pub(super) time: Time,
    pub(super) fabric: Fabric,
    pub(super) ledger: Ledger,
    pub(super) collector: Collector,
    /// The store and the foragers' directories, in a run with files.
    pub(super) files: Option<Files>,
    /// How many of the machines are queens.
    pub(super) queens: u16,
    /// The queens in id order, then the foragers.
    pub(super) machines: Vec<Arc<Machine>>,
    /// A forager that uses another forager's name.
    pub(super) impostor: Arc<Machine>,
    /// Spare queens that a membership fault can add.
    pub(super) spare_queens: Vec<Arc<Machine>>,
    /// The process that runs the clients' tasks. No fault affects it.
    pub(super) clients: SimulatedProcess,
    pub(super) env: Env,
    pub(super) net: Net,
    /// The clients' token, if queens require tokens.
    pub(super) secret: Option<&'static str>,
}

#[derive(Default)]
struct Progress {
    next_spare_queen: AtomicUsize,
    ops: AtomicU64,
    phase: AtomicU8,
    /// Set when clients must start no new work.
    is_work_stopped: AtomicBool,
    submitted: Mutex<Submitted>,
    /// Tracks busy clients: each holds a receiver while it works.
    working: watch::Sender<()>,
}

impl std::ops::Deref for Harness {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        &self.parts
    }
}

/// A queen's HTTP address.
pub(super) fn http(queen: u16) -> String {
    Host(queen).address(HTTP_PORT)
}

impl Harness {
    pub(super) fn new(parts: Parts) -> Self {
        let progress = Progress { phase: AtomicU8::new(Phase::Calm as u8), ..Progress::default() };
        Self { parts: Arc::new(parts), progress: Arc::new(progress) }
    }

    /// Stops all clients, and returns a harness with the same machines for the clients of the next cluster.
    pub(super) fn successor(&self, seed: u64) -> Self {
        self.progress.phase.store(Phase::Closing as u8, Ordering::Relaxed);
        self.clients.end();
        let clients = SimulatedProcess::new(self.clients.name(), self.clients.number() + 1, Random::new(seed));
        let env = env(&clients, &Clocks::new(self.time, 0));
        let next = Self::new(Parts { clients, env, ..Parts::clone(self) });
        next.progress.ops.store(self.progress.ops.load(Ordering::Relaxed), Ordering::Relaxed);
        next
    }

    /// Starts a phase and records it.
    pub(super) fn enter(&self, phase: Phase, records: &mut RecordWriter) {
        self.progress.phase.store(phase as u8, Ordering::Relaxed);
        records.write(What::Phase { phase });
    }

    /// Whether clients should start new work.
    pub(super) fn has_work(&self) -> bool {
        !self.progress.is_work_stopped.load(Ordering::Relaxed)
    }

    /// Stops clients from starting new work.
    pub(super) fn stop_new_work(&self) {
        self.progress.is_work_stopped.store(true, Ordering::Relaxed);
    }

    /// Returns a guard that marks a client as working until it is dropped.
    pub(super) fn begin_work(&self) -> watch::Receiver<()> {
        self.progress.working.subscribe()
    }

    /// Waits until all guards from `begin_work` are dropped.
    pub(super) async fn await_idle_clients(&self) {
        self.progress.working.closed().await;
    }

    /// Whether the run has not yet reached `Phase::Closing`.
    pub(super) fn is_open(&self) -> bool {
        self.progress.phase.load(Ordering::Relaxed) < Phase::Closing as u8
    }

    /// The graphs submitted so far.
    pub(super) fn submitted(&self) -> MutexGuard<'_, Submitted> {
        self.progress.submitted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The number from which clients count graph ids. It rises with each restore, so that ids stay unique.
    pub(super) fn first_number(&self) -> u64 {
        u64::from(self.clients.number() - 1) * 1_000
    }

    /// Notes that a feature took effect.
    pub(super) fn mark_used(&self, feature: Feature) {
        self.collector.mark_used(feature);
    }

    pub(super) fn queens(&self) -> &[Arc<Machine>] {
        &self.machines[..usize::from(self.queens)]
    }

    /// The first of [`queens`](Self::queens) that considers itself the leader.
    pub(super) fn leader(&self) -> anyhow::Result<&Arc<Machine>> {
        self.queens().iter().find(|queen| queen.leads()).context("no queen leads")
    }

    pub(super) fn foragers(&self) -> &[Arc<Machine>] {
        &self.machines[usize::from(self.queens)..]
    }

    /// The spare queens, whether or not they have joined.
    pub(super) fn spare_queens(&self) -> &[Arc<Machine>] {
        &self.spare_queens
    }

    /// Takes an unused spare queen, if one is left.
    pub(super) fn take_spare_queen(&self) -> Option<Arc<Machine>> {
        self.spare_queens.get(self.progress.next_spare_queen.fetch_add(1, Ordering::Relaxed)).cloned()
    }

    /// All machines, including the impostor and the spare queens.
    pub(super) fn all_machines(&self) -> impl Iterator<Item = &Arc<Machine>> {
        self.machines.iter().chain([&self.impostor]).chain(&self.spare_queens)
    }

    /// The number of times that a queen was started.
    pub(super) fn start_count(&self, queen: u16) -> u32 {
        self.machines[usize::from(queen) - 1].start_count()
    }

    /// The ids of all queens.
    pub(super) fn queen_ids(&self) -> Vec<u16> {
        (1..=self.queens).collect()
    }

    /// The ids of all queens, rotated to start at `first`.
    pub(super) fn queens_from(&self, first: u16) -> impl Iterator<Item = u16> + Clone + use<> {
        let queens = self.queens;
        (0..queens).map(move |next| 1 + (first - 1 + next) % queens)
    }

    /// The id of a random queen.
    pub(super) fn any_queen(&self, random: &mut Random) -> u16 {
        1 + u16::try_from(random.below(u64::from(self.queens))).unwrap_or(0)
    }

    /// A client that connects only to `queens`.
    pub(super) fn client(&self, queens: &[u16], timeout: Duration) -> Client {
        self.client_as(queens, self.secret, timeout)
    }

    /// Like `client`, with `secret` as its token.
    pub(super) fn client_as(&self, queens: &[u16], secret: Option<&str>, timeout: Duration) -> Client {
        let servers: Vec<String> = queens.iter().map(|queen| format!("http://{}", http(*queen))).collect();
        Client::new(self.env.clone(), self.net.clone(), &servers, secret.map(str::to_owned), timeout)
            .expect("these are addresses")
    }

    /// Sends a request to a queen, and records the request and its outcome.
    pub(super) async fn call_queen(&self, records: &mut RecordWriter, queen: u16, call: &Call) -> RequestOutcome {
        self.record(records, queen, call, self.client(&[queen], TIMEOUT).ask(&http_request(call))).await
    }

    /// Awaits `request`, which must send `call` and try `queen` first. Records the call and its outcome.
    pub(super) async fn record(
        &self,
        records: &mut RecordWriter,
        queen: u16,
        call: &Call,
        request: impl Future<Output = Result<Answer, ClientError>>,
    ) -> RequestOutcome {
        match self.exchange(records, queen, call, request).await {
            Ok(_) => RequestOutcome::Done,
            Err(ClientError::Refused(problem)) if problem.status < 500 => RequestOutcome::Refused,
            Err(_) => RequestOutcome::Unknown,
        }
    }

    /// Like [`Harness::record`], and returns the response.
    pub(super) async fn exchange(
        &self,
        records: &mut RecordWriter,
        queen: u16,
        call: &Call,
        request: impl Future<Output = Result<Answer, ClientError>>,
    ) -> Result<Answer, ClientError> {
        let op = self.progress.ops.fetch_add(1, Ordering::Relaxed);
        let life = self.start_count(queen);
        records.write(What::Invoke { op, queen, call: call.clone() });
        let response = request.await;
        let what = What::of_response(op, Some(life).filter(|life| *life == self.start_count(queen)), &response);
        if let (Call::Submit { .. }, What::Ok { graph: Some(graph), .. }) = (call, &what) {
            self.submitted().acknowledged.insert(graph.id.clone());
        }
        records.write(what);
        response
    }
}

pub(super) fn http_request(call: &Call) -> Ask {
    ask(call, LEDGER)
}

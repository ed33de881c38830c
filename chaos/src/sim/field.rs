//! What everybody in a simulated run shares: the machines, the network, the chronicle, what was submitted, and whom to ask.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_client::{Answer, Ask, Client, ClientError};
use antfarm_env::{Env, Net};
use serde_json::Value;
use tokio::sync::watch;

use super::chronicle::{Chronicle, Pen};
use super::clock::{Clocks, Time, env};
use super::features::Feature;
use super::life::Life;
use super::machine::Machine;
use super::network::{Fabric, Host};
use super::sink::{LEDGER, Sink};
use crate::history::{Call, GraphShown, Phase, What};
use crate::random::Random;
use crate::work::{Came, Known, request};

/// Where queens take clients and foragers, and their peers.
pub(super) const HTTP_PORT: u16 = 7_100;
pub(super) const RAFT_PORT: u16 = 7_200;

/// A queen looks for a leader for 1.2 s before it says that there is none; a client waits a little longer.
pub(super) const PATIENCE: Duration = Duration::from_millis(2_500);

/// What everybody shares. Clones are the same.
#[derive(Clone)]
pub(super) struct Field(Arc<Parts>);

pub(super) struct Parts {
    pub(super) time: Time,
    pub(super) fabric: Fabric,
    pub(super) sink: Sink,
    pub(super) chronicle: Chronicle,
    queens: u16,
    /// The queens first, by their ids.
    pub(super) machines: Vec<Arc<Machine>>,
    /// A forager with the name of another one.
    pub(super) impostor: Arc<Machine>,
    /// Queens that may come later.
    newcomers: Vec<Arc<Machine>>,
    next_newcomer: AtomicUsize,
    /// What clients run in; no fault reaches them.
    pub(super) clients: Life,
    pub(super) env: Env,
    pub(super) net: Net,
    /// What clients present, if queens require tokens.
    secret: Option<&'static str>,
    ops: AtomicU64,
    phase: AtomicU8,
    /// Clients begin nothing new any more.
    rests: AtomicBool,
    known: Mutex<Known>,
    /// Its receivers are the clients that work.
    working: watch::Sender<()>,
}

/// What a field is made of.
pub(super) struct Ground {
    pub(super) time: Time,
    pub(super) fabric: Fabric,
    pub(super) sink: Sink,
    pub(super) chronicle: Chronicle,
    /// How many of the machines are queens.
    pub(super) queens: u16,
    pub(super) machines: Vec<Arc<Machine>>,
    pub(super) impostor: Arc<Machine>,
    pub(super) newcomers: Vec<Arc<Machine>>,
    pub(super) clients: Life,
    pub(super) env: Env,
    pub(super) net: Net,
    pub(super) secret: Option<&'static str>,
}

impl std::ops::Deref for Field {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        &self.0
    }
}

/// The address of a queen for clients.
pub(super) fn http(queen: u16) -> String {
    Host(queen).address(HTTP_PORT)
}

impl Field {
    pub(super) fn new(ground: Ground) -> Self {
        let Ground { time, fabric, sink, chronicle, queens, machines, impostor, newcomers, clients, env, net, secret } =
            ground;
        let (ops, phase, known) = (AtomicU64::new(0), AtomicU8::new(Phase::Calm as u8), Mutex::default());
        let working = watch::Sender::new(());
        Self(Arc::new(Parts {
            time,
            fabric,
            sink,
            chronicle,
            queens,
            machines,
            impostor,
            newcomers,
            next_newcomer: AtomicUsize::new(0),
            clients,
            env,
            net,
            secret,
            ops,
            phase,
            rests: AtomicBool::new(false),
            known,
            working,
        }))
    }

    /// Ends all clients, and returns a field with the same machines for the clients of the next cluster.
    pub(super) fn successor(&self, seed: u64) -> Self {
        self.phase.store(Phase::Closing as u8, Ordering::Relaxed);
        self.clients.end();
        let clients = Life::new(self.clients.process(), self.clients.number() + 1, Random::new(seed));
        let next = Self::new(Ground {
            time: self.time,
            fabric: self.fabric.clone(),
            sink: self.sink.clone(),
            chronicle: self.chronicle.clone(),
            queens: self.queens,
            machines: self.machines.clone(),
            impostor: self.impostor.clone(),
            newcomers: self.newcomers.clone(),
            env: env(&clients, &Clocks::new(self.time, 0)),
            clients,
            net: self.net.clone(),
            secret: self.secret,
        });
        next.ops.store(self.ops.load(Ordering::Relaxed), Ordering::Relaxed);
        next
    }

    /// A part of the run begins.
    pub(super) fn enter(&self, phase: Phase, pen: &mut Pen) {
        self.phase.store(phase as u8, Ordering::Relaxed);
        pen.write(What::Phase { phase });
    }

    /// Whether clients are to go on with new work.
    pub(super) fn has_work(&self) -> bool {
        !self.rests.load(Ordering::Relaxed)
    }

    /// Has clients begin nothing new.
    pub(super) fn rest(&self) {
        self.rests.store(true, Ordering::Relaxed);
    }

    /// A client works until it drops this.
    pub(super) fn begin_work(&self) -> watch::Receiver<()> {
        self.working.subscribe()
    }

    /// Waits until no client has anything under way.
    pub(super) async fn work_is_over(&self) {
        self.working.closed().await;
    }

    /// Whether the run goes on.
    pub(super) fn is_open(&self) -> bool {
        self.phase.load(Ordering::Relaxed) < Phase::Closing as u8
    }

    /// What was submitted.
    pub(super) fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Clients number what they create from here, so that ids stay unique across restores.
    pub(super) fn first_number(&self) -> u64 {
        u64::from(self.clients.number() - 1) * 1_000
    }

    /// Notes that a feature took effect.
    pub(super) fn mark_used(&self, feature: Feature) {
        self.chronicle.mark_used(feature);
    }

    pub(super) fn queens(&self) -> &[Arc<Machine>] {
        &self.machines[..usize::from(self.queens)]
    }

    pub(super) fn foragers(&self) -> &[Arc<Machine>] {
        &self.machines[usize::from(self.queens)..]
    }

    /// Queens that may come later, or have come.
    pub(super) fn newcomers(&self) -> &[Arc<Machine>] {
        &self.newcomers
    }

    /// One of them that nobody has asked for before, if there is one left.
    pub(super) fn newcomer(&self) -> Option<Arc<Machine>> {
        self.newcomers.get(self.next_newcomer.fetch_add(1, Ordering::Relaxed)).cloned()
    }

    /// All machines, with those that not everybody knows.
    pub(super) fn everybody(&self) -> impl Iterator<Item = &Arc<Machine>> {
        self.machines.iter().chain([&self.impostor]).chain(&self.newcomers)
    }

    /// How often a queen was started.
    pub(super) fn life_of(&self, queen: u16) -> u32 {
        self.machines[usize::from(queen) - 1].lives()
    }

    /// The ids of all queens.
    pub(super) fn queen_ids(&self) -> Vec<u16> {
        (1..=self.queens).collect()
    }

    /// The same, beginning with one of them.
    pub(super) fn queens_from(&self, first: u16) -> impl Iterator<Item = u16> + Clone + use<> {
        let queens = self.queens;
        (0..queens).map(move |next| 1 + (first - 1 + next) % queens)
    }

    /// Some queen.
    pub(super) fn any_queen(&self, random: &mut Random) -> u16 {
        1 + u16::try_from(random.below(u64::from(self.queens))).unwrap_or(0)
    }

    /// A client of some queens.
    pub(super) fn client(&self, queens: &[u16], patience: Duration) -> Client {
        self.client_as(queens, self.secret, patience)
    }

    /// A client of some queens that presents this secret.
    pub(super) fn client_as(&self, queens: &[u16], secret: Option<&str>, patience: Duration) -> Client {
        let servers: Vec<String> = queens.iter().map(|queen| format!("http://{}", http(*queen))).collect();
        Client::new(self.env.clone(), self.net.clone(), &servers, secret.map(str::to_owned), patience)
            .expect("these are addresses")
    }

    /// Asks a queen for something, and writes down that it was asked and what came of it.
    pub(super) async fn ask(&self, pen: &mut Pen, queen: u16, call: &Call) -> Came {
        self.record(pen, queen, call, self.client(&[queen], PATIENCE).ask(&ask_for(call))).await
    }

    /// Runs `request`, which makes `call` at `queen` first, and records the call and its outcome.
    pub(super) async fn record(
        &self,
        pen: &mut Pen,
        queen: u16,
        call: &Call,
        request: impl Future<Output = Result<Answer, ClientError>>,
    ) -> Came {
        match self.exchange(pen, queen, call, request).await {
            Ok(_) => Came::Done,
            Err(ClientError::Refused(problem)) if problem.status < 500 => Came::Refused,
            Err(_) => Came::Unknown,
        }
    }

    /// Like [`Field::record`], and returns the response.
    pub(super) async fn exchange(
        &self,
        pen: &mut Pen,
        queen: u16,
        call: &Call,
        request: impl Future<Output = Result<Answer, ClientError>>,
    ) -> Result<Answer, ClientError> {
        let op = self.ops.fetch_add(1, Ordering::Relaxed);
        let life = self.life_of(queen);
        pen.write(What::Invoke { op, queen, call: call.clone() });
        let response = request.await;
        pen.write(match &response {
            Ok(answer) => {
                let graph = answer.json::<Value>().ok().as_ref().and_then(GraphShown::read);
                if let (Call::Submit { .. }, Some(graph)) = (call, &graph) {
                    self.known().acknowledged.insert(graph.id.clone());
                }
                let life = Some(life).filter(|life| *life == self.life_of(queen));
                What::Ok { op, status: answer.status.as_u16(), index: answer.index.unwrap_or(0), life, graph }
            }
            Err(ClientError::Refused(problem)) if problem.status < 500 => {
                What::Fail { op, status: problem.status, index: 0, problem: problem.kind().to_owned() }
            }
            Err(error) => What::Info { op, why: error.to_string() },
        });
        response
    }
}

pub(super) fn ask_for(call: &Call) -> Ask {
    match request(call, LEDGER) {
        (path, Some(body)) => Ask::post(path, body.to_string(), "application/json"),
        (path, None) => Ask::read(path),
    }
}

//! Faults that a queen injects into itself during a drill. Each fault expires by this queen's own clock.

mod gate;

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use antfarm_api::FaultKind;
use antfarm_api::views::FaultView;
use antfarm_env::{Env, Net};
use antfarm_model::DrillId;
use antfarm_protocol::session::ToForager;
use antfarm_replication::Replica;
use antfarm_store::Store;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

use self::gate::Gate;

/// The delay between accepting a fault and starting it, so that the response is sent first.
const START_DELAY: Duration = Duration::from_millis(50);

/// A fault that the embedding program must carry out, because it affects the whole process and needs signals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessFault {
    /// Exit at once, without cleaning up.
    Kill,
    /// Stop cleanly, and start again.
    Restart,
    /// Stop all threads for this long.
    Pause(Duration),
}

pub(crate) struct Faults {
    env: Env,
    process: OnceLock<String>,
    latest: Mutex<Option<Injected>>,
    raft: Arc<Gate>,
    canaries: Arc<Gate>,
    http: Arc<Gate>,
    foragers: Arc<Gate>,
    store: Arc<Gate>,
    /// Only simulations close this gate.
    leader_task: Arc<Gate>,
    signals: (mpsc::Sender<ProcessFault>, tokio::sync::Mutex<mpsc::Receiver<ProcessFault>>),
}

struct Injected {
    drill: DrillId,
    number: u64,
    kind: FaultKind,
    delay: Duration,
    /// The replica, if it carries the fault out.
    stalled: Option<Replica>,
    /// Dropping this sender heals the fault. The receiver is dropped when the fault ends.
    heal_on_drop: Option<oneshot::Sender<()>>,
}

impl Injected {
    fn is_active(&self) -> bool {
        self.heal_on_drop.as_ref().is_some_and(|heal_on_drop| !heal_on_drop.is_closed())
    }
}

impl Faults {
    pub(crate) fn new(env: Env) -> Self {
        let (sender, receiver) = mpsc::channel(1);
        Self {
            env,
            process: OnceLock::new(),
            latest: Mutex::default(),
            raft: Arc::default(),
            canaries: Arc::default(),
            http: Arc::default(),
            foragers: Arc::default(),
            store: Arc::default(),
            leader_task: Arc::default(),
            signals: (sender, receiver.into()),
        }
    }

    /// Wraps the network for Raft traffic, so that an `isolate` fault can stall it.
    pub(crate) fn raft_network(&self, net: Net) -> Net {
        self.raft.wrap_network(net)
    }

    /// Wraps the network for HTTP traffic, so that a `block_api` fault can stall it.
    pub(crate) fn http_network(&self, net: Net) -> Net {
        self.http.wrap_network(net)
    }

    /// Wraps a store, so that a `lose_store` fault can stall its requests.
    pub(crate) fn store(&self, store: Store) -> Store {
        self.store.wrap_store(store)
    }

    /// The bytes that have passed both networks since the previous call.
    pub(crate) fn take_traffic(&self) -> u64 {
        self.raft.take_bytes() + self.http.take_bytes()
    }

    /// Runs a part of a forager's session, except while a `cut_off_foragers` fault is active. That spares relayed ones.
    pub(crate) async fn unless_cut_off(&self, is_relayed: bool, part: impl Future<Output = ()> + Unpin) {
        if is_relayed { part.await } else { self.foragers.pass(part).await }
    }

    /// Keeps [`Faults::leader_task_released`] from returning while the returned future runs.
    pub(crate) fn stall_leader_task(&self) -> impl Future<Output = ()> + use<> {
        let gate = self.leader_task.clone();
        async move {
            let _closed = gate.close();
            std::future::pending::<()>().await;
        }
    }

    pub(crate) async fn leader_task_released(&self) {
        self.leader_task.opened().await;
    }

    /// A random id of this process, so that a resent request cannot inject a fault into a restarted queen.
    pub(crate) fn process(&self) -> &str {
        self.process.get_or_init(|| format!("{:016x}", self.env.random()))
    }

    pub(crate) fn latest(&self) -> Option<FaultView> {
        self.lock().as_ref().map(|fault| self.view(fault))
    }

    /// Schedules fault `number`. Returns `None` if the number is out of sequence or another fault is active.
    pub(crate) fn inject(
        &self,
        (drill, number): (DrillId, u64),
        kind: FaultKind,
        duration: Duration,
        requested_at: Instant,
        replica: &Replica,
    ) -> Option<FaultView> {
        let mut latest = self.lock();
        if latest.as_ref().map_or(number != 1, |last| last.is_active() || number != last.number + 1) {
            return None;
        }
        let (start, (heal_on_drop, healed)) = (Instant::now() + START_DELAY, oneshot::channel());
        let (gate, signals) = (self.gate(kind).cloned(), self.signals.0.clone());
        if let Some(gate) = &gate {
            gate.reset();
        }
        let stalled = (kind == FaultKind::StallReplication).then(|| replica.clone());
        let replica = stalled.clone();
        let hold_entries = move |holds| replica.iter().for_each(|replica| replica.health().hold_entries(holds));
        self.env.spawn(async move {
            let fault = async {
                sleep_until(start).await;
                tracing::warn!(%drill, fault = kind.as_str(), ?duration, "injecting a drill fault");
                let _closed = gate.as_deref().map(Gate::close);
                hold_entries(true);
                if let Some(fault) = process_fault(kind, duration) {
                    let _ = signals.try_send(fault); // full only if the host program ignores process faults
                }
                sleep_until(start + duration).await;
            };
            let ending = tokio::select! {
                biased;
                _ = healed => "healed",
                () = fault => "expired",
            };
            hold_entries(false);
            tracing::info!(%drill, fault = kind.as_str(), "drill fault {ending}");
        });
        let injected =
            Injected { drill, number, kind, delay: start - requested_at, stalled, heal_on_drop: Some(heal_on_drop) };
        Some(self.view(latest.insert(injected)))
    }

    pub(crate) fn heal(&self, drill: DrillId) {
        if let Some(fault) = self.lock().as_mut().filter(|fault| fault.drill == drill) {
            fault.heal_on_drop = None;
        }
    }

    /// Waits while a `delay_canaries` fault is active, if `messages` assign one of the drill's own tasks. Only the
    /// drill's foragers have the tool for those tasks, so no other session is delayed.
    pub(crate) async fn delay_canaries(&self, messages: &[ToForager]) {
        if !self.canaries.is_closed() {
            return;
        }
        let Some(drill) = self.lock().as_ref().map(|fault| fault.drill) else { return };
        let is_canary =
            |message: &ToForager| matches!(message, ToForager::Assign(assign) if drill.owns(assign.task.tool.as_str()));
        if messages.iter().any(is_canary) {
            self.canaries.opened().await;
        }
    }

    pub(crate) async fn next_process_fault(&self) -> ProcessFault {
        self.signals.1.lock().await.recv().await.expect("the sender is a field of this value")
    }

    fn view(&self, fault: &Injected) -> FaultView {
        FaultView {
            number: fault.number,
            kind: fault.kind,
            delay_us: u64::try_from(fault.delay.as_micros()).unwrap_or(u64::MAX),
            active: fault.is_active(),
            held_traffic: self.gate(fault.kind).is_some_and(|gate| gate.has_stalled_traffic())
                || fault.stalled.as_ref().is_some_and(|replica| replica.health().has_held_entries()),
        }
    }

    fn gate(&self, kind: FaultKind) -> Option<&Arc<Gate>> {
        let gates = [
            (FaultKind::Isolate, &self.raft),
            (FaultKind::DelayCanaries, &self.canaries),
            (FaultKind::BlockApi, &self.http),
            (FaultKind::CutOffForagers, &self.foragers),
            (FaultKind::LoseStore, &self.store),
        ];
        gates.into_iter().find_map(|(of, gate)| (of == kind).then_some(gate))
    }

    fn lock(&self) -> MutexGuard<'_, Option<Injected>> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn process_fault(kind: FaultKind, duration: Duration) -> Option<ProcessFault> {
    match kind {
        FaultKind::Kill => Some(ProcessFault::Kill),
        FaultKind::Restart | FaultKind::LoseDisk => Some(ProcessFault::Restart),
        FaultKind::Pause => Some(ProcessFault::Pause(duration)),
        FaultKind::Isolate
        | FaultKind::DelayCanaries
        | FaultKind::BlockApi
        | FaultKind::CutOffForagers
        | FaultKind::StallReplication
        | FaultKind::LoseStore
        | FaultKind::Unrecognized
        | _ => None,
    }
}

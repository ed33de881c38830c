//! Faults that a queen injects into itself during a drill. Each fault expires by this queen's own clock.

mod gate;

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use antfarm_api::FaultKind;
use antfarm_api::views::FaultView;
use antfarm_env::{Env, Net};
use antfarm_model::DrillId;
use antfarm_protocol::QueenMessage;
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
    signals: (mpsc::Sender<ProcessFault>, tokio::sync::Mutex<mpsc::Receiver<ProcessFault>>),
}

struct Injected {
    drill: DrillId,
    number: u64,
    kind: FaultKind,
    delay: Duration,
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
            signals: (sender, receiver.into()),
        }
    }

    /// Wraps the network for Raft traffic, so that an `isolate` fault can stall it.
    pub(crate) fn raft_network(&self, net: Net) -> Net {
        self.raft.wrap_network(net)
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
        self.env.spawn(async move {
            let fault = async {
                sleep_until(start).await;
                tracing::warn!(%drill, fault = kind.as_str(), ?duration, "injecting a drill fault");
                let _closed = gate.as_deref().map(Gate::close);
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
            tracing::info!(%drill, fault = kind.as_str(), "drill fault {ending}");
        });
        let injected = Injected { drill, number, kind, delay: start - requested_at, heal_on_drop: Some(heal_on_drop) };
        Some(self.view(latest.insert(injected)))
    }

    pub(crate) fn heal(&self, drill: DrillId) {
        if let Some(fault) = self.lock().as_mut().filter(|fault| fault.drill == drill) {
            fault.heal_on_drop = None;
        }
    }

    /// Waits while a `delay_canaries` fault is active, if `messages` assign one of the drill's own tasks. Only the
    /// drill's foragers have the tool for those tasks, so no other session is delayed.
    pub(crate) async fn delay_canaries(&self, messages: &[QueenMessage]) {
        if !self.canaries.is_closed() {
            return;
        }
        let Some(drill) = self.lock().as_ref().map(|fault| fault.drill) else { return };
        let is_canary = |message: &QueenMessage| matches!(message, QueenMessage::Assign(assign) if drill.owns(assign.work.tool.as_str()));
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
            held_traffic: self.gate(fault.kind).is_some_and(|gate| gate.has_stalled_traffic()),
        }
    }

    fn gate(&self, kind: FaultKind) -> Option<&Arc<Gate>> {
        let gates = [(FaultKind::Isolate, &self.raft), (FaultKind::DelayCanaries, &self.canaries)];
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
        FaultKind::Isolate | FaultKind::DelayCanaries | FaultKind::Unrecognized | _ => None,
    }
}

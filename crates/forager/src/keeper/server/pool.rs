//! The pool of persistent workers: decides which one runs an attempt, and when one starts or retires.
//!
//! All times are on the boot-time clock.

mod report;
mod room;
mod worker;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use antfarm_protocol::AttemptRef;
use tokio::sync::mpsc;

use super::attempt::{Attempt, restore_limits};
use super::call::Call;
use super::stop::Stopper;
use super::supervisor::WorkerEvent;
use crate::attempt::{Ended, Start, StopCause, WorkerLimits};
use crate::keeper::Deadlines;
use crate::process::ProcessMark;
pub(super) use report::Reported;
use room::Room;
use worker::Worker;

/// The workers, and the attempts that wait for one to become free or to exit.
#[derive(Default)]
pub(super) struct Pool {
    limits: WorkerLimits,
    /// Each worker is named after its first attempt, and stays here until none of its processes remains.
    workers: BTreeMap<AttemptRef, Worker>,
    /// At most one entry for each of the keeper's attempts, with the time of its arrival.
    waiting: VecDeque<(Waiting, Duration)>,
    /// How many workers were started, and how many of them crashed at their start.
    started: u64,
    crashed: u64,
}

/// An attempt that has not started.
pub(super) enum Waiting {
    Call(Arc<Call>),
    /// An ordinary program, whose resources an idle worker may hold.
    Program(Box<Start>),
}

/// What the keeper server must do for the pool.
pub(super) enum Action {
    StartProgram(Box<Start>),
    StartWorker { first: Arc<Call>, inbox: mpsc::Receiver<Arc<Call>>, stopper: Stopper },
    End(AttemptRef, Ended),
}

impl Pool {
    pub(super) fn set_limits(&mut self, limits: WorkerLimits) {
        self.limits = limits;
    }

    pub(super) fn slots(&self) -> u32 {
        self.limits.slots
    }

    pub(super) fn has_workers(&self) -> bool {
        !self.workers.is_empty()
    }

    pub(super) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(super) fn add(&mut self, waiting: Waiting, now: Duration) {
        self.waiting.push_back((waiting, now));
    }

    pub(super) fn set_lease(&self, lease: Deadlines, now: Duration) {
        // A worker whose lease has expired has received SIGTERM, so a renewal must not put it back to use.
        let is_leased = |worker: &&Worker| worker.stopper.schedule().has_lease(now);
        self.workers.values().filter(is_leased).for_each(|worker| worker.stopper.set_lease(lease));
    }

    /// Stops the worker that runs the attempt, if there is one.
    pub(super) fn stop(&self, attempt: AttemptRef, deadlines: Deadlines, cause: StopCause) {
        if let Some(worker) = self.workers.values().find(|worker| worker.attempt() == Some(attempt)) {
            worker.stopper.stop(deadlines, cause);
        }
    }

    /// Retires each worker once it is idle.
    pub(super) fn retire_all(&mut self) {
        self.workers.values_mut().for_each(Worker::retire);
    }

    pub(super) fn restore_limits(&self) {
        self.workers.values().for_each(|worker| restore_limits(worker.kind.allocation.as_deref(), worker.mark));
    }

    /// Records the process of the worker `name`. Returns whether there is such a worker.
    pub(super) fn started(&mut self, name: AttemptRef, process: ProcessMark) -> bool {
        self.workers.get_mut(&name).map(|worker| worker.process = Some(process)).is_some()
    }

    /// Returns the attempt and the process of the worker `name`, if their report is due.
    pub(super) fn take_process_report(&mut self, name: AttemptRef, now: Duration) -> Option<(AttemptRef, ProcessMark)> {
        self.workers.get_mut(&name)?.take_process_report(now)
    }

    /// Handles an event of the worker `name`, and returns the attempt that has ended.
    pub(super) fn handle(
        &mut self,
        name: AttemptRef,
        event: WorkerEvent,
        now: Duration,
    ) -> Option<(AttemptRef, Ended)> {
        match event {
            WorkerEvent::Ready => {
                self.workers.get_mut(&name)?.is_ready = true;
                None
            }
            WorkerEvent::RequestQueued => {
                self.workers.get_mut(&name)?.is_request_queued = true;
                None
            }
            WorkerEvent::Attached => {
                self.workers.get_mut(&name)?.has_attached = true;
                None
            }
            WorkerEvent::Replied(report) => {
                let worker = self.workers.get_mut(&name)?;
                Some((worker.finish(self.limits.max_attempts, now)?, report))
            }
            WorkerEvent::Exited { report, crashed } => {
                let call = self.workers.remove(&name)?.into_call()?;
                self.crashed += u64::from(crashed);
                let Some(report) = report else {
                    self.waiting.push_front((Waiting::Call(call), now));
                    return None;
                };
                Some((call.attempt, report))
            }
        }
    }

    /// Retires the workers that were idle for too long or exceed the slots, and returns the processes of long attempts.
    pub(super) fn maintain(&mut self, now: Duration) -> Vec<(AttemptRef, ProcessMark)> {
        let kept = self.workers.values().filter(|worker| !worker.is_leaving(now)).count();
        let surplus = kept.saturating_sub(self.limits.slots as usize);
        for (number, worker) in self.workers.values_mut().filter(|worker| worker.is_idle(now)).enumerate() {
            if number < surplus || now.saturating_sub(worker.since) >= Duration::from_millis(self.limits.idle_ms) {
                worker.retire();
            }
        }
        self.workers.values_mut().filter_map(|worker| worker.take_process_report(now)).collect()
    }

    /// Passes waiting attempts to idle workers, and then starts those of the others for which there is room.
    pub(super) fn dispatch(
        &mut self,
        attempts: &BTreeMap<AttemptRef, Attempt>,
        lease: Deadlines,
        now: Duration,
    ) -> Vec<Action> {
        let mut actions = Vec::new();
        self.waiting.retain(|(waiting, _)| {
            let attempt = waiting.attempt();
            if let Some(cause) = attempts[&attempt].stopper.schedule().interruption(now) {
                let report = Ended::not_started("stopped before it started".to_owned(), Some(cause));
                actions.push(Action::End(attempt, report));
                return false;
            }
            let Waiting::Call(call) = waiting else { return true };
            // The worker that became idle last is preferred, so that surplus ones time out.
            let idle = self.workers.values_mut().filter(|worker| worker.is_idle(now) && worker.kind == call.kind);
            idle.max_by_key(|worker| worker.since).map(|worker| worker.begin(call, now)).is_none()
        });
        let mut room = Room::new(&self.limits, attempts, now);
        for _ in 0..self.waiting.len() {
            let Some((waiting, since)) = self.waiting.pop_front() else { break };
            match waiting {
                Waiting::Program(program)
                    if room.make_for_request(&mut self.workers, program.allocation.as_deref()) =>
                {
                    actions.push(Action::StartProgram(program));
                }
                Waiting::Call(first) if room.make_for_worker(&mut self.workers, &first.kind, since) => {
                    let (worker, inbox) = Worker::new(&first, lease, now);
                    let stopper = worker.stopper.clone();
                    self.workers.insert(first.attempt, worker);
                    self.started += 1;
                    actions.push(Action::StartWorker { first, inbox, stopper });
                }
                Waiting::Program(_) | Waiting::Call(_) => self.waiting.push_back((waiting, since)),
            }
        }
        actions
    }
}

impl Waiting {
    fn attempt(&self) -> AttemptRef {
        match self {
            Self::Call(call) => call.attempt,
            Self::Program(program) => program.attempt,
        }
    }
}

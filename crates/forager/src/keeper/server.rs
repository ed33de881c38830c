//! The keeper server: accepts a forager, tracks its attempts, and exits when idle.

mod attempt;
mod call;
mod exit_batch;
mod idle_sentries;
mod launcher;
mod listener;
mod logs;
mod orphans;
mod pool;
mod shortage;
mod simulator;
mod slot_queue;
mod startup;
mod stop;
mod supervisor;
mod work_dirs;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_protocol::{AttemptRef, MAX_ATTEMPTS};
use futures_util::future::OptionFuture;
use tokio::sync::mpsc;

use crate::attempt::{Ended, Exit, Start, StopCause};
use crate::keeper::channel::Channel;
use crate::keeper::codec::{Received, Refused};
use crate::keeper::protocol::{Inventory, KeeperEvent, KeeperRequest};
use crate::keeper::simulated::ProgramSimulator;
use crate::keeper::{Deadlines, Suspension};
use crate::keeper_level::KeeperLevel;
use crate::process::ProcessMark;
use attempt::{Attempt, restore_limits};
use call::Call;
use exit_batch::ExitBatch;
use launcher::{Directory, Launcher};
use listener::{Attach, Listener};
use pool::{Action, Pool, Reported, Waiting};
use slot_queue::SlotQueue;
pub use startup::run_keeper;
pub(super) use startup::run_simulated_keeper;
use supervisor::Report;

/// The interval between checks for a machine suspension and for the idle timeout.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The interval between checks while an attempt waits for a worker or a slot.
const POOL_INTERVAL: Duration = Duration::from_millis(25);

/// A keeper exits after this long without a forager, a running program or an unacknowledged result.
const IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// The capacity of the channel from attempt tasks to the server. Senders wait when it is full.
const REPORT_CAPACITY: usize = 1_024;

/// How the keeper runs attempts.
enum Backend {
    /// Runs real programs and workers.
    Programs(Directory),
    /// Runs simulated programs, without the operating system.
    Simulated(Arc<dyn ProgramSimulator>),
}

/// The keeper's state.
struct Server {
    env: Env,
    backend: Backend,
    attempts: BTreeMap<AttemptRef, Attempt>,
    /// How many of `attempts` have not ended.
    open: usize,
    lease: Deadlines,
    launcher: Launcher,
    slot_queue: SlotQueue,
    pool: Pool,
    reported: Reported,
    /// When the pool was last maintained, on the boot-time clock.
    maintained_at: Duration,
    exit_batch: ExitBatch,
    reports: mpsc::Sender<(AttemptRef, Report)>,
    reports_in: mpsc::Receiver<(AttemptRef, Report)>,
    forager: Option<Channel<Received>>,
    /// The protocol level of the attached forager.
    level: KeeperLevel,
    suspension: Suspension,
    /// When the keeper became idle, on the monotonic clock.
    idle_since: Option<Duration>,
    is_shutting_down: bool,
}

/// An input of the keeper's event loop.
enum Input {
    Attached(Attach),
    Request(Option<Received>),
    Reported(AttemptRef, Report),
    Time,
}

impl Server {
    fn new(env: Env, backend: Backend) -> Self {
        let (reports, reports_in) = mpsc::channel(REPORT_CAPACITY);
        Self {
            suspension: Suspension::since(env.boot_time(), env.monotonic()),
            launcher: Launcher::new(env.clone(), reports.clone()),
            env,
            backend,
            attempts: BTreeMap::new(),
            open: 0,
            lease: Deadlines::PAST,
            slot_queue: SlotQueue::default(),
            pool: Pool::default(),
            reported: Reported::default(),
            maintained_at: Duration::ZERO,
            exit_batch: ExitBatch::default(),
            reports,
            reports_in,
            forager: None,
            level: KeeperLevel::Plain,
            idle_since: None,
            is_shutting_down: false,
        }
    }

    async fn serve(mut self, mut listener: Listener) {
        while !self.is_done() {
            let input = self.next(&mut listener).await;
            self.check_suspension();
            match input {
                Input::Attached(attach) => self.attach(attach),
                Input::Request(Some(Ok(request))) => self.handle_request(request),
                Input::Request(Some(Err(Refused { start, error }))) => self.start(start, Some(error.to_string())),
                Input::Request(None) => self.forager = None,
                Input::Reported(attempt, report) => self.report(attempt, report),
                Input::Time => {}
            }
            self.dispatch();
            self.send_exits();
        }
        if let Backend::Programs(data) = &self.backend {
            data.work_dirs.remove_free();
        }
    }

    async fn next(&mut self, listener: &mut Listener) -> Input {
        let interval =
            if self.pool.has_waiting() || !self.slot_queue.is_empty() { POOL_INTERVAL } else { CHECK_INTERVAL };
        let timeout = self.exit_batch.due_in(self.env.monotonic()).map_or(interval, |due_in| due_in.min(interval));
        let request = OptionFuture::from(self.forager.as_mut().map(Channel::next));
        tokio::select! {
            Some(attach) = listener.next() => Input::Attached(attach),
            Some((attempt, report)) = self.reports_in.recv() => Input::Reported(attempt, report),
            Some(request) = request => Input::Request(request),
            () = tokio::time::sleep(timeout) => Input::Time,
        }
    }

    /// Whether the keeper should exit. It retires its workers first.
    fn is_done(&mut self) -> bool {
        if !self.is_unneeded() {
            return false;
        }
        self.pool.retire_all();
        !self.pool.has_workers()
    }

    fn is_unneeded(&mut self) -> bool {
        if self.is_shutting_down && self.open == 0 {
            return true;
        }
        let is_needed = self.forager.is_some() || !self.attempts.is_empty();
        if is_needed {
            self.idle_since = None;
            return false;
        }
        let now = self.env.monotonic();
        now.saturating_sub(*self.idle_since.get_or_insert(now)) >= IDLE_TIMEOUT
    }

    /// Revokes the lease if the machine was suspended, until the forager sends a new one.
    fn check_suspension(&mut self) {
        if self.suspension.detect(self.env.boot_time(), self.env.monotonic()) {
            self.set_lease(Deadlines::PAST);
        }
    }

    /// Replaces the attached forager, and sends all attempts to the new forager. The old forager's unread messages are
    /// discarded.
    fn attach(&mut self, Attach { mut forager, environment, level }: Attach) {
        // An older forager has neither cgroups nor workers.
        let is_older = level < KeeperLevel::Workers;
        for Attempt { listed, .. } in self.attempts.values().filter(|_| !is_older) {
            restore_limits(listed.allocation.as_deref(), listed.mark);
        }
        self.pool.restore_limits();
        if self.launcher.set_environment(environment) || is_older {
            self.pool.retire_all();
        }
        let attempts = self.attempts.values().map(|entry| entry.listed.clone()).collect();
        forager.send(KeeperEvent::Attached(Inventory { level, attempts, lease: self.lease }), level);
        self.attempts.values().filter_map(Attempt::end_event).for_each(|event| forager.send(event, level));
        self.exit_batch.take();
        (self.forager, self.level, self.reported) = (Some(forager), level, Reported::default());
    }

    fn handle_request(&mut self, request: KeeperRequest) {
        match request {
            KeeperRequest::Attach { .. } => {} // already attached
            KeeperRequest::Lease(lease) => self.set_lease(lease),
            KeeperRequest::Start(start) => self.start(start, None),
            KeeperRequest::WorkerLimits(limits) => self.pool.set_limits(limits),
            KeeperRequest::MemoryBudget(bytes) => self.launcher.programs().set_memory_budget(bytes),
            KeeperRequest::Stop { attempt, grace_ms, cause } => {
                let deadlines = Deadlines::within(Duration::from_millis(grace_ms), self.env.boot_time());
                if let Some(entry) = self.attempts.get(&attempt) {
                    entry.stopper.stop(deadlines, cause);
                    self.pool.stop(attempt, deadlines, cause);
                }
                if self.slot_queue.remove(attempt) {
                    self.give_back(attempt);
                }
            }
            KeeperRequest::Forget { attempts } => {
                for attempt in attempts {
                    if self.attempts.get(&attempt).is_some_and(|entry| !entry.is_running()) {
                        self.attempts.remove(&attempt);
                    }
                }
            }
            KeeperRequest::Log { request, attempt } => {
                let text = self.attempts.get(&attempt).map(|entry| entry.log.borrow().end());
                self.send(KeeperEvent::Log { request, text });
            }
            KeeperRequest::ReadLog { request, attempt, offset } => {
                let slice = self.attempts.get(&attempt).map(|entry| entry.log.borrow().slice(Some(offset)));
                self.send(KeeperEvent::LogSlice { request, slice });
            }
            KeeperRequest::Ping => {
                self.send(KeeperEvent::Pong);
                self.send_checkpoints();
            }
            KeeperRequest::Shutdown => self.is_shutting_down = true,
        }
    }

    fn set_lease(&mut self, lease: Deadlines) {
        self.lease = lease;
        self.attempts.values().for_each(|entry| entry.stopper.set_lease(lease));
        self.pool.set_lease(lease, self.env.boot_time());
    }

    /// Records an attempt, and runs or queues it. With a `refusal`, it ends as not started for that reason.
    fn start(&mut self, start: Box<Start>, refusal: Option<String>) {
        let attempt = start.attempt;
        if self.attempts.contains_key(&attempt) {
            return;
        }
        self.attempts.insert(attempt, Attempt::new(&start, self.lease, self.env.monotonic()));
        self.open += 1;
        let excess = (self.attempts.len() > MAX_ATTEMPTS).then(|| "the keeper holds too many attempts".to_owned());
        if let Some(reason) = refusal.or(excess) {
            return self.ended(attempt, Ended::not_started(reason, None));
        }
        match start.slot_wait {
            Some(wait) => self.slot_queue.push(start, self.env.monotonic().saturating_add(wait)),
            None => self.run(start),
        }
    }

    /// Returns the queued attempts if they have waited for too long, and otherwise gives them the free slots.
    fn advance_queue(&mut self) {
        if self.slot_queue.is_empty() {
            return;
        }
        for attempt in self.slot_queue.take_overdue(self.env.monotonic()) {
            self.give_back(attempt);
        }
        while let Some(start) = self.slot_queue.pop(self.open, self.pool.slots()) {
            if self.lacks_lease(&start) {
                self.give_back(start.attempt);
            } else {
                self.run(start);
            }
        }
    }

    /// Ends an attempt that has left the queue without a slot.
    fn give_back(&mut self, attempt: AttemptRef) {
        self.ended(attempt, Ended::without_output(Exit::NoSlot, None));
    }

    fn lacks_lease(&self, start: &Start) -> bool {
        start.guarded && self.env.boot_time() >= self.lease.stop_at
    }

    fn run(&mut self, mut start: Box<Start>) {
        if self.lacks_lease(&start) {
            let reason = "the lease expired before the program started".to_owned();
            return self.ended(start.attempt, Ended::not_started(reason, Some(StopCause::Interrupted)));
        }
        let (entry, worker) = (&self.attempts[&start.attempt], start.worker.take());
        let Backend::Simulated(simulator) = &self.backend else {
            let waiting = match worker {
                Some(worker) => Waiting::Call(Arc::new(Call::new(*start, *worker, entry))),
                None => Waiting::Program(start),
            };
            return self.pool.add(waiting, self.env.boot_time());
        };
        // A simulation runs a persistent attempt as a program of its own.
        if let Some(worker) = worker {
            let dir = worker.dir.map(|dir| ("PWD".to_owned(), dir.display().to_string()));
            let attach = worker.attach_in.map(|dir| dir.join(start.attempt.attacher().prefix()));
            let attach = attach.map(|prefix| ("ANTFARM_ATTACH".to_owned(), prefix.display().to_string()));
            start.environment.extend(worker.variables.into_iter().chain(dir).chain(attach));
        }
        self.launcher.export_allocation(&mut start);
        let (env, reports, deadlines) = (self.env.clone(), self.reports.clone(), entry.stopper.watch());
        self.env.spawn(simulator::supervise(start, Arc::clone(simulator), env, reports, deadlines));
    }

    /// Starts the waiting attempts that can start, and maintains the pool if that is due.
    fn dispatch(&mut self) {
        self.advance_queue();
        let now = self.env.boot_time();
        for action in self.pool.dispatch(&self.attempts, self.lease, now) {
            let Backend::Programs(data) = &self.backend else { return };
            match action {
                Action::StartProgram(start) => {
                    let entry = &self.attempts[&start.attempt];
                    self.launcher.program(data, start, entry, self.level);
                }
                Action::StartWorker { first, inbox, stopper } => self.launcher.worker(data, first, inbox, stopper),
                Action::End(attempt, ended) => self.ended(attempt, ended),
            }
        }
        if now >= self.maintained_at + POOL_INTERVAL {
            self.maintained_at = now;
            for (attempt, program) in self.pool.maintain(now) {
                self.started(attempt, program);
            }
            if let Some(report) = self.reported.update(&self.pool, now) {
                self.send(KeeperEvent::Workers(report));
            }
        }
    }

    fn report(&mut self, attempt: AttemptRef, report: Report) {
        match report {
            Report::Started(program) => {
                if self.pool.started(attempt, program) {
                    self.report_worker_process(attempt);
                } else {
                    self.started(attempt, program);
                }
            }
            Report::Ended(ended) => self.ended(attempt, ended),
            Report::Worker(event) => match self.pool.handle(attempt, event, self.env.boot_time()) {
                Some((attempt, ended)) => self.ended(attempt, ended),
                None => self.report_worker_process(attempt),
            },
        }
    }

    fn report_worker_process(&mut self, worker: AttemptRef) {
        if let Some((attempt, program)) = self.pool.take_process_report(worker, self.env.boot_time()) {
            self.started(attempt, program);
        }
    }

    fn started(&mut self, attempt: AttemptRef, program: ProcessMark) {
        let Some(entry) = self.attempts.get_mut(&attempt) else { return };
        entry.listed.program = Some(program);
        self.send(KeeperEvent::Started { attempt, program });
    }

    fn ended(&mut self, attempt: AttemptRef, ended: Ended) {
        let Some(entry) = self.attempts.get_mut(&attempt) else { return };
        let was_stopped = entry.stopper.schedule().is_stop_requested() || ended.stopped.is_some();
        self.open -= usize::from(entry.is_running());
        entry.end(ended);
        let now = self.env.monotonic();
        // While enough attempts are queued, the longest delay leaves no slot idle.
        let has_backlog = self.slot_queue.len() > self.exit_batch.len();
        let took = if has_backlog { Duration::MAX } else { now.saturating_sub(entry.received_at) };
        let is_urgent = was_stopped || self.open == 0;
        self.exit_batch.add(attempt, if is_urgent { Duration::ZERO } else { took }, now);
    }

    /// Sends the batched exit reports if they are due.
    fn send_exits(&mut self) {
        if self.exit_batch.due_in(self.env.monotonic()) != Some(Duration::ZERO) {
            return;
        }
        for attempt in self.exit_batch.take() {
            if let Some(event) = self.attempts.get(&attempt).and_then(Attempt::end_event) {
                self.send(event);
            }
        }
    }

    fn send_checkpoints(&mut self) {
        let Some(forager) = &mut self.forager else { return };
        let now = self.env.monotonic();
        for event in self.attempts.values_mut().filter_map(|entry| entry.take_checkpoint(now)) {
            forager.send(event, self.level);
        }
    }

    fn send(&mut self, event: KeeperEvent) {
        if let Some(forager) = &mut self.forager {
            forager.send(event, self.level);
        }
    }
}

#[cfg(test)]
mod tests;

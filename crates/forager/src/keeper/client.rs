//! The keeper client: sends requests to the keeper, starts one on demand, and recovers when it dies.

mod connection;
mod guarded;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{Fence, GraphNo, NodeNo, Span};
use antfarm_protocol::{AttemptRef, MAX_ATTEMPTS, WorkerReport};
use futures_util::future::OptionFuture;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::attempt::{
    AttemptEvent, AttemptEvents, Ended, Exit, ExitRules, LogRequest, ResultLimit, Slice, Start, StopCause,
    WorkerLimits, interpret_exit,
};
use crate::cgroup::AttemptGroup;
use crate::keeper::protocol::{InventoryEntry, KeeperEvent, KeeperRequest};
use crate::keeper::{Deadlines, KeeperError, KeeperKind};
use crate::process::Leftover;

pub(crate) use connection::{Connection, find, start};

/// The capacity of the queue of requests to the keeper. Each attempt queues at most one start, two stops and one
/// `forget`, and at most `MAX_ATTEMPTS` attempts have such requests pending.
const COMMAND_CAPACITY: usize = 8 * MAX_ATTEMPTS;

/// The maximum number of pending log requests. Further requests are answered as if the keeper had no such log.
const MAX_LOG_READS: usize = 64;

/// The interval between pings while the keeper has programs.
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// After this many unanswered pings in a row, the keeper is considered hung and is killed with its programs. The limit
/// counts pings instead of time, so that a pause of the forager itself counts as only one missed ping.
const MAX_UNANSWERED_PINGS: u32 = 30;

/// How long an idle keeper may take to exit after a shutdown request.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// The dependencies of the keeper client.
pub(crate) struct Context {
    pub(crate) env: Env,
    pub(crate) keeper_kind: KeeperKind,
    /// The forager's data directory.
    pub(crate) data: PathBuf,
    /// The variables with the object store's credentials, which the keeper and programs must not inherit.
    pub(crate) withheld: Vec<&'static str>,
    /// The cgroup that holds the groups of attempts.
    pub(crate) cgroup: Option<PathBuf>,
    pub(crate) worker_limits: WorkerLimits,
    /// The bytes of memory that all programs may use together.
    pub(crate) memory_budget: Option<u64>,
    pub(crate) result_bytes: ResultLimit,
    /// The channel to the event loop.
    pub(crate) events: AttemptEvents,
}

impl Context {
    /// Kills the processes of these attempts, which are all that a dead keeper had.
    async fn kill_leftovers(&self, left: &[Leftover]) -> Result<(), KeeperError> {
        let groups = OptionFuture::from(self.cgroup.as_deref().map(AttemptGroup::clear_all));
        let (groups, trees) = tokio::join!(groups, self.keeper_kind.kill_leftovers(left, Some(&self.data)));
        trees.and(groups.unwrap_or(Ok(())))
    }
}

/// A cheap handle to the keeper client. Dropping all handles stops the client, but not the keeper.
#[derive(Debug, Clone)]
pub(crate) struct KeeperClient {
    commands: mpsc::Sender<Command>,
    lease: Arc<watch::Sender<Deadlines>>,
    workers: watch::Receiver<Option<WorkerReport>>,
}

/// A request to the client's task. It does not derive `Debug`, because a start request holds secrets.
enum Command {
    Start(Box<Start>),
    Send(KeeperRequest),
    Log { attempt: AttemptRef, request: LogRequest },
    Shutdown(oneshot::Sender<()>),
    Detach(oneshot::Sender<()>),
}

impl KeeperClient {
    /// Starts the client, with the connection to an existing keeper if one was found.
    pub(crate) fn open(context: Context, found: Option<Connection>) -> Self {
        let (commands, receiver) = mpsc::channel(COMMAND_CAPACITY);
        let lease = found.as_ref().map_or(Deadlines::PAST, |found| found.inventory.lease);
        let (lease, deadlines) = watch::channel(lease);
        let (reports, workers) = watch::channel(None);
        let mut pings = interval(PING_INTERVAL);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let entries = found.iter().flat_map(|found| &found.inventory.attempts);
        let programs = entries.map(|entry| (entry.attempt, entry.clone())).collect();
        let client = Client {
            programs,
            connection: found,
            commands: receiver,
            lease: deadlines,
            sent_lease: None,
            log_reads: BTreeMap::new(),
            next_log_read: 0,
            workers: reports,
            pings,
            unanswered_pings: 0,
            context,
        };
        client.context.env.clone().spawn(client.run());
        Self { commands, lease: Arc::new(lease), workers }
    }

    /// Watches the keeper's latest report. There is none until it has had a worker.
    pub(crate) fn workers(&self) -> watch::Receiver<Option<WorkerReport>> {
        self.workers.clone()
    }

    /// Starts a program. An `AttemptEvent::Ended` always follows, even if the start fails.
    pub(crate) fn start(&self, start: Start) {
        self.submit(Command::Start(Box::new(start)));
    }

    /// Stops a program.
    pub(crate) fn stop(&self, attempt: AttemptRef, grace: Duration, cause: StopCause) {
        let grace_ms = u64::try_from(grace.as_millis()).unwrap_or(u64::MAX);
        self.submit(Command::Send(KeeperRequest::Stop { attempt, grace_ms, cause }));
    }

    /// Lets the keeper discard these attempts, whose outcomes are in the journal.
    pub(crate) fn forget(&self, attempts: Vec<AttemptRef>) {
        self.submit(Command::Send(KeeperRequest::Forget { attempts }));
    }

    /// Requests a program's log. The reply arrives as an `AttemptEvent::LiveLog`.
    pub(crate) fn read_log(&self, attempt: AttemptRef, request: LogRequest) {
        self.submit(Command::Log { attempt, request });
    }

    /// Sets the deadlines for guarded attempts.
    pub(crate) fn set_lease(&self, deadlines: Deadlines) {
        self.lease.send_if_modified(|lease| std::mem::replace(lease, deadlines) != deadlines);
    }

    /// Shuts down the client, and the keeper once it has no running programs.
    pub(crate) async fn shut_down(&self) {
        let (done, is_done) = oneshot::channel();
        self.submit(Command::Shutdown(done));
        if tokio::time::timeout(2 * EXIT_TIMEOUT, is_done).await.is_err() {
            tracing::warn!("the keeper did not exit in time; it will exit when it is idle");
        }
    }

    /// Stops the client once the keeper has read all requests. It discards unread ones when the next forager attaches.
    pub(crate) async fn detach(&self) {
        let (done, is_done) = oneshot::channel();
        self.submit(Command::Detach(done));
        if tokio::time::timeout(EXIT_TIMEOUT, is_done).await.is_err() {
            tracing::warn!("the keeper does not respond; attempts that it has not received will be interrupted");
        }
    }

    fn submit(&self, command: Command) {
        // A closed channel is expected after `shut_down` or when the runtime stops, so only a full channel is an error.
        if let Err(mpsc::error::TrySendError::Full(_)) = self.commands.try_send(command) {
            tracing::error!("dropped a request to the keeper because its queue is full; this is a bug");
        }
    }
}

struct Client {
    context: Context,
    commands: mpsc::Receiver<Command>,
    lease: watch::Receiver<Deadlines>,
    /// The lease that was last sent to the keeper.
    sent_lease: Option<Deadlines>,
    connection: Option<Connection>,
    /// The programs that run under the keeper.
    programs: BTreeMap<AttemptRef, InventoryEntry>,
    /// The pending log requests, by their number in the keeper protocol.
    log_reads: BTreeMap<u64, (AttemptRef, LogRequest)>,
    next_log_read: u64,
    workers: watch::Sender<Option<WorkerReport>>,
    pings: Interval,
    unanswered_pings: u32,
}

enum Input {
    Command(Option<Command>),
    Event(Option<KeeperEvent>),
    Lease,
    Ping,
    KillDeadline,
}

impl Client {
    async fn run(mut self) {
        self.send_limits();
        loop {
            match self.next().await {
                Input::Command(None) => return,
                Input::Command(Some(Command::Start(start))) => self.start(start).await,
                Input::Command(Some(Command::Send(request))) => self.send(request),
                Input::Command(Some(Command::Log { attempt, request })) => self.read_log(attempt, request).await,
                Input::Command(Some(Command::Shutdown(done))) => {
                    self.shut_down().await;
                    let _ = done.send(()); // the caller may have timed out
                    return;
                }
                Input::Command(Some(Command::Detach(_done))) => return self.await_receipt().await,
                Input::Event(Some(event)) => self.handle_event(event).await,
                Input::Event(None) => self.handle_loss().await,
                Input::Lease => self.send_lease(),
                Input::Ping => self.ping().await,
                Input::KillDeadline => self.enforce_lease().await,
            }
        }
    }

    async fn next(&mut self) -> Input {
        let is_connected = self.connection.is_some();
        let needs_ping = is_connected && !self.programs.is_empty();
        let shortest = self.programs.values().filter(|program| program.guarded).map(|program| program.grace).min();
        let has_guarded = is_connected && shortest.is_some();
        let deadlines = self.lease.borrow().extended(shortest.unwrap_or_default().to_std());
        let due_in = deadlines.kill_at.saturating_sub(self.context.env.boot_time());
        let event = OptionFuture::from(self.connection.as_mut().map(|connection| connection.channel.next()));
        tokio::select! {
            Some(event) = event => Input::Event(event),
            Ok(()) = self.lease.changed() => Input::Lease,
            command = self.commands.recv() => Input::Command(command),
            () = tokio::time::sleep(due_in), if has_guarded => Input::KillDeadline,
            _ = self.pings.tick(), if needs_ping => Input::Ping,
        }
    }

    async fn read_log(&mut self, attempt: AttemptRef, request: LogRequest) {
        if self.connection.is_none() || self.log_reads.len() >= MAX_LOG_READS {
            return self.emit(attempt, AttemptEvent::LiveLog { request, slice: None }).await;
        }
        let number = self.next_log_read;
        self.next_log_read += 1;
        self.log_reads.insert(number, (attempt, request));
        self.send(match request.offset {
            Some(offset) => KeeperRequest::ReadLog { request: number, attempt, offset },
            None => KeeperRequest::Log { request: number, attempt },
        });
    }

    async fn start(&mut self, start: Box<Start>) {
        let attempt = start.attempt;
        if self.connection.is_none() {
            match connection::start(&self.context).await {
                Ok(connection) => {
                    (self.connection, self.sent_lease, self.unanswered_pings) = (Some(connection), None, 0);
                    self.send_limits();
                }
                Err(error) => return self.not_started(attempt, error.to_string()).await,
            }
        }
        self.send_lease();
        let entry = InventoryEntry::of(&start);
        let Some(connection) = &mut self.connection else { return };
        match connection.channel.send(KeeperRequest::Start(start), connection.inventory.level) {
            Ok(()) => drop(self.programs.insert(attempt, entry)),
            Err(error) => self.not_started(attempt, error.to_string()).await,
        }
    }

    async fn not_started(&mut self, attempt: AttemptRef, reason: String) {
        self.ended(attempt, Ended::not_started(reason, None), &ExitRules::default()).await;
    }

    fn send_limits(&mut self) {
        self.send(KeeperRequest::WorkerLimits(self.context.worker_limits.clone()));
        self.send(KeeperRequest::MemoryBudget(self.context.memory_budget));
    }

    fn send_lease(&mut self) {
        let lease = *self.lease.borrow_and_update();
        if self.connection.is_some() && self.sent_lease.replace(lease) != Some(lease) {
            self.send(KeeperRequest::Lease(lease));
        }
    }

    fn send(&mut self, request: KeeperRequest) {
        if let Some(connection) = &mut self.connection {
            connection.channel.send(request, connection.inventory.level).expect("only a start can be refused");
        }
    }

    async fn handle_event(&mut self, event: KeeperEvent) {
        self.unanswered_pings = 0;
        match event {
            KeeperEvent::Started { attempt, program } => {
                if let Some(entry) = self.programs.get_mut(&attempt) {
                    entry.program = Some(program);
                }
                self.emit(attempt, AttemptEvent::Process(program)).await;
            }
            KeeperEvent::Ended { attempt, ended } => {
                let rules = self.programs.remove(&attempt).map_or_default(|entry| entry.rules);
                self.ended(attempt, ended, &rules).await;
            }
            KeeperEvent::Log { request, text } => {
                self.reply(request, text.map(|bytes| Slice { start: 0, total: bytes.len() as u64, bytes })).await;
            }
            KeeperEvent::LogSlice { request, slice } => self.reply(request, slice).await,
            KeeperEvent::LogCheckpoint { attempt, log } => {
                self.emit(attempt, AttemptEvent::Checkpoint(log)).await;
            }
            KeeperEvent::Workers(report) => self.workers.send_modify(|latest| *latest = Some(report)),
            KeeperEvent::Pong | KeeperEvent::Attached(_) => {}
        }
    }

    async fn ended(&mut self, attempt: AttemptRef, ended: Ended, rules: &ExitRules) {
        let details = ended.reported_details().map(Into::into);
        let (end, log) = interpret_exit(ended, rules, self.context.result_bytes.bytes());
        self.emit(attempt, AttemptEvent::Ended { end, log, details }).await;
    }

    /// Answers a pending log request.
    async fn reply(&mut self, number: u64, slice: Option<Slice>) {
        if let Some((attempt, request)) = self.log_reads.remove(&number) {
            self.emit(attempt, AttemptEvent::LiveLog { request, slice }).await;
        }
    }

    async fn emit(&mut self, attempt: AttemptRef, event: AttemptEvent) {
        // Sending fails only if the event loop has exited.
        let _ = self.context.events.send((attempt, event)).await;
    }

    async fn ping(&mut self) {
        if self.unanswered_pings >= MAX_UNANSWERED_PINGS {
            tracing::error!("the keeper is unresponsive; killing it and its programs");
            return self.handle_loss().await;
        }
        self.unanswered_pings += 1;
        self.send(KeeperRequest::Ping);
    }

    /// Handles a dead or hung keeper. Kills it and all processes of its attempts, and only then reports those attempts
    /// as interrupted.
    async fn handle_loss(&mut self) {
        if let Some(connection) = self.connection.take() {
            connection.kill().await;
        }
        self.workers.send_if_modified(|report| report.as_mut().map(std::mem::take).is_some());
        let programs = std::mem::take(&mut self.programs);
        tracing::warn!(programs = programs.len(), "the keeper exited; its attempts are interrupted");
        let left = programs.values().map(|entry| Leftover { mark: entry.mark, program: entry.program });
        let left: Vec<Leftover> = left.collect();
        while let Err(error) = self.context.kill_leftovers(&left).await {
            tracing::error!(%error, "interrupted attempts may still be running; retrying");
            tokio::time::sleep(PING_INTERVAL).await;
        }
        for (attempt, request) in std::mem::take(&mut self.log_reads).into_values() {
            self.emit(attempt, AttemptEvent::LiveLog { request, slice: None }).await;
        }
        for attempt in programs.into_keys() {
            let ended = Ended::without_output(Exit::Unknown, Some(StopCause::Interrupted));
            self.ended(attempt, ended, &ExitRules::default()).await;
        }
    }

    /// Kills guarded programs that are still running after the lease, in case the keeper and sentries are paused.
    async fn enforce_lease(&mut self) {
        let Some(connection) = &self.connection else { return };
        let (lease, now) = (*self.lease.borrow(), self.context.env.boot_time());
        let is_due =
            |program: &InventoryEntry| program.guarded && lease.extended(program.grace.to_std()).kill_at <= now;
        let guarded: BTreeMap<u64, Span> = self
            .programs
            .values()
            .filter(|program| is_due(program))
            .map(|program| (program.mark, program.grace))
            .collect();
        // `guarded` may be empty, because the lease may have been renewed since the timer fired.
        if let Some(keeper) = connection.process().filter(|_| !guarded.is_empty()) {
            guarded::kill(keeper, &guarded).await;
        }
        // Clear each program's `guarded` flag, so that it is not killed again. Its attempt ends when the keeper reports
        // its exit or dies.
        self.programs.values_mut().filter(|program| is_due(program)).for_each(|program| program.guarded = false);
    }

    /// Waits for the reply to a numbered request. Other events are dropped, because the next forager gets them again.
    async fn await_receipt(&mut self) {
        // A keeper also replies for an attempt that it does not have.
        let attempt = AttemptRef { graph: GraphNo(0), node: NodeNo(0), index: 0, fence: Fence(0) };
        let last = self.next_log_read;
        self.send(KeeperRequest::Log { request: last, attempt });
        let Some(connection) = &mut self.connection else { return };
        while let Some(event) = connection.channel.next().await
            && !matches!(event, KeeperEvent::Log { request, .. } if request == last)
        {}
    }

    /// Sends the keeper a shutdown request, and waits for it to exit.
    async fn shut_down(&mut self) {
        self.send(KeeperRequest::Shutdown);
        let Some(mut connection) = self.connection.take() else { return };
        let closed = async { while connection.channel.next().await.is_some() {} };
        if tokio::time::timeout(EXIT_TIMEOUT, closed).await.is_ok() {
            connection.kill().await;
        }
    }
}

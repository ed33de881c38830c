//! The event loop: the single task that owns all state of a forager.
//!
//! Each iteration reads input, decides, writes the journal, and only then starts programs and sends messages. So a
//! crash cannot invalidate anything that was started or sent, and one write covers all input of the iteration.

mod assign;
mod binding;
mod cancel;
mod confirm;
mod ended;
mod extension;
mod hear;
mod heartbeat;
mod identity;
mod keys;
mod lease;
mod log_request;
mod offer;
mod prefetch;
mod present;
mod recall;
mod sessions;
mod shutdown;
mod table;
mod welcome;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{Epoch, Span};
use antfarm_protocol::{Accept, AttemptRef, Prefetch};
use antfarm_storage::{DataFolderLock, QueueLength, StorageError};
use tokio::sync::{mpsc, watch};

use crate::attempt::AttemptEvent;
use crate::calls::Calls;
use crate::config::ForagerConfig;
use crate::epoch_file::EpochFile;
use crate::error::StopError;
use crate::executor::Tools;
use crate::history::History;
use crate::journal::{Journal, Record};
use crate::keeper::{Deadlines, KeeperKind};
use crate::logs::{LogStore, Stage};
use crate::runner::Runner;
use crate::session::Event;
use crate::status::Status;

pub(crate) use binding::Binding;
use heartbeat::Pulse;
pub(crate) use identity::Identity;
use lease::Lease;
use prefetch::Prefetcher;
pub(crate) use sessions::{Connectors, Sessions};
use shutdown::Phase;
pub(crate) use table::AttemptTable;

/// The maximum number of events that one iteration reads from each channel.
const EVENTS_PER_ITERATION: usize = 1_024;

/// The longest sleep between iterations.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// A shutdown command from the forager's handle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShutdownRequest {
    /// Finish running attempts, return the others, then exit.
    Drain,
    /// Leave programs to the keeper, return unstarted attempts, then exit.
    HandOver,
    /// Stop running attempts, then exit.
    Stop,
}

/// The input channels of the event loop.
pub(crate) struct Inboxes {
    pub(crate) shutdown_requests: mpsc::Receiver<ShutdownRequest>,
    pub(crate) events: mpsc::Receiver<Event>,
    pub(crate) attempt_events: mpsc::Receiver<(AttemptRef, AttemptEvent)>,
}

impl Inboxes {
    fn lengths(&self) -> [QueueLength; 2] {
        let Self { events, attempt_events, shutdown_requests: _ } = self;
        [
            QueueLength { name: "what queens said", length: events.len(), limit: events.max_capacity() },
            QueueLength { name: "what runs said", length: attempt_events.len(), limit: attempt_events.max_capacity() },
        ]
    }
}

/// The components that the event loop is built from.
pub(crate) struct Parts {
    pub(crate) config: Arc<ForagerConfig>,
    /// Whether the forager sizes its prefetch automatically.
    pub(crate) auto_prefetch: bool,
    pub(crate) tools: Tools,
    pub(crate) runner: Runner,
    pub(crate) folder: DataFolderLock,
    pub(crate) journal: Journal,
    pub(crate) history: History,
    pub(crate) epoch: EpochFile,
    pub(crate) binding: Binding,
    pub(crate) identity: Identity,
    pub(crate) table: AttemptTable,
    pub(crate) sessions: Sessions,
    pub(crate) status: watch::Sender<Status>,
    /// The lease that the keeper received from the previous forager process.
    pub(crate) lease: Deadlines,
    /// The disconnect graces of attempts that have not ended.
    pub(crate) graces: BTreeMap<AttemptRef, Span>,
    /// The kind of keeper: a real process or a simulation.
    pub(crate) keeper_kind: KeeperKind,
    pub(crate) logs: LogStore,
}

/// The state of a forager.
pub(crate) struct EventLoop {
    parts: Parts,
    lease: Lease,
    pulse: Pulse,
    phase: Phase,
    stale_messages: u64,
    calls: Calls,
    keys: keys::Keys,
    /// The highest epoch that an assignment came from.
    assigned: Epoch,
    /// Attempts that this iteration starts once the journal is written.
    starts: Vec<AttemptRef>,
    /// Attempts that the keeper may forget once the journal is written.
    forgets: Vec<AttemptRef>,
    /// Attempts that this iteration reports to the leader in `task.accept`.
    accepted: Vec<AttemptRef>,
    /// The lengths of the input channels when this iteration began.
    waited: [QueueLength; 2],
    /// The monotonic time at which this iteration began.
    now: Duration,
    prefetcher: Option<Prefetcher>,
    /// The prefetch offer that the current leader was sent.
    offered: Option<Prefetch>,
    has_offered: bool,
}

enum Input {
    ShutdownRequest(ShutdownRequest),
    Event(Event),
    AttemptEvent(AttemptRef, AttemptEvent),
    Time,
}

async fn next(inboxes: &mut Inboxes, due_in: Duration) -> Input {
    tokio::select! {
        Some(order) = inboxes.shutdown_requests.recv() => Input::ShutdownRequest(order),
        Some(event) = inboxes.events.recv() => Input::Event(event),
        Some((attempt, event)) = inboxes.attempt_events.recv() => Input::AttemptEvent(attempt, event),
        () = tokio::time::sleep(due_in) => Input::Time,
    }
}

impl EventLoop {
    pub(crate) fn new(parts: Parts) -> Self {
        let env = &parts.runner.context().env;
        Self {
            lease: Lease::inherited(parts.lease, env.boot_time(), env.monotonic()),
            pulse: Pulse::new(env.monotonic()),
            phase: Phase::Working,
            stale_messages: 0,
            calls: Calls::default(),
            keys: keys::Keys::default(),
            assigned: Epoch(0),
            starts: Vec::new(),
            forgets: Vec::new(),
            accepted: Vec::new(),
            waited: Default::default(),
            now: env.monotonic(),
            prefetcher: parts.auto_prefetch.then(|| Prefetcher::new(parts.config.slots, env.monotonic())),
            offered: None,
            has_offered: false,
            parts,
        }
    }

    /// Runs until the forager is drained, stopped or handed over, or a write fails. On return, only programs that were
    /// handed over are still running.
    pub(crate) async fn run(mut self, mut inboxes: Inboxes) -> Result<(), StopError> {
        self.publish();
        let ended = self.work(&mut inboxes).await;
        if let Err(error) = &ended {
            tracing::error!(%error, "cannot write the journal or epoch file; stopping the forager");
            self.abandon(&mut inboxes).await;
        }
        if let Some(keeper) = self.keeper_to_end() {
            keeper.shut_down().await;
        }
        if ended.is_ok() {
            self.prepare_goodbye();
        }
        self.parts.sessions.close(&mut inboxes.events).await;
        let settled = self.parts.logs.close().await;
        if ended.is_ok() && self.phase == Phase::HandingOver && !settled.is_empty() {
            self.parts.runner.keeper().forget(settled);
        }
        drop(self.parts.folder);
        Ok(ended?)
    }

    async fn work(&mut self, inboxes: &mut Inboxes) -> Result<(), StorageError> {
        while !self.is_finished() {
            let input = next(inboxes, self.until_something_is_due()).await;
            self.waited = inboxes.lengths();
            self.now = self.parts.runner.context().env.monotonic();
            self.take(input)?;
            for _ in 1..EVENTS_PER_ITERATION {
                let Ok(event) = inboxes.events.try_recv() else { break };
                self.take(Input::Event(event))?;
            }
            for _ in 1..EVENTS_PER_ITERATION {
                let Ok((attempt, event)) = inboxes.attempt_events.try_recv() else { break };
                self.take(Input::AttemptEvent(attempt, event))?;
            }
            self.end_turn()?;
        }
        Ok(())
    }

    fn take(&mut self, input: Input) -> Result<(), StorageError> {
        match input {
            Input::ShutdownRequest(order) => self.obey(order),
            Input::Event(Event::Opened { session, address, cluster, outgoing }) => {
                if self.admit(session, &address, cluster) {
                    self.parts.sessions.insert(session, address, outgoing);
                    self.report_longest_lease(session);
                    self.greet(session);
                }
                Ok(())
            }
            Input::Event(Event::Received { session, messages }) => {
                messages.into_iter().try_for_each(|message| self.hear(session, message))
            }
            Input::Event(Event::Extension { session, extension }) => {
                self.on_extension(session, &extension);
                Ok(())
            }
            Input::Event(Event::Closed { session }) => {
                self.parts.sessions.remove(session);
                Ok(())
            }
            Input::AttemptEvent(attempt, AttemptEvent::Process(process)) => {
                if self.parts.table.set_process(&attempt, process) {
                    self.parts.journal.append(&Record::Process { attempt, process })?;
                }
                Ok(())
            }
            Input::AttemptEvent(attempt, AttemptEvent::Ended { end, log, masked }) => {
                self.ended(attempt, end, log, masked)
            }
            Input::AttemptEvent(attempt, AttemptEvent::Log { request, slice }) => {
                match slice {
                    Some(slice) => self.send_log(request, Some(slice), true),
                    None => self.read_stored_log(attempt, request),
                }
                Ok(())
            }
            Input::AttemptEvent(_, AttemptEvent::StoredLog { request, slice }) => {
                self.send_log(request, slice, false);
                Ok(())
            }
            Input::AttemptEvent(attempt, AttemptEvent::Checkpoint(snapshot)) => {
                self.parts.logs.save(attempt, snapshot, Stage::Running);
                Ok(())
            }
            Input::Time => Ok(()),
        }
    }

    /// Ends an iteration: handles timers, commits the journal, and then starts attempts and sends messages.
    fn end_turn(&mut self) -> Result<(), StorageError> {
        self.watch_lease();
        self.fill_slots()?;
        self.adjust_prefetch()?;
        self.beat();
        if self.parts.journal.wants_compaction() {
            self.parts.journal.commit()?;
            let registered = self.parts.identity.record();
            self.parts.journal.compact(registered.into_iter().chain(self.parts.table.records()))?;
        }
        self.parts.journal.commit()?;
        self.parts.history.commit()?;
        self.launch();
        self.forgets.append(&mut self.parts.logs.take_settled());
        if !self.forgets.is_empty() {
            self.parts.runner.keeper().forget(std::mem::take(&mut self.forgets));
        }
        if !self.accepted.is_empty() {
            let attempts = std::mem::take(&mut self.accepted);
            self.parts.sessions.send_to_leader_first(Accept { attempts }.into());
        }
        self.parts.sessions.flush();
        self.publish();
        Ok(())
    }

    fn until_something_is_due(&self) -> Duration {
        let env = &self.parts.runner.context().env;
        let beat = self.pulse.due_in(env.monotonic());
        let lease = self.parts.table.has_guarded().then(|| self.next_stop_in(env.boot_time()));
        let phase = self.phase.due_in(env.monotonic());
        let prefetch = self.prefetch_due_at().map(|at| at.saturating_sub(env.monotonic()));
        [Some(beat), lease.flatten(), phase, prefetch].into_iter().flatten().fold(MAX_SLEEP, Duration::min)
    }

    fn publish(&self) {
        let Parts { table, sessions, .. } = &self.parts;
        let ([told_by_queens, told_by_runs], [held, unconfirmed]) = (self.waited, table.queues());
        let status = Status {
            epoch_seen: self.parts.epoch.seen(),
            incarnation: self.parts.identity.incarnation(),
            leader: sessions.leader_address().cloned(),
            sessions: sessions.len(),
            running: table.running_count(),
            unstarted: table.unstarted_count(),
            unconfirmed: table.ended_count(),
            stale_messages: self.stale_messages,
            calls: self.calls,
            draining: self.phase.is_draining(),
            queues: [told_by_queens, told_by_runs, sessions.longest_queue(), held, unconfirmed],
        };
        self.parts.status.send_if_modified(|published| {
            let changed = *published != status;
            *published = status;
            changed
        });
    }
}

//! The event loop: the single task that owns all state of a forager, and routes each input to its handler.
//!
//! Each iteration reads input, updates the state, writes the journal, and only then starts programs and sends messages.
//! So everything that was started or sent is already journaled, and one write covers all input of the iteration.

mod attempt_logs;
mod attempts;
mod cluster;
mod file_exchange;
mod report_batch;
mod sessions;
mod shutdown;
mod table;

use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_protocol::session::ToForager;
use antfarm_protocol::{AttemptRef, DiskReport, ForagerStore, LogRead, StoreStatus, Welcome, WorkerReport};
use antfarm_storage::{DataFolderLock, QueueLength, StorageError};
use tokio::sync::{Notify, mpsc, watch};

use crate::attempt::{AttemptEvent, End, LogRequest};
use crate::error::StopError;
use crate::files::FilesEvent;
use crate::session::{Event, SessionNo};
use crate::status::Status;

pub(crate) use attempt_logs::AttemptLogs;
pub(crate) use attempts::{Attempts, DiskWatch, Lease, Recorder};
pub(crate) use cluster::{Cluster, Identity};
use file_exchange::FileExchange;
use report_batch::ReportBatch;
use shutdown::Shutdown;
pub(crate) use shutdown::ShutdownRequest;
use table::Running;

/// The maximum number of events that one iteration reads from each channel.
const EVENTS_PER_ITERATION: usize = 1_024;

/// The longest sleep between iterations.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// The forager's event loop, made of components that each own their state.
pub(crate) struct EventLoop {
    env: Env,
    cluster: Cluster,
    attempts: Attempts,
    logs: AttemptLogs,
    exchange: FileExchange,
    batch: ReportBatch,
    /// The report about workers. It is marked as changed until it is sent to the leader.
    workers: watch::Receiver<Option<WorkerReport>>,
    disk: DiskReporting,
    shutdown: Shutdown,
    status: watch::Sender<Status>,
}

/// Whether the leader knows the state of the disk.
#[derive(Default, PartialEq)]
enum DiskReporting {
    #[default]
    NeverFull,
    Due,
    Sent,
}

/// The input channels of the event loop.
pub(crate) struct Inboxes {
    pub(crate) shutdown_requests: mpsc::Receiver<ShutdownRequest>,
    pub(crate) events: mpsc::Receiver<Event>,
    pub(crate) attempt_events: mpsc::Receiver<(AttemptRef, AttemptEvent)>,
    pub(crate) files_events: mpsc::Receiver<FilesEvent>,
    /// The liveness checks that wait for the end of an iteration.
    pub(crate) probes: Arc<Notify>,
}

enum Input {
    Shutdown(ShutdownRequest),
    Event(Event),
    AttemptEvent(AttemptRef, AttemptEvent),
    Files(FilesEvent),
    Timer,
}

impl EventLoop {
    pub(crate) fn new(
        env: Env,
        cluster: Cluster,
        attempts: Attempts,
        logs: AttemptLogs,
        status: watch::Sender<Status>,
    ) -> Self {
        let workers = attempts.keeper().workers();
        Self {
            env,
            cluster,
            attempts,
            logs,
            exchange: FileExchange::default(),
            batch: ReportBatch::default(),
            workers,
            disk: DiskReporting::default(),
            shutdown: Shutdown::default(),
            status,
        }
    }

    /// Runs until the forager is drained, stopped or handed over, or a write fails. On return, only programs that were
    /// handed over are still running.
    pub(crate) async fn run(mut self, mut inboxes: Inboxes, data_lock: DataFolderLock) -> Result<(), StopError> {
        self.publish_status(Default::default());
        let result = self.iterate(&mut inboxes).await;
        if let Err(error) = &result {
            tracing::error!(%error, "cannot write the journal or epoch file; stopping the forager");
            self.attempts.abandon(&mut inboxes.attempt_events).await;
        }
        let is_handover = self.shutdown.is_handover();
        if !is_handover {
            self.attempts.keeper().shut_down().await;
            // A goodbye would return the attempts whose uploads the next forager process resumes.
            if result.is_ok() && self.attempts.table().running_count() == 0 {
                self.cluster.prepare_goodbye(self.attempts.table());
            }
        }
        self.cluster.close(&mut inboxes.events).await;
        let hurry = self.shutdown.until_forced(&mut inboxes.shutdown_requests);
        let releasable = self.logs.close(is_handover, hurry).await;
        if result.is_ok() && is_handover && !releasable.is_empty() {
            self.attempts.keeper().forget(releasable);
        }
        if is_handover {
            self.attempts.keeper().detach().await;
        } else {
            self.attempts.close_files().await;
        }
        drop(data_lock);
        Ok(result?)
    }

    async fn iterate(&mut self, inboxes: &mut Inboxes) -> Result<(), StorageError> {
        while !self.shutdown.is_finished(self.attempts.table(), &self.cluster, self.env.monotonic()) {
            let input = inboxes.next(self.next_timer_in()).await;
            let backlog = inboxes.lengths();
            self.attempts.begin_iteration();
            match input {
                Input::Shutdown(request) => self.shutdown.begin(request, &mut self.attempts, &mut self.cluster)?,
                Input::Event(event) => self.handle_session_event(event)?,
                Input::AttemptEvent(attempt, event) => self.handle_attempt_event(attempt, event)?,
                Input::Files(event) => self.handle_files_event(event)?,
                Input::Timer => {}
            }
            for _ in 1..EVENTS_PER_ITERATION {
                let Ok(event) = inboxes.events.try_recv() else { break };
                self.handle_session_event(event)?;
            }
            for _ in 1..EVENTS_PER_ITERATION {
                let Ok((attempt, event)) = inboxes.attempt_events.try_recv() else { break };
                self.handle_attempt_event(attempt, event)?;
            }
            for _ in 1..EVENTS_PER_ITERATION {
                let Ok(event) = inboxes.files_events.try_recv() else { break };
                self.handle_files_event(event)?;
            }
            self.end_iteration()?;
            self.publish_status(backlog);
            inboxes.probes.notify_waiters();
        }
        self.attempts.close_journal(self.cluster.identity())
    }

    /// Handles timers, commits the journal, and then starts attempts and sends messages.
    fn end_iteration(&mut self) -> Result<(), StorageError> {
        let Self { cluster, attempts, logs, shutdown, .. } = self;
        attempts.enforce_lease();
        let has_disk_changed = attempts.check_disk(cluster)?;
        attempts.fill_slots(cluster)?;
        attempts.adjust_prefetch(cluster)?;
        attempts.fill_pipeline(cluster)?;
        cluster.send_due_heartbeats(attempts.table());
        attempts.commit(cluster.identity())?;
        // `launch` may requeue an attempt that a hello earlier in this iteration listed as running. A new hello
        // corrects that list. Only a hello shows the leader whether the forager takes work.
        if attempts.launch() || has_disk_changed {
            cluster.send_hello_to_leader(attempts.table(), refuses_work(shutdown, attempts));
        }
        logs.follow_cluster(cluster.bound_uid(), cluster.restore_base(), attempts.table());
        logs.release_ended();
        self.send_messages();
        self.report_workers();
        self.report_disk(has_disk_changed);
        Ok(())
    }

    fn send_messages(&mut self) {
        let Self { env, cluster, attempts, batch, exchange, .. } = self;
        let now = env.monotonic();
        // The report of an upload must not overtake its attempt's start.
        let results = cluster.sessions().queued_results().filter(|_| exchange.due_in(now) != Some(Duration::ZERO));
        if !batch.delays(results, attempts.table().unstarted_count(), now) {
            attempts.send_reports(cluster);
        }
        exchange.send_reports(attempts.files(), attempts.table(), cluster.sessions(), now);
    }

    fn report_workers(&mut self) {
        if self.workers.has_changed().unwrap_or(false) {
            let report = self.workers.borrow_and_update().clone();
            if report.is_some_and(|report| !self.cluster.sessions().try_send_to_leader(report)) {
                self.workers.mark_changed();
            }
        }
    }

    fn report_disk(&mut self, has_changed: bool) {
        if has_changed || self.disk == DiskReporting::Due {
            let report = DiskReport { full: self.attempts.is_disk_full() };
            let is_sent = self.cluster.sessions().try_send_to_leader(report);
            self.disk = if is_sent { DiskReporting::Sent } else { DiskReporting::Due };
        }
    }

    fn handle_session_event(&mut self, event: Event) -> Result<(), StorageError> {
        match event {
            Event::Opened { session, address, cluster, outgoing } => {
                if self.cluster.admit(session, address, cluster, outgoing) {
                    // Report the longest recent lease, so that a restored cluster knows how long the leases granted
                    // before the restore may last.
                    if let Some(longest) = self.attempts.longest_lease() {
                        self.cluster.sessions().reply(session, longest);
                    }
                    self.cluster.send_hello(
                        session,
                        self.attempts.table(),
                        refuses_work(&self.shutdown, &self.attempts),
                    );
                }
            }
            Event::Received { session, messages } => {
                for message in messages {
                    if self.cluster.check_message(session, &message)? {
                        self.handle_message(session, message)?;
                    }
                }
            }
            Event::Closed { session } => self.cluster.sessions().remove(session),
        }
        Ok(())
    }

    fn handle_message(&mut self, session: SessionNo, message: ToForager) -> Result<(), StorageError> {
        let Self { cluster, attempts, logs, exchange, shutdown, .. } = self;
        match message {
            ToForager::Welcome(welcome) => self.handle_welcome(session, &welcome)?,
            ToForager::HeartbeatAck(ack) => {
                let sent_at = cluster.sessions().heartbeat_answered(session, ack.sequence);
                if let (Some(lease_ms), Some(sent_at)) = (ack.epoch.and(ack.incarnation).and(ack.lease_ms), sent_at) {
                    attempts.renew_lease(sent_at, lease_ms, cluster)?;
                }
            }
            ToForager::Assign(assign) => {
                cluster.log_assignment(assign.epoch);
                attempts.assign(assign, shutdown.is_draining(), cluster)?;
            }
            ToForager::Cancel(cancel) => attempts.cancel(&cancel, cluster)?,
            ToForager::Recall(recall) => attempts.return_queued(&recall.attempts, cluster)?,
            ToForager::Confirmed(confirmed) => attempts.confirm(&confirmed.attempts)?,
            ToForager::ReadLog(LogRead { request, attempt, offset }) => {
                let request = LogRequest { session, number: request, offset: Some(offset) };
                logs.read(attempt, request, attempts.table(), cluster.sessions());
            }
            ToForager::ReadLogTail(read) => {
                let request = LogRequest { session, number: read.request, offset: None };
                logs.read(read.attempt, request, attempts.table(), cluster.sessions());
            }
            ToForager::ReadHistory(read) => cluster.sessions().reply(session, attempts.recorder().history().read(read)),
            ToForager::Limits(limits) if limits.epoch >= cluster.epoch() => {
                attempts.set_result_limit(limits.result_bytes as usize);
            }
            ToForager::Store(store) if store.epoch >= cluster.epoch() => {
                attempts.files().expect_marker(store.marker);
                exchange.report_store();
            }
            ToForager::Limits(_) | ToForager::Store(_) => {} // from a former leader
            ToForager::BundleChunk(chunk) => exchange.chunk_received(chunk),
            ToForager::InputsPage(page) => exchange.page_received(page),
            ToForager::Refused(refused) => {
                let queen = cluster.sessions().address(session).map(tracing::field::display);
                tracing::warn!(queen, reason = %refused.reason, "the queen refused the registration");
                cluster.sessions().remove(session);
            }
        }
        Ok(())
    }

    fn handle_welcome(&mut self, session: SessionNo, welcome: &Welcome) -> Result<(), StorageError> {
        let Self { cluster, attempts, exchange, shutdown, .. } = self;
        let Some(epoch) = cluster.learn_from_welcome(session, welcome) else { return Ok(()) };
        if let Some(incarnation) = welcome.incarnation {
            if let Some(registration) = cluster.register(incarnation) {
                attempts.recorder().registered(registration)?;
            }
            if let (Some(lease_ms), Some(sent_at)) = (welcome.lease_ms, cluster.sessions().hello_answered(session)) {
                attempts.renew_lease(sent_at, lease_ms, cluster)?;
            }
        }
        // A leader that sends no incarnation has no record of this forager, even if it received an earlier hello.
        if welcome.incarnation.is_none() || !cluster.sessions().has_sent_state(session, epoch) {
            cluster.send_state(session, attempts.table(), refuses_work(shutdown, attempts));
            attempts.resend_prefetch_offer();
        }
        if welcome.incarnation.is_some() {
            // The lease in the welcome starts when the hello was sent, possibly before this leader's election, so it
            // may have expired already. An immediate heartbeat obtains a new lease within a round trip.
            cluster.send_heartbeat(session, attempts.table());
            exchange.registered();
            self.workers.mark_changed();
            if self.disk == DiskReporting::Sent {
                self.disk = DiskReporting::Due;
            }
        }
        Ok(())
    }

    fn handle_files_event(&mut self, event: FilesEvent) -> Result<(), StorageError> {
        let Self { cluster, attempts, logs, exchange, .. } = self;
        match event {
            FilesEvent::Request(request) => exchange.request(request, cluster.sessions()),
            FilesEvent::StoreChecked(ForagerStore { marker, status, detail }) => {
                if let (StoreStatus::Same, Some(store)) = (status, attempts.files().store()) {
                    tracing::info!(store = detail, "the object store is the cluster's");
                    logs.set_store(store.clone(), marker.namespace);
                } else {
                    tracing::warn!(cause = detail, "cannot use the cluster's object store");
                }
                exchange.report_store();
            }
            FilesEvent::Downloaded(attempt, result) => attempts.downloaded(attempt, result, cluster)?,
            FilesEvent::Uploaded(attempt, result) => attempts.uploaded(attempt, result, cluster)?,
        }
        Ok(())
    }

    fn handle_attempt_event(&mut self, attempt: AttemptRef, event: AttemptEvent) -> Result<(), StorageError> {
        let Self { cluster, attempts, logs, exchange, .. } = self;
        match event {
            AttemptEvent::Process(process) => attempts.process_started(attempt, process)?,
            AttemptEvent::Ended { end, log, details } => {
                let is_success = matches!(&end, End::Finished(ending) if ending.is_success());
                let is_program = attempts.table().find(&attempt).is_none_or(Running::outlives_forager);
                logs.ended(attempt, log, is_success, is_program);
                attempts.ended(attempt, end, details, cluster)?;
                if let Some(at) = attempts.upload_report_time(&attempt) {
                    exchange.report_transfers_by(at);
                }
            }
            AttemptEvent::LiveLog { request, slice: None } => logs.read_stored(attempt, request, cluster.sessions()),
            AttemptEvent::LiveLog { request, slice } => attempt_logs::reply(request, slice, true, cluster.sessions()),
            AttemptEvent::StoredLog { request, slice } => {
                attempt_logs::reply(request, slice, false, cluster.sessions());
            }
            AttemptEvent::Checkpoint(log) => logs.checkpoint(attempt, log),
        }
        Ok(())
    }

    fn next_timer_in(&self) -> Duration {
        let now = self.env.monotonic();
        let timers = [
            self.attempts.next_timer_in(now),
            self.exchange.due_in(now),
            self.shutdown.due_in(now),
            self.batch.due_in(now),
        ];
        timers.into_iter().flatten().fold(self.cluster.heartbeat_due_in(now).min(MAX_SLEEP), Duration::min)
    }

    /// Publishes the forager's status. The argument holds the lengths of the input channels at the start of this
    /// iteration.
    fn publish_status(&mut self, [events, attempt_events]: [QueueLength; 2]) {
        let table = self.attempts.table();
        let [tracked, unconfirmed] = table.queues();
        let status = Status {
            epoch_seen: self.cluster.epoch(),
            incarnation: self.cluster.identity().incarnation(),
            leader: self.cluster.sessions().leader_address().cloned(),
            sessions: self.cluster.sessions().len(),
            running: table.running_count(),
            unstarted: table.unstarted_count(),
            unconfirmed: table.ended_count(),
            stale_messages: self.cluster.stale_messages(),
            calls: self.attempts.calls(),
            draining: self.shutdown.is_draining(),
            queues: [events, attempt_events, self.cluster.sessions().longest_queue(), tracked, unconfirmed],
        };
        self.status.send_if_modified(|published| {
            let changed = *published != status;
            *published = status;
            changed
        });
    }
}

/// The `draining` flag of a hello. Unlike a shutdown, a full disk can end.
fn refuses_work(shutdown: &Shutdown, attempts: &Attempts) -> bool {
    shutdown.is_draining() || attempts.is_disk_full()
}

impl Inboxes {
    async fn next(&mut self, timeout: Duration) -> Input {
        tokio::select! {
            Some(request) = self.shutdown_requests.recv() => Input::Shutdown(request),
            Some(event) = self.events.recv() => Input::Event(event),
            Some((attempt, event)) = self.attempt_events.recv() => Input::AttemptEvent(attempt, event),
            Some(event) = self.files_events.recv() => Input::Files(event),
            () = tokio::time::sleep(timeout) => Input::Timer,
        }
    }

    fn lengths(&self) -> [QueueLength; 2] {
        let Self { events, attempt_events, .. } = self;
        [
            QueueLength { name: "session events", length: events.len(), limit: events.max_capacity() },
            QueueLength { name: "attempt events", length: attempt_events.len(), limit: attempt_events.max_capacity() },
        ]
    }
}

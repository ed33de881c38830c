//! The lifecycle of an attempt on a forager: assignment, queueing, start, cancellation, report and confirmation.

mod admission;
mod allocations;
mod disk_reserve;
mod disk_watch;
mod files;
mod interrupt;
mod lease;
mod pipeline;
mod prefetch;
mod prefetch_offer;
mod recorder;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{CostClass, EffectClass, Span};
use antfarm_protocol::session::{Acceptance, Assignment, AttemptEnd, Details, Ending, Failure};
use antfarm_protocol::{Accept, AttemptRef, Cancel, FailureKind, LongestLease};
use antfarm_storage::StorageError;

use super::cluster::{Cluster, Identity};
use super::table::{AttemptState, AttemptTable, Running, Staged};
use crate::attempt::{Allocation, End, Stop, StopCause};
use crate::calls::Calls;
use crate::config::{ForagerConfig, ForagerOptions};
use crate::executor::{Job, Tool, Tools};
use crate::files::{Files, WantedOutputs};
use crate::journal::{JournalState, Record};
use crate::keeper::KeeperClient;
use crate::process::ProcessMark;
use crate::runner::Runner;
use crate::start_log;
use allocations::Allocations;
pub(crate) use disk_watch::DiskWatch;
pub(crate) use lease::Lease;
use prefetch::Prefetcher;
pub(crate) use recorder::Recorder;

/// The attempts of a forager, and the slots, lease and prefetch state that decide when they start and stop.
pub(crate) struct Attempts {
    env: Env,
    config: Arc<ForagerConfig>,
    tools: Tools,
    table: AttemptTable,
    runner: Runner,
    recorder: Recorder,
    disk_watch: DiskWatch,
    is_disk_full: bool,
    lease: Lease,
    files: Files,
    allocations: Allocations,
    /// `None` if the prefetch is configured instead of automatic.
    prefetcher: Option<Prefetcher>,
    calls: Calls,
    /// Attempts that this iteration launches once the journal is written.
    pending_launches: Vec<AttemptRef>,
    /// Attempts that this iteration reports to the leader in `task.accept`.
    accepted: Vec<AttemptRef>,
    /// The monotonic time at which this iteration began.
    now: Duration,
}

impl Attempts {
    /// Restores the attempts that the previous forager process recorded in the journal (`journaled`).
    pub(crate) fn new(
        config: Arc<ForagerConfig>,
        options: &ForagerOptions,
        tools: Tools,
        (runner, files): (Runner, Files),
        (recorder, disk_watch): (Recorder, DiskWatch),
        (lease, graces, held): (Lease, BTreeMap<AttemptRef, Span>, BTreeMap<AttemptRef, Allocation>),
        journaled: JournalState,
    ) -> Self {
        let env = runner.context().env.clone();
        let uploads: Vec<_> = journaled.open.values().filter_map(|open| open.success.clone()).collect();
        let mut attempts = Self {
            table: AttemptTable::recovered(journaled, &graces, |attempt| runner.program(attempt)),
            prefetcher: (options.auto_prefetch && config.prefetch == 0)
                .then(|| Prefetcher::new(config.slots, env.monotonic())),
            now: env.monotonic(),
            env,
            config,
            tools,
            runner,
            recorder,
            disk_watch,
            is_disk_full: false,
            lease,
            files,
            allocations: Allocations::new(options, held),
            calls: Calls::default(),
            pending_launches: Vec::new(),
            accepted: Vec::new(),
        };
        for success in uploads {
            attempts.begin_upload(success);
        }
        attempts
    }

    pub(super) fn table(&self) -> &AttemptTable {
        &self.table
    }

    pub(super) fn recorder(&mut self) -> &mut Recorder {
        &mut self.recorder
    }

    pub(super) fn keeper(&self) -> &KeeperClient {
        self.runner.keeper()
    }

    pub(super) fn calls(&self) -> Calls {
        self.calls
    }

    pub(super) fn longest_lease(&self) -> Option<LongestLease> {
        self.lease.longest_grant()
    }

    pub(super) fn set_result_limit(&self, bytes: usize) {
        self.runner.context().result_bytes.set(bytes);
    }

    pub(super) fn begin_iteration(&mut self) {
        self.now = self.env.monotonic();
        self.disk_watch.update(&self.env, &mut self.files, self.now);
    }

    /// The time until the event loop must next run to enforce the lease, adjust the prefetch or measure the disk.
    pub(super) fn next_timer_in(&self, monotonic: Duration) -> Option<Duration> {
        let lease =
            self.table.has_guarded().then(|| self.lease.next_stop_in(&self.table, self.env.boot_time())).flatten();
        let prefetch = [self.prefetcher.as_ref().and_then(Prefetcher::due_at), self.return_due_at()];
        let disk = self.disk_watch.due_at().filter(|_| self.table.slots_in_use() > 0);
        prefetch.into_iter().flatten().chain(disk).map(|at| at.saturating_sub(monotonic)).chain(lease).min()
    }

    /// Whether the attempt must wait because it is guarded or irrevocable and the forager has no lease. Such a forager
    /// may have been declared lost, and a delayed assignment may already have been resolved or reassigned.
    fn needs_lease(&self, assign: &Assignment) -> bool {
        !assign.task.effects.may_overlap() && !self.lease.holds(self.env.boot_time())
    }

    fn has_slot(&self, class: CostClass) -> bool {
        let (running, of_class) = self.table.slots_taken(class);
        running < self.config.slots && self.config.class_slots.get(&class).is_none_or(|limit| of_class < *limit)
    }

    /// Returns the outcome if the tool is a pure built-in that finishes instantly. Such an attempt needs no start
    /// record in the journal and no async task.
    fn instant_outcome(&self, assign: &Assignment) -> Option<Ending> {
        match self.tools.find(&assign.task.tool) {
            Some(Tool::BuiltIn(tool)) if assign.task.effects == EffectClass::Pure => {
                tool.instant_outcome(assign.task.command.args(), self.runner.context().result_bytes.bytes())
            }
            Some(Tool::BuiltIn(_) | Tool::Program(_)) | None => None,
        }
    }

    /// Whether an attempt that has waited has the lease it needs, and was assigned in the current epoch to the current
    /// incarnation. Other attempts wait until the new leader assigns them again, because the leader closes a lost
    /// incarnation's attempts and may have reassigned them.
    fn may_start(&self, assign: &Assignment, cluster: &Cluster) -> bool {
        let current = (cluster.epoch(), cluster.identity().incarnation());
        (assign.epoch, Some(assign.incarnation)) == current && !self.needs_lease(assign)
    }

    /// Starts attempts that were waiting for a lease, a slot or their files.
    pub(super) fn fill_slots(&mut self, cluster: &Cluster) -> Result<(), StorageError> {
        self.start_downloaded(cluster)?;
        let is_ready = |assign: &&Assignment| self.has_slot(assign.task.class) && self.may_start(assign, cluster);
        // Without per-class limits, the oldest ready attempts take the free slots, so the rest need not be examined.
        let free = (self.config.slots as usize).saturating_sub(self.table.slots_in_use());
        let most = if free == 0 || self.config.class_slots.is_empty() { free } else { usize::MAX };
        let ready = self.table.unstarted().map(|(assign, _)| assign).filter(is_ready).take(most);
        let ready: Vec<_> = ready.map(|assign| (assign.attempt, assign.task.class)).collect();
        for (attempt, class) in ready {
            if self.has_slot(class)
                && self.reserve_for_next()?
                && let Some(assign) = self.table.dequeue(&attempt)
            {
                self.take_slot(assign)?;
            }
        }
        Ok(())
    }

    /// Journals the start of an attempt that has had its slot since `began`. The tool is launched at the end of the
    /// iteration.
    fn start(
        &mut self,
        assign: Assignment,
        outputs: Option<Box<WantedOutputs>>,
        began: Duration,
    ) -> Result<(), StorageError> {
        let mark = self.env.random();
        self.recorder.started(&assign, mark, self.env.wall_ms())?;
        if let Some(outputs) = outputs.clone() {
            self.recorder.append(&Record::Outputs { attempt: assign.attempt, outputs })?;
        }
        let awaits_start = assign.task.options.accept == Acceptance::OnceStarted && self.tools.is_program(&assign.task);
        self.pending_launches.push(assign.attempt);
        self.table.add_running(assign, outputs, mark, began, awaits_start);
        Ok(())
    }

    /// Writes the journal records of this iteration, and then removes the private directories of ended attempts.
    pub(super) fn commit(&mut self, identity: &Identity) -> Result<(), StorageError> {
        self.recorder.commit(identity, &self.table)?;
        self.files.remove_released();
        Ok(())
    }

    /// Leaves the journal ready for the next forager process.
    pub(super) fn close_journal(&mut self, identity: &Identity) -> Result<(), StorageError> {
        self.recorder.close(identity, &self.table)
    }

    /// Launches the attempts whose start has been journaled. If the lease expired during the write, those that need a
    /// lease are queued again. Returns whether any attempt was requeued.
    pub(super) fn launch(&mut self) -> bool {
        let mut has_requeued = false;
        for attempt in std::mem::take(&mut self.pending_launches) {
            let Some(&Running { assign: Some(ref assign), mark, slot_wait, awaits_start, .. }) =
                self.table.find(&attempt)
            else {
                continue;
            };
            let (assign, directory) = (Arc::clone(assign), self.files.directory(&attempt));
            if self.needs_lease(&assign) {
                let outputs = self.table.remove_running(&attempt).and_then(|running| running.outputs);
                let assign = Arc::unwrap_or_clone(assign);
                match directory {
                    Some(_) => self.table.add_staged(Staged { assign, since: self.now, outputs, download: None }),
                    None => self.table.enqueue(assign, self.now),
                }
                self.accepted.retain(|accepted| *accepted != attempt);
                has_requeued = true;
                continue;
            }
            let tool = self.tools.find(&assign.task.tool).expect("checked when the attempt was admitted").clone();
            let may_overlap = assign.task.effects.may_overlap();
            tracing::debug!(%attempt, epoch = assign.epoch.0, may_overlap, "attempt started");
            self.count_call(&assign);
            let allocation = self.allocations.find(&attempt).cloned().map(Box::new);
            let attach_in = assign.task.options.attach_in.and_then(|_| self.files.place_for_attachments(&attempt));
            let bundle = self.files.worker_bundle(&attempt);
            let job = Job { assign, mark, directory, attach_in, bundle, allocation, slot_wait };
            self.table.launched(&attempt, self.runner.start(tool, job));
            self.accepted.extend((!awaits_start).then_some(attempt));
        }
        has_requeued
    }

    fn count_call(&mut self, assign: &Assignment) {
        let AttemptRef { graph, node, index, .. } = assign.attempt;
        start_log::started(assign);
        tracing::trace!(target: "antfarm_timing", "called {graph} {node} {index}");
        self.calls.note(graph, node, index);
    }

    /// Sends the starts, results and other messages that are queued.
    pub(super) fn send_reports(&mut self, cluster: &mut Cluster) {
        if !self.accepted.is_empty() {
            cluster.sessions().send_to_leader_first(Accept { attempts: std::mem::take(&mut self.accepted) });
        }
        cluster.sessions().flush();
        if let Some(prefetcher) = &mut self.prefetcher {
            prefetcher.reports_sent(self.env.monotonic());
        }
    }

    pub(super) fn process_started(&mut self, attempt: AttemptRef, process: ProcessMark) -> Result<(), StorageError> {
        if let AttemptState::Running(running) = self.table.state_of(&attempt) {
            self.accepted.extend(std::mem::take(&mut running.awaits_start).then_some(attempt));
        }
        self.files.process_started(&attempt, process);
        if self.table.set_process(&attempt, process) {
            self.recorder.append(&Record::Process { attempt, process })?;
        }
        Ok(())
    }

    /// Handles `task.cancel`. An attempt that is cancelled before its assignment arrives is never started.
    pub(super) fn cancel(&mut self, cancel: &Cancel, cluster: &mut Cluster) -> Result<(), StorageError> {
        let (attempt, has_capacity) = (cancel.attempt, self.table.has_capacity());
        match self.table.state_of(&attempt) {
            AttemptState::Running(running) if running.is_uploading() => {
                self.cancel_upload(attempt, cancel.reason, cluster)?;
            }
            AttemptState::Running(running) if running.is_launched() => {
                if running.effects != EffectClass::Irrevocable || !cluster.precedes_restore(&attempt) {
                    running.stop(Stop { grace: self.config.kill_grace.to_std(), cause: StopCause::Cancelled });
                } else if !std::mem::replace(&mut running.is_cancel_ignored, true) {
                    let task = running.assign.as_ref().map(|assign| &assign.task);
                    let node = task.map(|task| format!("{}/{}", task.graph_id, task.node_id));
                    tracing::warn!(%attempt, node, "the restored cluster does not know this irrevocable attempt; letting it finish");
                }
            }
            AttemptState::Ended(report) => cluster.sessions().report_to_leader(report),
            AttemptState::Confirmed => {}
            AttemptState::New if !has_capacity => {
                tracing::warn!(%attempt, "cancel deferred: too many unacknowledged results; the leader will resend it");
            }
            AttemptState::New | AttemptState::Unstarted | AttemptState::Running(_) => {
                self.pending_launches.retain(|start| *start != attempt);
                self.close_unstarted(attempt, Ending::Cancelled { started: false }, cluster)?;
            }
        }
        Ok(())
    }

    /// Handles `task.recall` by returning to the leader the listed attempts that are still queued. Unknown attempts are
    /// ignored; only `task.cancel` prevents their later start.
    pub(super) fn return_queued(&mut self, attempts: &[AttemptRef], cluster: &mut Cluster) -> Result<(), StorageError> {
        for attempt in attempts {
            if self.table.dequeue(attempt).is_some() {
                self.close_unstarted(*attempt, Ending::Returned, cluster)?;
            }
        }
        Ok(())
    }

    /// Returns all unstarted attempts to the leader, including those that this iteration was about to launch.
    pub(super) fn return_all_unstarted(&mut self, cluster: &mut Cluster) -> Result<(), StorageError> {
        let mut unstarted: Vec<_> = self.table.queued_and_staged().collect();
        unstarted.append(&mut self.pending_launches);
        unstarted.into_iter().try_for_each(|attempt| self.close_unstarted(attempt, Ending::Returned, cluster))
    }

    /// Journals and reports the outcome of an attempt whose processes have all exited, or starts uploading its outputs.
    pub(super) fn ended(
        &mut self,
        attempt: AttemptRef,
        end: End,
        mut details: Option<Arc<Details>>,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        self.allocations.release(&attempt);
        if matches!(end, End::Finished(Ending::Failed(Failure { kind: FailureKind::NotStarted, .. }))) {
            self.files.not_started(&attempt);
        }
        // If the attempt is over or uploading, a previous forager process has already journaled the program's end.
        let AttemptState::Running(running) = self.table.state_of(&attempt) else { return Ok(()) };
        if running.is_uploading() {
            return Ok(());
        }
        self.accepted.extend(std::mem::take(&mut running.awaits_start).then_some(attempt));
        let effects = running.effects;
        if let End::Finished(outcome) | End::Stopped { own: Some(outcome), .. } = &end {
            self.take_attachments(attempt, outcome, cluster)?;
        }
        let ending = match end {
            End::Finished(outcome) => outcome,
            End::NoSlot => return self.return_from_keeper(attempt, cluster),
            // If a stopped irrevocable attempt still exited with a status, report that outcome: whether the effect took
            // place matters more than why the attempt was stopped.
            End::Stopped { own: Some(outcome), .. } if effects == EffectClass::Irrevocable => outcome,
            End::Stopped { cause: StopCause::Cancelled, .. } => Ending::Cancelled { started: true },
            End::Stopped { cause: StopCause::Interrupted, .. } => Ending::Interrupted,
        };
        if let Some(bytes) = self.files.moved_bytes(&attempt) {
            Arc::make_mut(details.get_or_insert_default()).moved_input_bytes = Some(bytes);
        }
        let report = AttemptEnd { attempt, ending, details };
        if report.ending.is_masked() {
            tracing::warn!(%attempt, "masking replaced a secret in a result");
        }
        if self.table.find(&attempt).is_some_and(|running| running.outputs.is_some()) && report.ending.is_success() {
            self.program_succeeded(report)
        } else {
            self.keep_files_or_close(report, cluster)
        }
    }

    /// Frees the slot of an attempt that has no process left, and journals and reports its end.
    fn close_running(&mut self, report: AttemptEnd, cluster: &mut Cluster) -> Result<(), StorageError> {
        let Some(running) = self.table.remove_running(&report.attempt) else { return Ok(()) };
        if let Some(assign) = &running.assign {
            // A wait in the keeper is no run time.
            let measured = running.slot_wait.and(report.usage()).map(|usage| Duration::from_millis(usage.run_ms));
            let took = measured.unwrap_or(self.now.saturating_sub(running.began));
            self.record_run_time(assign, took, report.ending.is_success());
        }
        self.close(report, running.effects, cluster)
    }

    /// Journals and reports the end of an attempt that was never launched. The attempt may be queued, hold a slot, or
    /// be unknown to this forager.
    fn close_unstarted(
        &mut self,
        attempt: AttemptRef,
        ending: Ending,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        self.table.dequeue(&attempt);
        self.table.remove_staged(&attempt);
        self.table.remove_running(&attempt);
        self.close(AttemptEnd::new(attempt, ending), EffectClass::Pure, cluster)
    }

    /// Journals and reports an outcome, and keeps it until the leader confirms it.
    fn close(&mut self, report: AttemptEnd, effects: EffectClass, cluster: &mut Cluster) -> Result<(), StorageError> {
        tracing::debug!(attempt = %report.attempt, "attempt ended");
        start_log::ended(&report);
        self.recorder.ended(&report, effects, self.env.wall_ms())?;
        cluster.sessions().report_to_leader(&report);
        self.allocations.release(&report.attempt);
        self.files.release(&report.attempt);
        self.table.add_report(report);
        Ok(())
    }

    /// Handles `task.confirmed`. The journal record need not be synced: if it is lost, the forager repeats the report
    /// and the leader confirms it again.
    pub(super) fn confirm(&mut self, attempts: &[AttemptRef]) -> Result<(), StorageError> {
        if let Some(prefetcher) = &mut self.prefetcher {
            prefetcher.confirmed(attempts, self.now);
        }
        let removed: Vec<_> = attempts.iter().copied().filter(|attempt| self.table.remove_report(attempt)).collect();
        for attempt in &removed {
            tracing::debug!(%attempt, "result acknowledged");
        }
        if removed.is_empty() { Ok(()) } else { self.recorder.append(&Record::Confirmed(removed)) }
    }

    /// Applies a lease that starts at `sent_at`, when the forager requested it, and starts the attempts that were
    /// waiting for a lease.
    pub(super) fn renew_lease(
        &mut self,
        sent_at: Duration,
        lease_ms: u64,
        cluster: &Cluster,
    ) -> Result<(), StorageError> {
        // A restored cluster assumes that guarded attempts assigned before the restore end with their old lease, so do
        // not renew the lease while any of them runs.
        let is_old = |(attempt, running): (_, &Running)| running.is_guarded() && cluster.precedes_restore(attempt);
        if self.table.has_guarded() && self.table.running().any(is_old) {
            return Ok(());
        }
        self.lease.record_grant(sent_at, LongestLease { epoch: cluster.epoch(), lease_ms });
        self.lease.renew(sent_at, Duration::from_millis(lease_ms), self.config.kill_grace.to_std());
        self.keeper().set_lease(self.lease.deadlines());
        self.fill_slots(cluster)
    }

    /// Passes the lease to the keeper, and stops the guarded attempts whose lease and disconnect grace are over.
    pub(super) fn enforce_lease(&mut self) {
        let boot_time = self.env.boot_time();
        self.lease.check_suspension(boot_time, self.env.monotonic());
        self.keeper().set_lease(self.lease.deadlines());
        self.lease.stop_expired(&mut self.table, boot_time);
    }
}

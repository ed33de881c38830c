//! The table of a forager's attempts: running, queued, staged, and ended but not yet confirmed.

mod queue;
mod transfers;

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{CostClass, EffectClass, Span};
use antfarm_protocol::session::{Assignment, AttemptEnd, Task};
use antfarm_protocol::{AttemptRef, MAX_ATTEMPTS, RunningDigest};
use antfarm_storage::QueueLength;

use crate::attempt::Stop;
use crate::files::WantedOutputs;
use crate::journal::{JournalState, OpenAttempt, Record};
use crate::process::ProcessMark;
use crate::runner::Run;
use queue::Queue;
pub(super) use transfers::{Staged, Upload};

/// The approximate memory limit for unconfirmed reports. At the limit, the forager accepts no new attempts.
const MAX_UNCONFIRMED_BYTES: usize = 64 << 20;

/// How many confirmed attempts are remembered, in case a message about one is still in flight.
const MAX_RECENT: usize = 4_096;

/// The running, queued and unconfirmed attempts. There are at most [`MAX_ATTEMPTS`], so that a hello can list them.
#[derive(Default)]
pub(crate) struct AttemptTable {
    running: BTreeMap<AttemptRef, Running>,
    unstarted: Queue,
    staged: BTreeMap<AttemptRef, Staged>,
    ended: BTreeMap<AttemptRef, AttemptEnd>,
    ended_bytes: usize,
    /// Never iterated, so its order cannot affect a simulation.
    recent: HashSet<AttemptRef>,
    recent_order: VecDeque<AttemptRef>,
    taken: [u32; CostClass::ALL.len()],
    /// The number of queued attempts per cost class. They are also counted in `taken`.
    queued: [u32; CostClass::ALL.len()],
    guarded: usize,
    /// The number of running attempts that are uploading.
    uploads: usize,
    digest: RunningDigest,
}

/// An attempt that is running, or will be launched at the end of the current event loop iteration.
pub(super) struct Running {
    /// The assignment. `None` if a previous forager process started the attempt.
    pub(super) assign: Option<Arc<Assignment>>,
    pub(super) effects: EffectClass,
    pub(super) mark: u64,
    /// The disconnect grace: how long the attempt may outlive the lease.
    pub(super) grace: Span,
    /// When the attempt took its slot, on the monotonic clock.
    pub(super) began: Duration,
    /// The files to store once the program has succeeded.
    pub(super) outputs: Option<Box<WantedOutputs>>,
    /// Set once the program has ended and its files are being stored.
    pub(super) upload: Option<Box<Upload>>,
    /// How long the attempt may wait in the keeper, if it is launched ahead of a free slot.
    pub(super) slot_wait: Option<Duration>,
    /// Whether the attempt is reported as unstarted until the keeper reports its start. A rate limit counts from the
    /// reported start, which therefore must not precede the real one.
    pub(super) awaits_start: bool,
    class: CostClass,
    pub(super) process: Option<ProcessMark>,
    run: Option<Run>,
    is_stopping: bool,
    /// Whether the forager has ignored a restored cluster's cancellation of this irrevocable attempt. The flag ensures
    /// that the warning is logged only once.
    pub(super) is_cancel_ignored: bool,
}

/// The local state of an attempt.
pub(super) enum AttemptState<'a> {
    /// The forager has no record of the attempt.
    New,
    /// The attempt is queued or staged, and has not started.
    Unstarted,
    /// The attempt is running, or is about to be launched.
    Running(&'a mut Running),
    /// The attempt has ended, and the leader has not confirmed its report yet.
    Ended(&'a AttemptEnd),
    /// The attempt has ended, and the leader recently confirmed its report.
    Confirmed,
}

impl Running {
    fn new(open: OpenAttempt, assign: Option<Arc<Assignment>>, began: Duration, run: Option<Run>) -> Self {
        let OpenAttempt { mark, class, effects, process, outputs, success: _ } = open;
        let (upload, is_stopping, is_cancel_ignored) = (None, false, false);
        Self {
            grace: Span(assign.as_ref().map_or(0, |assign| assign.task.options.grace_ms)),
            assign,
            effects,
            mark,
            began,
            outputs,
            upload,
            slot_wait: None,
            awaits_start: false,
            class,
            process,
            run,
            is_stopping,
            is_cancel_ignored,
        }
    }

    /// Whether the attempt must stop when the lease ends. An upload need not, because it writes under its own fence.
    pub(super) fn is_guarded(&self) -> bool {
        self.effects == EffectClass::Guarded && !self.is_uploading()
    }

    pub(super) fn is_uploading(&self) -> bool {
        self.upload.is_some()
    }

    /// Whether the next forager process can continue the attempt.
    pub(super) fn outlives_forager(&self) -> bool {
        self.is_program() || self.is_uploading()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    /// Whether the attempt's tool has been called.
    pub(super) fn is_launched(&self) -> bool {
        self.run.is_some() || self.is_uploading()
    }

    /// Whether the attempt runs under the keeper.
    pub(super) fn is_program(&self) -> bool {
        self.run.as_ref().is_some_and(Run::is_program)
    }

    /// Stops the attempt's tool, but not an upload. If it is stopped twice, the earlier deadline and the first cause apply.
    pub(super) fn stop(&mut self, stop: Stop) {
        self.is_stopping = true;
        if let Some(run) = &mut self.run {
            run.stop(stop);
        }
    }
}

impl AttemptTable {
    /// Restores the unconfirmed reports and running attempts of the previous forager process.
    pub(super) fn recovered(
        journaled: JournalState,
        graces: &BTreeMap<AttemptRef, Span>,
        run: impl Fn(AttemptRef) -> Run,
    ) -> Self {
        let mut table = Self::default();
        journaled.reports.into_values().for_each(|report| table.add_report(report));
        for (attempt, open) in journaled.open {
            let grace = graces.get(&attempt).copied().unwrap_or_default();
            table.add(attempt, Running { grace, ..Running::new(open, None, Duration::ZERO, Some(run(attempt))) });
        }
        table
    }

    pub(super) fn state_of(&mut self, attempt: &AttemptRef) -> AttemptState<'_> {
        if let Some(running) = self.running.get_mut(attempt) {
            AttemptState::Running(running)
        } else if let Some(report) = self.ended.get(attempt) {
            AttemptState::Ended(report)
        } else if self.unstarted.contains(attempt) || self.staged.contains_key(attempt) {
            AttemptState::Unstarted
        } else if self.recent.contains(attempt) {
            AttemptState::Confirmed
        } else {
            AttemptState::New
        }
    }

    /// Whether there is room to track one more attempt until it is confirmed.
    pub(super) fn has_capacity(&self) -> bool {
        self.queues().iter().all(|queue| queue.length < queue.limit)
    }

    /// The number of running, staged or queued attempts: in total, and of `class`.
    pub(super) fn taken(&self, class: CostClass) -> (u32, u32) {
        (self.taken.iter().sum(), self.taken[class.index()])
    }

    /// The number of running or staged attempts: in total, and of `class`.
    pub(super) fn slots_taken(&self, class: CostClass) -> (u32, u32) {
        let (taken, of_class) = self.taken(class);
        (taken - self.queued.iter().sum::<u32>(), of_class - self.queued[class.index()])
    }

    /// Queues an attempt, or replaces the assignment of one that is queued or staged.
    pub(super) fn enqueue(&mut self, assign: Assignment, now: Duration) {
        self.enqueue_as(assign, now, false);
    }

    /// `is_prefetched` refers to the automatic prefetch, whose short attempts may overtake each other.
    pub(super) fn enqueue_as(&mut self, assign: Assignment, now: Duration, is_prefetched: bool) {
        if let Some(staged) = self.staged.get_mut(&assign.attempt) {
            (staged.assign, staged.since) = (assign, now);
            return;
        }
        let class = assign.task.class.index();
        if self.unstarted.insert(assign, now, is_prefetched) {
            self.taken[class] += 1;
            self.queued[class] += 1;
        }
    }

    /// Removes an attempt from the queue.
    pub(super) fn dequeue(&mut self, attempt: &AttemptRef) -> Option<Assignment> {
        let assign = self.unstarted.remove(attempt)?;
        self.taken[assign.task.class.index()] -= 1;
        self.queued[assign.task.class.index()] -= 1;
        Some(assign)
    }

    /// Takes a slot for an attempt that is about to be launched.
    pub(super) fn add_running(
        &mut self,
        assign: Assignment,
        outputs: Option<Box<WantedOutputs>>,
        mark: u64,
        began: Duration,
        awaits_start: bool,
    ) {
        let Task { class, effects, .. } = *assign.task;
        let open = OpenAttempt { outputs, ..OpenAttempt::new(mark, class, effects) };
        self.add(assign.attempt, Running { awaits_start, ..Running::new(open, Some(Arc::new(assign)), began, None) });
    }

    fn add(&mut self, attempt: AttemptRef, running: Running) {
        self.taken[running.class.index()] += 1;
        self.guarded += usize::from(running.is_guarded());
        self.digest.toggle(&attempt);
        let before = self.running.insert(attempt, running);
        assert!(before.is_none(), "an attempt is started once");
    }

    /// Looks up a running attempt.
    pub(super) fn find(&self, attempt: &AttemptRef) -> Option<&Running> {
        self.running.get(attempt)
    }

    /// Stores the handle of a launched attempt.
    pub(super) fn launched(&mut self, attempt: &AttemptRef, run: Run) {
        if let Some(running) = self.running.get_mut(attempt) {
            running.run = Some(run);
        }
    }

    /// Records an attempt's process. Returns whether the attempt is running.
    pub(super) fn set_process(&mut self, attempt: &AttemptRef, process: ProcessMark) -> bool {
        let running = self.running.get_mut(attempt);
        running.map(|running| running.process = Some(process)).is_some()
    }

    /// Removes a running attempt and frees its slot.
    pub(super) fn remove_running(&mut self, attempt: &AttemptRef) -> Option<Running> {
        let running = self.running.remove(attempt)?;
        self.taken[running.class.index()] -= 1;
        self.guarded -= usize::from(running.is_guarded());
        self.uploads -= usize::from(running.is_uploading());
        self.digest.toggle(attempt);
        Some(running)
    }

    /// Keeps an attempt's final report until the leader confirms it.
    pub(super) fn add_report(&mut self, report: AttemptEnd) {
        self.ended_bytes += report.size();
        let before = self.ended.insert(report.attempt, report);
        assert!(before.is_none(), "an attempt ends once");
    }

    /// Drops a confirmed report. Returns whether the table had the report.
    pub(super) fn remove_report(&mut self, attempt: &AttemptRef) -> bool {
        let Some(report) = self.ended.remove(attempt) else { return false };
        self.ended_bytes -= report.size();
        self.recent.insert(*attempt);
        self.recent_order.push_back(*attempt);
        if self.recent_order.len() > MAX_RECENT
            && let Some(oldest) = self.recent_order.pop_front()
        {
            self.recent.remove(&oldest);
        }
        true
    }

    pub(super) fn running(&self) -> impl Iterator<Item = (&AttemptRef, &Running)> {
        self.running.iter()
    }

    /// Stops the selected running attempts.
    pub(super) fn stop_each(&mut self, stop: Stop, is_selected: impl Fn(&AttemptRef, &Running) -> bool) {
        for (_, running) in self.running.iter_mut().filter(|(attempt, running)| is_selected(attempt, running)) {
            running.stop(stop);
        }
    }

    /// The queued attempts in the order in which they start, each with its arrival time.
    pub(super) fn unstarted(&self) -> impl Iterator<Item = (&Assignment, Duration)> {
        self.unstarted.iter()
    }

    /// All attempts that have not started.
    pub(super) fn queued_and_staged(&self) -> impl Iterator<Item = AttemptRef> {
        self.unstarted.iter().map(|(assign, _)| assign.attempt).chain(self.staged.keys().copied())
    }

    pub(super) fn ended(&self) -> impl Iterator<Item = &AttemptEnd> {
        self.ended.values()
    }

    pub(super) fn digest(&self) -> u64 {
        self.digest.value()
    }

    pub(super) fn running_count(&self) -> usize {
        self.running.len()
    }

    pub(super) fn slots_in_use(&self) -> usize {
        self.running.len() + self.staged.len()
    }

    pub(super) fn unstarted_count(&self) -> usize {
        self.unstarted.len() + self.staged.len()
    }

    pub(super) fn ended_bytes(&self) -> usize {
        self.ended_bytes
    }

    pub(super) fn ended_count(&self) -> usize {
        self.ended.len()
    }

    /// The number of attempts in the table and the size of unconfirmed reports, with their limits. At either limit, the
    /// forager accepts no new attempt.
    pub(super) fn queues(&self) -> [QueueLength; 2] {
        let tracked = self.running.len() + self.unstarted_count() + self.ended.len();
        [
            QueueLength { name: "attempts held", length: tracked, limit: MAX_ATTEMPTS },
            QueueLength {
                name: "bytes of unconfirmed reports",
                length: self.ended_bytes,
                limit: MAX_UNCONFIRMED_BYTES,
            },
        ]
    }

    pub(super) fn has_guarded(&self) -> bool {
        self.guarded > 0
    }

    /// The journal records that reproduce this state, for compaction.
    pub(super) fn records(&self) -> impl Iterator<Item = Record> {
        let started = self.running.iter().flat_map(|(attempt, running)| {
            let Running { mark, class, effects, .. } = *running;
            let started = Record::Started { attempt: *attempt, mark, class, effects };
            let process = running.process.map(|process| Record::Process { attempt: *attempt, process });
            let outputs = running.outputs.clone().map(|outputs| Record::Outputs { attempt: *attempt, outputs });
            let ended = running.upload.as_ref().map(|upload| Record::before_upload(upload.end.clone()));
            std::iter::once(started).chain(outputs).chain(process).chain(ended)
        });
        started.chain(self.ended.values().map(|report| Record::Ended(vec![report.clone()])))
    }
}

#[cfg(test)]
mod tests;

//! The stored state of one schedule, and the transitions that need no other state.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use antfarm_model::{ContentDigest, GraphNo, LogIndex, Name, Overlap, Schedule, Span, WallTime};
use antfarm_planted::{Bug, planted};

use super::health::{Reported, Streak};
use super::history::{Advance, Run, RunKind, RunOutcome, RunRecord, RunTotals, SkipReason};
use crate::collections::Memo;

/// A schedule with its cursor, queue and history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduleRecord {
    pub(crate) definition: Arc<Schedule>,
    pub(crate) bundle: Option<ContentDigest>,
    pub(crate) revision: u64,
    pub(crate) version: LogIndex,
    pub(crate) created_at: WallTime,
    pub(crate) updated_at: WallTime,
    pub(crate) pause: Pause,
    /// Every scheduled time up to the cursor is queued, has an outcome, or precedes the schedule's creation. The cursor
    /// never moves back.
    pub(crate) cursor: WallTime,
    pub(crate) next: Next,
    /// A replaced definition, whose timing still applies up to the time of its replacement.
    pub(crate) former: Option<(Arc<Schedule>, WallTime)>,
    /// When the last pause ended, if the runs skipped during that pause are not recorded yet.
    pub(crate) resumed_at: Option<WallTime>,
    pub(crate) queue: VecDeque<Queued>,
    pub(crate) history: VecDeque<RunRecord>,
    pub(crate) totals: RunTotals,
    /// The latest triggers, which include those of all queued manual runs.
    pub(crate) triggers: VecDeque<Trigger>,
    /// Sorted intervals `(after, last]` in which every scheduled time has had a graph. They outlive the graphs and
    /// their ids, so that a backfill does not repeat those times.
    pub(crate) covered: Vec<(WallTime, WallTime)>,
    pub(crate) expect_within: Option<Span>,
    /// How the runs ended that have left the history. It stays empty below feature level 4.
    pub(crate) earlier: Streak,
    pub(crate) reported: Reported,
    pub(crate) digest: Memo<[u8; 32]>,
}

/// Why a schedule is paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pause {
    None,
    Requested,
    /// A restore paused the schedule, which was active until then.
    Restore,
}

/// The first scheduled time after the cursor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// The leader has not computed the time yet.
    Unknown,
    At(WallTime),
    Never,
}

/// A queued run, whose graph is not submitted yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Queued {
    pub(crate) run: Run,
    /// The start of the interval that this run covers: no scheduled time lies between `after` and the run's time.
    pub(crate) after: WallTime,
    /// The values that a trigger gave for this run.
    pub(crate) params: BTreeMap<String, String>,
}

/// A request for a manual run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Trigger {
    pub(crate) request: u64,
    /// The time of the run, which names its graph.
    pub(crate) time: WallTime,
    /// The past time whose dates the run has in place of its own.
    pub(crate) repeats: Option<WallTime>,
    /// Whether it gave parameters. Only its queued run, and then its graph, has their values.
    pub(crate) has_params: bool,
}

impl Trigger {
    const fn run(&self) -> Run {
        Run { time: self.time, kind: RunKind::Manual }
    }
}

impl ScheduleRecord {
    /// With `catch_up: none`, a late run still starts if the leader notices it within this delay and no later run is
    /// due.
    pub const GRACE: Span = Span::from_secs(60);

    /// Maximum number of queued scheduled runs. `catch_up: all` runs at most this many after an outage.
    pub const MAX_QUEUED: usize = 100;

    /// Maximum number of queued backfill runs, which also limits the size of one backfill.
    pub const MAX_BACKFILL: usize = 1_000;

    /// Maximum number of queued manual runs, and of trigger requests stored for deduplication.
    pub const MAX_TRIGGERS: usize = 100;

    /// Maximum size of a triggered run's parameters. Each counts with its name, its value and 64 bytes.
    pub const MAX_PARAMS_BYTES: usize = 8 << 10;

    /// Maximum number of history entries.
    pub const MAX_HISTORY: usize = 50;

    pub(crate) const MAX_COVERED: usize = 64;

    /// The definition that was applied last.
    pub fn definition(&self) -> &Arc<Schedule> {
        &self.definition
    }

    /// The bundle of the graphs that the schedule submits.
    #[doc(hidden)]
    pub fn bundle(&self) -> Option<ContentDigest> {
        self.bundle
    }

    /// The revision number. It starts at 1, and each change of the definition increments it.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The log index of the entry that last changed the definition, or paused or resumed the schedule.
    pub fn version(&self) -> LogIndex {
        self.version
    }

    /// When the schedule was created.
    pub fn created_at(&self) -> WallTime {
        self.created_at
    }

    /// The time at which the definition last changed.
    pub fn updated_at(&self) -> WallTime {
        self.updated_at
    }

    /// Whether the schedule is paused.
    pub fn is_paused(&self) -> bool {
        self.pause != Pause::None
    }

    /// Whether the schedule was paused by a restore, and not by an operator.
    pub fn is_paused_by_restore(&self) -> bool {
        self.pause == Pause::Restore
    }

    /// The time up to which the schedule is processed. Earlier times never run again, even if the wall clock is set
    /// back.
    pub fn cursor(&self) -> WallTime {
        self.cursor
    }

    /// The next scheduled time. `None` if the schedule is paused or has no further time, and briefly after a change.
    pub fn next(&self) -> Option<WallTime> {
        match self.next {
            Next::At(time) if !self.is_paused() && self.resumed_at.is_none() => Some(time),
            Next::At(_) | Next::Unknown | Next::Never => None,
        }
    }

    /// The queued runs, in the order in which they will start.
    pub fn queue(&self) -> impl ExactSizeIterator<Item = Run> {
        self.queue.iter().map(|queued| queued.run)
    }

    /// The values that replace the schedule's parameters for a queued run; `None` if there are none.
    pub fn params_of(&self, run: Run) -> Option<&BTreeMap<String, String>> {
        let queued = self.queue.iter().find(|queued| queued.run == run)?;
        Some(&queued.params).filter(|params| !params.is_empty())
    }

    /// The run that one of the latest trigger requests has queued.
    pub fn triggered_by(&self, request: u64) -> Option<Run> {
        self.triggers.iter().find(|trigger| trigger.request == request).map(Trigger::run)
    }

    /// The latest manual runs, oldest first, each with the past time that it repeats.
    #[doc(hidden)]
    pub fn manual_runs(&self) -> impl DoubleEndedIterator<Item = (Run, Option<WallTime>)> {
        self.triggers.iter().map(|trigger| (trigger.run(), trigger.repeats))
    }

    /// The time whose dates the run with this graph has, if it is among the latest.
    #[doc(hidden)]
    pub fn time_of(&self, graph: &Name) -> Option<WallTime> {
        let started = self.history.iter().rev().find_map(|entry| {
            let is_it = matches!(&entry.outcome, RunOutcome::Started { id, .. } if id == graph);
            is_it.then_some(Run { time: entry.times.first, kind: entry.kind })
        })?;
        Some(self.time_repeated_by(started).unwrap_or(started.time))
    }

    /// The past time that a manual run repeats.
    #[doc(hidden)]
    pub fn time_repeated_by(&self, run: Run) -> Option<WallTime> {
        self.triggers.iter().find(|trigger| trigger.run() == run)?.repeats
    }

    /// Whether the trigger of a manual run gave parameters.
    #[doc(hidden)]
    pub fn had_params(&self, time: WallTime) -> bool {
        self.triggers.iter().any(|trigger| trigger.time == time && trigger.has_params)
    }

    /// The latest manual run that repeats a past time.
    #[doc(hidden)]
    pub fn repeat_of(&self, time: WallTime) -> Option<Run> {
        self.manual_runs().rev().find_map(|(run, repeats)| (repeats == Some(time)).then_some(run))
    }

    /// The latest outcomes, in the order in which they were recorded.
    pub fn history(&self) -> impl DoubleEndedIterator<Item = &RunRecord> + ExactSizeIterator {
        self.history.iter()
    }

    /// The numbers of runs since the schedule was created.
    pub fn totals(&self) -> RunTotals {
        self.totals
    }

    pub(crate) fn new(definition: Arc<Schedule>, version: LogIndex, now: WallTime) -> Self {
        Self {
            definition,
            bundle: None,
            revision: 1,
            version,
            created_at: now,
            updated_at: now,
            pause: Pause::None,
            cursor: now,
            next: Next::Unknown,
            former: None,
            resumed_at: None,
            queue: VecDeque::new(),
            history: VecDeque::new(),
            totals: RunTotals::default(),
            triggers: VecDeque::new(),
            covered: Vec::new(),
            expect_within: None,
            earlier: Streak::default(),
            reported: Reported::default(),
            digest: Memo::default(),
        }
    }

    /// The time at which the leader must advance the schedule, unless it is paused.
    pub(crate) fn due_at(&self) -> Option<WallTime> {
        match self.next {
            Next::Unknown => Some(WallTime(0)),
            Next::At(time) => Some(time),
            Next::Never => None,
        }
    }

    /// The first queued run, if the overlap policy lets it start.
    pub(crate) fn startable(&self, is_running: bool) -> Option<Run> {
        let must_wait = is_running && self.definition.overlap != Overlap::Allow && !planted(Bug::QueuedRunStartsEarly);
        self.queue().next().filter(|_| !must_wait)
    }

    pub(crate) fn redefine(&mut self, definition: Arc<Schedule>, now: WallTime) {
        let old = std::mem::replace(&mut self.definition, definition);
        (self.revision, self.updated_at) = (self.revision.saturating_add(1), now);
        if (&old.timing, &old.timezone) == (&self.definition.timing, &self.definition.timezone) {
            return;
        }
        // Discard the covered intervals: the new timing may add scheduled times inside them.
        self.covered.clear();
        self.queue.iter_mut().for_each(|queued| queued.after = Queued::alone(queued.run).after);
        if self.due_at().is_some_and(|due| due <= now) {
            self.former = Some((self.former.take().map_or(old, |(oldest, _)| oldest), now));
        } else {
            (self.cursor, self.next, self.former) = (self.cursor.max(now), Next::Unknown, None);
        }
    }

    /// Moves the cursor, and queues or skips the times that it passes. Returns the new history entries.
    pub(crate) fn advance(&mut self, advance: &Advance, blocking: &[GraphNo]) -> Vec<RunRecord> {
        let mut skipped = Vec::new();
        for &(times, reason) in &advance.skipped {
            skipped.push(RunRecord { times, kind: RunKind::Scheduled, outcome: RunOutcome::Skipped(reason) });
            self.cursor = times.last;
        }
        // Check for overlap once, before queueing: runs that are due together must not cause each other to be skipped.
        let skips = self.definition.overlap == Overlap::Skip;
        let overlaps = skips && self.has_run_besides_backfill(blocking);
        for &time in &advance.due {
            let run = Run { time, kind: RunKind::Scheduled };
            let after = std::mem::replace(&mut self.cursor, time);
            if self.has_run_for(time) {
                continue; // a backfill already covers this time
            }
            if overlaps {
                skipped.push(run.with(RunOutcome::Skipped(SkipReason::Overlap)));
            } else if self.queued(RunKind::Scheduled) >= Self::MAX_QUEUED {
                skipped.push(run.with(RunOutcome::Skipped(SkipReason::QueueFull)));
            } else {
                // With `overlap: skip`, queue ahead of backfills. Otherwise this run could wait behind a long backfill
                // and cause the next scheduled runs to be skipped.
                let ahead = self.queue().take_while(|queued| !skips || queued.kind != RunKind::Backfill).count();
                self.queue
                    .insert(ahead, if self.former.is_some() { Queued::alone(run) } else { Queued::after(run, after) });
            }
        }
        self.next = advance.next.map_or(Next::Never, Next::At);
        self.resumed_at = None;
        if let Some((_, until)) = self.former.take_if(|(_, until)| advance.next.is_none_or(|next| next > *until)) {
            self.cursor = self.cursor.max(until);
        }
        self.record_all(skipped)
    }

    fn has_run_besides_backfill(&self, blocking: &[GraphNo]) -> bool {
        let mut active = self.history.iter().filter(
            |run| matches!(&run.outcome, RunOutcome::Started { graph, .. } if blocking.binary_search(graph).is_ok()),
        );
        let only_backfill_runs =
            active.next().is_some_and(|run| run.kind == RunKind::Backfill) && active.next().is_none();
        (!blocking.is_empty() && !only_backfill_runs) || self.queue().any(|run| run.kind != RunKind::Backfill)
    }

    /// Empties the queue. Returns the new history entries.
    pub(crate) fn skip_queue(&mut self, reason: SkipReason) -> Vec<RunRecord> {
        let queue = std::mem::take(&mut self.queue);
        self.record_all(queue.into_iter().map(|queued| queued.run.with(RunOutcome::Skipped(reason))))
    }

    /// Removes the first queued run and records its outcome.
    pub(crate) fn dequeue(&mut self, outcome: RunOutcome) -> Vec<RunRecord> {
        let Some(Queued { run, after, params: _ }) = self.queue.pop_front() else { return Vec::new() };
        if matches!(outcome, RunOutcome::Started { .. }) && run.kind != RunKind::Manual {
            self.cover(after, run.time);
        }
        self.record_all([run.with(outcome)])
    }

    pub(crate) fn queued(&self, kind: RunKind) -> usize {
        self.queue().filter(|run| run.kind == kind).count()
    }

    /// Whether a scheduled time is queued or is known to have had a graph.
    #[doc(hidden)]
    pub fn has_run_for(&self, time: WallTime) -> bool {
        self.covered.iter().any(|(after, last)| *after < time && time <= *last)
            || self.queue().any(|run| run.time == time && run.kind != RunKind::Manual)
    }

    fn cover(&mut self, after: WallTime, last: WallTime) {
        self.covered.insert(self.covered.partition_point(|(other, _)| *other <= after), (after, last));
        self.covered.dedup_by(|later, earlier| {
            let touches = later.0 <= earlier.1;
            if touches {
                earlier.1 = earlier.1.max(later.1);
            }
            touches
        });
        if self.covered.len() > Self::MAX_COVERED {
            self.covered.remove(0);
        }
    }

    /// Adds outcomes to the history and the totals. Returns them with adjacent skips merged.
    fn record_all(&mut self, records: impl IntoIterator<Item = RunRecord>) -> Vec<RunRecord> {
        let mut merged = VecDeque::new();
        for record in records {
            let total = match record.outcome {
                RunOutcome::Started { .. } => &mut self.totals.started,
                RunOutcome::Skipped(_) => &mut self.totals.skipped,
                RunOutcome::Failed(_) => &mut self.totals.failed,
            };
            *total = total.saturating_add(record.times.count);
            append(&mut self.history, record.clone());
            append(&mut merged, record);
        }
        let dropped = self.history.drain(..self.history.len().saturating_sub(Self::MAX_HISTORY));
        self.earlier = dropped.fold(self.earlier, |streak, entry| streak.then(&entry));
        merged.into()
    }
}

impl Queued {
    /// A queued run whose preceding scheduled time is unknown.
    pub(crate) fn alone(run: Run) -> Self {
        Self::after(run, WallTime(run.time.0.saturating_sub(1)))
    }

    /// A queued run that follows the scheduled time `after`.
    pub(crate) fn after(run: Run, after: WallTime) -> Self {
        Self { run, after, params: BTreeMap::new() }
    }
}

/// Appends a record, or extends the last one if both are skips of the same kind and reason.
fn append(records: &mut VecDeque<RunRecord>, record: RunRecord) {
    match records.back_mut() {
        Some(last)
            if matches!(record.outcome, RunOutcome::Skipped(_))
                && (last.kind, &last.outcome) == (record.kind, &record.outcome)
                && last.times.last < record.times.first =>
        {
            last.times.extend(record.times);
        }
        Some(_) | None => records.push_back(record),
    }
}

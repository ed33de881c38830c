//! The leader's decisions for one schedule: which times are due, and which runs can start.

use std::iter::successors;
use std::sync::Arc;

use antfarm_model::{CatchUp, GraphNo, Name, Overlap, Schedule, Span, Timing, WallTime};
use antfarm_planted::{Bug, planted};

use crate::command::ScheduleCommand;
use crate::machine::State;
use crate::state::{Advance, Next, Run, ScheduleRecord, SkipReason, Times};

/// Skipped run times are counted exactly up to this number; beyond it, the count may be a lower bound.
const MAX_COUNTED: usize = 1_000;

/// Maximum number of runs of one schedule that one plan starts.
const MAX_STARTS: usize = 16;

/// A copy of a due or startable schedule, so that the leader can plan without holding the state lock.
#[derive(Debug, Clone)]
pub struct PendingSchedule {
    pub(super) record: Arc<ScheduleRecord>,
    /// The graphs that the schedule's next run must not overlap, in order.
    pub(super) blocking: Vec<GraphNo>,
    pub(super) restored_at: Option<WallTime>,
}

/// The commands that the leader should propose for a schedule: first `advance`, then `starts`.
#[derive(Debug, Clone, PartialEq)]
pub struct SchedulePlan {
    /// The command that moves the cursor, if the schedule is due.
    pub advance: Option<ScheduleCommand>,
    /// The runs that can start once `advance` is applied. [`PendingSchedule::start`] makes their commands.
    pub starts: Vec<Run>,
}

impl PendingSchedule {
    /// The schedule.
    pub fn record(&self) -> &ScheduleRecord {
        &self.record
    }

    /// Plans the schedule's commands at the time `now`. `next_after` must return a definition's first scheduled time
    /// after an instant. It is called at most a few thousand times, even after a long pause or outage.
    pub fn plan(&self, now: WallTime, next_after: &dyn Fn(&Schedule, WallTime) -> Option<WallTime>) -> SchedulePlan {
        let is_due = !self.record.is_paused() && self.record.due_at().is_some_and(|due| due <= now);
        let advance = is_due.then(|| Timeline { record: &self.record, next_after }.advance(now, self.restored_at));
        let mut record = Arc::clone(&self.record);
        if let Some(advance) = &advance {
            Arc::make_mut(&mut record).advance(advance, &self.blocking);
        }
        let starts = match record.definition.overlap {
            Overlap::Allow => record.queue().take(MAX_STARTS).collect(),
            Overlap::Skip | Overlap::Queue => record.startable(!self.blocking.is_empty()).into_iter().collect(),
        };
        SchedulePlan { advance: advance.map(ScheduleCommand::Advance), starts }
    }

    /// The command that starts a run with this encoded graph, or records why the graph could not be built.
    pub fn start(&self, run: Run, graph: Result<Arc<[u8]>, Arc<str>>) -> ScheduleCommand {
        ScheduleCommand::Start { id: self.record.definition.id.clone(), version: self.record.version, run, graph }
    }
}

/// The scheduled times of a schedule, including those of its former definition if the timing has changed.
struct Timeline<'a> {
    record: &'a ScheduleRecord,
    next_after: &'a dyn Fn(&Schedule, WallTime) -> Option<WallTime>,
}

/// The scheduled times up to a cutoff.
struct Passed {
    /// A summary of the times that precede those in `latest`.
    earlier: Option<Times>,
    latest: Vec<WallTime>,
    /// The first scheduled time after the cutoff.
    next: Option<WallTime>,
}

impl Timeline<'_> {
    fn advance(&self, now: WallTime, restored_at: Option<WallTime>) -> Advance {
        let record = self.record;
        // The stored time takes precedence, because this leader's time zone data may differ from its predecessor's.
        let mut first = match record.next {
            Next::At(time) if planted(Bug::OverdueTimesForgotten) && time.plus(Span(1_000)) < now => self.after(now),
            Next::At(time) => Some(time),
            Next::Unknown | Next::Never => self.after(record.cursor),
        };
        let mut skipped = Vec::new();
        if let Some(resumed_at) = record.resumed_at {
            let end = resumed_at.min(now);
            let restored = restored_at.filter(|at| *at <= end).map(|at| (at, SkipReason::Restored));
            for (end, reason) in restored.into_iter().chain([(end, SkipReason::Paused)]) {
                let passed = self.passed(first, end, 0);
                skipped.extend(passed.earlier.map(|times| (times, reason)));
                first = passed.next;
            }
        }
        let keep = if record.definition.catch_up == CatchUp::All { ScheduleRecord::MAX_QUEUED } else { 1 };
        let Passed { earlier, latest: mut due, next } = self.passed(first, now, keep);
        let is_late =
            |time: &mut WallTime| record.definition.catch_up == CatchUp::None && time.plus(ScheduleRecord::GRACE) < now;
        let late = due.pop_if(is_late).map(Times::one);
        skipped.extend(earlier.into_iter().chain(late).map(|times| (times, SkipReason::Missed)));
        Advance { id: record.definition.id.clone(), version: record.version, cursor: record.cursor, skipped, due, next }
    }

    /// Splits the times from `first` up to `end` into the last `keep` and the rest.
    fn passed(&self, first: Option<WallTime>, end: WallTime, keep: usize) -> Passed {
        let Some(first) = first.filter(|first| *first <= end) else {
            return Passed { earlier: None, latest: Vec::new(), next: first };
        };
        let mut times: Vec<WallTime> = self.between(Some(first), end).take(MAX_COUNTED + keep + 1).collect();
        let count = times.len().saturating_sub(keep);
        if count > MAX_COUNTED {
            times = self.last_times(first, end, keep + 1);
        }
        let next = self.after(times.last().copied().unwrap_or(end));
        let latest = times.split_off(times.len().saturating_sub(keep));
        let earlier = times.last().map(|&last| match (&self.record.definition.timing, &self.record.former) {
            (Timing::Every(interval), None) if count > MAX_COUNTED => {
                Times { first, last, count: last.0.saturating_sub(first.0) / interval.0.max(1) + 1, is_exact: true }
            }
            (_, _) => Times { first, last, count: count as u64, is_exact: count <= MAX_COUNTED },
        });
        Passed { earlier, latest, next }
    }

    /// The last `count` scheduled times in `(start, end]`, found by bisection. The interval must contain at least
    /// `count` times.
    fn last_times(&self, start: WallTime, end: WallTime, count: usize) -> Vec<WallTime> {
        let following = |instant| self.between(self.after(WallTime(instant)), end).take(count);
        let (mut enough, mut too_few) = (start.0, end.0);
        while too_few - enough > 1 {
            let middle = enough.midpoint(too_few);
            *(if following(middle).count() == count { &mut enough } else { &mut too_few }) = middle;
        }
        following(enough).collect()
    }

    fn between(&self, first: Option<WallTime>, end: WallTime) -> impl Iterator<Item = WallTime> {
        successors(first, |time| self.after(*time)).take_while(move |time| *time <= end)
    }

    fn after(&self, instant: WallTime) -> Option<WallTime> {
        let next = |definition, instant| (self.next_after)(definition, instant).filter(|next| *next > instant);
        let Some((former, until)) = &self.record.former else { return next(&self.record.definition, instant) };
        let old = next(former, instant).filter(|time| time <= until);
        old.or_else(|| next(&self.record.definition, instant.max(*until)))
    }
}

impl State {
    /// The schedules that are due at `now`, the longest overdue first. O(log n) for each.
    pub fn due_schedules(&self, now: WallTime) -> impl Iterator<Item = PendingSchedule> {
        let due = self.index.schedules.due.iter().take_while(move |(time, _)| *time <= now);
        due.filter_map(|(_, id)| self.pending_schedule(id))
    }

    /// The schedules whose first queued run may start, the oldest run first. O(log n) for each.
    pub fn startable_schedules(&self) -> impl Iterator<Item = PendingSchedule> {
        self.index.schedules.startable.iter().filter_map(|(_, id)| self.pending_schedule(id))
    }

    fn pending_schedule(&self, id: &Name) -> Option<PendingSchedule> {
        let record = Arc::clone(self.core.schedules.records.get(id)?);
        Some(PendingSchedule {
            blocking: self.index.schedules.blocking(&record).collect(),
            record,
            restored_at: self.restored_at(),
        })
    }
}

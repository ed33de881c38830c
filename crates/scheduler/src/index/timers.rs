//! Timers on the wall clock and on the monotonic (`Elapsed`) clock.
//!
//! Wall-clock timers are derived exactly from the state. A monotonic timer may be stale, or be recreated by a rebuild
//! after it has fired; firing such a timer does nothing.

use std::collections::BTreeSet;

use antfarm_model::{ContentDigest, Elapsed, ForagerNo, GraphNo, Name, WallTime};

use crate::collections::of_set;
use crate::state::{
    AttemptId, Core, ForagerRecord, GraphPhase, GraphRecord, InstanceId, InstanceState, Scheduled, Work,
};

/// The event that a timer triggers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// A graph's next deadline.
    Deadline(GraphNo),
    /// A graph's next `not_before` time.
    NotBefore(GraphNo),
    /// The end of a retry backoff.
    Backoff(InstanceId),
    /// The timeout of a running attempt.
    Timeout(AttemptId),
    /// The end of a forager's quarantine.
    Quarantine(ForagerNo),
    /// The end of the trial or quarantine of a tool or a command at a forager.
    WorkQuarantine(ForagerNo, Work),
    /// The removal of a long-lost forager.
    Forget(ForagerNo),
    /// The expiry of an unfinished upload.
    Upload(u64),
    /// The end of the reservation of a removed graph's id.
    Tombstone(Name),
    /// The end of the time for which a bundle is kept without users. Boxed, so that other timers stay small.
    Bundle(Box<ContentDigest>),
    /// A child's next deadline or `not_before` time.
    Child(GraphNo, u32),
    /// The end of the time for which a dataset is kept without users.
    Dataset(Box<ContentDigest>),
}

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Timers {
    wall: BTreeSet<(WallTime, Timer)>,
    elapsed: BTreeSet<(Elapsed, Timer)>,
    /// Retry backoffs are stored separately, so that other timers can fire while backoffs wait for work budget.
    backoffs: BTreeSet<(Elapsed, Timer)>,
}

impl Timers {
    /// Sets the timer for an active graph's next deadline or `not_before` time.
    pub(crate) fn set_schedule(&mut self, graph: &GraphRecord) {
        self.wall.extend(next_scheduled(graph).filter(|_| !matches!(graph.phase, GraphPhase::Stopped(_))));
    }

    pub(crate) fn cancel_schedule(&mut self, graph: &GraphRecord) {
        if let Some(timer) = next_scheduled(graph) {
            self.wall.remove(&timer);
        }
    }

    /// Replaces the next time of an active graph's child, together with its timer.
    pub(crate) fn set_child(&mut self, graph: &mut GraphRecord, child: u32, next_time: Option<WallTime>) {
        let Some(progress) = graph.children.get_mut(child as usize) else { return };
        if let Some(before) = std::mem::replace(&mut progress.next_time, next_time) {
            self.wall.remove(&(before, Timer::Child(graph.no, child)));
        }
        self.wall.extend(next_time.map(|at| (at, Timer::Child(graph.no, child))));
    }

    /// Makes the unfinished children of an active graph check their times again. O(children).
    pub(crate) fn wake_children(&mut self, graph: &mut GraphRecord) {
        for (child, _) in (0..).zip(graph.children.clone().iter()).filter(|(_, progress)| progress.pending > 0) {
            self.set_child(graph, child, Some(WallTime(0)));
        }
    }

    pub(crate) fn cancel_children(&mut self, graph: &GraphRecord) {
        for timer in of_children(graph) {
            self.wall.remove(&timer);
        }
    }

    pub(crate) fn at_elapsed(&mut self, moment: Elapsed, timer: Timer) {
        self.set_of(&timer).insert((moment, timer));
    }

    fn set_of(&mut self, timer: &Timer) -> &mut BTreeSet<(Elapsed, Timer)> {
        if matches!(timer, Timer::Backoff(_)) { &mut self.backoffs } else { &mut self.elapsed }
    }

    /// Cancels a timer on the monotonic clock.
    pub(crate) fn cancel_elapsed(&mut self, moment: Elapsed, timer: Timer) {
        self.set_of(&timer).remove(&(moment, timer));
    }

    /// Memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        of_set(&self.wall) + of_set(&self.elapsed) + of_set(&self.backoffs)
    }

    /// Whether any timer is due.
    pub(crate) fn is_due(&self, wall: WallTime, elapsed: Elapsed) -> bool {
        self.wall.first().is_some_and(|(moment, _)| *moment <= wall)
            || self.backoffs.first().is_some_and(|(moment, _)| *moment <= elapsed)
            || self.elapsed.first().is_some_and(|(moment, _)| *moment <= elapsed)
    }

    /// Removes and returns the first due timer. Deadlines, `not_before` times and retry backoffs are considered only if
    /// `within_budget`.
    pub(crate) fn take_due(&mut self, wall: WallTime, elapsed: Elapsed, within_budget: bool) -> Option<Timer> {
        if within_budget && self.wall.first().is_some_and(|(moment, _)| *moment <= wall) {
            return self.wall.pop_first().map(|(_, timer)| timer);
        }
        let is_first = |backoff| within_budget && self.elapsed.first().is_none_or(|other| backoff < other);
        let timers = if self.backoffs.first().is_some_and(is_first) { &mut self.backoffs } else { &mut self.elapsed };
        timers.first().filter(|(moment, _)| *moment <= elapsed)?;
        timers.pop_first().map(|(_, timer)| timer)
    }

    /// Whether these timers include all that `needed` requires: the same wall-clock timers, and every other timer that
    /// can still have an effect.
    pub(crate) fn covers(&self, needed: &Self, elapsed: Elapsed) -> bool {
        self.wall == needed.wall
            && self.backoffs.is_superset(&needed.backoffs)
            && needed.elapsed.iter().all(|timer| timer.0 <= elapsed || self.elapsed.contains(timer))
    }

    /// The future timers that concern foragers. None of them may be stale, or replicas would emit forager events in
    /// different orders.
    pub(crate) fn of_foragers(&self, elapsed: Elapsed) -> impl Iterator<Item = &(Elapsed, Timer)> {
        let of_forager =
            |timer: &Timer| matches!(timer, Timer::Quarantine(_) | Timer::WorkQuarantine(..) | Timer::Forget(_));
        self.elapsed.iter().filter(move |(moment, timer)| *moment > elapsed && of_forager(timer))
    }

    /// Adds the timers of a graph's deadlines, `not_before` times and retry backoffs.
    pub(crate) fn add_graph(&mut self, graph: &GraphRecord) {
        if matches!(graph.phase, GraphPhase::Stopped(_)) {
            return;
        }
        self.set_schedule(graph);
        self.wall.extend(of_children(graph));
        for (id, instance) in graph.each_instance() {
            if let (InstanceState::Waiting, Some(until)) = (instance.state, instance.held_until) {
                self.at_elapsed(until, Timer::Backoff(id));
            }
        }
    }

    /// Adds the timers of a forager and its attempts.
    pub(crate) fn add_forager(&mut self, core: &Core, forager: &ForagerRecord) {
        if let Some(until) = forager.standing.quarantined_until {
            self.at_elapsed(until, Timer::Quarantine(forager.no));
        }
        if let Some(at) = forager.forget_at {
            self.at_elapsed(at, Timer::Forget(forager.no));
        }
        for (work, failures) in forager.standing.failing() {
            if let Some(until) = failures.until() {
                self.at_elapsed(until, Timer::WorkQuarantine(forager.no, work));
            }
        }
        for (id, attempt) in forager.attempts().filter(|(id, _)| !forager.is_uploading(id)) {
            let graph = core.graphs.get(&id.instance.graph);
            if let (Some(started_at), Some(graph)) = (attempt.started_at, graph) {
                self.at_elapsed(started_at.plus(graph.shape.timeout(id.instance.node)), Timer::Timeout(*id));
            }
        }
    }
}

fn of_children(graph: &GraphRecord) -> impl Iterator<Item = (WallTime, Timer)> {
    (0..).zip(graph.children.iter()).filter_map(|(child, it)| Some((it.next_time?, Timer::Child(graph.no, child))))
}

fn next_scheduled(graph: &GraphRecord) -> Option<(WallTime, Timer)> {
    Some(match *graph.shape.schedule().get(graph.checkpoint.fired as usize)? {
        (moment, Scheduled::Deadline(_)) => (moment, Timer::Deadline(graph.no)),
        (moment, Scheduled::NotBefore(_)) => (moment, Timer::NotBefore(graph.no)),
    })
}

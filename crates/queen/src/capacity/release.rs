//! Chooses the old failed graphs that give way to other work.
//!
//! Only *spare* graphs can: those that `retention.failed` keeps beyond `retention.finished`. The leader *releases* the
//! oldest by moving a mark, and retention then archives or removes everything up to it. Each choice counts from the
//! oldest graph that is still in the state, so repeating it while the removal is under way releases no more.

use std::time::Duration;

use antfarm_model::{Elapsed, GraphNo};
use antfarm_scheduler::{Room, State};

use super::Capacity;
use super::accounting::Accounting;
use super::watermarks::Demand;

/// The pause between the tries of a submission that waits for released graphs to go.
pub(super) const POLL: Duration = Duration::from_millis(100);

/// The longest wait of a submission. It covers a round of the archiver and the pause before the next measurement.
const MAX_WAIT: Duration = Duration::from_secs(5);

/// A release for a refused demand frees this fraction of the limit more, because sizes are estimates.
const SLACK_FRACTION: u64 = 64;

/// What this queen has released as a leader. It is not replicated: the next leader measures for itself.
#[derive(Default)]
pub(super) struct Released {
    /// The end and the number of the last released graph.
    mark: Option<(Elapsed, GraphNo)>,
    /// The monotonic time at which the mark last moved.
    moved_at: Option<Duration>,
    count: u64,
    /// The cluster's clock at the leader's last tick.
    now: Elapsed,
}

impl Capacity {
    /// The last of the spare graphs that must go.
    pub(crate) fn released(&self) -> Option<(Elapsed, GraphNo)> {
        self.accounting().released.mark
    }

    /// The number of graphs that this queen has released.
    pub(crate) fn released_count(&self) -> u64 {
        self.accounting().released.count
    }

    /// Whether the state is well below the sizes that raise an alarm or hold a graph.
    pub(crate) fn has_margin(&self) -> bool {
        let accounting = self.accounting();
        accounting.room_at(accounting.state_bytes()).is_none_or(has_margin)
    }

    /// Releases graphs until the state is well below the sizes that raise an alarm or hold a graph. O(log n) unless it
    /// is not.
    pub(crate) fn keep_margin(&self, state: &State, now: Elapsed) {
        let mut accounting = self.accounting();
        accounting.released.now = now;
        let has_margin = |accounting: &Accounting, bytes| accounting.room_at(bytes).is_none_or(has_margin);
        if !has_margin(&accounting, accounting.state_bytes()) && accounting.spare_graphs(state).next().is_some() {
            let (count, _) = accounting.count_until(state, |bytes| has_margin(&accounting, bytes));
            accounting.release(state, count, self.env.monotonic());
        }
    }

    /// Releases graphs so that a refused demand fits into a graph of `size` bytes, and returns whether it then will.
    /// Releases none for a demand that would be refused anyway.
    pub(super) fn release_for(&self, size: u64, demand: Demand) -> bool {
        let applied_bytes = self.applied_bytes();
        self.replica.read(|state| {
            let mut accounting = self.accounting();
            if accounting.released.mark.is_none() && accounting.spare_graphs(state).next().is_none() {
                return false;
            }
            let fits = |bytes| accounting.refusal_at(bytes, demand, size, applied_bytes).is_none();
            let slack = accounting.room().map_or(0, |room| room.limit / SLACK_FRACTION);
            let (count, left) = accounting.count_until(state, |bytes| fits(bytes + slack));
            let will_fit = fits(left);
            if will_fit {
                accounting.release(state, count, self.env.monotonic());
            }
            will_fit
        })
    }

    /// Whether a submission may still wait for released graphs. None waits while their removal is stalled.
    pub(super) fn may_wait(&self, asked_at: Duration) -> bool {
        self.accounting().released.moved_at.is_some_and(|at| self.env.monotonic() < at.min(asked_at) + MAX_WAIT)
    }
}

/// The `quota` alarm begins at 80 % of the limit, and graphs are held only after the reservations exceed the limit.
fn has_margin(room: Room) -> bool {
    room.used <= room.limit - room.limit / 4 && !room.is_short()
}

impl Accounting {
    fn spare_graphs<'a>(&self, state: &'a State) -> impl Iterator<Item = (Elapsed, GraphNo)> + use<'a> {
        state.spare_graphs(self.released.now, state.settings().map_or_default(|it| it.policy).retention)
    }

    /// How many spare graphs must go until the state's size `is_enough`, or all of them, and the size that is left.
    fn count_until(&self, state: &State, is_enough: impl Fn(u64) -> bool) -> (usize, u64) {
        // The usual estimate ignores removals until the next measurement.
        let mut left = self.measured.state_bytes - self.measured.graph_bytes + state.graph_bytes() as u64;
        let (mut spare, mut count) = (self.spare_graphs(state), 0);
        while !is_enough(left)
            && let Some((_, graph)) = spare.next()
        {
            left = left.saturating_sub(state.graph(graph).map_or(0, |graph| graph.bytes() as u64));
            count += 1;
        }
        (count, left)
    }

    /// Releases the oldest `count` spare graphs.
    fn release(&mut self, state: &State, count: usize, now: Duration) {
        for end in self.spare_graphs(state).take(count) {
            let released = &mut self.released;
            if Some(end) > released.mark {
                (released.mark, released.moved_at, released.count) = (Some(end), Some(now), released.count + 1);
            }
        }
    }
}

//! Holds what the leader sends ahead of an assignment, such as an attempt's idempotency key, files or request.

use std::collections::BTreeMap;

use antfarm_model::Resources;
use antfarm_protocol::{AttemptRef, MAX_ATTEMPTS, TaskFiles};

/// How many of the newest records are always kept, because their assignments may still arrive.
const RECENT_RECORDS: usize = 2 * MAX_ATTEMPTS;

/// When this many records are stored, older ones are dropped unless their attempts are running or queued.
const MAX_RECORDS: usize = 2 * RECENT_RECORDS;

/// A record for each attempt that has more than its assignment, until the attempt ends.
#[derive(Default)]
pub(super) struct Announced {
    all: BTreeMap<AttemptRef, Announcement>,
    received: u64,
}

/// The large parts are boxed, because the many items of a `for_each` node often have only a key.
#[derive(Default)]
pub(super) struct Announcement {
    /// The idempotency key, until the attempt is launched.
    pub(super) key: Option<String>,
    /// Taken when the attempt gets a slot.
    pub(super) files: Option<Box<TaskFiles>>,
    /// Taken when the attempt is admitted.
    pub(super) request: Option<Box<Resources>>,
    /// Whether the leader has marked the attempt with `task.needs_slot`.
    pub(super) needs_slot: bool,
    /// Whether the attempt counts against a rate limit.
    pub(super) has_rate: bool,
    /// The value of `Announced::received` when the latest part arrived.
    arrival: u64,
}

impl Announced {
    /// The record in which to store a part that has just arrived.
    pub(super) fn entry(
        &mut self,
        attempt: AttemptRef,
        mut is_open: impl FnMut(&AttemptRef) -> bool,
    ) -> &mut Announcement {
        if self.all.len() >= MAX_RECORDS {
            let mut arrivals: Vec<_> = self.all.values().map(|record| record.arrival).collect();
            let oldest_kept = *arrivals.select_nth_unstable(self.all.len() - RECENT_RECORDS).1;
            self.all.retain(|attempt, record| record.arrival >= oldest_kept || is_open(attempt));
        }
        self.received += 1;
        let record = self.all.entry(attempt).or_default();
        record.arrival = self.received;
        record
    }

    pub(super) fn files(&self, attempt: &AttemptRef) -> Option<&TaskFiles> {
        self.all.get(attempt)?.files.as_deref()
    }

    pub(super) fn needs_slot(&self, attempt: &AttemptRef) -> bool {
        self.all.get(attempt).is_some_and(|record| record.needs_slot)
    }

    pub(super) fn has_rate(&self, attempt: &AttemptRef) -> bool {
        self.all.get(attempt).is_some_and(|record| record.has_rate)
    }

    pub(super) fn take_key(&mut self, attempt: &AttemptRef) -> Option<String> {
        self.all.get_mut(attempt)?.key.take()
    }

    pub(super) fn take_files(&mut self, attempt: &AttemptRef) -> Option<TaskFiles> {
        self.all.get_mut(attempt)?.files.take().map(|files| *files)
    }

    pub(super) fn take_request(&mut self, attempt: &AttemptRef) -> Option<Resources> {
        self.all.get_mut(attempt)?.request.take().map(|request| *request)
    }

    pub(super) fn remove(&mut self, attempt: &AttemptRef) {
        self.all.remove(attempt);
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Fence, GraphNo, NodeNo};

    use super::*;

    #[test]
    fn old_records_are_dropped_unless_their_attempts_are_running_or_queued() {
        let attempt =
            |fence: usize| AttemptRef { graph: GraphNo(1), node: NodeNo(0), index: 0, fence: Fence(fence as u64) };
        let (mut announced, is_open) = (Announced::default(), |open: &AttemptRef| *open == attempt(0));
        for fence in 0..=MAX_RECORDS {
            announced.entry(attempt(fence), is_open).key = Some("k".to_owned());
            announced.entry(attempt(fence), is_open).needs_slot = true;
        }
        let oldest = MAX_RECORDS - RECENT_RECORDS;
        for (fence, is_kept) in [(0, true), (1, false), (oldest - 1, false), (oldest, true), (MAX_RECORDS, true)] {
            assert_eq!(announced.take_key(&attempt(fence)).is_some(), is_kept, "{fence}");
            assert_eq!(announced.needs_slot(&attempt(fence)), is_kept, "{fence}");
        }
    }
}

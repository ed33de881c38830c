//! Holds what the leader sends ahead of an assignment, such as an attempt's idempotency key, files or request.

use std::collections::BTreeMap;

use antfarm_protocol::{AttemptRef, MAX_ATTEMPTS};

/// How many of the newest values are always kept, because their assignments may still arrive.
const RECENT_VALUES: usize = 2 * MAX_ATTEMPTS;

/// When this many values are stored, older ones are dropped unless their attempts are running or queued.
const MAX_VALUES: usize = 2 * RECENT_VALUES;

pub(super) struct Announced<T> {
    /// Each attempt's value, with its arrival number (the value of `received` when it arrived).
    all: BTreeMap<AttemptRef, (T, usize)>,
    received: usize,
}

impl<T> Announced<T> {
    pub(super) fn new() -> Self {
        Self { all: BTreeMap::new(), received: 0 }
    }

    pub(super) fn add(
        &mut self,
        values: impl IntoIterator<Item = (AttemptRef, T)>,
        mut is_open: impl FnMut(&AttemptRef) -> bool,
    ) {
        if self.all.len() >= MAX_VALUES {
            let received = self.received;
            self.all.retain(|attempt, (_, at)| received - *at < RECENT_VALUES || is_open(attempt));
        }
        for (attempt, value) in values {
            self.received += 1;
            self.all.insert(attempt, (value, self.received));
        }
    }

    pub(super) fn find(&self, attempt: &AttemptRef) -> Option<&T> {
        self.all.get(attempt).map(|(value, _)| value)
    }

    pub(super) fn take(&mut self, attempt: &AttemptRef) -> Option<T> {
        self.all.remove(attempt).map(|(value, _)| value)
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Fence, GraphNo, NodeNo};

    use super::*;

    #[test]
    fn old_idempotency_keys_are_dropped_unless_their_attempts_are_running_or_queued() {
        let attempt =
            |fence: usize| AttemptRef { graph: GraphNo(1), node: NodeNo(0), index: 0, fence: Fence(fence as u64) };
        let mut keys = Announced::new();
        for fence in 0..=MAX_VALUES {
            keys.add([(attempt(fence), "k")], |open| *open == attempt(0));
        }
        let kept = [0, 1, MAX_VALUES - RECENT_VALUES, MAX_VALUES].map(|fence| keys.take(&attempt(fence)).is_some());
        assert_eq!(kept, [true, false, true, true]);
    }
}

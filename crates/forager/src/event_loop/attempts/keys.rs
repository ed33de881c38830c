//! Holds the idempotency keys that the leader sent ahead of their assignments.

use std::collections::BTreeMap;

use antfarm_protocol::{AttemptKey, AttemptRef, MAX_ATTEMPTS};

/// How many of the newest idempotency keys are always kept, because their assignments may still arrive.
const RECENT_KEYS: usize = 2 * MAX_ATTEMPTS;

/// When this many idempotency keys are stored, older keys are dropped unless their attempts are running or queued.
const MAX_KEYS: usize = 2 * RECENT_KEYS;

#[derive(Default)]
pub(super) struct Keys {
    /// Each attempt's idempotency key, with its arrival number (the value of `received` when it arrived).
    all: BTreeMap<AttemptRef, (String, usize)>,
    received: usize,
}

impl Keys {
    pub(super) fn add(&mut self, keys: &[AttemptKey], mut is_open: impl FnMut(&AttemptRef) -> bool) {
        if self.all.len() >= MAX_KEYS {
            let received = self.received;
            self.all.retain(|attempt, (_, at)| received - *at < RECENT_KEYS || is_open(attempt));
        }
        for AttemptKey { attempt, key } in keys {
            self.received += 1;
            self.all.insert(*attempt, (key.clone(), self.received));
        }
    }

    pub(super) fn take(&mut self, attempt: &AttemptRef) -> Option<String> {
        self.all.remove(attempt).map(|(key, _)| key)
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
        let mut keys = Keys::default();
        for fence in 0..=MAX_KEYS {
            keys.add(&[AttemptKey { attempt: attempt(fence), key: "k".into() }], |open| *open == attempt(0));
        }
        let kept = [0, 1, MAX_KEYS - RECENT_KEYS, MAX_KEYS].map(|fence| keys.take(&attempt(fence)).is_some());
        assert_eq!(kept, [true, false, true, true]);
    }
}

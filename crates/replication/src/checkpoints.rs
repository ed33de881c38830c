//! Computes state digests at the same log positions on every replica, so that busy replicas can be compared.
//!
//! A checkpoint is the digest taken after the first entry of each interval of cluster time. A replica whose digests are
//! slow to compute doubles its interval until the cost is acceptable. Because intervals only double, its checkpoints
//! are a subset of a faster replica's checkpoints.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{Elapsed, LogIndex};
use antfarm_scheduler::State;

use crate::feed::Feed;

const MIN_INTERVAL_MS: u64 = 10_000;

/// The checkpoint interval is at least this multiple of the time that the last digest took.
const COST_FACTOR: u32 = 100;

const MAX_DIGESTS: usize = 8;

/// The recent digests of one replica. Cheap to clone.
#[derive(Clone)]
pub struct Checkpoints {
    env: Env,
    feed: Feed,
    history: Arc<Mutex<History>>,
}

#[derive(Default)]
struct History {
    digests: BTreeMap<LogIndex, [u8; 32]>,
    /// The cluster time of the last applied entry.
    elapsed: Elapsed,
    computing: bool,
    cost: Duration,
    finished_at: Duration,
}

impl Checkpoints {
    pub(crate) fn new(env: Env, feed: Feed) -> Self {
        Self { env, feed, history: Arc::default() }
    }

    /// The most recent state digests, keyed by the log index at which each was taken.
    pub fn digests(&self) -> BTreeMap<LogIndex, [u8; 32]> {
        self.history().digests.clone()
    }

    /// Adds a checkpoint at the applied index, so that idle replicas, which are all at the same index, can be compared.
    /// Does nothing if called too soon after the last digest; a slower digest requires a longer pause.
    pub fn take_while_idle(&self) {
        let applied = *self.feed.applied().borrow();
        self.take_if(|history| {
            !history.digests.contains_key(&applied)
                && self.env.monotonic() >= history.finished_at + history.cost * COST_FACTOR
        });
    }

    /// Takes a checkpoint if the entry starts a new interval. Call after applying each entry, before applying the next.
    pub(crate) fn on_applied(&self, elapsed: Elapsed) {
        self.take_if(|history| {
            starts_interval(std::mem::replace(&mut history.elapsed, elapsed), elapsed, history.cost)
        });
    }

    fn take_if(&self, is_due: impl FnOnce(&mut History) -> bool) {
        let mut history = self.history();
        if !is_due(&mut history) || std::mem::replace(&mut history.computing, true) {
            return;
        }
        drop(history);
        let (began, state, this) = (self.env.monotonic(), self.feed.read(State::snapshot), self.clone());
        self.env.spawn(async move {
            let (index, digest) = this.env.blocking(move || (state.position().index, state.digest())).await;
            let (now, mut history) = (this.env.monotonic(), this.history());
            (history.computing, history.cost, history.finished_at) = (false, now.saturating_sub(began), now);
            history.digests.insert(index, digest);
            if history.digests.len() > MAX_DIGESTS {
                history.digests.pop_first();
            }
        });
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn starts_interval(previous: Elapsed, now: Elapsed, cost: Duration) -> bool {
    let needed_ms = u32::try_from((cost * COST_FACTOR).as_millis()).unwrap_or(u32::MAX);
    let interval_ms = MIN_INTERVAL_MS * u64::from(needed_ms).div_ceil(MIN_INTERVAL_MS).next_power_of_two();
    now.0 / interval_ms > previous.0 / interval_ms
}

impl std::fmt::Debug for Checkpoints {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Checkpoints").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_that_is_slow_to_compute_digests_takes_a_subset_of_a_faster_replicas_checkpoints() {
        let chosen = |cost_ms| -> Vec<u64> {
            let cost = Duration::from_millis(cost_ms);
            (1..30)
                .filter(|entry| starts_interval(Elapsed((entry - 1) * 3_000), Elapsed(entry * 3_000), cost))
                .collect()
        };
        assert_eq!(chosen(0), [4, 7, 10, 14, 17, 20, 24, 27]);
        assert_eq!(chosen(150), [7, 14, 20, 27]);
        assert_eq!(chosen(300), [14, 27]);
    }
}

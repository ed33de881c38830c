//! Computes state digests at the same log positions on every replica, so that busy replicas can be compared.
//!
//! A checkpoint is the digest taken after the first entry of each interval of cluster time. A replica whose digests are
//! slow to compute doubles its interval until the cost is acceptable. Because intervals only double, its checkpoints
//! are a subset of a faster replica's checkpoints.
//!
//! The entry that begins a backup is a checkpoint too, so that another replica can confirm the backup.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{Elapsed, LogIndex};
use antfarm_scheduler::State;
use tokio::sync::oneshot;

use crate::feed::Feed;

const MIN_INTERVAL_MS: u64 = 10_000;

/// The checkpoint interval is at least this multiple of the time that the last digest took.
const COST_FACTOR: u32 = 100;

const MAX_DIGESTS: usize = 8;

/// A backup's digest may be computed beside one other. Without a limit, replaying a log would start many at once.
const MAX_RUNNING: u8 = 2;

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
    /// The number of digests that are being computed.
    running: u8,
    cost: Duration,
    finished_at: Duration,
    at_backup: Option<Reader>,
}

type Reader = Box<dyn FnOnce(&State) + Send>;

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
        self.take_if(1, |history| {
            !history.digests.contains_key(&applied)
                && self.env.monotonic() >= history.finished_at + history.cost * COST_FACTOR
        });
    }

    /// Calls `read` with the state right after the next entry that begins a backup. A later call replaces this one.
    #[doc(hidden)]
    pub fn at_next_backup<T: Send + 'static>(
        &self,
        read: impl FnOnce(&State) -> T + Send + 'static,
    ) -> oneshot::Receiver<T> {
        let (sender, receiver) = oneshot::channel();
        self.history().at_backup = Some(Box::new(|state| drop(sender.send(read(state)))));
        receiver
    }

    /// Takes a checkpoint if the entry starts a new interval or a backup. Call after applying each entry, before applying
    /// the next.
    pub(crate) fn on_applied(&self, elapsed: Elapsed) {
        if self.feed.read(|state| state.backups().pending.as_ref().is_some_and(|it| it.index == state.applied().index))
        {
            let reader = self.history().at_backup.take();
            if let Some(reader) = reader {
                self.feed.read(reader);
            }
            self.take_if(MAX_RUNNING, |_| true);
        }
        self.take_if(1, |history| {
            starts_interval(std::mem::replace(&mut history.elapsed, elapsed), elapsed, history.cost)
        });
    }

    fn take_if(&self, max_running: u8, is_due: impl FnOnce(&mut History) -> bool) {
        let mut history = self.history();
        if !is_due(&mut history) || history.running >= max_running {
            return;
        }
        history.running += 1;
        drop(history);
        let (began, state, this) = (self.env.monotonic(), self.feed.read(State::snapshot), self.clone());
        self.env.spawn(async move {
            let (index, digest) = this.env.blocking(move || (state.position().index, state.digest())).await;
            let (now, mut history) = (this.env.monotonic(), this.history());
            history.running -= 1;
            (history.cost, history.finished_at) = (now.saturating_sub(began), now);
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

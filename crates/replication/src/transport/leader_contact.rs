//! Tracks when this member last accepted a message from a leader.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;

use crate::raft_id::RaftId;

/// The leader whose message this member last accepted, and when, on the monotonic clock.
pub(crate) struct LeaderContact {
    env: Env,
    last: Mutex<Option<(RaftId, Duration)>>,
}

impl LeaderContact {
    pub(crate) fn new(env: Env) -> Self {
        Self { env, last: Mutex::default() }
    }

    /// Records an accepted message from `leader`.
    pub(super) fn record(&self, leader: RaftId) {
        *self.lock() = Some((leader, self.env.monotonic()));
    }

    /// Records that part of a large request arrived. Bytes from the leader are treated as a heartbeat, because real
    /// heartbeats may be queued behind them.
    pub(super) fn record_bytes(&self, sender: RaftId) {
        if let Some((_, at)) = self.lock().as_mut().filter(|(leader, _)| *leader == sender) {
            *at = self.env.monotonic();
        }
    }

    /// The sender of the last accepted leader message.
    pub(crate) fn leader(&self) -> Option<RaftId> {
        self.lock().map(|(leader, _)| leader)
    }

    /// When the last leader message arrived.
    pub(crate) fn at(&self) -> Option<Duration> {
        self.lock().map(|(_, at)| at)
    }

    /// The time since the last leader message.
    pub(crate) fn ago(&self) -> Option<Duration> {
        let at = self.at()?;
        Some(self.env.monotonic().saturating_sub(at))
    }

    fn lock(&self) -> MutexGuard<'_, Option<(RaftId, Duration)>> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

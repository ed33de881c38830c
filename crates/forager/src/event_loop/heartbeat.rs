//! Sends heartbeats to every queen, and handles their acknowledgements.

use std::time::Duration;

use antfarm_protocol::{Heartbeat, HeartbeatAck, Load};
use antfarm_storage::StorageError;

use crate::event_loop::EventLoop;
use crate::session::SessionNo;

/// The heartbeat interval until a queen has announced one.
const FIRST_INTERVAL: Duration = Duration::from_secs(1);

/// The bounds to which an announced interval is clamped.
const INTERVALS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(10));

/// The heartbeat timer.
pub(super) struct Pulse {
    interval: Duration,
    last: Duration,
}

impl Pulse {
    pub(super) fn new(monotonic: Duration) -> Self {
        Self { interval: FIRST_INTERVAL, last: monotonic }
    }

    pub(super) fn set_interval(&mut self, milliseconds: u64) {
        self.interval = Duration::from_millis(milliseconds).clamp(INTERVALS.0, INTERVALS.1);
    }

    pub(super) fn due_in(&self, monotonic: Duration) -> Duration {
        (self.last + self.interval).saturating_sub(monotonic)
    }
}

impl EventLoop {
    /// Sends heartbeats if they are due.
    pub(super) fn beat(&mut self) {
        let env = &self.parts.runner.context().env;
        let monotonic = env.monotonic();
        if !self.pulse.due_in(monotonic).is_zero() {
            return;
        }
        self.pulse.last = monotonic;
        for session in self.parts.sessions.welcomed_sessions() {
            self.beat_on(session);
        }
    }

    /// Sends a heartbeat on a session.
    pub(super) fn beat_on(&mut self, session: SessionNo) {
        let running = u32::try_from(self.parts.table.running_count()).unwrap_or(u32::MAX);
        let heartbeat = Heartbeat {
            epoch_seen: self.parts.epoch.seen(),
            sequence: self.parts.sessions.next_heartbeat(session, self.parts.runner.context().env.boot_time()),
            load: Load { running, load_average_percent: self.parts.keeper_kind.load_average_percent() },
            running_digest: self.parts.table.digest(),
        };
        self.parts.sessions.send(session, heartbeat.into());
    }

    pub(super) fn heartbeat_ack(&mut self, session: SessionNo, ack: HeartbeatAck) -> Result<(), StorageError> {
        let sent_at = self.parts.sessions.heartbeat_answered(session, ack.sequence);
        let leased = ack.epoch.and(ack.incarnation).and(ack.lease_ms);
        if let (Some(lease_ms), Some(sent_at)) = (leased, sent_at) {
            self.renew_lease(sent_at, lease_ms)?;
        }
        Ok(())
    }
}

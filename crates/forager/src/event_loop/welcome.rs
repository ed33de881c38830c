//! Handles `queen.welcome`, in which a queen announces whether it is the leader.

use antfarm_protocol::Welcome;
use antfarm_storage::StorageError;

use crate::event_loop::EventLoop;
use crate::session::SessionNo;

impl EventLoop {
    pub(super) fn welcome(&mut self, session: SessionNo, welcome: &Welcome) -> Result<(), StorageError> {
        self.parts.sessions.welcomed(session, welcome.member);
        // A follower's settings may be out of date.
        if welcome.leading || self.parts.sessions.leader().is_none() {
            self.pulse.set_interval(welcome.heartbeat_ms);
        }
        self.parts.sessions.learn_members(&welcome.members, welcome.leading);
        let Some(epoch) = welcome.epoch.filter(|_| welcome.leading) else {
            self.parts.sessions.unfollow(session);
            if let Some(leader) = welcome.leader {
                self.parts.sessions.reconnect_to(leader);
            }
            return Ok(());
        };
        if let Some(incarnation) = welcome.incarnation {
            self.register(incarnation)?;
            let hello_sent_at = self.parts.sessions.hello_answered(session);
            if let (Some(lease_ms), Some(hello_sent_at)) = (welcome.lease_ms, hello_sent_at) {
                self.renew_lease(hello_sent_at, lease_ms)?;
            }
        }
        // A leader that sends no incarnation has no record of this forager, even if it received an earlier hello.
        if welcome.incarnation.is_none() || !self.parts.sessions.has_sent_state(session, epoch) {
            self.present(session);
        }
        if welcome.incarnation.is_some() {
            // The lease counts from the hello, which may predate this leader's election, so it may have expired
            // already. An immediate heartbeat gets a new one within a round trip.
            self.beat_on(session);
        }
        Ok(())
    }
}

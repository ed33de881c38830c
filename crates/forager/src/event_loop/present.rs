//! Sends the hello, which identifies the forager and lists its attempts.

use antfarm_protocol::{ClassSlots, Hello};

use crate::event_loop::EventLoop;
use crate::session::SessionNo;

impl EventLoop {
    /// Sends a hello on a session.
    pub(super) fn greet(&mut self, session: SessionNo) {
        let hello = self.hello();
        let now = self.parts.runner.context().env.boot_time();
        self.parts.sessions.record_hello(session, now);
        self.parts.sessions.send(session, hello.into());
    }

    /// Sends a leader a hello, followed by every unconfirmed report.
    pub(super) fn present(&mut self, session: SessionNo) {
        self.greet(session);
        self.offered = None;
        self.parts.sessions.record_state_sent(session, self.parts.epoch.seen());
        for report in self.parts.table.ended() {
            self.parts.sessions.report(session, report);
        }
    }

    fn hello(&self) -> Hello {
        let config = &self.parts.config;
        let mut class_slots = ClassSlots::default();
        for (class, limit) in &config.class_slots {
            class_slots.0[class.index()] = Some(*limit);
        }
        Hello {
            cluster: config.cluster_id.clone().or_else(|| self.parts.binding.cluster_name()),
            name: config.name.clone(),
            process: Some(self.parts.identity.process()),
            former: self.parts.identity.former(),
            incarnation: self.parts.identity.incarnation(),
            epoch_seen: self.parts.epoch.seen(),
            rebooted: self.parts.identity.rebooted(),
            slots: config.slots,
            class_slots,
            prefetch: config.prefetch,
            tools: self.parts.tools.names(),
            draining: self.phase.is_draining(),
            running: self.parts.table.running().copied().collect(),
            unstarted: self.parts.table.unstarted().map(|(assign, _)| assign.attempt).collect(),
            ended: self.parts.table.ended().map(crate::report::Report::attempt).collect(),
        }
    }
}

//! Handles the messages above protocol level 1.

use antfarm_model::Span;
use antfarm_protocol::{Extension, Goodbye, Grace, LogRead, MAX_ATTEMPTS};

use crate::event_loop::shutdown::Phase;
use crate::event_loop::table::AttemptState;
use crate::event_loop::{EventLoop, Parts};
use crate::logs::Request;
use crate::report::Report;
use crate::session::SessionNo;

/// At this many graces, those whose assignment never arrived are dropped.
const MAX_GRACES: usize = 2 * MAX_ATTEMPTS;

impl EventLoop {
    pub(super) fn on_extension(&mut self, session: SessionNo, extension: &Extension) {
        let Parts { sessions, graces, table, runner, epoch, history, .. } = &mut self.parts;
        if !sessions.is_open(session) {
            return;
        }
        if let Extension::LogRead(LogRead { request, attempt, offset }) = *extension {
            return self.read_log(attempt, Request { session, number: request, offset: Some(offset) });
        }
        if let Extension::HistoryRead(read) = *extension {
            return sessions.reply(session, Extension::HistoryChunk(history.read(read)));
        }
        if let Extension::Limits(limits) = extension
            && limits.epoch >= epoch.seen()
        {
            runner.context().result_bytes.set(limits.result_bytes as usize);
        }
        // An attempt's key and grace are the same under every leader, so they need no fencing.
        if let Extension::Keys(sent) = extension {
            self.keys.add(&sent.keys, |attempt| {
                matches!(table.state_of(attempt), AttemptState::Running(_) | AttemptState::Unstarted)
            });
        }
        if let Extension::Grace(Grace { attempt, grace_ms }) = *extension {
            if graces.len() >= MAX_GRACES {
                graces.retain(|attempt, _| {
                    matches!(table.state_of(attempt), AttemptState::Running(_) | AttemptState::Unstarted)
                });
            }
            graces.insert(attempt, Span(grace_ms));
        }
    }

    /// Makes every session end with a goodbye, unless the forager is handing over. No iteration may follow.
    pub(super) fn prepare_goodbye(&self) {
        let Parts { sessions, table, config, identity, .. } = &self.parts;
        if self.phase != Phase::HandingOver {
            assert_eq!(table.running_count(), 0, "a goodbye gives up the lease");
            let ended = table.ended().map(Report::attempt).collect();
            sessions.set_goodbye(Goodbye { name: config.name.clone(), process: identity.process(), ended });
        }
    }
}

//! Fences each message from a queen by its epoch and incarnation, then dispatches it to its handler.

use std::cmp::Ordering;

use antfarm_model::Epoch;
use antfarm_planted::{Bug, planted};
use antfarm_protocol::QueenMessage;
use antfarm_storage::StorageError;

use crate::event_loop::EventLoop;
use crate::logs::Request;
use crate::session::SessionNo;

impl EventLoop {
    pub(super) fn hear(&mut self, session: SessionNo, message: QueenMessage) -> Result<(), StorageError> {
        if !self.parts.sessions.is_open(session) {
            return Ok(());
        }
        if let Some(epoch) = message.epoch() {
            self.bind(session)?;
            match epoch.cmp(&self.parts.epoch.seen()) {
                Ordering::Less if !planted(Bug::LowerEpochHeard) => {
                    self.stale_messages += 1;
                    tracing::warn!(kind = message.type_name(), %epoch, seen = %self.parts.epoch.seen(), "rejected a message with a stale epoch");
                    return Ok(());
                }
                Ordering::Less | Ordering::Equal => {}
                Ordering::Greater => self.learn(epoch)?,
            }
            self.parts.sessions.follow(session);
        }
        let (addressee, own) = (message.addressee(), self.parts.identity.incarnation());
        if addressee.is_some() && addressee != own {
            self.stale_messages += 1;
            tracing::warn!(kind = message.type_name(), ?addressee, ?own, "ignored a message for another incarnation");
            return Ok(());
        }
        match message {
            QueenMessage::Welcome(welcome) => self.welcome(session, &welcome),
            QueenMessage::HeartbeatAck(ack) => self.heartbeat_ack(session, ack),
            QueenMessage::Assign(assign) => {
                self.note_assignment(assign.epoch);
                self.assign(assign)
            }
            QueenMessage::Cancel(cancel) => self.cancel(cancel),
            QueenMessage::Recall(recall) => self.recall(&recall),
            QueenMessage::Confirmed(confirmed) => self.confirm(&confirmed),
            QueenMessage::LogRequest(request) => {
                self.read_log(request.attempt, Request { session, number: request.request, offset: None });
                Ok(())
            }
            QueenMessage::Refused(refused) => {
                tracing::warn!(queen = self.parts.sessions.address(session).map(tracing::field::display), reason = %refused.reason, "the queen refused the registration");
                self.parts.sessions.remove(session);
                Ok(())
            }
        }
    }

    /// Logs the first assignment of each epoch, which marks the end of a failover for this forager.
    fn note_assignment(&mut self, epoch: Epoch) {
        tracing::trace!(target: "antfarm_assignments", %epoch, "assignment accepted"); // read by drills
        if epoch > self.assigned {
            self.assigned = epoch;
            tracing::info!(%epoch, "first assignment from this leader");
        }
    }

    /// Persists a higher epoch before the forager acts on it. Queued attempts do not start until the new leader
    /// assigns them again, because [`EventLoop::begin_held`] compares their epoch.
    fn learn(&mut self, epoch: Epoch) -> Result<(), StorageError> {
        tracing::info!(%epoch, "new leader");
        self.parts.epoch.raise(epoch)?;
        tracing::debug!(%epoch, "epoch persisted");
        self.parts.sessions.clear_leader();
        Ok(())
    }
}

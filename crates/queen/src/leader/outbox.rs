//! Buffers the leader's messages to foragers until the next dispatch.

use antfarm_protocol::session::ToForager;

use super::connections::Connections;
use crate::sessions::SessionId;

/// The leader's queued messages. They stay here during a quorum check, and are dropped if the leadership ends.
#[derive(Default)]
pub(super) struct Outbox(Vec<(SessionId, ToForager)>);

impl Outbox {
    pub(super) fn push(&mut self, id: SessionId, message: impl Into<ToForager>) {
        self.0.push((id, message.into()));
    }

    /// Moves the messages to their connections, in order. Messages for closed connections are dropped.
    pub(super) fn flush(&mut self, connections: &mut Connections) {
        for (id, message) in std::mem::take(&mut self.0) {
            if let Some(connection) = connections.get_mut(id) {
                connection.queue(message);
            }
        }
    }
}

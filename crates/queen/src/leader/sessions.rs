//! Maps registered foragers to their sessions, one to one.

use std::collections::BTreeMap;

use antfarm_model::{ForagerNo, Incarnation};

use crate::sessions::SessionId;

/// The sessions of the foragers that are registered with this leader.
#[derive(Default)]
pub(super) struct ActiveSessions {
    by_forager: BTreeMap<ForagerNo, Session>,
    by_id: BTreeMap<SessionId, Session>,
}

/// A registered forager's session. It belongs to one incarnation and never carries messages for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Session {
    pub(super) id: SessionId,
    pub(super) forager: ForagerNo,
    pub(super) incarnation: Incarnation,
}

impl ActiveSessions {
    /// Adds a session. Earlier sessions with the same id or forager must have been removed.
    pub(super) fn insert(&mut self, session: Session) {
        let replaced = [self.by_forager.insert(session.forager, session), self.by_id.insert(session.id, session)];
        assert!(replaced.iter().all(Option::is_none), "{session:?} overlaps {replaced:?}");
    }

    pub(super) fn remove(&mut self, forager: ForagerNo) {
        if let Some(session) = self.by_forager.remove(&forager) {
            self.by_id.remove(&session.id);
        }
    }

    pub(super) fn of(&self, forager: ForagerNo) -> Option<Session> {
        self.by_forager.get(&forager).copied()
    }

    pub(super) fn by_id(&self, id: SessionId) -> Option<Session> {
        self.by_id.get(&id).copied()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Session> {
        self.by_forager.values().copied()
    }
}

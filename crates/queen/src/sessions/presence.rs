//! Tracks which forager processes send heartbeats to this queen, so that a new leader knows at once which are missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::Name;
use antfarm_protocol::ForagerMessage;

use super::SessionId;

/// A forager's name and process number.
type Process = (Name, Option<u64>);

/// The version of each forager process.
pub(crate) type Versions = BTreeMap<Process, String>;

/// The open sessions.
#[derive(Default)]
pub(crate) struct Presence(Mutex<BTreeMap<SessionId, Session>>);

#[derive(Default)]
struct Session {
    /// The forager process, known after its hello.
    process: Option<Process>,
    /// The monotonic time of the latest hello or heartbeat.
    seen_at: Duration,
    version: Option<String>,
}

impl Presence {
    pub(super) fn open(&self, id: SessionId, version: Option<String>) {
        self.all().insert(id, Session { version, ..Session::default() });
    }

    pub(super) fn observe(&self, id: SessionId, message: &ForagerMessage, now: Duration) {
        if let ForagerMessage::Hello(hello) = message {
            let process = Some((hello.name.clone(), hello.process));
            self.all().entry(id).and_modify(|session| (session.process, session.seen_at) = (process, now));
        } else if let ForagerMessage::Heartbeat(_) = message {
            self.all().entry(id).and_modify(|session| session.seen_at = now);
        }
    }

    pub(super) fn remove(&self, id: SessionId) {
        self.all().remove(&id);
    }

    pub(crate) fn seen_since(&self, since: Duration) -> BTreeSet<Process> {
        self.all().values().filter(|it| it.seen_at >= since).filter_map(|it| it.process.clone()).collect()
    }

    /// The forager name from a session's latest hello.
    pub(super) fn name(&self, id: SessionId) -> Option<Name> {
        Some(self.all().get(&id)?.process.clone()?.0)
    }

    /// Each session that has sent a hello, with the forager name from its latest hello.
    pub(crate) fn names(&self) -> Vec<(SessionId, Name)> {
        self.all().iter().filter_map(|(id, session)| Some((*id, session.process.clone()?.0))).collect()
    }

    /// The known versions of the connected processes whose name is wanted.
    pub(crate) fn versions(&self, is_wanted: impl Fn(&Name) -> bool) -> Versions {
        let version = |session: &Session| {
            let process = session.process.as_ref().filter(|(name, _)| is_wanted(name))?;
            Some((process.clone(), session.version.clone()?))
        };
        self.all().values().filter_map(version).collect()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<SessionId, Session>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

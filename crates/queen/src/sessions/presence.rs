//! Tracks which forager processes send heartbeats to this queen, so that a new leader knows at once which are missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::Name;
use antfarm_protocol::ForagerMessage;

use super::SessionId;

/// A forager's name and process number.
type Process = (Name, Option<u64>);

/// The forager process of each session, with the monotonic time of its latest hello or heartbeat.
#[derive(Default)]
pub(crate) struct Presence(Mutex<BTreeMap<SessionId, (Process, Duration)>>);

impl Presence {
    pub(super) fn observe(&self, id: SessionId, message: &ForagerMessage, now: Duration) {
        if let ForagerMessage::Hello(hello) = message {
            self.all().insert(id, ((hello.name.clone(), hello.process), now));
        } else if let ForagerMessage::Heartbeat(_) = message {
            self.all().entry(id).and_modify(|(_, seen_at)| *seen_at = now);
        }
    }

    pub(super) fn remove(&self, id: SessionId) {
        self.all().remove(&id);
    }

    pub(crate) fn seen_since(&self, since: Duration) -> BTreeSet<Process> {
        self.all().values().filter(|(_, seen_at)| *seen_at >= since).map(|(process, _)| process.clone()).collect()
    }

    /// The forager name from a session's latest hello.
    pub(super) fn name(&self, id: SessionId) -> Option<Name> {
        self.all().get(&id).map(|((name, _), _)| name.clone())
    }

    /// Each session that has sent a hello, with the forager name from its latest hello.
    pub(crate) fn names(&self) -> Vec<(SessionId, Name)> {
        self.all().iter().map(|(id, ((name, _), _))| (*id, name.clone())).collect()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<SessionId, (Process, Duration)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

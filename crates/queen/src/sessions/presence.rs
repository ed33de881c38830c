//! Tracks which forager processes send heartbeats to this queen, so that a new leader knows at once which are missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::Name;
use antfarm_protocol::{ForagerMessage, WorkerReport};

use super::SessionId;

/// A forager's name and process number.
type Process = (Name, Option<u64>);

/// What each forager process has announced.
pub(crate) type Announcements = BTreeMap<Process, Announced>;

/// What a forager has announced on a session, outside the replicated state.
#[derive(Clone, Default)]
pub(crate) struct Announced {
    pub(crate) version: Option<String>,
    /// Only a leader's is current.
    pub(crate) workers: Option<Arc<WorkerReport>>,
}

/// The open sessions.
#[derive(Default)]
pub(crate) struct Presence(Mutex<BTreeMap<SessionId, Session>>);

#[derive(Default)]
struct Session {
    /// The forager process, known after its hello.
    process: Option<Process>,
    /// The monotonic time of the latest hello or heartbeat.
    seen_at: Duration,
    /// Whether another queen relays the session, because the forager does not reach this one.
    is_relayed: bool,
    announced: Announced,
}

impl Presence {
    pub(super) fn open(&self, id: SessionId, version: Option<String>, is_relayed: bool) {
        self.all()
            .insert(id, Session { announced: Announced { version, workers: None }, is_relayed, ..Session::default() });
    }

    pub(super) fn observe(&self, id: SessionId, message: &ForagerMessage, now: Duration) {
        if let ForagerMessage::Hello(hello) = message {
            let process = Some((hello.name.clone(), hello.process));
            self.all().entry(id).and_modify(|session| (session.process, session.seen_at) = (process, now));
        } else if let ForagerMessage::Heartbeat(_) = message {
            self.all().entry(id).and_modify(|session| session.seen_at = now);
        }
    }

    pub(super) fn set_workers(&self, id: SessionId, report: WorkerReport) {
        self.all().entry(id).and_modify(|session| session.announced.workers = Some(Arc::new(report)));
    }

    pub(super) fn remove(&self, id: SessionId) {
        self.all().remove(&id);
    }

    pub(crate) fn seen_since(&self, since: Duration) -> BTreeSet<Process> {
        self.all().values().filter(|it| it.seen_at >= since).filter_map(|it| it.process.clone()).collect()
    }

    /// The numbers of direct and of relayed sessions with a hello or a heartbeat since then.
    pub(crate) fn count(&self, since: Duration) -> [u32; 2] {
        let mut counts = [0; 2];
        for session in self.all().values().filter(|it| it.seen_at >= since && it.process.is_some()) {
            counts[usize::from(session.is_relayed)] += 1;
        }
        counts
    }

    /// The forager name from a session's latest hello.
    pub(super) fn name(&self, id: SessionId) -> Option<Name> {
        Some(self.all().get(&id)?.process.clone()?.0)
    }

    /// Each session that has sent a hello, with the forager name from its latest hello.
    pub(crate) fn names(&self) -> Vec<(SessionId, Name)> {
        self.all().iter().filter_map(|(id, session)| Some((*id, session.process.clone()?.0))).collect()
    }

    /// The announcements of the connected processes whose name is wanted.
    pub(crate) fn announcements(&self, is_wanted: impl Fn(&Name) -> bool) -> Announcements {
        let announced = |session: &Session| {
            let process = session.process.as_ref().filter(|(name, _)| is_wanted(name))?;
            Some((process.clone(), session.announced.clone()))
        };
        self.all().values().filter_map(announced).collect()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<SessionId, Session>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

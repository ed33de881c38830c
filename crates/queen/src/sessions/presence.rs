//! Tracks which forager processes send heartbeats to this queen, so that a new leader knows at once which are missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::Name;
use antfarm_protocol::{ForagerMessage, WorkerReport};

use super::SessionId;

/// How long a refused process counts as reaching this queen. A forager tries again at least every two seconds.
const REFUSED_FOR: Duration = Duration::from_secs(4);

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
pub(crate) struct Presence {
    sessions: Mutex<BTreeMap<SessionId, Session>>,
    /// When each process was last told to register later. It then closes its session with the leader but not those with
    /// the followers, which must not make the leader seem unreachable.
    refused: Mutex<BTreeMap<Process, Duration>>,
}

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

    pub(super) fn record_refusal(&self, id: SessionId, now: Duration) {
        let process = self.all().get(&id).filter(|it| !it.is_relayed).and_then(|it| it.process.clone());
        self.refused.lock().unwrap_or_else(PoisonError::into_inner).extend(process.map(|process| (process, now)));
    }

    pub(super) fn remove(&self, id: SessionId) {
        self.all().remove(&id);
    }

    pub(crate) fn seen_since(&self, since: Duration) -> BTreeSet<Process> {
        self.all().values().filter(|it| it.seen_at >= since).filter_map(|it| it.process.clone()).collect()
    }

    /// The numbers of direct and of relayed sessions with a hello or a heartbeat since then. A process that waits to
    /// register again counts as a direct one.
    pub(crate) fn count(&self, since: Duration) -> [u32; 2] {
        let mut refused = self.refused.lock().unwrap_or_else(PoisonError::into_inner);
        refused.retain(|_, at| *at + REFUSED_FOR >= since);
        let mut counts = [u32::try_from(refused.len()).unwrap_or(0), 0];
        let is_uncounted = |it: &Session| it.process.as_ref().is_some_and(|process| !refused.contains_key(process));
        for session in self.all().values().filter(|it| it.seen_at >= since && is_uncounted(it)) {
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
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_process_counts_once_and_until_its_next_try_is_overdue() {
        let (presence, id) = (Presence::default(), SessionId(1));
        let process = Some((Name::new("f").expect("it is a name"), Some(7)));
        presence.all().insert(id, Session { process, ..Session::default() });
        presence.record_refusal(id, Duration::ZERO);
        assert_eq!(presence.count(Duration::ZERO), [1, 0]);
        presence.remove(id);
        assert_eq!([REFUSED_FOR, 2 * REFUSED_FOR].map(|since| presence.count(since)), [[1, 0], [0, 0]]);
    }
}

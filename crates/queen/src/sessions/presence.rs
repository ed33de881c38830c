//! Tracks which forager processes send heartbeats to this queen, so that a new leader knows at once which are missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::Name;
use antfarm_protocol::{DiskReport, WorkerReport};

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
    /// Only a leader's is current.
    pub(crate) disk: DiskReport,
}

/// The open sessions, and those that were closed after a recent refusal.
#[derive(Default)]
pub(crate) struct Presence {
    sessions: Mutex<BTreeMap<SessionId, Session>>,
}

#[derive(Default)]
struct Session {
    /// The forager process, from its hello until the session closes.
    process: Option<Process>,
    /// The monotonic time of the latest hello or heartbeat.
    seen_at: Duration,
    /// Whether another queen relays the session, because the forager does not reach this one.
    is_relayed: bool,
    announced: Announced,
    /// The process whose registration was refused, and when. It then closes its session with the leader but not those
    /// with the followers, which must not make the leader seem unreachable.
    refused: Option<(Process, Duration)>,
}

impl Presence {
    pub(super) fn open(&self, id: SessionId, version: Option<String>, is_relayed: bool) {
        self.all().insert(
            id,
            Session { announced: Announced { version, ..Announced::default() }, is_relayed, ..Session::default() },
        );
    }

    pub(super) fn on_hello(&self, id: SessionId, process: Process, now: Duration) {
        self.all().entry(id).and_modify(|session| (session.process, session.seen_at) = (Some(process), now));
    }

    pub(super) fn on_heartbeat(&self, id: SessionId, now: Duration) {
        self.all().entry(id).and_modify(|session| session.seen_at = now);
    }

    pub(super) fn set_workers(&self, id: SessionId, report: WorkerReport) {
        self.all().entry(id).and_modify(|session| session.announced.workers = Some(Arc::new(report)));
    }

    pub(super) fn set_disk(&self, id: SessionId, report: DiskReport) {
        self.all().entry(id).and_modify(|session| session.announced.disk = report);
    }

    /// The connected foragers that report a full disk.
    pub(crate) fn full_disks(&self) -> BTreeSet<Name> {
        self.all().values().filter(|it| it.announced.disk.full).filter_map(|it| Some(it.process.clone()?.0)).collect()
    }

    pub(super) fn record_refusal(&self, id: SessionId, now: Duration) {
        if let Some(session) = self.all().get_mut(&id).filter(|it| !it.is_relayed) {
            session.refused = session.process.clone().map(|process| (process, now));
        }
    }

    /// Forgets a closed session, except for its refusal.
    pub(super) fn remove(&self, id: SessionId) {
        let mut all = self.all();
        if let Some(Session { refused: refused @ Some(_), .. }) = all.remove(&id) {
            all.insert(id, Session { refused, ..Session::default() });
        }
    }

    pub(crate) fn seen_since(&self, since: Duration) -> BTreeSet<Process> {
        self.all().values().filter(|it| it.seen_at >= since).filter_map(|it| it.process.clone()).collect()
    }

    /// The numbers of direct and of relayed sessions with a hello or a heartbeat since then. A process that waits to
    /// register again counts as a direct one.
    pub(crate) fn count(&self, since: Duration) -> [u32; 2] {
        let mut all = self.all();
        all.retain(|_, it| it.refused.take_if(|(_, at)| *at + REFUSED_FOR < since).is_none() || it.process.is_some());
        let refused: BTreeSet<&Process> = all.values().filter_map(|it| Some(&it.refused.as_ref()?.0)).collect();
        let mut counts = [u32::try_from(refused.len()).unwrap_or(0), 0];
        let is_uncounted = |it: &Session| it.process.as_ref().is_some_and(|process| !refused.contains(process));
        for session in all.values().filter(|it| it.seen_at >= since && is_uncounted(it)) {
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
        assert!(presence.names().is_empty());
        assert_eq!([REFUSED_FOR, 2 * REFUSED_FOR].map(|since| presence.count(since)), [[1, 0], [0, 0]]);
        assert!(presence.all().is_empty());
    }
}

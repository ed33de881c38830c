//! Tracks a drain, handover or stop, and decides when the event loop exits.

use std::time::Duration;

use antfarm_storage::StorageError;
use tokio::sync::mpsc;

use super::attempts::Attempts;
use super::cluster::Cluster;
use super::table::AttemptTable;

/// How long an exiting forager waits for the leader: after a drain to confirm its last reports, which the journal keeps
/// in any case, and in a handover to answer its registration.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);

/// A shutdown request from the forager's handle. Each variant overrides those listed before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ShutdownRequest {
    /// Let running attempts finish, return unstarted attempts to the leader, then exit.
    Drain,
    /// Leave programs to the keeper, stop built-in tools, return unstarted attempts, then exit.
    HandOver,
    /// Stop running programs and tools, return unstarted attempts to the leader, then exit. As in a handover, the next
    /// forager process resumes the uploads.
    Stop,
}

#[derive(Default)]
pub(super) struct Shutdown {
    /// The shutdown request in effect. `None` while the forager accepts work.
    request: Option<ShutdownRequest>,
    /// When the forager stops waiting for the leader, on the monotonic clock.
    give_up_at: Option<Duration>,
}

impl Shutdown {
    /// Whether the forager has stopped accepting work.
    pub(super) fn is_draining(&self) -> bool {
        self.request.is_some()
    }

    pub(super) fn is_handover(&self) -> bool {
        self.request == Some(ShutdownRequest::HandOver)
    }

    /// Returns once the shutdown is more than a drain.
    pub(super) async fn until_forced(&self, requests: &mut mpsc::Receiver<ShutdownRequest>) {
        let mut request = self.request;
        while request == Some(ShutdownRequest::Drain) {
            request = requests.recv().await;
        }
    }

    pub(super) fn due_in(&self, monotonic: Duration) -> Option<Duration> {
        self.give_up_at.map(|at| at.saturating_sub(monotonic))
    }

    /// Begins the requested shutdown, unless the same or a stronger request is already in effect.
    pub(super) fn begin(
        &mut self,
        request: ShutdownRequest,
        attempts: &mut Attempts,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        if Some(request) <= self.request {
            return Ok(());
        }
        *self = Self { request: Some(request), give_up_at: None };
        match request {
            ShutdownRequest::Drain => {}
            ShutdownRequest::HandOver => attempts.interrupt(|running| !running.outlives_forager()),
            ShutdownRequest::Stop => attempts.interrupt(|_| true),
        }
        attempts.return_all_unstarted(cluster)?;
        cluster.send_hello_to_leader(attempts.table(), true);
        Ok(())
    }

    /// Whether the event loop may exit.
    pub(super) fn is_finished(&mut self, table: &AttemptTable, cluster: &Cluster, monotonic: Duration) -> bool {
        match self.request {
            None => false,
            Some(ShutdownRequest::HandOver) if !table.running().all(|(_, running)| running.outlives_forager()) => false,
            // The next process proves its claim to the name with the incarnation in the journal. If the leader has
            // assigned a newer one, that process is refused until the lease ends, which stops the guarded programs.
            Some(ShutdownRequest::HandOver) => !cluster.awaits_incarnation() || self.has_waited(monotonic),
            Some(ShutdownRequest::Stop) => table.running().all(|(_, running)| running.is_uploading()),
            Some(ShutdownRequest::Drain) if table.running_count() > 0 => false,
            Some(ShutdownRequest::Drain) => table.ended_count() == 0 || self.has_waited(monotonic),
        }
    }

    /// Starts the wait for the leader if it has not begun, and returns whether it is over.
    fn has_waited(&mut self, monotonic: Duration) -> bool {
        monotonic >= *self.give_up_at.get_or_insert(monotonic + CONFIRMATION_TIMEOUT)
    }
}

//! Tracks a drain, handover or stop, and decides when the event loop exits.

use std::time::Duration;

use antfarm_storage::StorageError;
use tokio::sync::mpsc;

use super::attempts::Attempts;
use super::cluster::Cluster;
use super::table::AttemptTable;

/// How long a drained forager waits for its last reports to be confirmed. The journal keeps them in any case.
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
    /// When a drained forager stops waiting for confirmations, on the monotonic clock.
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
    pub(super) fn is_finished(&mut self, table: &AttemptTable, monotonic: Duration) -> bool {
        match self.request {
            None => false,
            Some(ShutdownRequest::HandOver) => table.running().all(|(_, running)| running.outlives_forager()),
            Some(ShutdownRequest::Stop) => table.running().all(|(_, running)| running.is_uploading()),
            Some(ShutdownRequest::Drain) if table.running_count() > 0 => false,
            Some(ShutdownRequest::Drain) => {
                let give_up_at = *self.give_up_at.get_or_insert(monotonic + CONFIRMATION_TIMEOUT);
                table.ended_count() == 0 || monotonic >= give_up_at
            }
        }
    }
}

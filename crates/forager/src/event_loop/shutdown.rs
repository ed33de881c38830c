//! Shuts a forager down: on a drain, handover or stop, or after a write error.

use std::time::Duration;

use antfarm_model::EffectClass;
use antfarm_protocol::AttemptRef;
use antfarm_storage::StorageError;

use crate::attempt::{AttemptEvent, Stop, StopCause};
use crate::event_loop::table::Running;
use crate::event_loop::{EventLoop, Inboxes, ShutdownRequest};
use crate::keeper::KeeperClient;
use crate::report::Report;

/// How long a drained forager waits for its last reports to be confirmed. The journal keeps them in any case.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the forager waits for killed attempts to exit after a write error.
const KILL_TIMEOUT: Duration = Duration::from_secs(2);

/// The shutdown state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The forager accepts work.
    Working,
    /// The forager finishes its running attempts, then waits for confirmations until `give_up_at` (monotonic).
    Draining { give_up_at: Option<Duration> },
    /// The forager exits once all attempts have stopped.
    Stopping,
    /// The forager exits once its built-in tools have stopped, and leaves programs with the keeper.
    HandingOver,
}

impl Phase {
    pub(super) fn is_draining(self) -> bool {
        self != Self::Working
    }

    pub(super) fn due_in(self, monotonic: Duration) -> Option<Duration> {
        match self {
            Self::Draining { give_up_at: Some(at) } => Some(at.saturating_sub(monotonic)),
            Self::Draining { give_up_at: None } | Self::Working | Self::Stopping | Self::HandingOver => None,
        }
    }
}

impl EventLoop {
    pub(super) fn obey(&mut self, order: ShutdownRequest) -> Result<(), StorageError> {
        let grace = self.parts.config.kill_grace.to_std();
        match (order, self.phase) {
            (ShutdownRequest::Drain, Phase::Working) => self.phase = Phase::Draining { give_up_at: None },
            (ShutdownRequest::HandOver, Phase::Working | Phase::Draining { .. }) => {
                self.phase = Phase::HandingOver;
                self.stop_all(grace, |running| !running.is_program());
            }
            (ShutdownRequest::Stop, Phase::Working | Phase::Draining { .. } | Phase::HandingOver) => {
                self.phase = Phase::Stopping;
                self.stop_all(grace, |_| true);
            }
            (ShutdownRequest::Drain | ShutdownRequest::HandOver, Phase::HandingOver | Phase::Stopping)
            | (ShutdownRequest::Drain, Phase::Draining { .. })
            | (ShutdownRequest::Stop, Phase::Stopping) => return Ok(()),
        }
        self.hand_back()?;
        if let Some(leader) = self.parts.sessions.leader() {
            self.greet(leader);
        }
        Ok(())
    }

    /// Whether the event loop may exit.
    pub(super) fn is_finished(&mut self) -> bool {
        if self.phase == Phase::HandingOver {
            return self.parts.table.built_in_count() == 0;
        }
        if self.parts.table.running_count() > 0 {
            return false;
        }
        match &mut self.phase {
            Phase::Working | Phase::HandingOver => false,
            Phase::Stopping => true,
            Phase::Draining { give_up_at } => {
                let now = self.parts.runner.context().env.monotonic();
                let at = *give_up_at.get_or_insert(now + CONFIRMATION_TIMEOUT);
                self.parts.table.ended_count() == 0 || now >= at
            }
        }
    }

    /// Kills running attempts without journaling their outcomes. The next process reports them as interrupted.
    pub(super) async fn abandon(&mut self, inboxes: &mut Inboxes) {
        for attempt in std::mem::take(&mut self.starts) {
            self.parts.table.remove_running(&attempt);
        }
        self.stop_all(Duration::ZERO, |_| true);
        let all_ended = async {
            while self.parts.table.running_count() > 0 {
                match inboxes.attempt_events.recv().await {
                    Some((attempt, AttemptEvent::Ended { .. })) => drop(self.parts.table.remove_running(&attempt)),
                    Some(_) => {}
                    None => break,
                }
            }
        };
        if tokio::time::timeout(KILL_TIMEOUT, all_ended).await.is_err() {
            tracing::error!("some programs could not be killed in time");
        }
    }

    /// Returns all unstarted attempts to the leader, including those that this iteration was about to launch.
    fn hand_back(&mut self) -> Result<(), StorageError> {
        let mut unstarted: Vec<AttemptRef> = self.parts.table.unstarted().map(|(assign, _)| assign.attempt).collect();
        unstarted.append(&mut self.starts);
        for attempt in unstarted {
            self.parts.table.dequeue(&attempt);
            self.parts.table.remove_running(&attempt);
            self.close(Report::returned(attempt), EffectClass::Pure)?;
        }
        Ok(())
    }

    /// The keeper to shut down with this process, or `None` on a handover.
    pub(super) fn keeper_to_end(&self) -> Option<KeeperClient> {
        (self.phase != Phase::HandingOver).then(|| self.parts.runner.keeper().clone())
    }

    fn stop_all(&mut self, grace: Duration, which: impl Fn(&Running) -> bool) {
        for (_, running) in self.parts.table.all_running_mut().filter(|(_, running)| which(running)) {
            running.stop(Stop { grace, cause: StopCause::Interrupted });
        }
    }
}

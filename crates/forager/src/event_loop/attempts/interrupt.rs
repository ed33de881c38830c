//! Stops running attempts because the forager exits.

use std::time::Duration;

use antfarm_protocol::AttemptRef;
use tokio::sync::mpsc;

use super::Attempts;
use crate::attempt::{AttemptEvent, Stop, StopCause};
use crate::event_loop::table::Running;

/// How long the forager waits for killed attempts to exit after a write error.
const KILL_TIMEOUT: Duration = Duration::from_secs(2);

impl Attempts {
    /// Stops the selected running attempts, which are then reported as interrupted.
    pub(in crate::event_loop) fn interrupt(&mut self, is_selected: impl Fn(&Running) -> bool) {
        let stop = Stop { grace: self.config.kill_grace.to_std(), cause: StopCause::Interrupted };
        self.table.stop_each(stop, |_, running| is_selected(running));
    }

    /// Kills running attempts without journaling their outcomes. The next process reports them as interrupted.
    pub(in crate::event_loop) async fn abandon(&mut self, events: &mut mpsc::Receiver<(AttemptRef, AttemptEvent)>) {
        for attempt in std::mem::take(&mut self.pending_launches) {
            self.table.remove_running(&attempt);
        }
        self.table.stop_each(Stop { grace: Duration::ZERO, cause: StopCause::Interrupted }, |_, _| true);
        let all_ended = async {
            while self.table.running().any(|(_, running)| !running.is_uploading()) {
                match events.recv().await {
                    Some((attempt, AttemptEvent::Ended { .. })) => drop(self.table.remove_running(&attempt)),
                    Some(_) => {}
                    None => break,
                }
            }
        };
        if tokio::time::timeout(KILL_TIMEOUT, all_ended).await.is_err() {
            tracing::error!("some programs could not be killed in time");
        }
    }
}

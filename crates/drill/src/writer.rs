//! One client that submits small graphs one after another, and records when each was sent and acknowledged.

use std::time::Duration;

use antfarm_client::Client;
use antfarm_report::Write;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::wait::now;

/// The pause after a failed submission.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// A background task that submits graphs until this value is dropped.
pub struct Writer {
    task: JoinHandle<()>,
    log: watch::Receiver<Log>,
    burst_until: watch::Sender<Duration>,
}

#[derive(Debug, Default)]
struct Log {
    writes: Vec<Write>,
    /// When the unacknowledged write was sent.
    pending_since: Option<Duration>,
    /// Why the latest try of the unacknowledged write failed.
    error: Option<String>,
}

impl Writer {
    /// Submits `graph(0)`, `graph(1)` and so on, with `pause` between them. Each is retried until it is acknowledged.
    pub fn start(client: Client, pause: Duration, graph: impl Fn(usize) -> String + Send + 'static) -> Self {
        let (logger, log) = watch::channel(Log::default());
        let (burst_until, mut burst) = watch::channel(Duration::ZERO);
        let task = tokio::spawn(async move {
            for number in 0..usize::MAX {
                let (document, sent) = (graph(number), now());
                logger.send_modify(|log| log.pending_since = Some(sent));
                while let Err(error) = client.submit_graph(document.clone(), "application/json").await {
                    logger.send_modify(|log| log.error = Some(error.to_string()));
                    sleep(RETRY_PAUSE).await;
                }
                logger.send_modify(|log| {
                    log.writes.push(Write { sent, acked: now() });
                    (log.pending_since, log.error) = (None, None);
                });
                if !pause.is_zero() && *burst.borrow_and_update() < now() {
                    let _ = timeout(pause, burst.changed()).await; // a burst ends the pause early
                }
            }
        });
        Self { task, log, burst_until }
    }

    /// The acknowledged writes, indexed by the number of the submitted graph.
    pub fn writes(&self) -> Vec<Write> {
        self.log.borrow().writes.clone()
    }

    /// Waits for an acknowledgement after `moment`, on the monotonic clock.
    pub async fn acked_after(&self, moment: Duration) {
        let is_late = |log: &Log| log.writes.last().is_some_and(|write| write.acked > moment);
        let _ = self.log.clone().wait_for(is_late).await; // the sender lives as long as `self`
    }

    /// Writes without pauses until `moment`, so that a write is in flight when a fault starts.
    pub(crate) fn burst_until(&self, moment: Duration) {
        self.burst_until.send_replace(moment);
    }

    /// When the write in flight was first sent.
    pub(crate) fn pending_since(&self) -> Option<Duration> {
        self.log.borrow().pending_since
    }

    /// The latest error of the write in flight, if any.
    pub(crate) fn error(&self) -> Option<String> {
        self.log.borrow().error.clone()
    }

    pub(crate) fn stop(&self) {
        self.task.abort();
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.stop();
    }
}

//! The log store: keeps the logs of attempts on disk, without ever making the event loop wait for it.
//!
//! ```text
//!  keeper ── logs ──▶ event loop ──▶ unsaved (memory) ──▶ worker ──▶ files (DATA/logs)
//!                          │                │                        │
//!                          └────────────────┴──▶ uploader ◀──────────┘
//!                                                   └──▶ object store
//! ```
//!
//! A log stays in memory until it is written. If the write fails, it stays until a memory or age limit evicts it.

mod files;
#[cfg(test)]
mod tests;
mod unsaved;
mod upload_queue;
mod uploader;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::Namespace;
use antfarm_protocol::AttemptRef;
use antfarm_storage::Disk;
use futures_util::future::{OptionFuture, join};
use tokio::sync::{Notify, mpsc, oneshot};

use crate::attempt::{AttemptEvent, AttemptEvents, Log, LogRequest, Slice};
use files::Files;
use unsaved::{Entry, Unsaved};
pub(crate) use uploader::Destination;
use uploader::Uploader;

/// The maximum number of pending log reads from disk. Further requests get no reply.
const MAX_READS: usize = 64;

/// The longest interval between checks for expired logs and for a shortage of inodes.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(5);

/// How long a stopping forager waits for its last logs to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// The minimum interval between warnings about failed log writes or uploads.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// The limits of the log store.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_field_names, reason = "the fields are named after their settings")]
pub(crate) struct Retention {
    pub(crate) max_bytes: u64,
    pub(crate) max_files: u64,
    pub(crate) max_age: Duration,
}

impl Retention {
    fn keeps_files(self) -> bool {
        self.max_bytes > 0 && self.max_files > 0
    }
}

/// The state of the attempt that a log belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The attempt is still running. Its log has the same retention as a failed attempt's log, because this snapshot is
    /// needed only if the attempt is interrupted.
    Running,
    Succeeded,
    /// The attempt ended without success. The keeper retains the attempt and its log until
    /// [`LogStore::take_releasable`] has listed the attempt.
    Failed,
}

/// Deletes old logs if the file system is short of inodes, so that the forager can create the files it needs to start.
pub(crate) fn free_inodes(disk: &Arc<dyn Disk>, data: &Path, retention: Retention) {
    let mut files = Files::new(Arc::clone(disk), data.join("logs"), retention);
    // The worker reports a directory that cannot be listed.
    if files.is_short_of_inodes() && files.load().is_ok() {
        files.trim();
    }
}

/// The handle to the log store. Only [`finish`](Self::finish) waits for the disk or the object store.
pub(crate) struct LogStore {
    shared: Arc<Shared>,
    reads: mpsc::Sender<(AttemptRef, LogRequest)>,
    closed: oneshot::Receiver<()>,
    uploader: Option<Uploader>,
}

struct Shared {
    env: Env,
    /// Locked only on a thread that may block, and before `unsaved`.
    files: Mutex<Files>,
    unsaved: Mutex<Unsaved>,
    has_work: Notify,
}

impl Shared {
    fn unsaved(&self) -> MutexGuard<'_, Unsaved> {
        self.unsaved.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `work` with the log files and the wall-clock time, on a thread that may block.
    async fn with_files<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&mut Files, u64) -> T + Send + 'static,
    ) -> T {
        let (shared, now_ms) = (Arc::clone(self), self.env.wall_ms());
        self.env.blocking(move || work(&mut shared.files.lock().unwrap_or_else(PoisonError::into_inner), now_ms)).await
    }
}

impl LogStore {
    /// Starts the worker, which loads the directory in the background.
    pub(crate) fn open(
        env: &Env,
        disk: Arc<dyn Disk>,
        data: &Path,
        retention: Retention,
        replies: AttemptEvents,
    ) -> Self {
        let ((reads, requested), (done, closed)) = (mpsc::channel(MAX_READS), oneshot::channel());
        let files = Mutex::new(Files::new(disk, data.join("logs"), retention));
        let shared = Arc::new(Shared { env: env.clone(), files, unsaved: Mutex::default(), has_work: Notify::new() });
        let worker = Worker { shared: Arc::clone(&shared), retention, replies, warned_at: None };
        env.spawn(async move {
            worker.run(requested).await;
            let _ = done.send(()); // the forager may have stopped waiting
        });
        Self { shared, reads, closed, uploader: None }
    }

    /// Uploads every log from now on, and the earlier ones that were not uploaded yet. `running` lists the attempts that
    /// have not ended.
    pub(crate) fn start_uploads(&mut self, destination: Destination, running: BTreeSet<AttemptRef>) {
        self.uploader = Some(Uploader::start(Arc::clone(&self.shared), destination, running));
    }

    /// Cancels the uploads. A later [`start_uploads`](Self::start_uploads) resumes them.
    pub(crate) fn stop_uploads(&mut self) {
        self.uploader = None;
    }

    pub(crate) fn upload_namespace(&self) -> Option<Namespace> {
        self.uploader.as_ref().map(Uploader::namespace)
    }

    /// Stores a log, replacing any earlier log of the same attempt.
    pub(crate) fn save(&self, attempt: AttemptRef, mut log: Log, stage: Stage) {
        log.shrink_to_fit(); // the memory limit does not count spare capacity
        let entry = Entry { attempt, log: Arc::new(log), stage, saved_ms: self.shared.env.wall_ms() };
        self.shared.unsaved().push(entry.clone());
        if let Some(uploader) = &self.uploader {
            uploader.add(entry);
        }
        self.shared.has_work.notify_one();
    }

    /// Returns the requested slice if the log is in memory. Otherwise the reply follows as [`AttemptEvent::StoredLog`].
    pub(crate) fn read(&self, attempt: AttemptRef, request: LogRequest) -> Option<Slice> {
        let slice = self.shared.unsaved().find(&attempt).map(|entry| entry.log.slice(request.offset));
        if slice.is_none() {
            let _ = self.reads.try_send((attempt, request)); // if this fails, the queen's request times out
        }
        slice
    }

    /// The failed attempts whose logs have been written or abandoned since the last call, and which the keeper may
    /// discard.
    pub(crate) fn take_releasable(&self) -> Vec<AttemptRef> {
        self.shared.unsaved().take_releasable()
    }

    /// Writes and uploads the remaining logs, and returns the last attempts that the keeper may discard. Once `hurry`
    /// returns, the uploads end with the time for the writes.
    pub(crate) async fn finish(self, hurry: impl Future<Output = ()>) -> Vec<AttemptRef> {
        drop(self.reads);
        let deadline = tokio::time::Instant::now() + FLUSH_TIMEOUT;
        let is_complete = tokio::select! {
            biased;
            is_complete = OptionFuture::from(self.uploader.map(Uploader::flush)) => is_complete.unwrap_or(true),
            _ = join(hurry, tokio::time::sleep_until(deadline)) => false,
        };
        if !is_complete {
            tracing::warn!("some attempt logs are not in the object store; the next start uploads them");
        }
        if tokio::time::timeout_at(deadline, self.closed).await.is_err() {
            tracing::warn!("the disk is too slow; some attempt logs were not written");
        }
        self.shared.unsaved().take_releasable()
    }
}

/// The background task that writes, reads and deletes log files, one operation at a time.
struct Worker {
    shared: Arc<Shared>,
    retention: Retention,
    replies: AttemptEvents,
    warned_at: Option<Duration>,
}

impl Worker {
    async fn run(mut self, mut reads: mpsc::Receiver<(AttemptRef, LogRequest)>) {
        if let Err(error) = self.shared.with_files(|files, _| files.load()).await {
            tracing::warn!(%error, "cannot list the stored attempt logs");
        }
        let mut expiry = tokio::time::interval(self.retention.max_age.clamp(Duration::from_secs(1), EXPIRY_INTERVAL));
        expiry.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let read = tokio::select! {
                biased;
                _ = expiry.tick() => {
                    let oldest_ms = self.shared.with_files(Files::expire).await;
                    self.shared.unsaved().expire(oldest_ms);
                    None
                }
                read = reads.recv() => if read.is_some() { read } else { break },
                () = self.shared.has_work.notified() => None,
            };
            self.write().await;
            if let Some((attempt, request)) = read {
                let slice = self.shared.with_files(move |files, now| files.read(&attempt, request.offset, now)).await;
                // If the channel is full, the queen's request times out.
                let _ = self.replies.try_send((attempt, AttemptEvent::StoredLog { request, slice }));
            }
        }
        self.write().await;
    }

    async fn write(&mut self) {
        let batch = self.shared.unsaved().unwritten();
        if batch.is_empty() {
            return;
        }
        let shared = Arc::clone(&self.shared);
        let write_all = move |files: &mut Files, _| {
            let mut last_error = None;
            for entry in batch {
                let written = files.write(&entry);
                shared.unsaved().record_write(&entry, written.is_ok());
                last_error = written.err().or(last_error);
            }
            last_error
        };
        let (error, now) = (self.shared.with_files(write_all).await, self.shared.env.monotonic());
        if let Some(error) = error.filter(|_| self.retention.keeps_files())
            && self.warned_at.is_none_or(|at| now >= at + WARNING_INTERVAL)
        {
            self.warned_at = Some(now);
            tracing::warn!(%error, "cannot store an attempt log; keeping recent logs in memory");
        }
    }
}

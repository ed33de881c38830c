//! Copies logs to the object store in the background.
//!
//! Batches are uploaded one after another and hold each key once, so the writes to a key are in order.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::{Namespace, ObjectKey};
use antfarm_protocol::AttemptRef;
use antfarm_store::{Store, StoreError};
use futures_util::future::join_all;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use super::files::Files;
use super::unsaved::Entry;
use super::upload_queue::{Upload, UploadQueue};
use super::{Shared, Stage, WARNING_INTERVAL};

/// The interval between uploads of a running attempt's log, and between records of the progress.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10);

/// The first and the longest pause after a failed upload.
const MIN_BACKOFF: Duration = Duration::from_millis(250);
const MAX_BACKOFF: Duration = Duration::from_secs(5);

/// A flush ends after this long without a finished upload.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Where logs are uploaded to.
pub(crate) struct Destination {
    pub(crate) store: Store,
    pub(crate) namespace: Namespace,
    /// Attempts with lower fences were assigned by the cluster that this one was restored from, and are not uploaded.
    pub(crate) restore_base: u64,
}

/// The handle to the upload task. Dropping it cancels the task.
pub(super) struct Uploader {
    uploads: Arc<Uploads>,
    /// Receives whether a flush uploaded everything.
    flushed: oneshot::Receiver<bool>,
}

struct Uploads {
    local: Arc<Shared>,
    destination: Destination,
    queue: Mutex<UploadQueue>,
    has_work: Notify,
    flush_requested: Notify,
}

impl Uploader {
    pub(super) fn start(local: Arc<Shared>, destination: Destination, running: BTreeSet<AttemptRef>) -> Self {
        let (queue, has_work, flush_requested) = Default::default();
        let uploads = Arc::new(Uploads { local, destination, queue, has_work, flush_requested });
        let (task, (mut done, flushed)) = (Arc::clone(&uploads), oneshot::channel());
        uploads.local.env.spawn(async move {
            let is_complete = tokio::select! {
                biased;
                () = done.closed() => return,
                is_complete = task.run(running) => is_complete,
            };
            let _ = done.send(is_complete); // the forager may have stopped waiting
        });
        Self { uploads, flushed }
    }

    pub(super) fn namespace(&self) -> Namespace {
        self.uploads.destination.namespace
    }

    pub(super) fn add(&self, Entry { attempt, log, stage, saved_ms }: Entry) {
        let is_final = stage != Stage::Running;
        self.uploads.add(Upload { attempt, saved_ms, is_final, is_resumed: false, log: Some(log) });
        self.uploads.has_work.notify_one();
    }

    /// Uploads the waiting logs for as long as that makes progress. Returns whether none is left.
    pub(super) async fn flush(mut self) -> bool {
        self.uploads.flush_requested.notify_one();
        let mut before = self.uploads.queue().len();
        loop {
            if let Ok(is_complete) = tokio::time::timeout(STALL_TIMEOUT, &mut self.flushed).await {
                return is_complete.unwrap_or(false);
            }
            let left = self.uploads.queue().len();
            if std::mem::replace(&mut before, left) == left {
                return false;
            }
            tracing::info!(left, "uploading attempt logs before stopping");
        }
    }
}

impl Uploads {
    /// Uploads until a flush is requested, and returns the result of that flush.
    async fn run(self: &Arc<Self>, running: BTreeSet<AttemptRef>) -> bool {
        let this = Arc::clone(self);
        self.local.with_files(move |files, _| this.resume(files, &running)).await;
        let (mut checkpoints_at, mut warn_at, mut backoff) = (Instant::now(), Instant::now(), Duration::ZERO);
        loop {
            if Instant::now() >= checkpoints_at {
                self.mark_progress().await;
                checkpoints_at = Instant::now() + CHECKPOINT_INTERVAL;
                self.queue().release_checkpoints();
            }
            let uploaded = self.upload_batch().await;
            backoff = if uploaded.is_ok() { Duration::ZERO } else { (backoff * 2).clamp(MIN_BACKOFF, MAX_BACKOFF) };
            if let Err(error) = &uploaded
                && Instant::now() >= warn_at
            {
                warn_at = Instant::now() + WARNING_INTERVAL;
                tracing::warn!(%error, "cannot upload attempt logs; retrying");
            }
            let is_idle = matches!(uploaded, Ok(0));
            tokio::select! {
                biased;
                () = self.flush_requested.notified() => break,
                () = self.has_work.notified(), if is_idle => {}
                () = tokio::time::sleep_until(if is_idle { checkpoints_at } else { Instant::now() + backoff }) => {}
            }
        }
        while !self.queue().is_empty() {
            self.queue().release_checkpoints();
            let before = self.queue().len();
            if self.upload_batch().await.is_err() && self.queue().len() == before {
                break;
            }
        }
        self.mark_progress().await;
        self.queue().is_empty()
    }

    /// Queues the logs that were saved, but perhaps not uploaded, before this task started.
    fn resume(&self, files: &mut Files, running: &BTreeSet<AttemptRef>) {
        if let Err(error) = files.load() {
            tracing::warn!(%error, "cannot list the stored attempt logs");
        }
        let since_ms = files.uploaded_before_ms();
        files.mark_uploaded_before(since_ms);
        let unsaved: Vec<_> =
            self.local.unsaved().entries().map(|entry| (entry.attempt, entry.stage, entry.saved_ms)).collect();
        let replaced: BTreeSet<_> = unsaved.iter().map(|(attempt, ..)| *attempt).collect();
        let saved = files.saved().filter(|(attempt, _, saved_ms)| *saved_ms >= since_ms && !replaced.contains(attempt));
        // A checkpoint from before the first use of a store is named like a failed attempt's log.
        let saved = saved.map(|(attempt, stage, saved_ms)| {
            let is_checkpoint = stage == Stage::Failed && running.contains(&attempt);
            (attempt, if is_checkpoint { Stage::Running } else { stage }, saved_ms)
        });
        for (attempt, stage, saved_ms) in saved.chain(unsaved) {
            self.add(Upload { attempt, saved_ms, is_final: stage != Stage::Running, is_resumed: true, log: None });
        }
    }

    /// Tries to upload the next logs, and returns their number. Those that fail stay in the queue.
    async fn upload_batch(&self) -> Result<usize, StoreError> {
        let mut batch = self.queue().next_batch();
        if batch.is_empty() {
            return Ok(0);
        }
        if batch.iter().any(|upload| upload.log.is_none()) {
            let local = Arc::clone(&self.local);
            batch = self.local.with_files(move |files, _| load(batch, &local, files)).await;
        }
        let puts = batch.iter().map(|upload| async {
            self.put(upload).await?;
            self.queue().remove(upload);
            Ok(())
        });
        let result: Result<(), StoreError> = join_all(puts).await.into_iter().collect();
        result.map(|()| batch.len())
    }

    /// Records how far the uploads are. After a crash, the next process looks for the later logs in the store.
    async fn mark_progress(&self) {
        let Some(done_before_ms) = self.queue().done_before_ms() else { return };
        self.local.with_files(move |files, _| files.mark_uploaded_before(done_before_ms)).await;
    }

    /// Uploads one log, unless it was evicted or the store has a later state.
    async fn put(&self, upload: &Upload) -> Result<(), StoreError> {
        let Some(log) = &upload.log else { return Ok(()) };
        let (Destination { store, namespace, .. }, AttemptRef { graph, node, index, fence }) =
            (&self.destination, upload.attempt);
        let key = ObjectKey { namespace: *namespace, graph, node, index, fence };
        // Log files are not synced, so after a crash they can be older than what was uploaded from memory.
        if upload.is_resumed
            && let Some(stored) = store.read_log(key).await?
            && (stored.is_final || (!upload.is_final && stored.log.total() >= log.total()))
        {
            return Ok(());
        }
        store.save_log(key, log, upload.is_final).await
    }

    fn add(&self, upload: Upload) {
        if upload.attempt.fence.0 >= self.destination.restore_base {
            self.queue().add(upload);
        }
    }

    fn queue(&self) -> MutexGuard<'_, UploadQueue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads the logs that the queue did not hold, if they still exist. A truncated final log becomes a checkpoint.
fn load(mut batch: Vec<Upload>, local: &Shared, files: &Files) -> Vec<Upload> {
    for upload in batch.iter_mut().filter(|upload| upload.log.is_none()) {
        let unsaved = local.unsaved().find(&upload.attempt).cloned();
        let found = unsaved.or_else(|| files.entry(&upload.attempt));
        if let Some(entry) = found.filter(|entry| entry.saved_ms == upload.saved_ms) {
            upload.is_final &= entry.stage != Stage::Running;
            upload.log = Some(entry.log);
        }
    }
    batch
}

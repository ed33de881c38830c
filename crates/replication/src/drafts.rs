//! Decodes and compiles graphs into drafts before their submission is applied, outside the state lock.
//!
//! A large graph is uploaded in parts. After applying the last part, each replica builds the draft on a blocking thread
//! while it keeps applying the log. The leader proposes the submission once all reachable voters have their drafts.
//! A draft depends only on the uploaded bytes, so the state does not depend on when each replica builds it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::LogIndex;
use antfarm_scheduler::{Command, Draft, Drafts, Entry, GraphSource};
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::bad_entry::Applying;
use crate::feed::Feed;
use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::transport::{DraftQueryV1, Peers, Purpose, Request, Response};

/// How long the leader waits for the other voters to compile an uploaded graph, after compiling the graph itself.
const VOTERS_TIMEOUT: Duration = Duration::from_secs(1);

/// The leader stops waiting for a voter that does not respond within this time.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(250);

/// Interval between polls of a voter that is still compiling an uploaded graph.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The drafts (compiled graphs) that this replica builds before their submission, at most one per upload. Cheap to
/// clone.
#[derive(Clone)]
pub(crate) struct Drafting {
    env: Env,
    feed: Feed,
    /// The index of the last entry that was checked for completed uploads.
    checked_index: Arc<AtomicU64>,
    /// The drafts that are being built or are ready, by upload id.
    started: Arc<Mutex<BTreeMap<u64, PendingDraft>>>,
}

/// A draft (a compiled graph) that is being built or is ready.
#[derive(Clone)]
struct PendingDraft {
    /// A channel that closes when the draft is ready.
    ready: watch::Receiver<()>,
    draft: Arc<LazyDraft>,
}

/// A draft that the first thread to need it builds. The submission takes it.
type LazyDraft = LazyLock<Mutex<Option<Draft>>, Box<dyn FnOnce() -> Mutex<Option<Draft>> + Send>>;

impl Drafting {
    pub(crate) fn new(env: Env, feed: Feed) -> Self {
        Self { env, feed, checked_index: Arc::default(), started: Arc::default() }
    }

    /// Returns the drafts of the graphs that `entry` submits or revises, and blocks until they are built. Call before applying
    /// `entry`.
    pub(crate) fn drafts_for(&self, entry: &Entry) -> Drafts {
        let mut drafts = Drafts::default();
        for command in &entry.commands {
            for graph in command.inline_graphs() {
                drafts.add(Draft::read(vec![Arc::clone(graph)]));
            }
            if let Command::Submit(source @ GraphSource::Uploaded { .. }) = command
                && let Some(draft) = self.draft_of(source)
            {
                drafts.add(draft);
            }
            if let Some((retry, source)) = command.revision()
                && let Some(basis) = self.feed.read(|state| state.retry_basis(retry.graph))
                && let Some(draft) = self.draft_of(source)
            {
                drafts.add_revision(basis, retry, draft);
            }
        }
        drafts
    }

    fn draft_of(&self, source: &GraphSource) -> Option<Draft> {
        let (upload, parts) = match *source {
            GraphSource::Inline(ref graph) => return Some(Draft::read(vec![Arc::clone(graph)])),
            GraphSource::Uploaded { upload, parts } => (upload, parts),
        };
        let started = self.started().remove(&upload);
        match started {
            Some(pending) => pending.draft.lock().unwrap_or_else(PoisonError::into_inner).take(),
            // The parts came from a snapshot. `apply` reports missing parts.
            None => self.feed.read(|state| state.uploaded(upload, parts)).map(Draft::read),
        }
    }

    /// Starts drafts for the uploads that `entry` completed, and drops the drafts of removed uploads. Call after
    /// applying `entry`.
    pub(crate) fn on_applied(&self, index: LogIndex, entry: &Entry) {
        let uploads: Vec<u64> = self.started().keys().copied().collect();
        for upload in uploads.into_iter().filter(|upload| !self.feed.read(|state| state.is_uploading(*upload))) {
            let _freed_outside_the_lock = self.started().remove(&upload);
        }
        for command in &entry.commands {
            let Command::Upload { upload, parts, .. } = command else { continue };
            let complete = self.feed.read(|state| state.uploaded(*upload, *parts));
            if let Some(parts) = complete {
                self.begin(index, *upload, parts);
            }
        }
        self.checked_index.store(index.0, Ordering::Release);
    }

    fn begin(&self, index: LogIndex, upload: u64, parts: Vec<Arc<[u8]>>) {
        let (ready_sender, ready) = watch::channel(());
        let draft = Arc::new(LazyDraft::new(Box::new(|| Mutex::new(Some(Draft::read(parts))))));
        let pending = PendingDraft { ready, draft };
        let (env, draft) = (self.env.clone(), Arc::clone(&pending.draft));
        self.started().insert(upload, pending);
        self.env.spawn(async move {
            let build = move || {
                let _applying = Applying::begin(index); // a panic names the entry that completed the upload
                LazyLock::force(&draft);
            };
            env.blocking(build).await;
            drop(ready_sender);
        });
    }

    /// Waits until this replica has built the draft of a complete upload. Returns at once if no draft was started.
    pub(crate) async fn drafted(&self, upload: u64) {
        let started = self.started().get(&upload).cloned();
        if let Some(mut pending) = started {
            let _ = pending.ready.changed().await; // returns when the sender is dropped
        }
    }

    /// Whether this replica has applied up to `query.applied`, and the upload's draft is ready or not needed.
    pub(crate) fn has_draft(&self, query: DraftQueryV1) -> bool {
        let is_ready = |pending: &PendingDraft| pending.ready.has_changed().is_err(); // the channel closes when ready
        self.checked_index.load(Ordering::Acquire) >= query.applied
            && self.started().get(&query.upload).is_none_or(is_ready)
    }

    /// Waits until `others` have their drafts too, because a replica that reaches the submission without its draft
    /// delays the entries after it. This affects only latency, not correctness.
    pub(crate) async fn wait_for_voters(&self, others: BTreeMap<RaftId, RaftMember>, peers: &Peers, upload: u64) {
        let query = DraftQueryV1 { upload, applied: self.checked_index.load(Ordering::Acquire) };
        let all = others.iter().map(|(id, member)| wait_for_draft(peers, *id, member, query));
        let _ = timeout(VOTERS_TIMEOUT, join_all(all)).await;
    }

    /// Drops all drafts, after a snapshot at index `applied` has replaced the state.
    pub(crate) fn clear(&self, applied: LogIndex) {
        let _freed_outside_the_lock = std::mem::take(&mut *self.started());
        self.checked_index.store(applied.0, Ordering::Release);
    }

    fn started(&self) -> MutexGuard<'_, BTreeMap<u64, PendingDraft>> {
        self.started.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Polls a member until it has its draft. Gives up if a request fails.
async fn wait_for_draft(peers: &Peers, id: RaftId, member: &RaftMember, query: DraftQueryV1) {
    let request = Request::HasDraft(query);
    let poll = || peers.call(id, &member.raft, Purpose::Control, &request, RESPONSE_TIMEOUT);
    while let Ok(Response::HasDraft(false)) = poll().await {
        sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use antfarm_env::SystemEnvironment;
    use antfarm_model::{Elapsed, Epoch, WallTime};
    use antfarm_scheduler::{Position, State};

    use super::*;

    #[tokio::test]
    async fn a_graph_draft_is_ready_only_after_its_upload_is_complete_and_it_is_compiled() {
        let feed = Feed::new(State::new(0), 8);
        let drafting = Drafting::new(Env::new(SystemEnvironment::current()), feed.clone());
        let query = DraftQueryV1 { upload: 7, applied: 2 };
        let bytes: Arc<[u8]> = (*b"no graph, which also takes somebody to read it").into();
        for (index, part) in [(1, 1), (2, 0)] {
            let upload = Command::Upload { upload: query.upload, part, bytes: Arc::clone(&bytes), parts: 2 };
            let entry = Entry { epoch: Epoch(1), wall: WallTime(1), elapsed: Elapsed(1), commands: vec![upload] };
            feed.apply(Position { index: LogIndex(index), term: 1 }, &entry, &mut Drafts::default());
            assert!(!drafting.has_draft(query), "its last part has not come, or is not followed yet");
            drafting.on_applied(LogIndex(index), &entry);
        }
        assert!(!drafting.has_draft(query), "its reading has not begun, as nothing has run since");
        drafting.drafted(query.upload).await;
        assert!(drafting.has_draft(query));
        assert!(drafting.has_draft(DraftQueryV1 { upload: 8, applied: 2 }), "there is nothing to wait for");
        assert!(!drafting.has_draft(DraftQueryV1 { upload: 8, applied: 3 }), "it may be about to come");
    }
}

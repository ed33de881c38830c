//! Graphs are read before their submission is applied, and never while the state is locked.
//!
//! A large graph comes in parts. Each replica begins to read it when the last part is applied, beside the log, on a thread
//! that may be held up; the leader submits it when all voters within reach say that they have read it. What was read
//! follows from the bytes alone, so it matters to nobody who has read them, and when.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{LogIndex, MemberId};
use antfarm_scheduler::{Command, Draft, Drafts, Entry, GraphSource};
use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::feed::Feed;
use crate::member::Member;
use crate::transport::{Peers, Purpose, ReadV1, Request, Response};

/// Graphs with more bytes in the command itself are read on a thread that may be held up, too.
const MAX_AT_ONCE_BYTES: usize = 64 << 10;

/// How much longer than this replica the others may take to read a graph, at most.
const OTHERS_BEHIND: Duration = Duration::from_secs(1);

/// Who does not answer for so long is not waited for.
const ANSWER_WITHIN: Duration = Duration::from_millis(250);

/// How long another replica that is still reading is left alone.
const ASK_EVERY: Duration = Duration::from_millis(5);

/// The graphs that this replica reads ahead: no more than the state has uploads. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Drafting {
    env: Env,
    feed: Feed,
    /// The last entry of which the graphs were begun.
    followed: Arc<AtomicU64>,
    /// By upload.
    begun: Arc<Mutex<BTreeMap<u64, Reading>>>,
}

/// A graph that is being read.
#[derive(Clone)]
struct Reading {
    /// Closed when it is over.
    over: watch::Receiver<()>,
    /// What was read, until it is taken.
    draft: Arc<Mutex<Option<Draft>>>,
}

impl Drafting {
    pub(crate) fn new(env: Env, feed: Feed) -> Self {
        Self { env, feed, followed: Arc::default(), begun: Arc::default() }
    }

    /// What was read of the graphs that an entry submits, which is about to be applied. Waits for what is being read.
    pub(crate) async fn drafts_for(&self, entry: &Entry) -> Drafts {
        let mut drafts = Drafts::default();
        for command in &entry.commands {
            let scheduled = command.scheduled_graph().cloned().map(GraphSource::Inline);
            let source = if let Command::Submit(source) = command { Some(source) } else { scheduled.as_ref() };
            let Some(source) = source else { continue };
            if let Some(draft) = self.draft_of(source).await {
                drafts.add(draft);
            }
        }
        drafts
    }

    async fn draft_of(&self, source: &GraphSource) -> Option<Draft> {
        let parts = match source {
            GraphSource::Inline(bytes) if bytes.len() <= MAX_AT_ONCE_BYTES => {
                return Some(Draft::read(vec![Arc::clone(bytes)]));
            }
            GraphSource::Inline(bytes) => vec![Arc::clone(bytes)],
            GraphSource::Uploaded { upload, parts } => {
                let begun = self.begun().remove(upload);
                if let Some(mut reading) = begun {
                    let _ = reading.over.changed().await; // it is closed, and never changes
                    return reading.draft.lock().unwrap_or_else(PoisonError::into_inner).take();
                }
                // It was not begun: the parts are from a snapshot. If some are missing, apply says so.
                self.feed.read(|state| state.uploaded(*upload, *parts))?
            }
        };
        Some(self.env.blocking(move || Draft::read(parts)).await)
    }

    /// An entry was applied: begins to read the graphs whose last part it brought, and forgets those that are gone.
    pub(crate) fn follow(&self, index: LogIndex, entry: &Entry) {
        let mut begun = self.begun();
        if !begun.is_empty() {
            self.feed.read(|state| begun.retain(|upload, _| state.is_uploading(*upload)));
        }
        drop(begun);
        for command in &entry.commands {
            let Command::Upload { upload, parts, .. } = command else { continue };
            let complete = self.feed.read(|state| state.uploaded(*upload, *parts));
            if let Some(parts) = complete {
                self.begin(*upload, parts);
            }
        }
        self.followed.store(index.0, Ordering::Release);
    }

    fn begin(&self, upload: u64, parts: Vec<Arc<[u8]>>) {
        let (ends, over) = watch::channel(());
        let reading = Reading { over, draft: Arc::default() };
        let (env, draft) = (self.env.clone(), Arc::clone(&reading.draft));
        self.begun().insert(upload, reading);
        self.env.spawn(async move {
            let read = env.blocking(move || Draft::read(parts)).await;
            *draft.lock().unwrap_or_else(PoisonError::into_inner) = Some(read);
            drop(ends);
        });
    }

    /// Waits until an upload that is complete was read here, or is gone.
    pub(crate) async fn drafted(&self, upload: u64) {
        let begun = self.begun().get(&upload).cloned();
        if let Some(mut reading) = begun {
            let _ = reading.over.changed().await; // it is closed, and never changes
        }
    }

    /// Whether there is nothing to wait for: an upload that is complete was read here, or is gone.
    pub(crate) fn has_read(&self, asked: ReadV1) -> bool {
        let is_over = |reading: &Reading| reading.over.has_changed().is_err(); // it is closed
        self.followed.load(Ordering::Acquire) >= asked.applied && self.begun().get(&asked.upload).is_none_or(is_over)
    }

    /// Waits until others have read an upload that was read here, too: who comes to its submission first would hold up the
    /// entries behind it. The submission is right in any case.
    pub(crate) async fn drafted_by(&self, others: BTreeMap<MemberId, Member>, peers: &Peers, upload: u64) {
        let asked = ReadV1 { upload, applied: self.followed.load(Ordering::Acquire) };
        let all = others.iter().map(|(id, member)| has_read_it(peers, *id, member, asked));
        let _ = timeout(OTHERS_BEHIND, join_all(all)).await;
    }

    /// Another state, which has applied so much, has taken the place of the one whose uploads were read.
    pub(crate) fn clear(&self, applied: LogIndex) {
        self.begun().clear();
        self.followed.store(applied.0, Ordering::Release);
    }

    fn begun(&self) -> MutexGuard<'_, BTreeMap<u64, Reading>> {
        self.begun.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Waits until a member has read a graph. One that cannot be asked is not waited for.
async fn has_read_it(peers: &Peers, id: MemberId, member: &Member, asked: ReadV1) {
    let request = Request::HasRead(asked);
    let ask = || peers.call(id, &member.raft, Purpose::Control, &request, ANSWER_WITHIN);
    while let Ok(Response::HasRead(false)) = ask().await {
        sleep(ASK_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use antfarm_env::SystemEnvironment;
    use antfarm_model::{Elapsed, Epoch, WallTime};
    use antfarm_scheduler::{Position, State};

    use super::*;

    #[tokio::test]
    async fn an_upload_was_read_when_its_last_part_was_followed_and_its_reading_is_over() {
        let feed = Feed::new(State::new(0), 8);
        let drafting = Drafting::new(Env::new(SystemEnvironment::current()), feed.clone());
        let asked = ReadV1 { upload: 7, applied: 2 };
        let bytes: Arc<[u8]> = (*b"no graph, which also takes somebody to read it").into();
        for (index, part) in [(1, 1), (2, 0)] {
            let upload = Command::Upload { upload: asked.upload, part, bytes: Arc::clone(&bytes), parts: 2 };
            let entry = Entry { epoch: Epoch(1), wall: WallTime(1), elapsed: Elapsed(1), commands: vec![upload] };
            feed.apply(Position { index: LogIndex(index), term: 1 }, &entry, &mut Drafts::default());
            assert!(!drafting.has_read(asked), "its last part has not come, or is not followed yet");
            drafting.follow(LogIndex(index), &entry);
        }
        assert!(!drafting.has_read(asked), "its reading has not begun, as nothing has run since");
        drafting.drafted(asked.upload).await;
        assert!(drafting.has_read(asked));
        assert!(drafting.has_read(ReadV1 { upload: 8, applied: 2 }), "there is nothing to wait for");
        assert!(!drafting.has_read(ReadV1 { upload: 8, applied: 3 }), "it may be about to come");
    }
}

//! Remembers clients' requests with their answers, so that a repeated or late copy takes no effect.
//!
//! | Id | Kept | A copy that arrives after that |
//! | --- | --- | --- |
//! | With a position | [`Request::POSITIONED_FOR`], or until [`Request::MAX_POSITIONED`] newer ones arrive | Is refused |
//! | A caller's key | [`Request::KEYED_FOR`]; new keys are refused while there is no room | Is a new request |

use std::sync::Arc;

use antfarm_model::{Elapsed, Epoch, Name, Span};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::reply::Reply;
use crate::collections::{SharedMap, of_shared, of_text};

/// The maximum number of expired requests of each kind that one entry removes.
const EXPIRED_PER_ENTRY: usize = 256;

/// Identifies a request and all its duplicates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RequestId {
    /// The [`State::request_position`](crate::State::request_position) that the sender obtained before sending. `None` if the caller chose its own
    /// idempotency key.
    pub position: Option<u64>,
    /// A hash of the idempotency key and of the name of the sender's token.
    pub key: [u8; 16],
}

/// A client's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The request's id.
    pub id: RequestId,
    /// A hash of the request's content, to detect an id that is reused for a different request.
    pub fingerprint: [u8; 16],
}

impl Request {
    /// How long a request whose id has a log position is stored, at most.
    pub const POSITIONED_FOR: Span = Span::from_secs(3_600);

    /// The maximum number of stored requests whose ids have a log position.
    pub const MAX_POSITIONED: usize = 65_536;

    /// How long a request with a caller-chosen idempotency key is stored.
    pub const KEYED_FOR: Span = Span::from_secs(24 * 3_600);

    /// The maximum number of stored requests with a caller-chosen idempotency key.
    pub const MAX_KEYED: usize = 100_000;

    /// Builds a request from its idempotency key and the name of the sender's token. `content` is the HTTP request line
    /// and the body.
    pub fn new(position: Option<u64>, token: Option<&Name>, key: &str, content: [&[u8]; 2]) -> Self {
        let key = hash_pair([token.map_or("", Name::as_str).as_bytes(), key.as_bytes()]);
        Self { id: RequestId { position, key }, fingerprint: hash_pair(content) }
    }
}

pub(crate) fn hash_pair([first, second]: [&[u8]; 2]) -> [u8; 16] {
    let digest =
        Sha256::new().chain_update((first.len() as u64).to_le_bytes()).chain_update(first).chain_update(second);
    *digest.finalize().first_chunk().expect("SHA-256 has 32 bytes")
}

/// Why a request failed, as reported by the leader that handled it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestError {
    /// The API's identifier for this type of error.
    pub kind: Arc<str>,
    /// The message, of at most [`RequestError::MAX_DETAIL_BYTES`].
    pub detail: Arc<str>,
}

impl RequestError {
    /// The longest message that a proposer may store.
    pub const MAX_DETAIL_BYTES: usize = 512;
}

/// The stored status of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestAnswer {
    /// The request started in this epoch, and may have taken effect.
    Started(Epoch),
    /// The request succeeded.
    Succeeded(Reply),
    /// The request failed and changed nothing.
    Failed(Arc<RequestError>),
}

/// The numbers of requests that are stored for deduplication.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RequestCounts {
    /// Requests whose ids have a log position.
    pub positioned: usize,
    /// Requests with a caller-chosen idempotency key.
    pub keyed: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Remembered {
    pub(crate) fingerprint: [u8; 16],
    pub(crate) until: Elapsed,
    pub(crate) answer: RequestAnswer,
}

impl Remembered {
    fn owned_bytes(&self) -> usize {
        match &self.answer {
            RequestAnswer::Failed(error) => of_shared::<RequestError>() + of_text(&error.kind) + of_text(&error.detail),
            RequestAnswer::Started(_) | RequestAnswer::Succeeded(_) => 0,
        }
    }
}

/// The requests that are stored for deduplication.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Requests {
    /// Requests whose id has a position below this may have been evicted.
    pub(crate) floor: u64,
    last_started: Option<RequestId>,
    positioned: SharedMap<RequestId, Remembered>,
    keyed: SharedMap<RequestId, Remembered>,
    /// The keys of `keyed` in the order in which they expire.
    expiry: SharedMap<(Elapsed, RequestId), ()>,
    /// The XOR of every request's [`Remembered::digest`], so that computing the state digest need not read the
    /// requests.
    digest: u128,
    /// The sum of every request's [`Remembered::owned_bytes`].
    owned_bytes: usize,
}

/// The snapshot records of [`Requests`].
#[derive(Debug)]
pub(crate) enum RequestsRecord {
    Header { floor: u64, last_started: Option<RequestId> },
    Remembered(Vec<(RequestId, Remembered)>),
}

impl Requests {
    pub(crate) fn get(&self, id: &RequestId) -> Option<&Remembered> {
        if id.position.is_some() { self.positioned.get(id) } else { self.keyed.get(id) }
    }

    pub(crate) fn counts(&self) -> RequestCounts {
        RequestCounts { positioned: self.positioned.len(), keyed: self.keyed.len() }
    }

    pub(crate) fn check(&self) {
        assert!(self.positioned.len() <= Request::MAX_POSITIONED, "too many requests with a position");
        assert!(self.keyed.len() <= Request::MAX_KEYED, "too many requests with a caller's key");
        assert_eq!(self.keyed.len(), self.expiry.len(), "every caller's key expires");
    }

    pub(crate) fn is_last_started(&self, id: RequestId) -> bool {
        self.last_started == Some(id)
    }

    pub(crate) fn has_room_for(&self, id: RequestId) -> bool {
        id.position.is_some() || self.keyed.len() < Request::MAX_KEYED
    }

    pub(crate) fn remember(&mut self, request: Request, answer: RequestAnswer, now: Elapsed) {
        let Request { id, fingerprint } = request;
        if matches!(answer, RequestAnswer::Started(_)) {
            self.last_started = Some(id);
        }
        let kept_for = if id.position.is_some() { Request::POSITIONED_FOR } else { Request::KEYED_FOR };
        let until = self.get(&id).map_or(now.plus(kept_for), |started| started.until);
        self.insert(id, Remembered { fingerprint, until, answer });
        if self.positioned.len() > Request::MAX_POSITIONED {
            self.evict_lowest_position();
        }
    }

    fn insert(&mut self, id: RequestId, remembered: Remembered) {
        self.remove(id);
        self.digest ^= remembered.digest(id);
        self.owned_bytes += remembered.owned_bytes();
        if id.position.is_some() {
            self.positioned.insert(id, remembered);
        } else {
            self.expiry.insert((remembered.until, id), ());
            self.keyed.insert(id, remembered);
        }
    }

    fn remove(&mut self, id: RequestId) {
        let Some(remembered) = self.get(&id).cloned() else { return };
        self.digest ^= remembered.digest(id);
        self.owned_bytes -= remembered.owned_bytes();
        if id.position.is_some() {
            self.positioned.remove(&id);
        } else {
            self.expiry.remove(&(remembered.until, id));
            self.keyed.remove(&id);
        }
    }

    pub(crate) fn expire(&mut self, now: Elapsed) {
        for _ in 0..EXPIRED_PER_ENTRY {
            if self.positioned.iter().next().is_none_or(|(_, lowest)| now < lowest.until) {
                break;
            }
            self.evict_lowest_position();
        }
        for _ in 0..EXPIRED_PER_ENTRY {
            let Some((&(_, id), ())) = self.expiry.iter().next().filter(|((until, _), ())| *until <= now) else {
                break;
            };
            self.remove(id);
        }
    }

    fn evict_lowest_position(&mut self) {
        let Some((&id, _)) = self.positioned.iter().next() else { return };
        self.floor = self.floor.max(id.position.unwrap_or_default().saturating_add(1));
        self.remove(id);
    }

    pub(crate) fn header(&self) -> Option<RequestsRecord> {
        let Self { floor, last_started, .. } = *self;
        (floor > 0 || last_started.is_some()).then_some(RequestsRecord::Header { floor, last_started })
    }

    /// The digest of the records after the header; `None` if there are none.
    pub(crate) fn digest(&self) -> Option<[u8; 16]> {
        (self.digest != 0).then(|| self.digest.to_le_bytes())
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = RequestsRecord> + Send + '_ {
        const PER_RECORD: usize = 256;
        let mut all = self.keyed.iter().chain(self.positioned.iter()).map(|(id, remembered)| (*id, remembered.clone()));
        let batches = std::iter::from_fn(move || {
            let batch: Vec<_> = all.by_ref().take(PER_RECORD).collect();
            (!batch.is_empty()).then_some(RequestsRecord::Remembered(batch))
        });
        self.header().into_iter().chain(batches)
    }

    pub(crate) fn load(&mut self, record: RequestsRecord) {
        match record {
            RequestsRecord::Header { floor, last_started } => (self.floor, self.last_started) = (floor, last_started),
            RequestsRecord::Remembered(batch) => {
                for (id, remembered) in batch {
                    self.insert(id, remembered);
                }
            }
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.positioned.bytes() + self.keyed.bytes() + self.expiry.bytes() + self.owned_bytes
    }
}

//! The messages added in protocol level 2 and later. Each is one JSON text frame, under either WebSocket subprotocol.

use antfarm_model::{Epoch, Labels, Name, ProtocolLevel, labels_fit};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;
use crate::bounds::{LARGEST_ARGS_BYTES, LARGEST_LOG_BYTES, LARGEST_TEXT_BYTES, MAX_ATTEMPTS, MAX_NAMES};
use crate::disk::DiskReport;
use crate::files::{
    BundleChunk, BundleRead, ClusterStore, FilesResult, ForagerStore, InputsPage, InputsRead, TaskFiles, Transfers,
};
use crate::history::{HistoryChunk, HistoryRead, LongestLease};
use crate::json::Typed;
use crate::json_text::JsonText;
use crate::log_bytes::LogBytes;
use crate::resources::{AttemptUsages, ForagerResources, TaskResources};
use crate::session::Profile;
use crate::store_requests::StoreRequests;
use crate::workers::WorkerReport;

/// A message that may be sent only in a session of at least its [protocol level](Self::since).
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "type")]
#[non_exhaustive]
pub enum Extension {
    /// A leader announces the cluster's limits.
    #[serde(rename = "queen.limits")]
    Limits(ClusterLimits),
    /// A leader lets a guarded attempt outlive the lease.
    #[serde(rename = "task.grace")]
    Grace(Grace),
    /// A forager announces its clean exit and gives up its lease.
    #[serde(rename = "forager.goodbye")]
    Goodbye(Goodbye),
    /// A leader sends one part of large arguments.
    #[serde(rename = "queen.args")]
    ArgsPart(ArgsPart),
    /// A leader announces that an assignment uses the arguments that were sent in parts.
    #[serde(rename = "task.args")]
    UseArgs(UseArgs),
    /// A queen requests a chunk of an attempt's log.
    #[serde(rename = "task.log_read")]
    LogRead(LogRead),
    /// A forager returns a chunk of an attempt's log.
    #[serde(rename = "task.log_chunk")]
    LogChunk(LogChunk),
    /// A forager announces its labels.
    #[serde(rename = "forager.labels")]
    Labels(ForagerLabels),
    /// A forager offers to queue attempts beyond its slots.
    #[serde(rename = "forager.prefetch")]
    Prefetch(Prefetch),
    /// A leader sends idempotency keys ahead of their assignments.
    #[serde(rename = "task.keys")]
    Keys(AttemptKeys),
    /// A leader requests a chunk of a forager's attempt history.
    #[serde(rename = "queen.history_read")]
    HistoryRead(HistoryRead),
    /// A forager returns a chunk of its attempt history.
    #[serde(rename = "forager.history_chunk")]
    HistoryChunk(HistoryChunk),
    /// A forager reports the longest lease that it was recently granted.
    #[serde(rename = "forager.lease")]
    LongestLease(LongestLease),
    /// A forager reports a result in which a secret was masked.
    #[serde(rename = "task.masked_result")]
    MaskedResult(MaskedResult),
    /// A leader names the cluster's object store.
    #[serde(rename = "queen.store")]
    ClusterStore(ClusterStore),
    /// A forager reports whether it sees that store.
    #[serde(rename = "forager.store")]
    ForagerStore(ForagerStore),
    /// A leader sends an attempt's files ahead of its assignment.
    #[serde(rename = "task.files")]
    Files(Box<TaskFiles>),
    /// A forager requests a chunk of a bundle.
    #[serde(rename = "forager.bundle_read")]
    BundleRead(BundleRead),
    /// A queen returns a chunk of a bundle.
    #[serde(rename = "queen.bundle_chunk")]
    BundleChunk(BundleChunk),
    /// A forager requests a page of an attempt's inputs.
    #[serde(rename = "task.inputs_read")]
    InputsRead(InputsRead),
    /// A leader returns a page of an attempt's inputs.
    #[serde(rename = "task.inputs")]
    InputsPage(InputsPage),
    /// A forager reports its downloads and uploads.
    #[serde(rename = "forager.transfers")]
    Transfers(Transfers),
    /// A forager reports a result with stored outputs.
    #[serde(rename = "task.files_result")]
    FilesResult(Box<FilesResult>),
    /// A forager returns a chunk of an attempt's log with its exact bytes.
    #[serde(rename = "task.log_bytes")]
    LogBytes(LogBytes),
    /// A forager announces its capacity.
    #[serde(rename = "forager.resources")]
    Capacity(ForagerResources),
    /// A leader sends an attempt's request ahead of its assignment.
    #[serde(rename = "task.resources")]
    Resources(TaskResources),
    /// A forager reports what programs used, ahead of the ends of their attempts.
    #[serde(rename = "task.usage")]
    Usage(AttemptUsages),
    /// A forager describes its persistent workers.
    #[serde(rename = "forager.workers")]
    Workers(WorkerReport),
    /// A leader marks attempts that must not be accepted ahead of a free slot.
    #[serde(rename = "task.needs_slot")]
    NeedsSlot(NeedsSlot),
    /// A forager reports whether its disk is full.
    #[serde(rename = "forager.disk")]
    #[doc(hidden)]
    Disk(DiskReport),
    /// A forager announces what it offers.
    #[serde(rename = "forager.profile")]
    #[doc(hidden)]
    Profile(Box<Profile>),
    /// A forager counts its requests to the object store.
    #[serde(rename = "forager.store_requests")]
    #[doc(hidden)]
    StoreRequests(StoreRequests),
}

/// Attempts that a forager may accept only once they have a slot. The leader sends it before each of their assignments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NeedsSlot {
    /// At most [`NeedsSlot::MAX_ATTEMPTS`] attempts.
    pub attempts: Vec<AttemptRef>,
    /// Whether they count against a rate limit, and so may be accepted only after their programs have started.
    pub has_rate: bool,
}

impl NeedsSlot {
    /// The maximum number of attempts in one message.
    pub const MAX_ATTEMPTS: usize = 512;
}

/// Sent instead of `task.result` if an attempt succeeded and a secret was masked in its result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaskedResult {
    /// The attempt that succeeded.
    pub attempt: AttemptRef,
    /// The result, after masking.
    pub result: JsonText,
}

/// The cluster's limits, which a leader sends before its first assignment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterLimits {
    /// The leader's epoch.
    pub epoch: Epoch,
    /// The maximum result size.
    pub result_bytes: u32,
}

/// Lets a guarded attempt outlive the forager's lease. The leader sends it, unchanged, before each assignment of the
/// attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grace {
    /// The guarded attempt that may outlive the lease.
    pub attempt: AttemptRef,
    /// How long the attempt may outlive the lease.
    pub grace_ms: u64,
}

/// Idempotency keys that replace [`Assign::idempotency_key`](crate::Assign::idempotency_key). The leader sends an
/// attempt's key before each assignment of that attempt. The key never changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptKeys {
    /// The idempotency keys, at most [`AttemptKeys::MAX_KEYS`] of them.
    pub keys: Vec<AttemptKey>,
}

/// The idempotency key of one attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptKey {
    /// The attempt that the key belongs to.
    pub attempt: AttemptRef,
    /// The idempotency key: at most [`AttemptKeys::MAX_KEY_BYTES`] bytes of printable ASCII.
    pub key: String,
}

impl AttemptKeys {
    /// The maximum number of keys in one message.
    pub const MAX_KEYS: usize = 512;

    /// The maximum length of a key, in bytes.
    pub const MAX_KEY_BYTES: usize = 512;

    fn is_valid(&self) -> bool {
        self.keys.len() <= Self::MAX_KEYS && self.keys.iter().all(|one| Self::is_key(&one.key))
    }

    pub(crate) fn is_key(key: &str) -> bool {
        key.len() <= Self::MAX_KEY_BYTES && key.bytes().all(|byte| byte.is_ascii_graphic())
    }
}

/// A forager process's last message, sent once it runs no attempts and will start none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Goodbye {
    /// The forager's name, as in its hellos.
    pub name: Name,
    /// The random number that identifies the forager process, as in its hellos.
    pub process: u64,
    /// Attempts that have ended, but whose results no leader has confirmed.
    pub ended: Vec<AttemptRef>,
}

/// Announces a forager's labels. If the forager has any, this is the first message of each session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForagerLabels {
    /// The labels. Their number and size must satisfy [`labels_fit`].
    pub labels: Labels,
}

/// A forager's offer to queue attempts beyond its slots, sent if its `prefetch` is automatic. Each offer replaces the
/// previous offer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prefetch {
    /// The number of attempts, at most [`Prefetch::MAX_DEPTH`].
    pub depth: u32,
    /// The tools whose recent attempts on this forager were short.
    pub tools: Vec<Name>,
}

impl Prefetch {
    /// The maximum number of attempts that a forager may offer to queue.
    pub const MAX_DEPTH: u32 = 1_024;
}

/// One part of arguments that are too large to fit in an assignment. A session stores one set of such arguments at a
/// time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArgsPart {
    /// The byte offset of `text` in the arguments. A part at offset 0 replaces the session's stored arguments.
    pub offset: usize,
    /// The length of the whole JSON text, at most [`LARGEST_ARGS_BYTES`]. A length of 0 discards the session's stored
    /// arguments.
    pub total: usize,
    /// This part's slice of the JSON text.
    pub text: String,
}

/// Announces that the attempt's next assignment uses the arguments that the session has received in parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UseArgs {
    /// The attempt whose assignment follows.
    pub attempt: AttemptRef,
}

/// Requests the next chunk of an attempt's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRead {
    /// The request id, repeated in the reply.
    pub request: u64,
    /// The attempt whose log is requested.
    pub attempt: AttemptRef,
    /// The byte offset to read from, counted from the start of the attempt's output.
    pub offset: u64,
}

/// The reply to a [`LogRead`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogChunk {
    /// The id of the request that this answers.
    pub request: u64,
    /// Whether the forager has a log of the attempt.
    pub found: bool,
    /// Whether the log can still grow.
    pub running: bool,
    /// The number of bytes between the requested offset and `text` that were not kept.
    pub omitted: u64,
    /// At most [`LARGEST_LOG_BYTES`] of the log, with invalid UTF-8 replaced.
    pub text: String,
    /// The offset after `text`.
    pub next: u64,
    /// Whether a request for `next` would return more text now.
    pub more: bool,
}

impl Extension {
    /// The protocol level that introduced this message.
    pub const fn since(&self) -> ProtocolLevel {
        match self {
            Self::Limits(_)
            | Self::Grace(_)
            | Self::Goodbye(_)
            | Self::Labels(_)
            | Self::Prefetch(_)
            | Self::ArgsPart(_)
            | Self::UseArgs(_)
            | Self::LogRead(_)
            | Self::LogChunk(_) => ProtocolLevel::V2,
            Self::Keys(_)
            | Self::HistoryRead(_)
            | Self::HistoryChunk(_)
            | Self::LongestLease(_)
            | Self::MaskedResult(_)
            | Self::ClusterStore(_)
            | Self::ForagerStore(_)
            | Self::Files(_)
            | Self::BundleRead(_)
            | Self::BundleChunk(_)
            | Self::InputsRead(_)
            | Self::InputsPage(_)
            | Self::Transfers(_)
            | Self::FilesResult(_)
            | Self::LogBytes(_)
            | Self::Capacity(_)
            | Self::Resources(_)
            | Self::Usage(_)
            | Self::Workers(_)
            | Self::NeedsSlot(_) => ProtocolLevel::V3,
            Self::Disk(_) | Self::Profile(_) | Self::StoreRequests(_) => ProtocolLevel::V4,
        }
    }

    /// Encodes the message as the text of a frame.
    #[expect(clippy::missing_panics_doc, reason = "names and numbers always serialize")]
    pub fn encode(&self) -> String {
        serde_json::to_string(self).expect("names and numbers serialize")
    }

    /// Returns `None` unless the frame is a valid extension for a session at `level`.
    pub fn decode_at(frame: &[u8], level: ProtocolLevel) -> Option<Self> {
        let Typed { name } = serde_json::from_slice(frame).ok()?;
        Self::of_json(&name, frame).filter(|extension| extension.since() <= level)
    }

    pub(crate) fn of_json(name: &str, frame: &[u8]) -> Option<Self> {
        Some(match name {
            "queen.limits" => Self::Limits(serde_json::from_slice(frame).ok()?),
            "task.grace" => Self::Grace(serde_json::from_slice(frame).ok()?),
            "forager.goodbye" => Self::Goodbye(parse_if(frame, |sent: &Goodbye| sent.ended.len() <= MAX_ATTEMPTS)?),
            "forager.labels" => Self::Labels(parse_if(frame, |sent: &ForagerLabels| labels_fit(&sent.labels))?),
            "forager.prefetch" => Self::Prefetch(parse_if(frame, |offer: &Prefetch| {
                offer.depth <= Prefetch::MAX_DEPTH && offer.tools.len() <= MAX_NAMES
            })?),
            "queen.args" => Self::ArgsPart(parse_if(frame, |part: &ArgsPart| part.total <= LARGEST_ARGS_BYTES)?),
            "task.masked_result" => Self::MaskedResult(serde_json::from_slice(frame).ok()?),
            "task.keys" => Self::Keys(parse_if(frame, AttemptKeys::is_valid)?),
            "task.args" => Self::UseArgs(serde_json::from_slice(frame).ok()?),
            "task.log_read" => Self::LogRead(serde_json::from_slice(frame).ok()?),
            "task.log_chunk" => {
                Self::LogChunk(parse_if(frame, |chunk: &LogChunk| chunk.text.len() <= 3 * LARGEST_LOG_BYTES)?)
            }
            "queen.history_read" => Self::HistoryRead(serde_json::from_slice(frame).ok()?),
            "forager.history_chunk" => Self::HistoryChunk(parse_if(frame, |chunk: &HistoryChunk| {
                chunk.attempts.len() <= HistoryChunk::MAX_ATTEMPTS
            })?),
            "forager.lease" => Self::LongestLease(serde_json::from_slice(frame).ok()?),
            "queen.store" => Self::ClusterStore(serde_json::from_slice(frame).ok()?),
            "forager.store" => {
                Self::ForagerStore(parse_if(frame, |sent: &ForagerStore| sent.detail.len() <= LARGEST_TEXT_BYTES)?)
            }
            "task.files" => Self::Files(Box::new(parse_if(frame, TaskFiles::is_valid)?)),
            "forager.bundle_read" => Self::BundleRead(serde_json::from_slice(frame).ok()?),
            "queen.bundle_chunk" => {
                Self::BundleChunk(parse_if(frame, |chunk: &BundleChunk| chunk.data.len() <= BundleChunk::MAX_BYTES)?)
            }
            "task.inputs_read" => Self::InputsRead(serde_json::from_slice(frame).ok()?),
            "task.inputs" => {
                Self::InputsPage(parse_if(frame, |page: &InputsPage| page.sources.len() <= InputsPage::MAX_SOURCES)?)
            }
            "forager.transfers" => Self::Transfers(parse_if(frame, Transfers::is_valid)?),
            "task.files_result" => {
                Self::FilesResult(Box::new(parse_if(frame, |it: &FilesResult| it.attempt.owns(&it.outputs))?))
            }
            "task.log_bytes" => {
                Self::LogBytes(parse_if(frame, |chunk: &LogBytes| chunk.data.len() <= LARGEST_LOG_BYTES)?)
            }
            "forager.resources" => Self::Capacity(serde_json::from_slice(frame).ok()?),
            "task.resources" => {
                Self::Resources(parse_if(frame, |it: &TaskResources| TaskResources::is_request(&it.resources))?)
            }
            "task.usage" => Self::Usage(parse_if(frame, AttemptUsages::is_valid)?),
            "forager.workers" => Self::Workers(parse_if(frame, WorkerReport::is_valid)?),
            "task.needs_slot" => {
                Self::NeedsSlot(parse_if(frame, |sent: &NeedsSlot| sent.attempts.len() <= NeedsSlot::MAX_ATTEMPTS)?)
            }
            "forager.disk" => Self::Disk(serde_json::from_slice(frame).ok()?),
            "forager.store_requests" => Self::StoreRequests(serde_json::from_slice(frame).ok()?),
            "forager.profile" => Self::Profile(Box::new(parse_if(frame, |sent: &Profile| labels_fit(&sent.labels))?)),
            _ => return None,
        })
    }
}

fn parse_if<T: DeserializeOwned>(frame: &[u8], is_valid: impl FnOnce(&T) -> bool) -> Option<T> {
    serde_json::from_slice(frame).ok().filter(is_valid)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) const GOLDEN: [&str; 12] = [
        r#"{"type":"task.needs_slot","attempts":[{"graph":1,"node":2,"index":0,"fence":77}],"has_rate":true}"#,
        r#"{"type":"task.keys","keys":[{"attempt":{"graph":1,"node":2,"index":0,"fence":77},"key":"g@1/send/9f2c-0"}]}"#,
        r#"{"type":"task.masked_result","attempt":{"graph":1,"node":2,"index":0,"fence":77},"result":{"key":"***"}}"#,
        r#"{"type":"forager.prefetch","depth":64,"tools":["echo"]}"#,
        r#"{"type":"forager.labels","labels":{"gpu":"a100"}}"#,
        r#"{"type":"queen.limits","epoch":7,"result_bytes":65536}"#,
        r#"{"type":"task.grace","attempt":{"graph":1,"node":2,"index":0,"fence":77},"grace_ms":300000}"#,
        r#"{"type":"forager.goodbye","name":"forager-1","process":4242,"ended":[]}"#,
        r#"{"type":"queen.args","offset":0,"total":2000000,"text":"[1,2,"}"#,
        r#"{"type":"task.args","attempt":{"graph":1,"node":2,"index":0,"fence":77}}"#,
        r#"{"type":"task.log_read","request":4,"attempt":{"graph":1,"node":2,"index":0,"fence":77},"offset":8}"#,
        r#"{"type":"task.log_chunk","request":4,"found":true,"running":true,"omitted":0,"text":"a.csv","next":13,"more":false}"#,
    ];

    #[test]
    fn extensions_match_their_documented_bytes_and_are_rejected_below_their_protocol_level() {
        for text in GOLDEN {
            assert!(include_str!("../DESIGN.md").contains(text), "{text}");
            let level =
                if ["task.keys", "masked_result", "needs_slot"].iter().any(|name| text.contains(name)) { 3 } else { 2 };
            assert_eq!(Extension::decode_at(text.as_bytes(), ProtocolLevel(level)).expect(text).encode(), text);
            assert_eq!(Extension::decode_at(text.as_bytes(), ProtocolLevel(level - 1)), None);
        }
    }

    #[test]
    fn history_messages_match_their_documented_bytes_and_require_protocol_level_3() {
        for text in [
            r#"{"type":"forager.lease","epoch":7,"lease_ms":9990}"#,
            r#"{"type":"queen.history_read","request":5,"from":70,"before":9000,"after":null}"#,
            r#"{"type":"forager.history_chunk","request":5,"irrevocable_since":1000,"others_since":1000,"attempts":[{"attempt":{"graph":1,"node":2,"index":0,"fence":77},"effects":"irrevocable","start":{"at":2000,"graph":"payroll","node":"pay","array":false,"args":"[7]","args_digest":"9f2c41d07be35a6688c0d1e4f7a3b529"},"end":{"at":3000,"outcome":"succeeded","result":"true"}}],"more":false}"#,
        ] {
            assert!(include_str!("../DESIGN.md").contains(text), "{text}");
            assert_eq!(Extension::decode_at(text.as_bytes(), ProtocolLevel::V3).expect(text).encode(), text);
            assert_eq!(Extension::decode_at(text.as_bytes(), ProtocolLevel::V2), None);
        }
    }

    #[test]
    fn an_idempotency_key_that_is_too_long_or_contains_nul_is_rejected() {
        for key in ["a\\u0000b".to_owned(), "k".repeat(AttemptKeys::MAX_KEY_BYTES + 1)] {
            let text = GOLDEN.iter().find(|text| text.contains("task.keys")).expect("it is there");
            assert_eq!(Extension::decode_at(text.replace("9f2c", &key).as_bytes(), ProtocolLevel::V3), None);
        }
    }

    #[test]
    fn a_session_negotiates_the_lower_of_the_two_protocol_levels() {
        let offers = [None, Some("x"), Some("0"), Some("1"), Some("2"), Some("9")];
        assert_eq!(offers.map(|offer| ProtocolLevel::V2.negotiate(offer).0), [1, 1, 1, 1, 2, 2]);
    }
}

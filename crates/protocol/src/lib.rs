//! The protocol between queens and foragers: messages, their two encodings, and size limits.
//!
//! The crate is pure: it uses no clock, socket, disk, thread or random number. Its `DESIGN.md` shows every message and
//! the rules for retries.

mod attempt;
mod bounds;
mod codec;
mod compat;
mod direction;
mod disk;
mod error;
mod extension;
mod files;
mod forager_message;
mod frame;
#[cfg(test)]
mod fuzz;
pub mod headers;
mod history;
mod json;
mod json_text;
mod log_bytes;
mod outcome;
mod queen_message;
mod resources;
mod running_digest;
#[doc(hidden)]
pub mod session;
mod store_requests;
mod wire;
mod workers;

pub use attempt::AttemptRef;
pub use bounds::{
    LARGEST_ARGS_BYTES, LARGEST_FRAME_BYTES, LARGEST_LOG_BYTES, LARGEST_TEXT_BYTES, MAX_ATTEMPTS, MAX_MESSAGES,
    MAX_NAMES, transfer_time,
};
pub use codec::{Codec, Message};
#[expect(deprecated, reason = "a released name")]
pub use compat::negotiate_level;
pub use disk::DiskReport;
pub use error::{Bounded, DecodeError, EncodeError};
pub use extension::{
    ArgsPart, AttemptKey, AttemptKeys, ClusterLimits, Extension, ForagerLabels, Goodbye, Grace, LogChunk, LogRead,
    MaskedResult, NeedsSlot, Prefetch, UseArgs,
};
pub use files::{
    BundleChunk, BundleRead, ClusterStore, FilesResult, ForagerStore, InputSource, InputsPage, InputsRead, StoreStatus,
    TaskFiles, Transfer, Transfers,
};
pub use forager_message::{
    Accept, Cancelled, ClassSlots, ForagerMessage, Heartbeat, Hello, Load, Log, Reject, RejectReason, Returned,
    TaskResult,
};
pub use frame::Frame;
pub use history::{HistoryChunk, HistoryRead, LongestLease, PastAttempt, PastEnd, PastOutcome, PastStart};
pub use json_text::{InvalidJson, JsonText};
pub use log_bytes::LogBytes;
pub use outcome::{FailureKind, Outcome};
pub use queen_message::{
    Assign, Cancel, CancelReason, Confirmed, HeartbeatAck, LogRequest, MemberAddress, QueenMessage, Recall, Refused,
    Welcome, Work,
};
pub use resources::{AttemptUsage, AttemptUsages, ForagerResources, TaskResources};
pub use running_digest::{RunningDigest, splitmix64};
pub use store_requests::{RequestTotals, StoreRequests};
pub use workers::{WaitingAttempt, WorkerReport, WorkerWait};

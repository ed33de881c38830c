//! Replicates the scheduler's log with Raft. This is the only crate that uses openraft.
//!
//! Other crates use a [`Replica`] to propose entries in an epoch, read the replicated state and find the leader.
//! openraft runs consensus, a [`LogEngine`](antfarm_storage::LogEngine) stores the log and the vote, and peers exchange
//! frames over a [`Net`](antfarm_env::Net). This crate's `DESIGN.md` states what is durable when.

pub mod backup;
#[doc(hidden)]
pub mod bad_entry;
mod blocking;
mod bootstrap;
mod checkpoints;
mod codec;
mod compaction;
mod compat;
mod config;
mod core;
mod disk_watch;
mod drafts;
mod durations;
mod election;
mod error;
mod failover;
mod feed;
#[cfg(test)]
mod fuzz;
mod garbage;
#[doc(hidden)]
pub mod health;
mod identity;
mod levels;
mod lineage;
mod log_store;
mod member;
mod membership;
mod memory_watch;
mod metrics;
pub mod offline;
mod raft_id;
mod record;
mod regressions;
mod repair;
mod replica;
mod runtime;
mod scrub;
mod simulated_runtime;
mod snapshot;
mod start;
mod state_lock;
mod state_machine;
mod status;
mod tasks;
mod timing;
mod transport;
mod types;
mod watched_engine;

#[cfg(test)]
mod openraft_follower_tests;
#[cfg(test)]
mod openraft_suite;

/// The length and limit of one of a replica's queues.
pub use antfarm_storage::QueueLength;
pub use checkpoints::Checkpoints;
pub use compaction::{Compaction, StorageUsage};
#[expect(deprecated, reason = "these names were released")]
pub use compat::Office;
pub use config::{InvalidConfig, ReplicaConfig};
pub use durations::Timed;
pub use error::{ChangeError, Failure, NotLeading, ProposeError, StartError, TransferError};
pub use failover::ElectionCause;
pub use feed::{Gap, Outcomes};
#[doc(hidden)]
pub use identity::stored_generation;
pub use levels::SupportedLevels;
pub use member::Member;
pub use membership::{Change, Changed};
pub use openraft::AsyncRuntime;
#[doc(hidden)]
pub use raft_id::split_raft_id;
pub use record::{StoredVote, stored_vote, term_of_record};
pub use regressions::LogRegression;
#[doc(hidden)]
pub use repair::{MemberRole, Redundancy, RepairConfig, Waiting, majority_would_repair};
pub use replica::{ConfirmedLeadership, Pending, Replica};
#[doc(hidden)]
pub use scrub::Scrubbed;
pub use simulated_runtime::{SimulatedRuntime, TaskOwner};
pub use status::{Leadership, MemberStatus, ReplicaStatus};
pub use timing::{Latency, SilenceLimit};
pub use transport::ForeignQueen;

/// The production runtime: tokio.
pub type SystemRuntime = openraft_rt_tokio::TokioRuntime;

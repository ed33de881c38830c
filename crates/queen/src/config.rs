//! A queen's TOML configuration. Bounds and relations between values are checked before the queen starts.
//!
//! `config/settings.rs` lists every key with its bounds and description. [`QueenConfig::print`] prints that list with
//! the effective values.

mod backup;
mod check;
pub(crate) mod notify;
mod options;
mod parse;
mod print;
mod settings;
mod store;
#[cfg(test)]
mod tests;
mod text;

use std::collections::BTreeMap;
use std::path::PathBuf;

use antfarm_model::{Limits, MemberId, Name, Span};
use antfarm_replication::{Member, ReplicaConfig};
use antfarm_scheduler::Policy;
use serde::{Deserialize, Serialize};

pub use options::QueenOptions;
pub use parse::InvalidConfig;
pub use text::Size;

/// A queen's configuration, read at startup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QueenConfig {
    /// The member id. It must never be reused within a cluster.
    pub id: MemberId,
    /// The name of the cluster.
    pub cluster_id: Name,
    /// The directory for the Raft log, snapshots and member identity.
    pub data_dir: PathBuf,
    /// The listen address for clients and foragers (`host:port`). In a file, it defaults to this queen's entry in
    /// `initial_members`.
    pub http: String,
    /// The address that clients and foragers connect to, if it differs from the listen address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise_http: Option<String>,
    /// The address that other queens connect to, if it differs from the listen address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise_raft: Option<String>,
    /// Allows listening on non-loopback addresses without enforcing TLS and tokens.
    #[serde(default)]
    pub insecure: bool,
    /// The members of a new cluster, including this queen. Empty if the queen joins an existing cluster.
    #[serde(default)]
    pub initial_members: Vec<InitialMember>,
    /// The Raft addresses (`host:port`) of queens in an existing cluster to join.
    #[serde(default)]
    pub join: Vec<String>,
    /// Scheduler settings.
    #[serde(default)]
    pub scheduler: SchedulerConfig,
    /// Forager lease settings.
    #[serde(default)]
    pub lease: LeaseConfig,
    /// Raft settings. In a file, `raft = "ADDR"` is short for a table with only that `address`.
    pub raft: RaftConfig,
    /// Log and snapshot settings.
    #[serde(default)]
    pub storage: StorageConfig,
    /// Size and connection limits.
    #[serde(default)]
    pub limits: LimitsConfig,
    /// Retention of finished graphs and their ids.
    #[serde(default)]
    pub retention: RetentionConfig,
}

/// A member of a new cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InitialMember {
    /// The member id.
    pub id: MemberId,
    /// The address that clients and foragers connect to (`host:port`).
    pub http: String,
    /// The address that other queens connect to (`host:port`).
    pub raft: String,
}

/// The `[scheduler]` section.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SchedulerConfig {
    /// Interval between checks for deadlines, backoff and lost foragers.
    #[serde(with = "text::span")]
    pub tick: Span,
    /// How long an assignment may stay unacknowledged before the same attempt is sent again.
    #[serde(with = "text::span")]
    pub assign_timeout: Span,
    /// The default placement policy. [`QueenOptions::placement`] overrides it to select any other policy.
    pub placement: Placement,
    /// An instance fails as poison after its forager is lost this many times in a row.
    pub poison_limit: u32,
}

/// The policy for choosing among eligible foragers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Placement {
    /// The first eligible forager in registration order.
    #[default]
    RegistryOrder,
}

/// The `[lease]` section, which sets how long foragers may run guarded attempts without a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LeaseConfig {
    /// How long a lease lasts.
    #[serde(with = "text::span")]
    pub ttl: Span,
    /// Interval between forager heartbeats.
    #[serde(with = "text::span")]
    pub heartbeat: Span,
    /// Maximum clock drift between two machines, in percent.
    pub drift_percent: u32,
}

/// The `[raft]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RaftConfig {
    /// The listen address for Raft traffic (`host:port`). In a file, it defaults to this queen's entry in
    /// `initial_members`.
    pub address: String,
    /// Interval between leader heartbeats.
    #[serde(with = "text::span", default = "RaftConfig::default_heartbeat")]
    pub heartbeat: Span,
    /// Minimum time without a leader heartbeat before a follower starts an election.
    #[serde(with = "text::span", default = "RaftConfig::default_election_timeout_min")]
    pub election_timeout_min: Span,
    /// Upper bound of the randomized election timeout.
    #[serde(with = "text::span", default = "RaftConfig::default_election_timeout_max")]
    pub election_timeout_max: Span,
}

/// The `[storage]` section.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct StorageConfig {
    /// The log engine.
    pub engine: EngineKind,
    /// Minimum amount of log written between two snapshots.
    pub snapshot_floor: Size,
    /// Number of log entries retained after a snapshot, so that lagging followers can catch up from the log.
    pub entries_kept: u64,
}

/// A log engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EngineKind {
    /// Segmented append-only files.
    #[default]
    Segments,
    /// The sled embedded database.
    Sled,
}

/// The `[limits]` section.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LimitsConfig {
    /// Maximum size of a graph document.
    pub graph_bytes: Size,
    /// Maximum number of nodes in a graph.
    pub nodes: u32,
    /// Maximum size of a Raft log entry.
    pub entry_bytes: Size,
    /// Maximum size of a result, as JSON.
    pub result_bytes: Size,
    /// Maximum size of a frame between processes.
    pub frame_bytes: Size,
    /// Maximum number of concurrent client and forager connections. A further one replaces the slowest.
    pub connections: u32,
}

/// The `[retention]` section.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RetentionConfig {
    /// How long a finished graph is kept.
    #[serde(with = "text::span")]
    pub finished: Span,
    /// How long the id of a removed graph stays reserved.
    #[serde(with = "text::span")]
    pub dedupe_window: Span,
}

impl QueenConfig {
    /// The address that clients and foragers connect to (`host:port`).
    pub fn advertised_http(&self) -> &str {
        self.advertise_http.as_deref().or(self.own().map(|own| own.http.as_str())).unwrap_or(&self.http)
    }

    /// The address that other queens connect to (`host:port`).
    pub fn advertised_raft(&self) -> &str {
        self.advertise_raft.as_deref().or(self.own().map(|own| own.raft.as_str())).unwrap_or(&self.raft.address)
    }

    /// The configuration of this queen's Raft replica.
    pub fn replica(&self) -> ReplicaConfig {
        let members: BTreeMap<MemberId, Member> = self
            .initial_members
            .iter()
            .map(|member| (member.id, Member { raft: member.raft.clone(), http: member.http.clone() }))
            .collect();
        ReplicaConfig {
            heartbeat: self.raft.heartbeat.to_std(),
            election_timeout_min: self.raft.election_timeout_min.to_std(),
            election_timeout_max: self.raft.election_timeout_max.to_std(),
            limits: self.limits.limits(),
            snapshot_floor_bytes: self.storage.snapshot_floor.0,
            entries_kept: self.storage.entries_kept,
            join: self.join.clone(),
            ..ReplicaConfig::new(self.cluster_id.clone(), self.id, self.raft.address.clone(), members)
        }
    }

    /// The lease and retention settings that the scheduler uses.
    pub fn policy(&self) -> Policy {
        Policy {
            heartbeat: self.lease.heartbeat,
            lease_ttl: self.lease.ttl,
            drift_percent: self.lease.drift_percent,
            retention: self.retention.finished,
            dedupe_window: self.retention.dedupe_window,
        }
    }

    /// This queen's entry in `initial_members`.
    fn own(&self) -> Option<&InitialMember> {
        self.initial_members.iter().find(|member| member.id == self.id)
    }
}

impl LimitsConfig {
    /// Converts to the `Limits` that the other crates use. Sizes that overflow a `u32` field saturate.
    pub fn limits(&self) -> Limits {
        let short = |size: Size| u32::try_from(size.0).unwrap_or(u32::MAX);
        Limits {
            graph_bytes: self.graph_bytes.0,
            nodes: self.nodes,
            entry_bytes: short(self.entry_bytes),
            result_bytes: short(self.result_bytes),
            frame_bytes: short(self.frame_bytes),
        }
    }
}

impl RaftConfig {
    /// The default Raft settings with this listen address.
    pub fn new(address: String) -> Self {
        Self {
            address,
            heartbeat: Self::default_heartbeat(),
            election_timeout_min: Self::default_election_timeout_min(),
            election_timeout_max: Self::default_election_timeout_max(),
        }
    }

    fn default_heartbeat() -> Span {
        Span(50)
    }

    fn default_election_timeout_min() -> Span {
        Span(150)
    }

    fn default_election_timeout_max() -> Span {
        Span(300)
    }
}

impl Default for SchedulerConfig {
    fn default() -> Self {
        Self { tick: Span(250), assign_timeout: Span::from_secs(5), placement: Placement::default(), poison_limit: 3 }
    }
}

impl Default for LeaseConfig {
    fn default() -> Self {
        let Policy { heartbeat, lease_ttl, drift_percent, .. } = Policy::default();
        Self { ttl: lease_ttl, heartbeat, drift_percent }
    }
}

impl Default for StorageConfig {
    fn default() -> Self {
        Self { engine: EngineKind::default(), snapshot_floor: Size(16 << 20), entries_kept: 512 }
    }
}

impl Default for LimitsConfig {
    fn default() -> Self {
        let limits = Limits::default();
        Self {
            graph_bytes: Size(limits.graph_bytes),
            nodes: limits.nodes,
            entry_bytes: Size(limits.entry_bytes.into()),
            result_bytes: Size(limits.result_bytes.into()),
            frame_bytes: Size(limits.frame_bytes.into()),
            connections: 8_192,
        }
    }
}

impl Default for RetentionConfig {
    fn default() -> Self {
        let Policy { retention, dedupe_window, .. } = Policy::default();
        Self { finished: retention, dedupe_window }
    }
}

//! The replica's configuration, and the openraft settings derived from it.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{Limits, MemberId, Name};
use antfarm_planted::{Bug, planted};
use openraft::{Config, SnapshotPolicy};

use crate::disk_watch::STALL_TIMEOUTS;
use crate::member::Member;

/// The configuration of a replica. [`ReplicaConfig::new`] fills in the defaults.
#[derive(Debug, Clone)]
pub struct ReplicaConfig {
    /// The cluster name. Peers with a different name are refused.
    pub cluster: Name,
    /// The upper 16 bits of every epoch of a new cluster. A restored cluster ignores this setting.
    pub generation: u16,
    /// This replica's member id.
    pub member: MemberId,
    /// The address on which this replica accepts peer connections (`host:port`).
    pub raft_listen: String,
    /// The founding members, including this replica. Empty if this replica joins an existing cluster.
    pub initial_members: BTreeMap<MemberId, Member>,
    /// Raft addresses of the existing cluster that this replica joins. The replica waits until a leader adds it.
    pub join: Vec<String>,
    /// Interval between a leader's heartbeats.
    pub heartbeat: Duration,
    /// The minimum time without a leader before a follower campaigns. Must be at least three heartbeat intervals.
    pub election_timeout_min: Duration,
    /// The maximum election timeout, and how long a leader is presumed alive after its last message. Measured latency
    /// extends both periods.
    pub election_timeout_max: Duration,
    /// The minimum total size of the entries applied between two automatic snapshots.
    pub snapshot_floor_bytes: u64,
    /// How many entries before a snapshot stay in the log, so that slightly lagging followers need no snapshot.
    pub entries_kept: u64,
    /// The maximum number of proposals in flight. Further proposals wait.
    pub proposals_in_flight: usize,
    /// How many outcomes a reader of [`Replica::outcomes`](crate::Replica::outcomes) may lag before it misses some.
    pub outcomes_kept: usize,
    /// Size limits for entries and frames.
    pub limits: Limits,
}

/// Why a [`ReplicaConfig`] is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidConfig {
    /// The heartbeat interval and the election timeouts are inconsistent.
    #[error(
        "invalid election timeout ({election_min:?} to {election_max:?}): the minimum must be at least three \
         heartbeats ({heartbeat:?}), the maximum must be greater, and all must be at least a millisecond"
    )]
    Times {
        /// The heartbeat interval.
        heartbeat: Duration,
        /// The minimum election timeout.
        election_min: Duration,
        /// The maximum election timeout.
        election_max: Duration,
    },
    /// A setting is below its minimum.
    #[error("{name} is {value}, and must be at least {least}")]
    TooSmall {
        /// The name of the setting.
        name: &'static str,
        /// The configured value.
        value: u64,
        /// The minimum value.
        least: u64,
    },
    /// Two initial members have the same Raft address.
    #[error("members {first} and {second} have the same address {address}: each needs its own")]
    SharedAddress {
        /// The member with the lower id.
        first: MemberId,
        /// The member with the higher id.
        second: MemberId,
        /// The shared address.
        address: String,
    },
}

/// The bytes that a frame needs in addition to its entries.
const FRAME_OVERHEAD_BYTES: u32 = 64 << 10;

/// The size limit for the entries of one `AppendEntries` request.
const BATCH_BYTES: u32 = 512 << 10;

impl ReplicaConfig {
    /// A configuration with the defaults: heartbeat 50 ms, election timeout 150 to 300 ms.
    pub fn new(
        cluster: Name,
        member: MemberId,
        raft_listen: String,
        initial_members: BTreeMap<MemberId, Member>,
    ) -> Self {
        Self {
            cluster,
            generation: 0,
            member,
            raft_listen,
            initial_members,
            join: Vec::new(),
            heartbeat: Duration::from_millis(50),
            election_timeout_min: Duration::from_millis(150),
            election_timeout_max: Duration::from_millis(300),
            snapshot_floor_bytes: 16 << 20,
            entries_kept: 512,
            proposals_in_flight: 1024,
            outcomes_kept: 4096,
            limits: Limits::default(),
        }
    }

    /// Checks that the settings are in range and consistent with each other.
    pub fn check(&self) -> Result<(), InvalidConfig> {
        let (heartbeat, min, max) = (self.heartbeat, self.election_timeout_min, self.election_timeout_max);
        if heartbeat < Duration::from_millis(1) || min < heartbeat * 3 || max <= min {
            return Err(InvalidConfig::Times { heartbeat, election_min: min, election_max: max });
        }
        let least = |name, value: u64, least| {
            if value < least { Err(InvalidConfig::TooSmall { name, value, least }) } else { Ok(()) }
        };
        least("entry_bytes", u64::from(self.limits.entry_bytes), 1024)?;
        least(
            "frame_bytes",
            u64::from(self.limits.frame_bytes),
            u64::from(self.limits.entry_bytes) + u64::from(FRAME_OVERHEAD_BYTES),
        )?;
        least("proposals_in_flight", self.proposals_in_flight as u64, 1)?;
        least("outcomes_kept", self.outcomes_kept as u64, 1)?;
        let mut addresses = BTreeMap::new();
        for (id, member) in &self.initial_members {
            if let Some(first) = addresses.insert(&member.raft, *id) {
                return Err(InvalidConfig::SharedAddress { first, second: *id, address: member.raft.clone() });
            }
        }
        Ok(())
    }

    /// The Raft addresses of the other queens that this configuration names.
    pub(crate) fn peer_addresses(&self) -> Vec<String> {
        let initial = self.initial_members.iter().filter(|(id, _)| **id != self.member);
        initial.map(|(_, member)| &member.raft).chain(&self.join).cloned().collect()
    }

    /// The size limit for a batch of entries; a single larger entry is sent alone. A batch must fit within the frame
    /// limit of a peer that runs Antfarm 0.1.0 with the same settings.
    pub(crate) fn entries_bytes(&self) -> usize {
        BATCH_BYTES.min(self.limits.frame_bytes - FRAME_OVERHEAD_BYTES) as usize
    }

    /// The number of entries between checks of whether a snapshot is due. It scales with `entries_kept`, so that the
    /// log's length stays close to `entries_kept`.
    fn entries_between_checks(&self) -> u64 {
        if planted(Bug::PurgedAtOnce) {
            return 1;
        }
        (self.entries_kept / 2).clamp(1, MAX_ENTRIES_BETWEEN_CHECKS)
    }

    /// How long pending writes may make no progress before the disk is considered stalled.
    pub(crate) fn disk_stall_limit(&self) -> Duration {
        self.election_timeout_max * STALL_TIMEOUTS
    }

    /// Builds the openraft configuration. `DESIGN.md` explains each value that differs from openraft's default.
    pub(crate) fn to_openraft(&self) -> Result<Config, openraft::ConfigError> {
        Config {
            cluster_name: self.cluster.to_string(),
            enable_tick: false,
            enable_elect: false,
            heartbeat_interval: OPENRAFT_HEARTBEAT_MS,
            election_timeout_min: OPENRAFT_ELECTION_MS,
            election_timeout_max: OPENRAFT_ELECTION_MS + 1,
            enable_leader_restore: Some(planted(Bug::OfficeResumed)),
            enable_pre_vote: Some(true),
            allow_log_reversion: Some(true),
            install_snapshot_timeout: SNAPSHOT_TIMEOUT_MS,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.entries_between_checks()),
            replication_lag_threshold: u64::MAX,
            max_in_snapshot_log_to_keep: if planted(Bug::PurgedAtOnce) { 0 } else { self.entries_kept },
            purge_batch_size: PURGE_BATCH_ENTRIES.min(self.entries_between_checks()),
            backoff: Some(RECONNECT_BACKOFF.to_owned()),
            ..Config::default()
        }
        .validate()
    }
}

/// With its own timers disabled, openraft uses these two constants only as request deadlines and as its leader lease.
/// `election/` and the transport enforce shorter timeouts, based on measured latency.
const OPENRAFT_HEARTBEAT_MS: u64 = 10 * 1000;
const OPENRAFT_ELECTION_MS: u64 = 60 * 60 * 1000;

/// The timeout for a whole snapshot transfer. Each chunk also has its own deadline.
const SNAPSHOT_TIMEOUT_MS: u64 = 10 * 60 * 1000;

/// The maximum number of entries between two checks of whether a snapshot is due.
const MAX_ENTRIES_BETWEEN_CHECKS: u64 = 256;

const PURGE_BATCH_ENTRIES: u64 = 64;

/// How long replication waits before it tries an unreachable peer again.
const RECONNECT_BACKOFF: &str = "20ms 40ms ...200ms";

//! Measures round trips, syncs and contact with peers, and derives the timeouts that depend on them.
//!
//! Only liveness depends on these values. Leases and linearizable reads use openraft's acknowledgements.

mod jitter;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;

use self::jitter::Jitter;
use crate::config::ReplicaConfig;
use crate::raft_id::RaftId;

/// Interval between two pings to a peer.
pub(crate) const PING_INTERVAL: Duration = Duration::from_millis(250);

/// The round-trip estimate is the minimum of this many samples, so that one pause or retransmission does not slow the
/// next failover.
const SAMPLES: usize = 3;

/// A peer's round-trip estimate is ignored if its last sample is older than this.
const SAMPLE_LIFETIME: Duration = Duration::from_millis(1_500);

/// The upper bound of a latency sample, which also bounds every derived timeout.
const MAX_SAMPLE: Duration = Duration::from_secs(1);

/// On a fast network, a leader has lost its quorum after this long without replies.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(1);

/// How much a request's timeout is extended if the peer keeps sending on other connections. It exceeds the one second
/// after which TCP retransmits a lost SYN.
const EXTENSION: Duration = Duration::from_millis(1_200);

/// An adaptive silence limit is two heartbeat intervals plus this multiple of the jitter.
const JITTER_FACTOR: u32 = 4;

/// A lower jitter does not shorten the silence limit further, because the first delay on a quiet machine has no warning.
const MIN_JITTER: Duration = Duration::from_millis(10);

/// How long a leader may be silent before a follower reports it as failed.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SilenceLimit {
    /// The election timeouts determine it.
    Fixed,
    /// It is shorter than the fixed limit while heartbeats arrive on time.
    Adaptive,
}

/// The two steps of finding a leader silent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SilenceTimeouts {
    /// How long a follower waits for any byte before it sends a ping.
    pub(crate) ping_after: Duration,
    pub(crate) reply_within: Duration,
    /// How much longer both steps would take with the fixed limit.
    pub(crate) shortened_by: Duration,
}

impl SilenceTimeouts {
    /// How long a leader may be silent.
    pub(crate) fn limit(self) -> Duration {
        self.ping_after + self.reply_within
    }
}

/// The latency that a replica currently measures.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Latency {
    /// The round-trip time to the slowest voter that replies.
    pub round_trip: Duration,
    /// How long the last local log write took to become durable.
    pub sync: Duration,
}

impl Latency {
    /// Expected time to commit a small entry that has to wait for one earlier batch.
    pub fn commit(self) -> Duration {
        2 * (self.round_trip + self.sync)
    }

    /// The expected time from a leader's failure to its successor's first commit, excluding the configured timeouts.
    pub fn failover(self) -> Duration {
        16 * self.round_trip + 6 * self.sync
    }
}

/// The duration of the last log write. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct LastSync(Arc<Mutex<Duration>>);

impl LastSync {
    pub(crate) fn record(&self, took: Duration) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = took.min(MAX_SAMPLE);
    }

    fn duration(&self) -> Duration {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A replica's configured timeouts and measured latencies.
pub(crate) struct Timing {
    pub(crate) heartbeat: Duration,
    pub(crate) election_min: Duration,
    pub(crate) election_max: Duration,
    pub(crate) last_sync: LastSync,
    env: Env,
    member: RaftId,
    measured: Mutex<Measured>,
}

#[derive(Default)]
struct Measured {
    voters: BTreeSet<RaftId>,
    peers: BTreeMap<RaftId, Peer>,
    /// `None` with a fixed silence limit.
    jitter: Option<Jitter>,
}

/// The measurements for one peer. Times are on the monotonic clock.
#[derive(Default)]
struct Peer {
    round_trips: VecDeque<Duration>,
    sampled_at: Duration,
    /// When bytes last arrived from the peer.
    seen_at: Option<Duration>,
    /// When the peer last granted a vote or responded to replication.
    followed_at: Option<Duration>,
    /// The time spent on failed pings since bytes last arrived from the peer.
    silent_for: Duration,
    /// When an empty replica at the peer's address last refused a connection.
    empty_at: Option<Duration>,
}

impl Peer {
    fn round_trip(&self, now: Duration) -> Option<Duration> {
        self.round_trips.iter().min().copied().filter(|_| now <= self.sampled_at + SAMPLE_LIFETIME)
    }
}

impl Timing {
    pub(crate) fn new(env: Env, config: &ReplicaConfig, silence: SilenceLimit, member: RaftId) -> Self {
        let jitter = (silence == SilenceLimit::Adaptive).then(|| Jitter::new(config.heartbeat));
        Self {
            heartbeat: config.heartbeat,
            election_min: config.election_timeout_min,
            election_max: config.election_timeout_max,
            last_sync: LastSync::default(),
            env,
            member,
            measured: Mutex::new(Measured { jitter, ..Measured::default() }),
        }
    }

    pub(crate) fn set_voters(&self, voters: BTreeSet<RaftId>) {
        self.measured().voters = voters;
    }

    /// Whether this replica and `member` are both voters.
    pub(crate) fn votes_with(&self, member: RaftId) -> bool {
        let measured = self.measured();
        measured.voters.contains(&self.member) && measured.voters.contains(&member)
    }

    pub(crate) fn record_heartbeat(&self, term: u64) {
        if let Some(jitter) = &mut self.measured().jitter {
            jitter.record_heartbeat(term, self.env.monotonic());
        }
    }

    /// Records that a leader which was found silent after `gap` was only slow.
    pub(crate) fn record_false_alarm(&self, gap: Duration) {
        if let Some(jitter) = &mut self.measured().jitter {
            jitter.record_gap(gap);
        }
    }

    pub(crate) fn silence_timeouts(&self) -> SilenceTimeouts {
        let (ping_after, reply_within) = (self.election_min.max(self.election_max / 2), self.election_max / 3);
        let (fixed, latency) = (ping_after + reply_within, self.latency());
        let jitter = self.measured().jitter.as_ref().and_then(Jitter::longest);
        let adaptive = jitter.map_or(fixed, |jitter| 2 * self.heartbeat + JITTER_FACTOR * jitter.max(MIN_JITTER));
        let scaled =
            |step: Duration| if adaptive < fixed { step.mul_f64(adaptive.div_duration_f64(fixed)) } else { step };
        SilenceTimeouts {
            ping_after: scaled(ping_after) + 2 * latency.round_trip,
            reply_within: scaled(reply_within) + 2 * latency.round_trip,
            shortened_by: fixed.saturating_sub(adaptive),
        }
    }

    pub(crate) fn record_round_trip(&self, member: RaftId, took: Duration) {
        self.update(member, |peer, now| {
            peer.round_trips.push_front(took.min(MAX_SAMPLE));
            peer.round_trips.truncate(SAMPLES);
            peer.sampled_at = now;
        });
    }

    /// Records that bytes arrived from a peer.
    pub(crate) fn record_seen(&self, member: RaftId) {
        self.update(member, |peer, now| (peer.seen_at, peer.silent_for) = (Some(now), Duration::ZERO));
    }

    pub(crate) fn add_silence(&self, member: RaftId, silence: Duration) {
        self.update(member, |peer, _| peer.silent_for += silence);
    }

    /// How long this process has tried in vain to reach a peer that sends nothing either.
    pub(crate) fn silent_for(&self, member: RaftId) -> Duration {
        self.measured().peers.get(&member).map_or(Duration::ZERO, |peer| peer.silent_for)
    }

    /// Whether `member` is this replica, or a peer that has sent something since its last failed ping.
    pub(crate) fn is_alive(&self, member: RaftId) -> bool {
        member == self.member || (self.seen_at(member).is_some() && self.silent_for(member).is_zero())
    }

    /// Records that a replica which awaits admission listens at a peer's address.
    pub(crate) fn record_empty(&self, member: RaftId) {
        self.update(member, |peer, now| peer.empty_at = Some(now));
    }

    pub(crate) fn seems_empty(&self, member: RaftId) -> bool {
        let empty_at = self.measured().peers.get(&member).and_then(|peer| peer.empty_at);
        empty_at.is_some_and(|at| self.env.monotonic() <= at + SAMPLE_LIFETIME)
    }

    /// Records that a peer granted a vote or responded to replication.
    pub(crate) fn record_following(&self, member: RaftId) {
        self.update(member, |peer, now| peer.followed_at = Some(now));
    }

    pub(crate) fn seen_at(&self, member: RaftId) -> Option<Duration> {
        self.measured().peers.get(&member)?.seen_at
    }

    /// The estimated round trip to `member`, or zero if unknown.
    pub(crate) fn round_trip(&self, member: RaftId) -> Duration {
        self.measured().peers.get(&member).and_then(|peer| peer.round_trip(self.env.monotonic())).unwrap_or_default()
    }

    pub(crate) fn latency(&self) -> Latency {
        let (measured, now) = (self.measured(), self.env.monotonic());
        let round_trips = measured.voters.iter().filter_map(|id| measured.peers.get(id)?.round_trip(now));
        Latency { round_trip: round_trips.max().unwrap_or_default(), sync: self.last_sync.duration() }
    }

    /// How long a leader and its followers presume each other alive after their last message. It covers one TCP
    /// retransmission.
    pub(crate) fn contact_timeout(&self) -> Duration {
        self.election_max + 2 * self.latency().round_trip
    }

    /// Time since a quorum last responded to this member, counted from the arrival of the responses.
    pub(crate) fn quorum_silence(&self) -> Duration {
        let (measured, now) = (self.measured(), self.env.monotonic());
        let silence = |id: &RaftId| {
            let at = if *id == self.member { Some(now) } else { measured.peers.get(id).and_then(|p| p.followed_at) };
            at.map_or(Duration::MAX, |at| now.saturating_sub(at))
        };
        let mut silences: Vec<Duration> = measured.voters.iter().map(silence).collect();
        silences.sort_unstable();
        silences.get(silences.len() / 2).copied().unwrap_or_default()
    }

    /// Whether a peer responded to replication within the [contact timeout](Self::contact_timeout).
    pub(crate) fn is_following(&self, member: RaftId) -> bool {
        let followed_at = self.measured().peers.get(&member).and_then(|peer| peer.followed_at);
        followed_at.is_some_and(|at| self.env.monotonic() < at + self.contact_timeout())
    }

    /// Whether this member is the only voter.
    pub(crate) fn is_alone(&self) -> bool {
        self.measured().voters.iter().all(|id| *id == self.member)
    }

    /// Whether a quorum has responded recently. Meaningful only on a leader.
    pub(crate) fn has_quorum(&self) -> bool {
        self.quorum_silence() <= QUORUM_TIMEOUT.max(3 * self.heartbeat) + 4 * self.latency().round_trip
    }

    /// Resolves when a request to `member` should time out. See
    /// [`Replica::peer_timeout`](crate::Replica::peer_timeout).
    pub(crate) async fn peer_timeout(&self, member: RaftId, base: Duration) {
        tokio::time::sleep(base + 3 * self.round_trip(member)).await;
        let extended = self.env.monotonic() + EXTENSION;
        loop {
            let until = self.measured().peers.get(&member).and_then(|peer| {
                // Use the slowest sample, because it includes the queueing delay that bulk transfers cause.
                let slowest = peer.round_trips.iter().max().copied().unwrap_or_default();
                Some((peer.seen_at? + 2 * (PING_INTERVAL + slowest)).min(extended + 3 * slowest))
            });
            let left = until.unwrap_or_default().saturating_sub(self.env.monotonic());
            if left.is_zero() {
                return;
            }
            tokio::time::sleep(left).await;
        }
    }

    fn update(&self, member: RaftId, change: impl FnOnce(&mut Peer, Duration)) {
        change(self.measured().peers.entry(member).or_default(), self.env.monotonic());
    }

    fn measured(&self) -> MutexGuard<'_, Measured> {
        self.measured.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

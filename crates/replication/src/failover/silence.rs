//! Detects an unresponsive leader, such as a paused or partitioned one: it sends nothing on any connection and ignores
//! a ping.
//!
//! A late heartbeat is not enough. Pings use another connection and wait for neither consensus nor the disk, so a lost
//! packet or a busy leader leaves the decision to the election timer.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use crate::raft_id::RaftId;
use crate::timing::SilenceTimeouts;
use crate::transport::{Context, Peers};

/// The wait for a ping's reply is split into this many sleeps. If this process stalls, the stall uses up only one of
/// them, so the leader still has time to reply.
const STEPS: u32 = 4;

/// A leader that has not responded since `seen_at`, on the monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Silence {
    pub(super) leader: RaftId,
    seen_at: Duration,
}

impl Silence {
    pub(super) fn continues(self, context: &Context) -> bool {
        context.timing.seen_at(self.leader) == Some(self.seen_at)
    }
}

/// Publishes to `found` once each time the leader stops responding. Runs until the replica stops.
pub(super) async fn watch_leader(context: Arc<Context>, peers: Arc<Peers>, found: watch::Sender<Option<Silence>>) {
    let timing = &context.timing;
    loop {
        let timeouts @ SilenceTimeouts { ping_after, reply_within, shortened_by } = timing.silence_timeouts();
        let silence = context
            .leader_contact
            .leader()
            .and_then(|leader| Some(Silence { leader, seen_at: timing.seen_at(leader)? }));
        let Some(silence) = silence.filter(|silence| *found.borrow() != Some(*silence)) else {
            sleep(ping_after).await;
            continue;
        };
        let left = (silence.seen_at + ping_after).saturating_sub(context.env.monotonic());
        if !left.is_zero() {
            sleep(left).await;
            continue;
        }
        let wait = async {
            for _ in 0..STEPS {
                sleep(reply_within / STEPS).await;
            }
        };
        tokio::join!(peers.ping(silence.leader, reply_within), wait);
        if silence.continues(&context) {
            found.send_replace(Some(silence));
            // If the fixed limit would have kept this leader, return to it, so that such stalls cause one election only.
            sleep(shortened_by).await;
            if !silence.continues(&context) {
                timing.record_false_alarm(timeouts.limit());
            }
        }
    }
}

//! Keeps the connections for heartbeats and entries open between all voters, so that a new leader needs no handshake.

use std::time::Duration;

use antfarm_planted::{Bug, planted};
use tokio::time::{Instant, sleep};

use crate::raft_id::RaftId;
use crate::transport::peers::{Context, Peers};
use crate::transport::wire::{Purpose, Request};

/// Interval between checks of whether the connections must be opened again. A check sends nothing.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Interval between pings on the connections. They keep firewalls from dropping them, and reveal those that broke.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

const TIMEOUT: Duration = Duration::from_secs(1);

/// Keeps the connections to `member` open while both are voters. Never returns.
pub(super) async fn keep_open(context: &Context, peers: &Peers, member: RaftId, address: &str) {
    let ping = async |purpose| peers.call(member, address, purpose, &Request::ProcessStart, TIMEOUT).await.is_ok();
    // When both connections last replied, and how often all links to the member had broken by then.
    let mut confirmed: Option<(Instant, u64)> = None;
    loop {
        let (timing, breaks) = (&context.timing, context.links.link_state(member).breaks);
        // A ping that is lost in a partition would block its connection until TCP retransmits it.
        if !timing.is_alive(member) || !timing.votes_with(member) || planted(Bug::NoDeadline) {
            confirmed = None;
        } else if confirmed.is_none_or(|(at, then)| then != breaks || at.elapsed() >= KEEPALIVE_INTERVAL) {
            let replies = tokio::join!(ping(Purpose::Heartbeat), ping(Purpose::Append));
            confirmed = (replies == (true, true)).then(|| (Instant::now(), breaks));
        }
        sleep(CHECK_INTERVAL).await;
    }
}

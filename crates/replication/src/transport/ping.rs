//! Pings every other member to measure its round trip. This also keeps the connections for votes open.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, join3};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::timing::PING_INTERVAL;
use crate::transport::health::check_peer;
use crate::transport::peers::{Context, Peers};
use crate::transport::standby::keep_open;
use crate::transport::wire::{Purpose, Request};

const TIMEOUT: Duration = Duration::from_secs(1);

/// Pings all other members of the current configuration, until the replica stops.
pub(crate) async fn ping_members(
    context: Arc<Context>,
    peers: Arc<Peers>,
    mut members: watch::Receiver<BTreeMap<RaftId, RaftMember>>,
) {
    loop {
        let mut others = members.borrow_and_update().clone();
        others.retain(|id, _| id.member() != context.identity.id.member());
        let pings = join_all(others.iter().map(|(id, member)| {
            let (id, address) = (*id, &member.raft);
            let (ping, keep_open) = (ping(&context, &peers, id, address), keep_open(&context, &peers, id, address));
            join3(ping, keep_open, check_peer(&context, id, address))
        }));
        tokio::select! {
            biased;
            changed = members.changed() => if changed.is_err() { return },
            _ = pings, if !others.is_empty() => {}
        }
    }
}

/// Pings one member periodically and records the round-trip times. Never returns.
async fn ping(context: &Context, peers: &Peers, member: RaftId, address: &str) {
    // The first reply on a connection is not a valid sample, because its round trip includes the handshake.
    let mut is_connected = false;
    loop {
        let sent_at = context.env.monotonic();
        // `ProcessStart` serves as the ping, because every release replies to it without waiting for consensus or the
        // disk.
        let replied = peers.call(member, address, Purpose::Control, &Request::ProcessStart, TIMEOUT).await.is_ok();
        let took = context.env.monotonic().saturating_sub(sent_at);
        if replied && is_connected {
            context.timing.record_round_trip(member, took);
        }
        if !replied && context.timing.seen_at(member) < Some(sent_at) {
            // The cap keeps a pause of this process from counting as the peer's silence.
            context.timing.add_silence(member, took.clamp(PING_INTERVAL, TIMEOUT));
        }
        is_connected = replied;
        sleep(PING_INTERVAL.saturating_sub(took)).await;
    }
}

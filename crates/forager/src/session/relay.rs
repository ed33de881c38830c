//! Reaches the leader through a tunnel at another queen, if the direct connection fails.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_protocol::Welcome;
use futures_util::future::select_ok;
use tokio::time::{sleep, timeout};

use super::Context;
use super::socket::{Connection, connect_padded};
use crate::config::QueenAddress;

/// The head start of the direct connection. It exceeds a failover, so that no tunnel is opened to a dead leader.
const HEAD_START: Duration = Duration::from_millis(400);

/// The delay between the tries through two queens. A broken path may stay silent for longer than a lease.
const STAGGER: Duration = Duration::from_millis(200);

/// The pause after all tunnels have failed doubles up to this.
const MAX_PAUSE: Duration = Duration::from_secs(2);

const TIMEOUT: Duration = Duration::from_secs(3);

/// Interval between tries to replace a tunnel by a direct connection, plus jitter.
const RETURN_INTERVAL: Duration = Duration::from_secs(2);

/// With more known addresses than this, those of former members are forgotten.
const MAX_ADDRESSES: usize = 256;

/// What the queens' welcomes have shown about the ways to the leader.
#[derive(Debug, Default)]
pub(crate) struct Routes {
    /// The leader that the queen of each open session has named last.
    named: BTreeMap<QueenAddress, MemberId>,
    /// The member at each address that a session has used or a welcome has listed.
    members: BTreeMap<QueenAddress, MemberId>,
}

impl Routes {
    pub(crate) fn learn(&mut self, from: &QueenAddress, welcome: &Welcome) {
        if self.members.len() > MAX_ADDRESSES {
            self.members.clear();
        }
        let listed = welcome.members.iter().filter_map(|member| Some((member.http.parse().ok()?, member.id)));
        self.members.extend(listed.chain([(from.clone(), welcome.member)]));
        self.named.remove(from);
        self.named.extend(welcome.leader.filter(|leader| *leader != welcome.member).map(|it| (from.clone(), it)));
    }

    pub(super) fn closed(&mut self, address: &QueenAddress) {
        self.named.remove(address);
    }

    /// The tunnels to `address`, through each queen that names it as the leader.
    fn tunnels_to(&self, address: &QueenAddress) -> Vec<QueenAddress> {
        let relays = self.named.iter().filter(|(_, leader)| self.members.get(address) == Some(leader));
        relays.map(|(relay, leader)| relay.of_member(*leader)).collect()
    }
}

/// Returns a relayed connection to the queen at `address`. Tries only while that queen is the leader.
pub(super) async fn through_another_queen(address: &QueenAddress, context: &Context) -> Connection {
    if context.dialer.uses_proxy() {
        return std::future::pending().await; // every connection is a tunnel already
    }
    let (mut pause, turn) = (HEAD_START, usize::from(context.env.random().to_le_bytes()[0]));
    loop {
        sleep(pause).await;
        let mut tunnels = context.routes().tunnels_to(address);
        let Some(first) = turn.checked_rem(tunnels.len()) else {
            pause = HEAD_START;
            continue;
        };
        tunnels.rotate_left(first);
        let tries = (0..).zip(&tunnels).map(|(position, tunnel)| {
            Box::pin(async move {
                sleep(STAGGER * position).await;
                connect_padded(tunnel, context).await.map(|connection| (tunnel, connection))
            })
        });
        if let Ok(Ok(((tunnel, connection), _))) = timeout(TIMEOUT, select_ok(tries)).await {
            let relay = tunnel.proxy_and_member().0;
            tracing::warn!(queen = %address, relay, "cannot reach the leader; using a tunnel through another queen");
            return connection;
        }
        pause = (pause * 2).min(MAX_PAUSE);
    }
}

/// Returns a direct connection, once that works again.
pub(super) async fn direct_again(address: &QueenAddress, context: &Context) -> Connection {
    loop {
        sleep(RETURN_INTERVAL + context.env.jitter(RETURN_INTERVAL)).await;
        if let Ok(Ok(connection)) = timeout(TIMEOUT, Box::pin(connect_padded(address, context))).await {
            tracing::info!(queen = %address, "reached the queen directly again");
            return connection;
        }
    }
}

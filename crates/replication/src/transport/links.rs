//! Tracks the open connections to each peer, and counts how often all of them were lost.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use crate::raft_id::RaftId;

/// The connections with all peers, in both directions. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Links(Arc<Inner>);

#[derive(Default)]
struct Inner {
    /// The connection state of each peer that has completed a handshake.
    peers: Mutex<BTreeMap<RaftId, Peer>>,
    changed: watch::Sender<()>,
}

#[derive(Default)]
struct Peer {
    open: u32,
    /// Whether the peer or the network has closed a connection since `open` was last zero.
    broke: bool,
    breaks: u64,
}

/// The state of the connections with one peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LinkState {
    /// Whether at least one connection is open.
    pub(crate) is_open: bool,
    /// How many times the number of open connections fell to zero. Does not count times when this replica closed them
    /// all itself.
    pub(crate) breaks: u64,
}

/// A guard that counts a connection as open until it is dropped.
pub(super) struct Link {
    links: Links,
    member: RaftId,
}

impl Links {
    /// Notifies when the last connection with a peer breaks, and when the peer is connected again.
    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.0.changed.subscribe()
    }

    pub(crate) fn link_state(&self, member: RaftId) -> LinkState {
        let peers = self.peers();
        let peer = peers.get(&member);
        LinkState { is_open: peer.is_some_and(|peer| peer.open > 0), breaks: peer.map_or(0, |peer| peer.breaks) }
    }

    pub(super) fn open(&self, member: RaftId) -> Link {
        let first = {
            let mut peers = self.peers();
            let peer = peers.entry(member).or_default();
            peer.open += 1;
            peer.open == 1 && peer.breaks > 0
        };
        if first {
            self.0.changed.send_replace(());
        }
        Link { links: self.clone(), member }
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<RaftId, Peer>> {
        self.0.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Link {
    /// Records that the peer or the network closed the connection.
    pub(super) fn broke(self) {
        if let Some(peer) = self.links.peers().get_mut(&self.member) {
            peer.broke = true;
        }
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        let broke = {
            let mut peers = self.links.peers();
            let Some(peer) = peers.get_mut(&self.member) else { return };
            peer.open -= 1;
            let broke = peer.open == 0 && std::mem::take(&mut peer.broke);
            peer.breaks += u64::from(broke);
            broke
        };
        if broke {
            self.links.0.changed.send_replace(());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: RaftId = RaftId(2);

    fn link_state(links: &Links) -> (bool, u64) {
        let LinkState { is_open, breaks } = links.link_state(PEER);
        (is_open, breaks)
    }

    #[test]
    fn a_peer_counts_as_disconnected_only_when_its_last_connection_is_lost() {
        let links = Links::default();
        let (control, heartbeat) = (links.open(PEER), links.open(PEER));
        control.broke();
        assert_eq!(link_state(&links), (true, 0));
        heartbeat.broke();
        assert_eq!(link_state(&links), (false, 1));
        let _again = links.open(PEER);
        assert_eq!(link_state(&links), (true, 1));
    }

    #[test]
    fn closing_a_connection_locally_is_not_counted_as_a_lost_connection() {
        let links = Links::default();
        drop(links.open(PEER));
        assert_eq!(link_state(&links), (false, 0));
    }
}

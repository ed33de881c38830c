//! Keeps a follower's idle connections to the leader, so that a forwarded request needs no new port or handshake.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_replication::Leadership;
use antfarm_tls::Tls;
use axum::body::Body;
use hyper::client::conn::http1::SendRequest;
use tokio::time::{Instant, timeout};

use crate::api::Api;

/// Maximum number of idle connections. The leader evicts them if it needs the room.
const MAX_IDLE: usize = 1_024;

/// Half of the leader's idle timeout, so that the leader does not close a connection just as a request is sent.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

const PRUNE_INTERVAL: Duration = Duration::from_secs(1);

/// The idle connections, the most recently used last.
#[derive(Default)]
pub(crate) struct Pool(Mutex<VecDeque<Idle>>);

/// What a connection was opened with. It is reused only while all of this still holds.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Destination {
    pub(super) member: MemberId,
    pub(super) address: String,
    tls_revision: Option<u64>,
}

struct Idle {
    to: Destination,
    sender: SendRequest<Body>,
    since: Instant,
}

impl Idle {
    fn is_usable_for(&self, to: &Destination) -> bool {
        self.to == *to && self.sender.is_ready() && self.since.elapsed() < IDLE_TIMEOUT
    }
}

impl Pool {
    pub(super) fn take(&self, to: &Destination) -> Option<SendRequest<Body>> {
        let mut idle = self.lock();
        std::iter::from_fn(|| idle.pop_back()).find(|idle| idle.is_usable_for(to)).map(|idle| idle.sender)
    }

    pub(super) fn clear(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Idle>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Api {
    pub(super) fn destination(&self, member: MemberId) -> Option<Destination> {
        let tls_revision = self.shared.tls.as_ref().map(Tls::revision);
        Some(Destination { member, address: self.http_address(member)?, tls_revision })
    }

    /// Keeps a connection once its response has been read to the end, unless it leads to a queen other than the leader.
    pub(super) fn keep_connection(&self, to: Destination, mut sender: SendRequest<Body>) {
        let api = self.clone();
        self.shared.env.spawn(async move {
            if sender.ready().await.is_ok() && api.followed() == Some(to.member) {
                let mut idle = api.pool.lock();
                idle.push_back(Idle { to, sender, since: Instant::now() });
                if idle.len() > MAX_IDLE {
                    idle.pop_front();
                }
            }
        });
    }

    /// Closes the connections that are no longer usable, until the replica stops.
    pub(super) async fn prune_pool(&self) {
        let mut leadership = self.shared.replica.leadership();
        while !matches!(timeout(PRUNE_INTERVAL, leadership.changed()).await, Ok(Err(_))) {
            let leader = self.followed().and_then(|leader| self.destination(leader));
            self.pool.lock().retain(|idle| leader.as_ref().is_some_and(|leader| idle.is_usable_for(leader)));
        }
    }

    fn followed(&self) -> Option<MemberId> {
        match *self.shared.replica.leadership().borrow() {
            Leadership::Following { leader } => leader,
            Leadership::Leading { .. } => None,
        }
    }
}

//! Keeps idle HTTP connections to the other members, so that a request to one needs no new port or handshake.
//!
//! The status polls use them too, which keeps one open to each member, and so to the next leader.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_tls::Tls;
use axum::body::Body;
use hyper::client::conn::http1::SendRequest;
use tokio::time::{Instant, sleep};

use crate::shared::Shared;

/// Maximum number of idle connections to one member, which evicts them if it needs the room.
const MAX_IDLE: usize = 1_024;

/// Half of the server's idle timeout, so that it does not close a connection just as a request is sent.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

const PRUNE_INTERVAL: Duration = Duration::from_secs(1);

/// The connections to each destination, the most recently used last.
#[derive(Default)]
pub(crate) struct Pool(Mutex<BTreeMap<Destination, VecDeque<Idle>>>);

/// What a connection was opened with. It is reused only while all of this still holds.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Destination {
    pub(crate) member: MemberId,
    pub(crate) address: String,
    tls_revision: Option<u64>,
}

struct Idle {
    sender: SendRequest<Body>,
    since: Instant,
}

impl Idle {
    fn has_expired(&self) -> bool {
        self.sender.is_closed() || self.since.elapsed() >= IDLE_TIMEOUT
    }
}

impl Pool {
    pub(crate) fn take(&self, to: &Destination) -> Option<SendRequest<Body>> {
        let mut all = self.lock();
        let idle = all.get_mut(to)?;
        let latest = idle.iter().rposition(|idle| idle.sender.is_ready() && !idle.has_expired())?;
        idle.remove(latest).map(|idle| idle.sender)
    }

    /// Keeps a connection. It is reused once its response has been read to the end.
    pub(crate) fn keep(&self, to: &Destination, sender: SendRequest<Body>) {
        let mut all = self.lock();
        let idle = all.entry(to.clone()).or_default();
        idle.push_back(Idle { sender, since: Instant::now() });
        if idle.len() > MAX_IDLE {
            idle.pop_front();
        }
    }

    /// Closes the idle connections to `to`. Call it when one fails, because the others may have failed too.
    pub(crate) fn clear(&self, to: &Destination) {
        self.lock().remove(to);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Destination, VecDeque<Idle>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Shared {
    pub(crate) fn destination(&self, member: MemberId) -> Option<Destination> {
        let tls_revision = self.tls.as_ref().map(Tls::revision);
        Some(Destination { member, address: self.replica.members().borrow().get(&member)?.http.clone(), tls_revision })
    }

    /// Closes the connections that are no longer usable. Never returns.
    pub(crate) async fn prune_pool(self) {
        loop {
            sleep(PRUNE_INTERVAL).await;
            self.pool.lock().retain(|to, idle| {
                idle.retain(|idle| !idle.has_expired());
                self.destination(to.member).as_ref() == Some(to)
            });
        }
    }
}

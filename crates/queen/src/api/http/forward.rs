//! Forwards a request to the leader, and waits until the leader responds, is deposed or fails a health probe.

use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_replication::Leadership;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method};
use axum::response::Response;
use hyper::body::Incoming;
use hyper::client::conn::http1::SendRequest;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use super::problem::NOT_LEADING;
use crate::api::Api;
use crate::peers::pool::Destination;
use crate::peers::{readdressed, remove_hop_by_hop};

/// On forwarded requests: the id of the forwarding member. Such a request is never forwarded again.
pub(crate) const FORWARDED: HeaderName = HeaderName::from_static("antfarm-forwarded");

/// On forwarded responses: the leader's HTTP address, which the client can use directly.
const LEADER: HeaderName = HeaderName::from_static(antfarm_api::headers::LEADER);

/// Base timeout for connecting to another queen. It is extended by the measured network latency.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// While another request's TLS handshake runs, a request waits this long for an idle connection before it opens its own.
/// A handshake costs as much as dozens of requests, and all that waited for a new leader would start one at once.
const MAX_HANDSHAKE_WAIT: Duration = Duration::from_millis(100);
const POOL_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Interval between health probes of a leader whose response is pending.
const PROBE_INTERVAL: Duration = Duration::from_millis(300);

/// Base timeout of a health probe. It is extended by the measured network latency.
const PROBE_TIMEOUT: Duration = Duration::from_millis(250);

/// How long the result of a probe also serves other requests, so that many waiting requests cause few probes.
const PROBE_SHARED_FOR: Duration = Duration::from_millis(20);

/// The latest probe for pending requests: its member, when it ended, and whether it succeeded.
#[derive(Default)]
pub(crate) struct LatestProbe(Mutex<Option<(MemberId, Instant, bool)>>);

/// A forwarded request got no usable response.
pub(crate) struct ForwardFailure {
    /// Whether the leader may have received the request and acted on it.
    pub(crate) may_have_arrived: bool,
}

const NOT_SENT: ForwardFailure = ForwardFailure { may_have_arrived: false };
const SENT: ForwardFailure = ForwardFailure { may_have_arrived: true };

impl Api {
    /// Forwards a request to the leader. If `may_resend` is false, keeps waiting even after the leader is deposed, as
    /// long as that queen passes its health probes.
    pub(crate) async fn forward(
        &self,
        leader: MemberId,
        mut request: Request,
        may_resend: bool,
    ) -> Result<Response, ForwardFailure> {
        let to = self.shared.destination(leader).ok_or(NOT_SENT)?;
        let own = HeaderValue::from(self.shared.config.id.0);
        request.headers_mut().insert(FORWARDED, own);
        let request = readdressed(request, &to.address).ok_or(NOT_SENT)?;
        let response = self.exchange(&to, request, may_resend).await.inspect_err(|_| self.shared.pool.clear(&to))?;
        if response.headers().contains_key(NOT_LEADING) {
            return Err(NOT_SENT);
        }
        let (mut parts, body) = response.into_parts();
        remove_hop_by_hop(&mut parts.headers);
        if let Ok(address) = HeaderValue::from_str(&to.address) {
            parts.headers.insert(LEADER, address);
        }
        Ok(Response::from_parts(parts, Body::new(body)))
    }

    async fn exchange(
        &self,
        to: &Destination,
        request: Request,
        may_resend: bool,
    ) -> Result<Response<Incoming>, ForwardFailure> {
        let mut sender = tokio::select! {
            biased;
            sender = self.connection(to, may_resend) => sender.ok_or(NOT_SENT)?,
            () = self.deposed(to.member) => return Err(NOT_SENT),
        };
        let response = tokio::select! {
            biased;
            response = sender.try_send_request(request) => response,
            () = self.deposed(to.member), if may_resend => return Err(SENT),
            () = self.probe_failure(to.member) => return Err(SENT),
        };
        // hyper returns the request only if it has written none of it.
        let response = response.map_err(|mut error| if error.take_message().is_some() { NOT_SENT } else { SENT })?;
        if may_resend {
            self.shared.pool.keep(to, sender);
        }
        Ok(response)
    }

    async fn connection(&self, to: &Destination, may_resend: bool) -> Option<SendRequest<Body>> {
        let (began, mut turn) = (Instant::now(), None);
        // An idle connection can be dead without a sign. That would make the outcome of a request unknown if it cannot
        // be resent, whereas a failure to connect proves that nothing was sent.
        while may_resend && began.elapsed() < MAX_HANDSHAKE_WAIT {
            if let Some(idle) = self.shared.pool.take(to) {
                return Some(idle);
            }
            turn = self.handshake.try_acquire().ok();
            if turn.is_some() || self.shared.tls.is_none() {
                break;
            }
            sleep(POOL_POLL_INTERVAL).await;
        }
        let sender = tokio::select! {
            biased;
            sender = self.shared.connect_to(&to.address) => sender,
            () = self.shared.replica.peer_timeout(to.member, CONNECT_TIMEOUT) => None,
        };
        drop(turn);
        sender.inspect(|_| self.shared.metrics.leader_connection_opened())
    }

    async fn deposed(&self, leader: MemberId) {
        let mut leadership = self.shared.replica.leadership();
        let unchanged = Leadership::Following { leader: Some(leader) };
        let _ = leadership.wait_for(|now| *now != unchanged).await; // an error means that the replica stopped
    }

    /// Returns when a health probe fails. A paused process keeps its connections open, so only a probe detects it.
    async fn probe_failure(&self, member: MemberId) {
        loop {
            sleep(PROBE_INTERVAL).await;
            let mut latest = self.latest_probe.0.lock().await;
            if !latest.is_some_and(|(probed, at, _)| probed == member && at.elapsed() < PROBE_SHARED_FOR) {
                let is_alive = self.is_alive(member).await;
                *latest = Some((member, Instant::now(), is_alive));
            }
            if matches!(*latest, Some((_, _, false))) {
                return;
            }
        }
    }

    /// Whether a member responds to a health probe.
    pub(crate) async fn is_alive(&self, member: MemberId) -> bool {
        self.shared.read_from(member, (Method::HEAD, "/healthz"), &HeaderMap::new(), PROBE_TIMEOUT).await.is_some()
    }
}

//! Forwards a request to the leader, and waits until the leader responds, is deposed or fails a health probe.

use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_replication::Leadership;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderName, HeaderValue};
use axum::response::Response;
use tokio::time::sleep;

use super::problem::NOT_LEADING;
use crate::api::Api;
use crate::peers::{readdressed, remove_hop_by_hop};

/// On forwarded requests: the id of the forwarding member. Such a request is never forwarded again.
pub(crate) const FORWARDED: HeaderName = HeaderName::from_static("antfarm-forwarded");

/// On forwarded responses: the leader's HTTP address, which the client can use directly.
const LEADER: HeaderName = HeaderName::from_static(antfarm_api::headers::LEADER);

/// Base timeout for connecting to another queen. It is extended by the measured network latency.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// Interval between health probes of a leader whose response is pending.
const PROBE_INTERVAL: Duration = Duration::from_millis(300);

/// Base timeout of a health probe. It is extended by the measured network latency.
const PROBE_TIMEOUT: Duration = Duration::from_millis(250);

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
        let address = self.http_address(leader).ok_or(NOT_SENT)?;
        let own = HeaderValue::from(self.shared.config.id.0);
        request.headers_mut().insert(FORWARDED, own);
        let mut sender = tokio::select! {
            biased;
            sender = self.shared.connect_to(&address) => sender.ok_or(NOT_SENT)?,
            () = self.deposed(leader) => return Err(NOT_SENT),
            () = self.shared.replica.peer_timeout(leader, CONNECT_TIMEOUT) => return Err(NOT_SENT),
        };
        let request = readdressed(request, &address).ok_or(NOT_SENT)?;
        let response = tokio::select! {
            response = sender.send_request(request) => response.map_err(|_| SENT)?,
            () = self.deposed(leader), if may_resend => return Err(SENT),
            () = self.probe_failure(&address) => return Err(SENT),
        };
        if response.headers().contains_key(NOT_LEADING) {
            return Err(NOT_SENT);
        }
        let (mut parts, body) = response.into_parts();
        remove_hop_by_hop(&mut parts.headers);
        if let Ok(address) = HeaderValue::from_str(&address) {
            parts.headers.insert(LEADER, address);
        }
        Ok(Response::from_parts(parts, Body::new(body)))
    }

    async fn deposed(&self, leader: MemberId) {
        let mut leadership = self.shared.replica.leadership();
        let unchanged = Leadership::Following { leader: Some(leader) };
        let _ = leadership.wait_for(|now| *now != unchanged).await; // an error means that the replica stopped
    }

    /// Returns when a health probe fails. A paused process keeps its connections open, so only a probe detects it.
    async fn probe_failure(&self, address: &str) {
        loop {
            sleep(PROBE_INTERVAL).await;
            if self.shared.fetch(address, "/healthz", PROBE_TIMEOUT).await.is_none() {
                return;
            }
        }
    }

    /// Whether a member responds to a health probe.
    pub(crate) async fn is_alive(&self, member: MemberId) -> bool {
        match self.http_address(member) {
            Some(address) => self.shared.fetch(&address, "/healthz", PROBE_TIMEOUT).await.is_some(),
            None => false,
        }
    }
}

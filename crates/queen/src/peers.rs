//! HTTP requests from this queen to the other members.

pub(crate) mod pool;

use std::time::Duration;

use antfarm_api::Operation;
use antfarm_api::views::{History, LocalStatus};
use antfarm_model::MemberId;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri, Version, header};
use futures_util::FutureExt;
use futures_util::future::join_all;
use http_body_util::{BodyExt, Limited};
use hyper::client::conn::http1::{Builder, SendRequest};
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use crate::shared::Shared;

/// Hop-by-hop headers, which are not forwarded.
const HOP_BY_HOP: [HeaderName; 5] =
    [header::HOST, header::CONNECTION, header::TRANSFER_ENCODING, header::UPGRADE, header::TE];

/// Maximum size of a status or history response.
const MAX_RESPONSE_BYTES: usize = 128 << 10;

/// Maximum size of a connection's buffer, which a forwarded response fills if its client is slow.
const MAX_BUFFER_BYTES: usize = 64 << 10;

/// The route that returns a member's own status.
pub(crate) const PATH: &str = "/v1/cluster?scope=member";

/// Another member's response to a status request.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    pub(crate) status: LocalStatus,
    /// How far the member's wall clock is ahead of this queen's.
    pub(crate) skew_ms: i64,
    /// The maximum error of `skew_ms`: half the round-trip time.
    pub(crate) skew_error_ms: u64,
}

impl Shared {
    /// Runs `task` for each other member with its HTTP address, and starts all anew when the members change. Returns
    /// when the replica stops.
    pub(crate) async fn for_each_peer<F: Future<Output = ()>>(&self, task: impl Fn(MemberId, String) -> F) {
        let mut changes = self.replica.members();
        loop {
            let mut members = changes.borrow_and_update().clone();
            members.remove(&self.config.id);
            let tasks = join_all(members.into_iter().map(|(id, member)| task(id, member.http)));
            tokio::select! {
                biased;
                changed = changes.changed() => if changed.is_err() { return },
                () = tasks.then(|_| std::future::pending()) => {}
            }
        }
    }

    /// Requests the status of another member.
    pub(crate) async fn request_report(&self, id: MemberId, address: &str, time_limit: Duration) -> Option<Report> {
        let began = self.env.wall_ms();
        let status: LocalStatus = self.fetch_json(address, PATH, time_limit).await?;
        let middle = began.midpoint(self.env.wall_ms());
        let skew_ms = i64::try_from(status.wall_ms).ok()? - i64::try_from(middle).ok()?;
        (status.id == id.0).then_some(Report { status, skew_ms, skew_error_ms: middle.abs_diff(began) })
    }

    /// Requests another member's history of leaders, drills and throughput. Version 0.1.0 has no such history.
    pub(crate) async fn request_history(&self, address: &str, time_limit: Duration) -> Option<History> {
        self.fetch_json(address, Operation::ShowHistory.path(), time_limit).await
    }

    /// Reads a small JSON document from another member.
    pub(crate) async fn fetch_json<T: DeserializeOwned>(
        &self,
        address: &str,
        path: &str,
        time_limit: Duration,
    ) -> Option<T> {
        let member = *self.replica.members().borrow().iter().find(|(_, member)| member.http == address)?.0;
        let response = self.read_from(member, (Method::GET, path), &HeaderMap::new(), time_limit).await?;
        let body = timeout(time_limit, Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect()).await.ok()?;
        serde_json::from_slice(&body.ok()?.to_bytes()).ok()
    }

    /// Sends a request without effects to another member, on a new connection if an idle one fails. `time_limit` is
    /// extended by the measured network latency.
    pub(crate) async fn read_from(
        &self,
        member: MemberId,
        (method, path): (Method, &str),
        headers: &HeaderMap,
        time_limit: Duration,
    ) -> Option<hyper::Response<hyper::body::Incoming>> {
        let (to, method) = (&self.destination(member)?, &method);
        let send = |sender: Option<SendRequest<Body>>| async move {
            let (mut sender, mut request) =
                (sender?, Request::builder().method(method).uri(path).body(Body::empty()).ok()?);
            request.headers_mut().clone_from(headers);
            let response = sender.send_request(readdressed(request, &to.address)?).await.ok()?;
            self.pool.keep(to, sender);
            Some(response)
        };
        let exchange = async {
            match send(self.pool.take(to)).await {
                None => send(self.connect_to(&to.address).await).await,
                response => response,
            }
        };
        let response = tokio::select! {
            biased;
            response = exchange => response,
            () = self.replica.peer_timeout(member, time_limit) => None,
        };
        if response.is_none() {
            self.pool.clear(to);
        }
        response
    }

    pub(crate) async fn connect_to(&self, address: &str) -> Option<SendRequest<Body>> {
        let stream = self.net.connect(address).await.ok()?;
        let (sender, connection) =
            Builder::new().max_buf_size(MAX_BUFFER_BYTES).handshake(TokioIo::new(stream)).await.ok()?;
        self.env.spawn(async move {
            let _ = connection.with_upgrades().await; // the pending request reports any failure
        });
        Some(sender)
    }
}

pub(crate) fn remove_hop_by_hop(headers: &mut HeaderMap) {
    for name in &HOP_BY_HOP {
        headers.remove(name);
    }
}

/// Rewrites a request's `Host` header and URI for `address`, and removes its hop-by-hop headers.
pub(crate) fn readdressed(request: Request, address: &str) -> Option<Request> {
    let (mut parts, body) = request.into_parts();
    remove_hop_by_hop(&mut parts.headers);
    parts.headers.insert(header::HOST, HeaderValue::from_str(address).ok()?);
    parts.version = Version::HTTP_11; // some proxies send HTTP/1.0, which would close the connection
    parts.uri = parts.uri.path_and_query().map_or_else(|| Uri::from_static("/"), |path| Uri::from(path.clone()));
    Some(Request::from_parts(parts, body))
}

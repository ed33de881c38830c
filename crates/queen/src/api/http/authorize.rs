//! Refuses every request whose credentials do not grant [`Operation::access`]. Only used with `auth.enabled`.
//!
//! ```text
//! authorize ──► read the body ──► leader here? ──yes──► as_caller ──► handler
//!                                      └──no──► forward with the client's token; the leader starts at `authorize`
//! ```

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use antfarm_api::{Access, Operation};
use antfarm_env::{Identity, Peer};
use antfarm_model::{MemberId, TokenRole};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};

use super::authenticate::{Caller, Denial, Unauthenticated};
use super::forward::FORWARDED;
use super::handler::Handler;
use super::problem::{Kind, Problem};
use crate::api::Api;
use crate::peers;

/// Refusals of one kind are logged at most this often.
const LOG_INTERVAL: Duration = Duration::from_secs(1);

const INSUFFICIENT_ROLE: HeaderValue =
    HeaderValue::from_static(r#"Bearer realm="antfarm", error="insufficient_scope""#);

/// For each kind of refusal: when it was last logged, and how many were not logged since.
#[derive(Default)]
pub(crate) struct RefusalLog(Mutex<BTreeMap<&'static str, (Duration, u64)>>);

/// Middleware for the whole router. A request that matches no operation needs a token too.
pub(crate) async fn authorize(api: Api, operation: Option<Operation>, request: Request, next: Handler) -> Response {
    let (mut parts, body) = request.into_parts();
    if let Access::Token(needed) = operation.map_or(Access::Token(TokenRole::Read), Operation::access)
        && !api.is_peer_status_request(&parts)
    {
        match api.authenticate(&parts.headers).await {
            Ok(caller) if caller.role >= needed => drop(parts.extensions.insert(caller)),
            Ok(caller) => return api.forbid(operation, &parts, &caller, needed),
            Err(Unauthenticated::Denied(denial)) => return api.deny(operation, &parts, denial),
            Err(Unauthenticated::CheckFailed(response)) => return response,
        }
    }
    next.run(api, Request::from_parts(parts, body)).await
}

/// Wraps a handler, so that its [`Api`] knows the caller and attributes every proposal to it.
pub(crate) fn as_caller(operation: Operation, handler: Handler) -> Handler {
    handler.within(move |api, request, next| run(api, operation, next, request))
}

async fn run(api: Api, operation: Operation, handler: Handler, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let api = Api { caller: parts.extensions.get::<Caller>().cloned(), ..api };
    // Check the token again: reading the body took time, and a new leader may only now have applied earlier
    // revocations.
    if let Err(denial) = api.check_caller() {
        return api.deny(Some(operation), &parts, denial);
    }
    let is_read = operation.method() == Method::GET;
    let is_audited = !is_read || matches!(operation, Operation::Backup | Operation::ReadBackup);
    let mut audit =
        Audit { caller: api.caller.as_ref().filter(|_| is_audited), operation, parts: &parts, status: None };
    let mut response = handler.run(api.clone(), Request::from_parts(parts.clone(), body)).await;
    // A read can wait for a minute, during which the token may expire or be revoked.
    if is_read && let Err(denial) = api.check_caller() {
        response = api.deny(Some(operation), &parts, denial);
    }
    audit.status = Some(response.status());
    response
}

/// Logs a request when dropped, because a change can take effect even if its client disconnects.
struct Audit<'a> {
    /// `None` if the request is not logged.
    caller: Option<&'a Caller>,
    operation: Operation,
    parts: &'a Parts,
    status: Option<StatusCode>,
}

impl Drop for Audit<'_> {
    fn drop(&mut self) {
        let Self { caller: Some(caller), operation, parts, status } = self else { return };
        // The path of a failed request may hold anything, even a secret given in place of a name.
        let path = if status.is_some_and(|it| it.is_success()) { parts.uri.path() } else { operation.path() };
        let (by, method, status) = (&caller.name, &parts.method, status.map(|it| it.as_u16()));
        let end = if status.is_some() { "handled" } else { "abandoned" };
        tracing::info!(target: "antfarm_audit", %by, %method, %path, status, peer = %peer_of(parts), "request {end}");
    }
}

fn peer_of(request: &Parts) -> &str {
    request.extensions.get::<Peer>().map_or("unknown", |peer| &peer.address)
}

impl Api {
    /// Checks that the token of the request being handled, if it has one, is still valid.
    pub(crate) fn check_caller(&self) -> Result<(), Denial> {
        self.caller.as_ref().map_or(Ok(()), |caller| self.revalidate(caller))
    }

    /// Whether the request is a current member's own poll of a status route. Forwarded requests are excluded: they also
    /// arrive with a queen's certificate, but act for a client.
    fn is_peer_status_request(&self, request: &Parts) -> bool {
        let Some(Peer { identity: Some(Identity::Queen(id)), .. }) = request.extensions.get::<Peer>() else {
            return false;
        };
        let is_status = |target: &str| {
            [peers::PATH, Operation::ShowDrill.path(), Operation::ShowHistory.path(), Operation::ShowOverview.path()]
                .contains(&target)
        };
        // A queen that has not joined yet knows no members, and has no state to protect.
        let is_member = |members: &BTreeMap<MemberId, _>| members.is_empty() || members.contains_key(&MemberId(*id));
        request.method == Method::GET
            && request.uri.path_and_query().is_some_and(|target| is_status(target.as_str()))
            && !request.headers.contains_key(FORWARDED)
            && is_member(&self.shared.replica.members().borrow())
    }

    fn deny(&self, operation: Option<Operation>, request: &Parts, denial: Denial) -> Response {
        let kind = match denial {
            Denial::Missing => "missing",
            Denial::Malformed => "malformed",
            Denial::Unknown | Denial::ByLeader => "unknown",
            Denial::Expired(..) => "expired",
            Denial::Revoked(_) => "revoked",
        };
        self.log_refusal(operation, request, kind, &denial.to_string());
        Problem::from(denial).into_response()
    }

    fn forbid(
        &self,
        operation: Option<Operation>,
        request: &Parts,
        Caller { name, role, .. }: &Caller,
        needed: TokenRole,
    ) -> Response {
        let cause = format!("the token {name} has the role {role}, but this request needs {needed}");
        self.log_refusal(operation, request, "role", &cause);
        let problem = Problem::new(Kind::Forbidden, format!("{cause}: set ANTFARM_TOKEN to a token with that role"));
        ([(header::WWW_AUTHENTICATE, INSUFFICIENT_ROLE)], problem).into_response()
    }

    /// Logs the operation instead of the path, which could hold a secret.
    fn log_refusal(&self, operation: Option<Operation>, request: &Parts, kind: &'static str, cause: &str) {
        if let Some(suppressed) = self.refusal_log.admit(kind, self.shared.env.monotonic()) {
            let route = operation.map(|operation| format!("{} {}", operation.method(), operation.path()));
            let route = route.as_deref().unwrap_or("unknown");
            tracing::warn!(cause, route, peer = %peer_of(request), suppressed, "request refused");
        }
    }
}

impl RefusalLog {
    /// Rate-limits logging. Returns the number of refusals suppressed since the last log line, or `None` if this
    /// refusal must be suppressed too.
    fn admit(&self, kind: &'static str, now: Duration) -> Option<u64> {
        let mut kinds = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((logged_at, suppressed)) = kinds.get_mut(kind)
            && now < *logged_at + LOG_INTERVAL
        {
            *suppressed += 1;
            return None;
        }
        Some(kinds.insert(kind, (now, 0)).map_or(0, |(_, suppressed)| suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_logging_is_rate_limited_per_kind_and_counts_the_suppressed_lines() {
        let (log, start) = (RefusalLog::default(), Duration::ZERO);
        assert_eq!([(); 3].map(|()| log.admit("missing", start)), [Some(0), None, None]);
        assert_eq!(log.admit("revoked", start), Some(0));
        assert_eq!(log.admit("missing", start + LOG_INTERVAL), Some(2));
    }
}

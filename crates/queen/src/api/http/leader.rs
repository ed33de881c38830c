//! Runs a request on this queen if it leads, and otherwise forwards it to the leader.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use antfarm_api::{Operation, RequestKey, headers};
use antfarm_model::MemberId;
use antfarm_planted::{Bug, planted};
use antfarm_replication::Leadership;
use antfarm_scheduler::State;
use axum::body::Body;
use axum::extract::{Query, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Uri};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use tokio::time::{Instant, timeout};

use super::body::BodyLimit;
use super::connections::Connection;
use super::forward::{FORWARDED, ForwardFailure};
use super::handler::Handler;
use super::problem::{EXPIRED, Kind, NOT_LEADING, Problem, is_inconclusive};
use crate::api::Api;
use crate::api::resources::graphs::submit::requested_wait;

/// Base timeout for finding a leader; the measured failover time is added to it. It allows several elections, but still
/// lets a client fail within 4 s, including 2 s spent trying the other queens.
const FIND_LEADER_TIMEOUT: Duration = Duration::from_millis(1_200);

/// Lower bound of the retry delay, which is a quarter of the time waited so far. A new leader needs about this long to
/// confirm its leadership.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(3);
const MAX_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The check that a leader makes before it runs a handler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeaderCheck {
    /// The leader has applied every committed entry. For handlers that read the state.
    Current,
    /// A quorum responded recently. For handlers that only propose.
    Quorum,
}

/// Whether a request may be resent although the leader may already have received it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Resend {
    /// Safe to resend, because the request has an idempotency key.
    Keyed,
    /// Safe to resend, because a duplicate is harmless.
    Harmless,
    /// Safe to resend once this queen has added an idempotency key.
    NeedKey,
    /// Not safe to resend, because the request could take effect twice.
    Never,
}

/// The retry state of a request that must reach the leader.
struct Delivery<'a> {
    parts: Parts,
    body: &'a Bytes,
    resend: Resend,
    began: Instant,
    /// Whether the request is a write that a leader may have received without responding.
    may_take_effect: bool,
    /// The leader that last failed to respond.
    unresponsive_leader: Option<MemberId>,
    /// The log position in the request's idempotency key, if this queen generated the key.
    own_position: Option<u64>,
}

/// The settings of a route that must run on the leader.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaderRoute {
    pub(crate) check: LeaderCheck,
    pub(crate) body: BodyLimit,
}

/// Middleware that runs the handler on the leader, or on this queen for a stale read.
pub(crate) async fn at_leader(
    api: Api,
    (operation, route): (Operation, LeaderRoute),
    request: Request,
    next: Handler,
) -> Result<Response, Problem> {
    let waits = operation == Operation::ShowGraph
        && Query::<BTreeMap<String, String>>::try_from_uri(request.uri()).is_ok_and(|query| query.contains_key("wait"));
    let _watcher = waits.then(|| api.admit_watcher()).transpose()?;
    if is_stale_read(request.method(), request.uri()) {
        return Ok(next.run(api, request).await);
    }
    if operation == Operation::SubmitGraph {
        // The header is no part of a request's identity, so its error must not be remembered with the key.
        requested_wait(request.headers())?;
    }
    let (parts, body) = request.into_parts();
    let buffered = api.read_body(&parts.headers, body, route.body).await?;
    let _busy = parts.extensions.get::<Connection>().map(Connection::busy);
    let resend = if operation.takes_request_key() && api.effective_key(&parts.headers)?.is_some() {
        Resend::Keyed
    } else if operation.takes_request_key() && api.request_position().is_some() {
        Resend::NeedKey
    } else if operation.is_safe_to_repeat(&buffered.bytes) || planted(Bug::RepeatedWithoutId) {
        Resend::Harmless
    } else {
        Resend::Never
    };
    let (api, next) = (&api, &next);
    let run_locally = |request| async move {
        let mut response = next.run(api.clone(), request).await;
        if let Some(position) = api.request_position() {
            response.headers_mut().insert(headers::POSITION, position.into());
        }
        response
    };
    Ok(api.run_or_forward(parts, &buffered.bytes, (route.check, resend), run_locally).await)
}

pub(super) fn is_stale_read(method: &Method, uri: &Uri) -> bool {
    method == Method::GET && uri.query().unwrap_or_default().split('&').any(|part| part == "consistency=stale")
}

impl Api {
    /// Responds with `run_locally` if this queen leads, and otherwise forwards the request.
    pub(crate) async fn run_or_forward<F: Future<Output = Response>>(
        &self,
        parts: Parts,
        body: &Bytes,
        (check, resend): (LeaderCheck, Resend),
        run_locally: impl Fn(Request) -> F,
    ) -> Response {
        let is_forwarded = parts.headers.contains_key(FORWARDED);
        let mut leadership = self.shared.replica.leadership();
        let began = Instant::now();
        let mut delivery = Delivery {
            parts,
            body,
            resend,
            began,
            may_take_effect: false,
            unresponsive_leader: None,
            own_position: None,
        };
        loop {
            let now = *leadership.borrow_and_update();
            let response = match now {
                Leadership::Leading { .. } if self.passes_check(check).await => {
                    let response = run_locally(delivery.request()).await;
                    (is_forwarded || !response.headers().contains_key(NOT_LEADING)).then_some(response)
                }
                Leadership::Following { leader: Some(leader) } if !is_forwarded => {
                    Box::pin(self.send_to(leader, &mut delivery)).await
                }
                Leadership::Leading { .. } | Leadership::Following { .. } => None,
            };
            if let Some(response) = response {
                return if delivery.hides_pending_write(&response) { no_response() } else { response };
            }
            if is_forwarded {
                return Problem::no_leader().into_response();
            }
            let time_limit = self.find_leader_timeout();
            if began.elapsed() >= time_limit {
                return no_quorum(time_limit, delivery.may_take_effect).into_response();
            }
            let pause = (began.elapsed() / 4).clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
            let _ = timeout(pause, leadership.changed()).await; // retry on a change or on timeout
        }
    }

    /// Forwards the request. Returns `None` if the leader did not respond and the request may be resent.
    async fn send_to(&self, leader: MemberId, delivery: &mut Delivery<'_>) -> Option<Response> {
        // Do not resend to a leader that failed to respond until it passes a health check.
        if delivery.unresponsive_leader == Some(leader) && !self.is_alive(leader).await {
            return None;
        }
        if delivery.resend == Resend::NeedKey && delivery.own_position.is_none() {
            delivery.set_key(&self.new_key(self.request_position().unwrap_or_default()));
        }
        loop {
            let response = match self.forward(leader, delivery.request(), delivery.resend != Resend::Never).await {
                Ok(response) => response,
                Err(ForwardFailure { may_have_arrived: true }) if delivery.resend == Resend::Never => {
                    return Some(no_response());
                }
                Err(ForwardFailure { may_have_arrived }) => {
                    delivery.may_take_effect |=
                        may_have_arrived && ![Method::GET, Method::HEAD].contains(&delivery.parts.method);
                    delivery.unresponsive_leader = Some(leader);
                    return None;
                }
            };
            match delivery.fresh_position(&response) {
                Some(position) if delivery.began.elapsed() < self.find_leader_timeout() => {
                    delivery.set_key(&self.new_key(position));
                }
                Some(_) | None => return Some(response),
            }
        }
    }

    fn find_leader_timeout(&self) -> Duration {
        FIND_LEADER_TIMEOUT + self.shared.replica.latency().failover()
    }

    async fn passes_check(&self, check: LeaderCheck) -> bool {
        if planted(Bug::LocalReads) {
            return true;
        }
        if self.awaits_first_entry() {
            return false;
        }
        let acked = self.shared.replica.quorum_acked();
        let fresh =
            self.shared.config.raft.election_timeout_max.to_std() + 2 * self.shared.replica.latency().round_trip;
        if check == LeaderCheck::Quorum && acked.is_some_and(|ago| ago < fresh) && self.has_applied_revocations() {
            return true;
        }
        let mut read = pin!(self.shared.replica.read_index());
        loop {
            match timeout(self.find_leader_timeout(), &mut read).await {
                Ok(read) => return read.is_ok(),
                Err(_) if self.shared.may_commit() => {}
                Err(_) => return false,
            }
        }
    }

    /// Whether this leader has yet to commit the initial feature level of a new cluster, or to activate a restored one.
    /// Without the level, handlers would refuse newer features and ignore idempotency keys. Before the activation, they
    /// would return positions that it invalidates.
    fn awaits_first_entry(&self) -> bool {
        let replica = &self.shared.replica;
        let is_established = self.shared.liveness.read().is_ok_and(|published| published.is_some());
        !is_established && (replica.pending_initial_level().is_some() || replica.read(State::awaits_activation))
    }

    /// Whether this leader has applied every token revocation of earlier leaders. Always true with authentication off.
    fn has_applied_revocations(&self) -> bool {
        let replica = &self.shared.replica;
        !self.shared.options.auth_enabled || {
            let term = replica.read(|state| state.applied().term);
            *replica.leadership().borrow() == Leadership::Leading { term }
        }
    }

    /// The address of a member's API.
    pub(crate) fn http_address(&self, member: MemberId) -> Option<String> {
        self.shared.destination(member).map(|destination| destination.address)
    }
}

impl Delivery<'_> {
    fn request(&self) -> Request {
        Request::from_parts(self.parts.clone(), Body::from(self.body.clone()))
    }

    fn set_key(&mut self, key: &RequestKey) {
        self.own_position = key.position();
        let value = HeaderValue::from_str(key.as_str()).expect("a key is ASCII");
        self.parts.headers.insert(headers::IDEMPOTENCY_KEY, value);
    }

    /// Returns the leader's log position if the request must be resent with a new idempotency key. That is the case if
    /// this queen generated the key from an outdated position, the leader refused the key as expired, and no earlier
    /// try can still take effect.
    fn fresh_position(&self, response: &Response) -> Option<u64> {
        let own = self.own_position.filter(|_| !self.may_take_effect && response.headers().contains_key(EXPIRED))?;
        response.headers().get(headers::POSITION)?.to_str().ok()?.parse().ok().filter(|position| own < *position)
    }

    /// Whether the client would take this error as final, although an earlier try may still take effect. If the request
    /// has no idempotency key, any 4xx response can mislead in this way.
    fn hides_pending_write(&self, response: &Response) -> bool {
        let is_unkeyed_refusal = self.resend == Resend::Harmless && response.status().is_client_error();
        self.may_take_effect && (is_unkeyed_refusal || is_inconclusive(response))
    }
}

fn no_response_detail() -> String {
    format!("the request was sent to a leader that did not respond, so it {}", antfarm_api::Problem::MAY_TAKE_EFFECT)
}

fn no_response() -> Response {
    Problem::new(Kind::OutcomeUnknown, no_response_detail()).into_response()
}

fn no_quorum(time_limit: Duration, was_sent: bool) -> Problem {
    let meaning = if was_sent { no_response_detail() } else { "this try changed nothing".to_owned() };
    let time_limit = time_limit.as_millis();
    Problem::new(
        Kind::NoQuorum,
        format!(
            "no leader with a majority of the queens was found within {time_limit} ms, and {meaning}: check that a majority \
             runs and is reachable, then try again"
        ),
    )
}

//! Who answers: this queen if it leads, else the leader, wherever the request came in.

use std::pin::pin;
use std::time::Duration;

use antfarm_api::{Operation, RequestKey, headers};
use antfarm_model::{Limits, MemberId};
use antfarm_planted::{Bug, planted};
use antfarm_replication::Leadership;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use tokio::time::{Instant, timeout};

use super::Api;
use super::forward::{FORWARDED, Lost};
use super::problem::{EXPIRED, Kind, NOT_LEADING, Problem};

/// How long a leader is looked for: many elections long, and short enough that a client that then tries the others for
/// 2 s more has its answer within 4 s. The time of a failover at the measured latency is added.
const FIND_WITHIN: Duration = Duration::from_millis(1_200);

/// How long to wait before looking again, unless something changes earlier: a quarter of the time for which a leader has been
/// looked for, within these bounds. A new leader needs some milliseconds to open its office.
const LOOK_AGAIN: Duration = Duration::from_millis(3);
const LOOK_AGAIN_MOST: Duration = Duration::from_millis(50);

/// What must be certain before a leader answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Certainty {
    /// Everything that was committed before is applied: for what looks at the state.
    Current,
    /// A quorum answered not long ago: for what is only proposed.
    Quorum,
}

/// Whether a request may be sent again after a copy that may have arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Copies {
    /// It has a key.
    Keyed,
    /// A late copy of a success is harmless.
    Harmless,
    /// It may once this queen has given it a key.
    NeedKey,
    /// It may not.
    One,
}

/// How a route is to be answered.
#[derive(Debug, Clone, Copy)]
pub(super) struct Care {
    pub(super) certainty: Certainty,
    /// The longest body, in bytes.
    pub(super) body_bytes: fn(Limits) -> u64,
}

/// Answers here if this queen leads, or as it is here if that was asked for; else has the leader answer.
pub(super) async fn at_leader(
    State((api, operation, care)): State<(Api, Operation, Care)>,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    if asks_for_stale(&request) {
        return Ok(next.run(request).await);
    }
    let (parts, body) = request.into_parts();
    let held = api.read_body(&parts.headers, body, (care.body_bytes)(api.shared.settings.current().limits)).await?;
    let copies = if operation.takes_request_key() && api.effective_key(&parts.headers)?.is_some() {
        Copies::Keyed
    } else if operation.takes_request_key() && api.request_position().is_some() {
        Copies::NeedKey
    } else if operation.is_safe_to_repeat(&held.bytes) || planted(Bug::RepeatedWithoutId) {
        Copies::Harmless
    } else {
        Copies::One
    };
    let (api, next) = (&api, &next);
    let answer_here = |request| async move {
        let mut response = next.clone().run(request).await;
        if let Some(position) = api.request_position() {
            response.headers_mut().insert(headers::POSITION, position.into());
        }
        response
    };
    Ok(api.have_answered(parts, &held.bytes, (care.certainty, copies), answer_here).await)
}

/// Only what reads may read here.
fn asks_for_stale(request: &Request) -> bool {
    let query = request.uri().query().unwrap_or_default();
    request.method() == Method::GET && query.split('&').any(|part| part == "consistency=stale")
}

impl Api {
    /// Responds with `answer_here` if this queen leads, and otherwise forwards the request.
    pub(super) async fn have_answered<F: Future<Output = Response>>(
        &self,
        mut parts: Parts,
        body: &Bytes,
        (certainty, copies): (Certainty, Copies),
        answer_here: impl Fn(Request) -> F,
    ) -> Response {
        let is_forwarded = parts.headers.contains_key(FORWARDED);
        let mut leadership = self.shared.replica.leadership();
        let began = Instant::now();
        let mut was_sent = false;
        let mut was_silent = None;
        let mut supplied = None;
        let is_write = parts.method != Method::GET && parts.method != Method::HEAD;
        loop {
            let now = *leadership.borrow_and_update();
            match now {
                Leadership::Leading { .. } => {
                    if self.is_certain(certainty).await {
                        let response = answer_here(rebuilt(&parts, body)).await;
                        if is_forwarded || !response.headers().contains_key(NOT_LEADING) {
                            return if was_sent && is_write { after_lost_copy(response, copies) } else { response };
                        }
                    }
                }
                Leadership::Following { leader: Some(leader) } if !is_forwarded => {
                    // A leader that was silent once is asked for a sign of life first.
                    if was_silent != Some(leader) || self.is_alive(leader).await {
                        if copies == Copies::NeedKey && supplied.is_none() {
                            supplied = self.request_position();
                            set_key(&mut parts, &self.new_key(supplied.unwrap_or_default()));
                        }
                        match self.forward(leader, rebuilt(&parts, body), copies != Copies::One).await {
                            Ok(response) if was_sent && is_write => return after_lost_copy(response, copies),
                            Ok(response) => match position_after_expiry(&response)
                                .filter(|at| supplied.is_some_and(|own| own < *at))
                            {
                                // This queen lags so far that its key was too old. No copy has taken effect.
                                Some(position) if began.elapsed() < self.find_within() => {
                                    supplied = Some(position);
                                    set_key(&mut parts, &self.new_key(position));
                                    continue;
                                }
                                Some(_) | None => return response,
                            },
                            Err(Lost { may_have_arrived: true }) if copies == Copies::One => return lost_copy(),
                            Err(Lost { may_have_arrived }) => was_sent |= may_have_arrived,
                        }
                        was_silent = Some(leader);
                    }
                }
                Leadership::Following { leader: None | Some(_) } => {}
            }
            if is_forwarded {
                return Problem::no_leader().into_response();
            }
            let within = self.find_within();
            if began.elapsed() >= within {
                return no_quorum(within, was_sent && is_write).into_response();
            }
            let pause = (began.elapsed() / 4).clamp(LOOK_AGAIN, LOOK_AGAIN_MOST);
            let _ = timeout(pause, leadership.changed()).await; // either way, look again
        }
    }

    fn find_within(&self) -> Duration {
        FIND_WITHIN + self.shared.replica.latency().failover()
    }

    async fn is_certain(&self, certainty: Certainty) -> bool {
        if planted(Bug::LocalReads) {
            return true;
        }
        let acked = self.shared.replica.quorum_acked();
        let fresh =
            self.shared.config.raft.election_timeout_max.to_std() + 2 * self.shared.replica.latency().round_trip;
        if certainty == Certainty::Quorum && acked.is_some_and(|ago| ago < fresh) && self.knows_revocations() {
            return true;
        }
        let mut read = pin!(self.shared.replica.read_index());
        loop {
            match timeout(self.find_within(), &mut read).await {
                Ok(read) => return read.is_ok(),
                Err(_) if self.may_commit() => {}
                Err(_) => return false,
            }
        }
    }

    /// Whether this leader has applied every token revocation that an earlier one acknowledged, or checks no tokens.
    fn knows_revocations(&self) -> bool {
        let replica = &self.shared.replica;
        !self.shared.options.auth_enabled || {
            let term = replica.read(|state| state.applied().term);
            *replica.leadership().borrow() == Leadership::Leading { term }
        }
    }

    /// Where a member takes requests.
    pub(super) fn http_address(&self, member: MemberId) -> Option<String> {
        let members = self.shared.replica.status().members;
        members.get(&member).map(|status| status.member.http.clone())
    }
}

fn rebuilt(parts: &Parts, body: &Bytes) -> Request {
    Request::from_parts(parts.clone(), Body::from(body.clone()))
}

fn set_key(parts: &mut Parts, key: &RequestKey) {
    parts.headers.insert(headers::IDEMPOTENCY_KEY, HeaderValue::from_str(key.as_str()).expect("a key is ASCII"));
}

/// The leader's position, if it refused the request's key as too old.
fn position_after_expiry(response: &Response) -> Option<u64> {
    response.headers().get(EXPIRED)?;
    response.headers().get(headers::POSITION)?.to_str().ok()?.parse().ok()
}

/// An error that concerns only this copy would hide that an earlier one may take effect.
fn after_lost_copy(response: Response, copies: Copies) -> Response {
    let status = response.status();
    let concerns_this_copy = status.is_server_error()
        || (status.is_client_error() && copies == Copies::Harmless)
        || [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&status)
        || response.headers().contains_key(header::RETRY_AFTER);
    if concerns_this_copy { lost_copy() } else { response }
}

fn lost_copy() -> Response {
    let effect = antfarm_api::Problem::MAY_TAKE_EFFECT;
    let detail = format!("the request was sent to a leader that did not respond, so it {effect}");
    Problem::new(Kind::OutcomeUnknown, detail).into_response()
}

fn no_quorum(within: Duration, was_sent: bool) -> Problem {
    let meaning = if was_sent {
        format!(
            "the request was sent to a leader that did not respond, so it {}",
            antfarm_api::Problem::MAY_TAKE_EFFECT
        )
    } else {
        "this try changed nothing".to_owned()
    };
    let within = within.as_millis();
    Problem::new(
        Kind::NoQuorum,
        format!(
            "no leader with a majority of the queens was found within {within} ms, and {meaning}: check that a majority \
             runs and is reachable, then try again"
        ),
    )
}

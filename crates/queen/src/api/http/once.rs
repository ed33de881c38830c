//! Deduplicates write requests on the leader, so that each takes effect at most once and retries get the same answer.
//!
//! ```text
//! answer stored? ──yes──► return the stored error, or let the handler format the stored reply
//!     └──no──► handler ──► its proposal was applied, which also stored the answer ──► respond
//!                  └──► otherwise commit the answer first, so that a delayed duplicate cannot succeed after a refusal
//! ```

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use antfarm_api::{InvalidRequestKey, Operation, RequestKey, headers};
use antfarm_model::Epoch;
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{
    Command, Refusal, Reply, Request as IdentifiedRequest, RequestAnswer, RequestCommand, RequestError, State,
};
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;

use super::handler::Handler;
use super::problem::{Kind, Problem};
use crate::api::{Api, MAX_INLINE_BYTES};

/// How a write request is deduplicated, which determines what its handler does.
#[derive(Clone)]
pub(crate) enum Deduplication {
    /// A new request. The handler proposes its command, guarded by the request's id if there is one. The flag is set
    /// once the proposal is applied.
    New(Option<IdentifiedRequest>, Arc<AtomicBool>),
    /// A membership or leadership change, which the handler makes through Raft. Holds the epoch in which the original
    /// request started.
    Started(Epoch),
    /// A duplicate. The handler changes nothing, and builds its response from this stored reply to the original.
    Repeated(Reply),
}

/// One received write request, which may be a duplicate of an earlier one.
struct Call {
    api: Api,
    operation: Operation,
    handler: Handler,
    parts: Parts,
    body: Bytes,
}

/// Wraps the handler of a write operation, so that each request takes effect at most once.
pub(crate) fn at_most_once(operation: Operation, handler: Handler) -> Handler {
    handler.within(move |api, request: Request, handler| async move {
        let (parts, body) = request.into_parts();
        // No limit is needed here, because `at_leader` has already enforced the route's limit.
        let body = to_bytes(body, usize::MAX).await.map_err(|error| Problem::bad_request(error.to_string()))?;
        Call { api, operation, handler, parts, body }.respond().await
    })
}

/// Parses the `Idempotency-Key` header, if the request has one.
fn request_key(headers: &HeaderMap) -> Result<Option<RequestKey>, Problem> {
    let mut values = headers.get_all(headers::IDEMPOTENCY_KEY).iter();
    let Some(value) = values.next() else { return Ok(None) };
    if values.next().is_some() {
        return Err(Problem::bad_request("the Idempotency-Key header is given twice"));
    }
    let key = value.to_str().map_err(|_| InvalidRequestKey::Characters).and_then(str::parse);
    key.map(Some).map_err(|error| Problem::bad_request(error.to_string()))
}

impl Api {
    /// The request's idempotency key, if the cluster will use it. Below feature level 3, keys are ignored unless they
    /// contain a log position. A key with a position is returned because it is either valid (this queen has not applied
    /// the upgrade yet) or from another cluster (and must be refused).
    pub(crate) fn effective_key(&self, headers: &HeaderMap) -> Result<Option<RequestKey>, Problem> {
        let key = request_key(headers);
        if self.request_position().is_some() {
            return key;
        }
        Ok(key.ok().flatten().filter(|key| key.position().is_some()))
    }

    pub(crate) fn request_position(&self) -> Option<u64> {
        self.shared.replica.read(State::request_position)
    }

    pub(crate) fn new_key(&self, position: u64) -> RequestKey {
        RequestKey::at(position, [self.shared.env.random(), self.shared.env.random()])
    }

    /// The stored reply, if the current request duplicates one that succeeded.
    pub(crate) fn earlier_reply(&self) -> Option<Reply> {
        if let Some(Deduplication::Repeated(reply)) = &self.deduplication { Some(reply.clone()) } else { None }
    }

    /// Whether the current request duplicates one that started under an earlier leader.
    pub(crate) fn started_in_earlier_epoch(&self) -> bool {
        matches!(self.deduplication, Some(Deduplication::Started(epoch)) if self.is_earlier_epoch(epoch))
    }

    fn is_earlier_epoch(&self, epoch: Epoch) -> bool {
        epoch < self.shared.replica.read(|state| state.epoch(state.applied().term))
    }
}

impl Call {
    async fn respond(self) -> Result<Response, Problem> {
        let applied = Arc::new(AtomicBool::new(false));
        let Some(request) = self.identify().await? else {
            let response = self.run(Deduplication::New(None, Arc::clone(&applied))).await;
            return Ok(if applied.load(Ordering::Relaxed) { self.after_success(response) } else { response });
        };
        let _lock =
            if self.changes_raft_directly() { Some(self.api.request_locks.lock(request.id).await) } else { None };
        if let Some(earlier) = self.replay(&request).await? {
            return Ok(earlier);
        }
        let deduplication = if self.changes_raft_directly() {
            let started = self.record(RequestCommand::Start(request)).await;
            let is_superseded = started.as_ref().is_err_and(|problem| problem.kind == Kind::RequestExpired);
            let may_run = |answer: &RequestAnswer| started.is_ok() || (is_superseded && self.only_reports(answer));
            let Some(RequestAnswer::Started(epoch)) = self.stored_answer(&request)?.filter(may_run) else {
                return self.replay(&request).await?.ok_or(started.err().unwrap_or_else(Problem::outcome_unknown));
            };
            Deduplication::Started(epoch)
        } else {
            Deduplication::New(Some(request), Arc::clone(&applied))
        };
        let response = self.run(deduplication).await;
        if applied.load(Ordering::Relaxed) {
            return Ok(self.after_success(response));
        }
        self.finish(request, response).await
    }

    /// Commits the answer to a request for which no command was applied. If a duplicate finished first, returns the
    /// duplicate's answer instead.
    async fn finish(&self, request: IdentifiedRequest, response: Response) -> Result<Response, Problem> {
        if let Some(earlier) = self.replay(&request).await? {
            return Ok(earlier);
        }
        let error = match response.extensions().get::<Problem>() {
            None if planted(Bug::AckBeforeCommit) && self.operation == Operation::SubmitGraph => return Ok(response),
            None if response.status().is_success() => None,
            Some(problem) if problem.kind.is_conclusive() && !planted(Bug::RefusalsNotRemembered) => {
                let detail = &problem.detail[..problem.detail.floor_char_boundary(RequestError::MAX_DETAIL_BYTES)];
                Some(Arc::new(RequestError { kind: problem.kind.as_str().into(), detail: detail.into() }))
            }
            Some(_) | None => return Ok(response),
        };
        let has_succeeded = error.is_none();
        match self.record(RequestCommand::Finish { request, error }).await {
            Ok(_) => Ok(response),
            // The change succeeded, and may have deposed this queen. The committed `Start` command already blocks
            // delayed duplicates.
            Err(_) if has_succeeded && self.changes_raft_directly() => Ok(response),
            Err(problem) => self.replay(&request).await?.ok_or(problem),
        }
    }

    async fn identify(&self) -> Result<Option<IdentifiedRequest>, Problem> {
        let api = &self.api;
        // If a membership or leadership change has no idempotency key, generate one. Only a change with a key blocks
        // delayed duplicates of earlier changes.
        let supplied = || api.request_position().filter(|_| self.changes_raft_directly()).map(|at| api.new_key(at));
        let Some(key) = api.effective_key(&self.parts.headers)?.or_else(supplied) else { return Ok(None) };
        let token = api.caller.as_ref().map(|caller| caller.name.clone());
        let target = self.parts.uri.path_and_query().map_or("", |target| target.as_str());
        let (line, body) = (format!("{} {target}", self.parts.method), self.body.clone());
        let hash =
            move || IdentifiedRequest::new(key.position(), token.as_ref(), key.as_str(), [line.as_bytes(), &body]);
        Ok(Some(if self.body.len() <= MAX_INLINE_BYTES { hash() } else { api.shared.env.blocking(hash).await }))
    }

    /// Whether the operation changes Raft's membership or leadership instead of proposing a command.
    fn changes_raft_directly(&self) -> bool {
        use Operation::{MoveMember, PutMember, RemoveMember, TransferLeadership};
        matches!(self.operation, PutMember | MoveMember | RemoveMember | TransferLeadership)
    }

    /// Whether this is a copy of a transfer whose leader has been replaced since, so that its handler changes nothing.
    /// The copy still succeeds if its target leads. A refusal would leave the client with an unknown outcome.
    fn only_reports(&self, answer: &RequestAnswer) -> bool {
        self.operation == Operation::TransferLeadership
            && matches!(answer, RequestAnswer::Started(epoch) if self.api.is_earlier_epoch(*epoch))
    }

    fn stored_answer(&self, request: &IdentifiedRequest) -> Result<Option<RequestAnswer>, Refusal> {
        self.api.shared.replica.read(|state| state.request(request).map(Option::<&RequestAnswer>::cloned))
    }

    /// Replays the stored answer to this request. Returns `None` if there is none yet.
    async fn replay(&self, request: &IdentifiedRequest) -> Result<Option<Response>, Problem> {
        let mut response = match self.stored_answer(request)? {
            None | Some(RequestAnswer::Started(_)) => return Ok(None),
            Some(RequestAnswer::Succeeded(reply)) => self.after_success(self.run(Deduplication::Repeated(reply)).await),
            Some(RequestAnswer::Failed(error)) => {
                Problem::new(Kind::from_name(&error.kind), &*error.detail).into_response()
            }
        };
        self.api.shared.metrics.request_repeated();
        response.headers_mut().insert(headers::REPEATED, HeaderValue::from_static("true"));
        Ok(Some(response))
    }

    /// Rewrites the error response of a request that took effect, so that the request does not look refused. Such an
    /// error occurs if the request's resource has since been removed.
    fn after_success(&self, response: Response) -> Response {
        let Some(problem) = response.extensions().get::<Problem>().filter(|problem| problem.kind.is_conclusive())
        else {
            return response;
        };
        if self.parts.method == Method::DELETE {
            return StatusCode::NO_CONTENT.into_response();
        }
        if problem.kind == Kind::RequestApplied {
            return response;
        }
        Problem::request_applied(&problem.detail).into_response()
    }

    async fn record(&self, command: RequestCommand) -> Result<Reply, Problem> {
        self.api.propose_without_deduplication(vec![Command::Request(Box::new(command))]).await
    }

    async fn run(&self, deduplication: Deduplication) -> Response {
        let request = Request::from_parts(self.parts.clone(), Body::from(self.body.clone()));
        self.handler.run(Api { deduplication: Some(deduplication), ..self.api.clone() }, request).await
    }
}

//! Builds the router from the route table of `antfarm-api`.

use antfarm_api::{Access, OPENAPI, Operation};
use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::{HeaderValue, Method, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, MethodRouter, on};

use super::authorize::{as_caller, authorize};
use super::indexed::INDEX;
use super::leader::{LeaderCheck, LeaderRoute, at_leader};
use super::once::at_most_once;
use super::origin::refuse_foreign;
use super::problem::{Kind, Problem};
use super::rejection::as_problem;
use crate::api::Api;
use crate::api::resources::cluster::{self, backup, members, overview, restore, upgrade};
use crate::api::resources::drills::{self, faults};
use crate::api::resources::foragers::{self, session};
use crate::api::resources::graphs::{self, resume, retry, structure, submit, timeline};
use crate::api::resources::nodes::{self, attempts, decide, explain, logs, results};
use crate::api::resources::{dashboard, events, health, schedules, tokens, tools};

/// Maximum body size of every request except a graph submission.
const MAX_SMALL_BODY: u64 = 1 << 20;

/// All routes of the API.
pub(crate) fn router(api: Api) -> Router {
    let mut router = Router::new();
    for &operation in Operation::ALL {
        let (handler, route) = handler(operation);
        let handler = if operation.takes_request_key() { at_most_once(operation, handler) } else { handler };
        let needs_token = api.shared.options.auth_enabled && matches!(operation.access(), Access::Token(_));
        let handler = if needs_token { as_caller(operation, handler) } else { handler };
        let handler = match route {
            Some(route) => handler.layer(from_fn_with_state((api.clone(), operation, route), at_leader)),
            None => handler,
        };
        router = router.route(operation.path(), handler);
    }
    router = router
        .fallback(async || Problem::not_found("unknown path; /openapi.json lists the routes"))
        .method_not_allowed_fallback(async || {
            Problem::new(Kind::MethodNotAllowed, "unsupported method; the Allow header lists the methods of this path")
        });
    if api.shared.options.auth_enabled {
        router = router.layer(from_fn_with_state(api.clone(), authorize));
    }
    router
        .layer(DefaultBodyLimit::disable())
        .layer(from_fn_with_state(api.clone(), refuse_foreign))
        .layer(from_fn_with_state(api.clone(), finish_response))
        .with_state(api)
}

/// The handler of an operation, and how the leader runs it. Without a `LeaderRoute`, the receiving queen responds itself.
fn handler(operation: Operation) -> (MethodRouter<Api>, Option<LeaderRoute>) {
    let route = |check, body_bytes: fn(antfarm_model::Limits) -> u64| Some(LeaderRoute { check, body_bytes });
    let current = route(LeaderCheck::Current, |_| MAX_SMALL_BODY);
    let proposed = route(LeaderCheck::Quorum, |_| MAX_SMALL_BODY);
    let submitted = route(LeaderCheck::Quorum, |limits| limits.graph_bytes);
    let method = MethodFilter::try_from(operation.method()).expect("operations use standard methods");
    match operation {
        Operation::FrontPage => (on(method, dashboard::show), None),
        Operation::OpenApi => (on(method, openapi), None),
        Operation::GraphSchema => (on(method, graph_schema), None),
        Operation::Health => (on(method, health::alive), None),
        Operation::Readiness => (on(method, health::ready), None),
        Operation::Metrics => (on(method, health::metrics), None),
        Operation::Events => (on(method, events::stream), None),
        Operation::ForagerSession => (on(method, session::open), None),
        Operation::ShowCluster => (on(method, cluster::show), None),
        Operation::ShowOverview => (on(method, overview::show), None),
        Operation::ShowHistory => (on(method, overview::history), None),
        Operation::ShowPosition => (on(method, cluster::position), current),
        Operation::PutMember => (on(method, members::put), proposed),
        Operation::RemoveMember => (on(method, members::delete), proposed),
        Operation::MoveMember => (on(method, members::relocate), proposed),
        Operation::Backup => (on(method, backup::get), current),
        Operation::ShowRestore => (on(method, restore::show), current),
        Operation::UpgradeCluster => (on(method, upgrade::post), current),
        Operation::TransferLeadership => (on(method, cluster::transfer), current),
        Operation::ListGraphs => (on(method, graphs::list), current),
        Operation::SubmitGraph => (on(method, submit::submit), submitted),
        Operation::ShowGraph => (on(method, graphs::show), current),
        Operation::DeleteGraph => (on(method, graphs::delete), current),
        Operation::CancelGraph => (on(method, graphs::cancel), current),
        Operation::PauseGraph => (on(method, graphs::pause), current),
        Operation::ResumeGraph => (on(method, resume::post), current),
        Operation::RetryGraph => (on(method, retry::post), current),
        Operation::ShowStructure => (on(method, structure::show), current),
        Operation::ShowProgress => (on(method, structure::progress), current),
        Operation::ShowTimeline => (on(method, timeline::show), current),
        Operation::ListResults => (on(method, results::list), current),
        Operation::ListNodes => (on(method, nodes::list), current),
        Operation::ShowNode => (on(method, nodes::show), current),
        Operation::ShowResult => (on(method, results::show), current),
        Operation::ExplainNode => (on(method, explain::show), current),
        Operation::ListAttempts => (on(method, attempts::list), current),
        Operation::ShowLog => (on(method, logs::show), current),
        Operation::ReadLog => (on(method, logs::read), current),
        Operation::DecideNode => (on(method, decide::post), current),
        Operation::ListSchedules => (on(method, schedules::list), current),
        Operation::ShowSchedule => (on(method, schedules::show), current),
        Operation::PutSchedule => (on(method, schedules::put), current),
        Operation::DeleteSchedule => (on(method, schedules::delete), current),
        Operation::PauseSchedule => (on(method, schedules::pause), current),
        Operation::ResumeSchedule => (on(method, schedules::resume), current),
        Operation::TriggerSchedule => (on(method, schedules::trigger), current),
        Operation::BackfillSchedule => (on(method, schedules::backfill), current),
        Operation::ListForagers => (on(method, foragers::list), current),
        Operation::ShowForager => (on(method, foragers::show), current),
        Operation::DrainForager => (on(method, foragers::drain), current),
        Operation::RemoveForager => (on(method, foragers::remove), current),
        Operation::UndrainForager => (on(method, foragers::undrain), current),
        Operation::RevokeForager => (on(method, foragers::revoke), proposed),
        Operation::ListRevokedForagers => (on(method, foragers::list_revoked), current),
        Operation::ShowOwnToken => (on(method, tokens::show_own), current),
        Operation::ListTokens => (on(method, tokens::list), current),
        Operation::CreateToken => (on(method, tokens::create), current),
        Operation::RevokeToken => (on(method, tokens::revoke), proposed),
        Operation::ListTools => (on(method, tools::list), current),
        Operation::ShowTool => (on(method, tools::show), current),
        Operation::PutTool => (on(method, tools::put), proposed),
        Operation::DeleteTool => (on(method, tools::delete), proposed),
        Operation::ShowDrill => (on(method, drills::show), None),
        Operation::PutDrill => (on(method, drills::put), proposed),
        Operation::EndDrill => (on(method, drills::end), proposed),
        Operation::InjectFault => (on(method, faults::inject), None),
        Operation::HealFault => (on(method, faults::heal), None),
    }
}

async fn openapi() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], OPENAPI)
}

async fn graph_schema() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], antfarm_model::document::GRAPH_SCHEMA)
}

/// Makes every error a problem document, counts it, and adds the index header.
///
/// For a read, the index is taken before the handler runs. For a write, it is taken afterwards.
async fn finish_response(State(api): State<Api>, request: Request, next: Next) -> Response {
    let applied = || api.shared.replica.read(|state| state.applied().index);
    let before = (request.method() == Method::GET).then(applied);
    let is_probe = request.uri().path() == Operation::Readiness.path();
    let mut response = as_problem(next.run(request).await).await;
    if !is_probe {
        api.shared.metrics.responded(response.status());
    }
    if !response.headers().contains_key(INDEX) {
        response.headers_mut().insert(INDEX, HeaderValue::from(before.unwrap_or_else(applied).0));
    }
    response
}

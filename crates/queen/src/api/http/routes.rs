//! Builds the router from the route table of `antfarm-api`.

use std::borrow::Cow;

use antfarm_api::{Access, OPENAPI, Operation};
use antfarm_store::Blocks;
use axum::Router;
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, get, on};

use super::authorize::{as_caller, authorize};
use super::body::BodyLimit;
use super::budget::count_response;
use super::forward::FORWARDED;
use super::handler::Handler;
use super::indexed::INDEX;
use super::leader::{LeaderCheck, LeaderRoute, at_leader};
use super::once::at_most_once;
use super::origin::refuse_cross_origin;
use super::problem::{Kind, Problem};
use super::rejection::as_problem;
use super::{prefix, tunnel};
use crate::api::Api;
use crate::api::resources::cluster::{self, backup, members, overview, restore, stored_backups, upgrade};
use crate::api::resources::drills::{self, faults};
use crate::api::resources::foragers::{self, session};
use crate::api::resources::graphs::{self, batch, cancel, durations, resume, retry, structure, submit, timeline};
use crate::api::resources::nodes::{self, answer, attempts, decide, explain, files, logs, pending, results};
use crate::api::resources::store::{self, prune};
use crate::api::resources::{archive, bundles, dashboard, datasets, events, health, schedules, tokens, tools};

/// The limit of every request body except a graph, a bundle or a part of a dataset.
const SMALL_BODY: BodyLimit = BodyLimit::Bytes(1 << 20);

/// All routes of the API.
pub(super) fn router(api: Api, ends: &tunnel::Ends) -> Router {
    // The middleware of every request, from the inside out. Unknown paths and methods have no operation.
    let outermost = |handler: Handler, operation: Option<Operation>| {
        let handler = if api.shared.options.auth_enabled {
            handler.within(move |api, request, next| authorize(api, operation, request, next))
        } else {
            handler
        };
        let handler = handler
            .within(refuse_cross_origin)
            .within(move |api, request, next| finish_response(api, operation, request, next));
        move |api: Api, request: Request| handler.run(api, request)
    };
    let mut router = Router::new();
    for &operation in Operation::ALL {
        let (handler, route) = handler(operation, ends);
        // A graph's view is small, and its wait must not be repeated.
        let is_counted = route.is_some() && operation.method() == Method::GET && operation != Operation::ShowGraph;
        let handler = if is_counted { handler.within(count_response) } else { handler };
        let handler = if operation.takes_request_key() { at_most_once(operation, handler) } else { handler };
        let needs_token = api.shared.options.auth_enabled && matches!(operation.access(), Access::Token(_));
        let handler = if needs_token { as_caller(operation, handler) } else { handler };
        let method = MethodFilter::try_from(operation.method()).expect("operations use standard methods");
        let handler = match route {
            Some(route) => handler.within(move |api, request, next| at_leader(api, (operation, route), request, next)),
            None => handler,
        };
        router = router.route(operation.path(), on(method, outermost(handler, Some(operation))));
    }
    let unknown_path = Handler::new(async || Problem::not_found("unknown path; /openapi.json lists the routes"));
    let unknown_method = Handler::new(async || {
        Problem::new(Kind::MethodNotAllowed, "unsupported method; the Allow header lists the methods of this path")
    });
    router
        .fallback(outermost(unknown_path, None))
        .method_not_allowed_fallback(outermost(unknown_method, None))
        .with_state(api)
}

/// The only route inside a tunnel, which must not offer a way around a proxy's rules.
pub(super) fn tunnel_router(api: Api) -> Router {
    Router::new().route(Operation::ForagerSession.path(), get(session::open)).with_state(api)
}

/// The handler of an operation, and how the leader runs it. Without a `LeaderRoute`, the receiving queen responds itself.
#[expect(clippy::too_many_lines, reason = "one line for each route")]
fn handler(operation: Operation, ends: &tunnel::Ends) -> (Handler, Option<LeaderRoute>) {
    let route = |check, body| Some(LeaderRoute { check, body });
    let current = route(LeaderCheck::Current, SMALL_BODY);
    let proposed = route(LeaderCheck::Quorum, SMALL_BODY);
    let submitted = route(LeaderCheck::Quorum, BodyLimit::Graph);
    let of_size = |bytes| route(LeaderCheck::Current, BodyLimit::Bytes(bytes));
    match operation {
        Operation::FrontPage => (Handler::new(dashboard::show), None),
        Operation::OpenApi => (Handler::new(openapi), None),
        Operation::GraphSchema => (Handler::new(graph_schema), None),
        Operation::Health => (Handler::new(health::alive), None),
        Operation::Readiness => (Handler::new(health::ready), None),
        Operation::Metrics => (Handler::new(health::metrics), None),
        Operation::Events => (Handler::new(events::stream), None),
        Operation::ForagerSession => (Handler::new(session::open), None),
        Operation::ForagerTunnel => (tunnel::handler(ends.clone()), None),
        Operation::ShowCluster => (Handler::new(cluster::show), None),
        Operation::ShowOverview => (Handler::new(overview::show), None),
        Operation::ShowHistory => (Handler::new(overview::history), None),
        Operation::ShowDiagnostics => (Handler::new(cluster::diagnostics::show), None),
        Operation::ShowClusterHealth => (Handler::new(cluster::health::show), None),
        Operation::AcceptCluster => (Handler::new(cluster::health::accept), None),
        Operation::Scrub => (Handler::new(cluster::health::scrub), None),
        Operation::ShowPosition => (Handler::new(cluster::position), current),
        Operation::PutMember => (Handler::new(members::put), proposed),
        Operation::RemoveMember => (Handler::new(members::delete), proposed),
        Operation::MoveMember => (Handler::new(members::relocate), proposed),
        Operation::Backup => (Handler::new(backup::get), current),
        Operation::ListBackups => (Handler::new(stored_backups::list), current),
        Operation::ReadBackup => (Handler::new(stored_backups::read), current),
        Operation::CheckBackupFiles => (Handler::new(store::backup_files::check), current),
        Operation::PreviewRelease => (Handler::new(store::backup_files::preview), current),
        Operation::ReleaseFiles => (Handler::new(store::backup_files::release), current),
        Operation::ShowRestore => (Handler::new(restore::show), current),
        Operation::UpgradeCluster => (Handler::new(upgrade::post), current),
        Operation::TransferLeadership => (Handler::new(cluster::transfer), current),
        Operation::ListGraphs => (Handler::new(graphs::list), current),
        Operation::SubmitGraph => (Handler::new(submit::submit), submitted),
        Operation::SubmitBatch => (Handler::new(batch::submit), proposed),
        Operation::ShowGraph => (Handler::new(graphs::show), current),
        Operation::DeleteGraph => (Handler::new(graphs::delete), current),
        Operation::CancelGraph => (Handler::new(cancel::post), current),
        Operation::PauseGraph => (Handler::new(graphs::pause), current),
        Operation::ResumeGraph => (Handler::new(resume::post), current),
        Operation::RetryGraph => (Handler::new(retry::post), current),
        Operation::StartRun => (Handler::new(retry::start_run), route(LeaderCheck::Current, BodyLimit::Graph)),
        Operation::ListArchivedGraphs => (Handler::new(archive::graphs), current),
        Operation::ListTokenChanges => (Handler::new(archive::changes), current),
        Operation::ShowDocument => (Handler::new(graphs::document), current),
        Operation::TestNotifications => (Handler::new(crate::api::resources::notifications::test), current),
        Operation::ShowDurations => (Handler::new(durations::show), current),
        Operation::ShowStructure => (Handler::new(structure::show), current),
        Operation::ShowProgress => (Handler::new(structure::progress), current),
        Operation::ShowTimeline => (Handler::new(timeline::show), current),
        Operation::ListResults => (Handler::new(results::list), current),
        Operation::ListNodes => (Handler::new(nodes::list), current),
        Operation::ShowNode => (Handler::new(nodes::show), current),
        Operation::ShowResult => (Handler::new(results::show), current),
        Operation::ExplainNode => (Handler::new(explain::show), current),
        Operation::ListAttempts => (Handler::new(attempts::list), current),
        Operation::ShowLog => (Handler::new(logs::show), current),
        Operation::ReadLog => (Handler::new(logs::read), current),
        Operation::ApproveNode => (Handler::new(answer::approve), current),
        Operation::RejectNode => (Handler::new(answer::reject), current),
        Operation::ListPending => (Handler::new(pending::list), current),
        Operation::DecideNode => (Handler::new(decide::post), current),
        Operation::ListSchedules => (Handler::new(schedules::list), current),
        Operation::ShowSchedule => (Handler::new(schedules::show), current),
        Operation::PutSchedule => (Handler::new(schedules::put), current),
        Operation::DeleteSchedule => (Handler::new(schedules::delete), current),
        Operation::PauseSchedule => (Handler::new(schedules::pause), current),
        Operation::ResumeSchedule => (Handler::new(schedules::resume), current),
        Operation::TriggerSchedule => (Handler::new(schedules::trigger), current),
        Operation::RerunSchedule => (Handler::new(schedules::rerun), current),
        Operation::BackfillSchedule => (Handler::new(schedules::backfill), current),
        Operation::ListForagers => (Handler::new(foragers::list), current),
        Operation::ShowForager => (Handler::new(foragers::show), current),
        Operation::DrainForager => (Handler::new(foragers::drain), current),
        Operation::RemoveForager => (Handler::new(foragers::remove), current),
        Operation::UndrainForager => (Handler::new(foragers::undrain), current),
        Operation::RevokeForager => (Handler::new(foragers::revoke), proposed),
        Operation::ListRevokedForagers => (Handler::new(foragers::list_revoked), current),
        Operation::ShowOwnToken => (Handler::new(tokens::show_own), current),
        Operation::ListTokens => (Handler::new(tokens::list), current),
        Operation::CreateToken => (Handler::new(tokens::create), current),
        Operation::RevokeToken => (Handler::new(tokens::revoke), proposed),
        Operation::ListTools => (Handler::new(tools::list), current),
        Operation::ShowTool => (Handler::new(tools::show), current),
        Operation::PutTool => (Handler::new(tools::put), proposed),
        Operation::DeleteTool => (Handler::new(tools::delete), proposed),
        Operation::ShowDrill => (Handler::new(drills::show), None),
        Operation::ListDrills => (Handler::new(drills::results::list), current),
        Operation::PutDrill => (Handler::new(drills::put), proposed),
        Operation::EndDrill => (Handler::new(drills::end), proposed),
        Operation::InjectFault => (Handler::new(faults::inject), None),
        Operation::HealFault => (Handler::new(faults::heal), None),
        Operation::PutBundle => (Handler::new(bundles::put), route(LeaderCheck::Current, BodyLimit::Bundle)),
        Operation::KeepBundle => (Handler::new(bundles::keep), current),
        Operation::ReadBundle => (Handler::new(bundles::read), current),
        Operation::ShowDatasets => (Handler::new(datasets::summary), current),
        Operation::PutDataset => (Handler::new(datasets::put), of_size(Blocks::MAX_LISTING_BYTES)),
        Operation::PutDatasetBlock => (Handler::new(datasets::put_block), of_size(Blocks::BYTES)),
        Operation::ListFiles => (Handler::new(files::list), None),
        Operation::ReadFile => (Handler::new(files::content), None),
        Operation::ReadFiles => (Handler::new(files::archive), None),
        Operation::ShowStore => (Handler::new(store::show), current),
        Operation::AdoptStore => (Handler::new(store::adopt::post), current),
        Operation::PreviewAdoption => (Handler::new(store::adopt::preview), current),
        Operation::PreviewPrune => (Handler::new(prune::preview), current),
        Operation::PruneStore => (Handler::new(prune::post), current),
    }
}

async fn openapi(request: HeaderMap) -> impl IntoResponse {
    let document = match prefix::of(&request) {
        "" => Cow::Borrowed(OPENAPI),
        prefix => OPENAPI.replacen('{', &format!("{{\n  \"servers\": [{{\"url\": \"{prefix}\"}}],"), 1).into(),
    };
    ([(header::CONTENT_TYPE, "application/json"), (header::VARY, "x-forwarded-prefix")], document)
}

async fn graph_schema() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], antfarm_model::document::GRAPH_SCHEMA)
}

/// Middleware that makes every error a problem document, counts errors, and adds the `Antfarm-Index` header.
///
/// For a read, the index is taken before the handler runs. For a write, it is taken afterwards.
async fn finish_response(api: Api, operation: Option<Operation>, mut request: Request, next: Handler) -> Response {
    DefaultBodyLimit::disable().apply(&mut request); // `at_leader` enforces the limit of each route
    let replica = &api.shared.replica;
    // A health probe must not wait for a long `apply`.
    let is_health = operation == Some(Operation::Health);
    let applied = || if is_health { *replica.applied().borrow() } else { replica.read(|state| state.applied().index) };
    let before = (request.method() == Method::GET).then(applied);
    let is_probe = request.uri().path() == Operation::Readiness.path();
    let is_clients_read = before.is_some() && !request.headers().contains_key(FORWARDED);
    let mut response = match operation.map_or(Ok(()), |operation| api.check_quarantine(operation)) {
        Ok(()) => as_problem(next.run(api.clone(), request).await).await,
        Err(problem) => problem.into_response(),
    };
    if is_clients_read && response.status() == StatusCode::TOO_MANY_REQUESTS {
        // A refused watcher must not keep one of the connections that the limit reserves for others.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    if !is_probe {
        api.shared.metrics.responded(response.status());
    }
    if !response.headers().contains_key(INDEX) {
        response.headers_mut().insert(INDEX, HeaderValue::from(before.unwrap_or_else(applied).0));
    }
    response
}

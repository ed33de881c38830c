//! Generates the OpenAPI document from the route table and the schemas that utoipa derives.

mod builder;
mod reference;

use serde_json::{Value, json};

use self::builder::{Builder, Components};
use crate::requests::{
    ApproveRequest, BundleQuery, CancelQuery, ClusterQuery, CommonQuery, DecideRequest, DrillReportRequest,
    DrillRequest, EventsQuery, FaultRequest, GraphFilter, GraphQuery, MemberChangeRequest, ParentQuery, PendingQuery,
    RejectRequest, RemoveMemberQuery, SearchQuery, TokenRequest, TransferRequest,
};
use crate::{Event, GraphState, InstanceState, OnDeadline, OnFailure, Operation, PendingKind, Problem, headers, views};

const JSON: &str = "application/json";
const BYTES: &str = "application/octet-stream";

const DESCRIPTION: &str = "Any queen accepts any request; followers forward to the leader. A change takes effect \
    at most once if all its copies have the same Idempotency-Key. \
    The Antfarm-Index response header is a log index that the response reflects. Forwarded responses carry the \
    leader's address in Antfarm-Leader. Clients must tolerate unknown fields, enum values and event types.";

const TOKEN_DESCRIPTION: &str = "Needed if the queen has auth.enabled. Each operation lists the weakest role that may \
    use it: read, submit or operate.";

fn document() -> Value {
    let (mut components, mut paths) = (Components::default(), json!({}));
    for &operation in Operation::ALL {
        let mut builder = Builder::new(operation, &mut components);
        describe(operation, &mut builder);
        let slot = &mut paths[operation.path()][operation.method().as_str().to_lowercase()];
        assert!(slot.is_null(), "{operation:?} repeats another operation's method and path");
        *slot = builder.finish();
    }
    let content = json!({Problem::MEDIA_TYPE: {"schema": components.add::<Problem>()}});
    let challenge = json!({"WWW-Authenticate": {"schema": {"type": "string"}}});
    let responses = json!({
        "Problem": {"description": "An error.", "content": content},
        "Unauthorized": {"description": "The token is missing, unknown, expired or revoked.", "headers": challenge, "content": content},
        "Forbidden": {"description": "The token's role is too weak, or the request is not allowed.", "content": content},
    });
    let token = json!({"type": "http", "scheme": "bearer", "description": TOKEN_DESCRIPTION});
    let mut schemas = components.finish();
    let changes = schemas["Change"]["oneOf"].as_array_mut().expect("an enum has variants");
    changes.retain(|change| change["properties"]["type"]["enum"][0] != "unrecognized");
    json!({
        "openapi": "3.1.0",
        "info": {"title": "Antfarm", "version": "1", "description": DESCRIPTION},
        "x-generated-by": "UPDATE_EXPECT=1 cargo test -p antfarm-api",
        "paths": paths,
        "components": {"schemas": schemas, "responses": responses, "securitySchemes": {"token": token}},
    })
}

/// Declares the query, body and response of each operation.
#[expect(clippy::too_many_lines, reason = "one arm for each operation")]
fn describe(operation: Operation, op: &mut Builder<'_>) {
    use Operation as O;
    let text = json!({"type": "string"});
    match operation {
        O::FrontPage => op.content("text/html", &text),
        O::OpenApi | O::GraphSchema => op.content(JSON, &json!({"type": "object"})),
        O::Health | O::Readiness | O::Metrics | O::ShowLog => op.content("text/plain", &text),
        O::Events => {
            let event = op.components.add::<Event<'_>>();
            // The schema describes one message of the stream; keep-alive messages have no data.
            let data = json!({"type": "string", "contentMediaType": JSON, "contentSchema": event});
            op.query::<EventsQuery>()
                .index_header(headers::LAST_EVENT_ID, "Like `since`, and takes precedence over it.")
                .content("text/event-stream", &json!({"type": "object", "properties": {"id": text, "data": data}}))
        }
        O::ForagerSession | O::ForagerTunnel => op.empty("101", "Upgraded to a WebSocket."),
        O::ShowCluster => {
            let either = [op.components.add::<views::Cluster>(), op.components.add::<views::LocalStatus>()];
            op.query::<ClusterQuery>().content(JSON, &json!({"oneOf": either}))
        }
        O::ShowOverview => op.json::<views::ClusterOverview>(),
        O::ShowHistory => op.json::<views::History>(),
        O::ShowPosition => op.json::<views::PositionView>(),
        O::PutMember => op.body::<MemberChangeRequest>().json::<views::ChangedMember>().or_created(),
        O::RemoveMember => op.query::<RemoveMemberQuery>().empty("204", "Removed."),
        O::MoveMember => op.body::<crate::requests::MoveMemberRequest>().json::<views::ChangedMember>(),
        O::Backup | O::ReadBackup | O::ReadBundle | O::ReadFiles => {
            op.query::<CommonQuery>().content(BYTES, &json!({}))
        }
        O::ShowRestore => op.query::<crate::requests::RestoreQuery>().json::<views::RestoreReview>(),
        O::TransferLeadership => op.body::<TransferRequest>().json::<views::Transferred>(),
        O::UpgradeCluster => op.json::<views::Upgraded>(),
        O::ListGraphs => op.page_by_state::<GraphState>().query::<GraphFilter>().json::<views::GraphList>(),
        O::SubmitGraph => graph_body(op).submit_query().query::<BundleQuery>().json::<views::Graph>().or_created(),
        O::SubmitBatch => batch_body(op).query::<BundleQuery>().json::<views::SubmittedBatch>().or_created(),
        O::ShowGraph => op.query::<GraphQuery>().query::<CommonQuery>().json::<views::Graph>(),
        O::DeleteGraph | O::DeleteTool | O::RemoveForager => op.empty("204", "Removed."),
        O::CancelGraph => op.query::<CancelQuery>().json::<views::Graph>(),
        O::PauseGraph => op.json::<views::Graph>(),
        O::ResumeGraph => op.query::<crate::requests::ResumeQuery>().json::<views::Graph>(),
        O::RetryGraph => op.body::<crate::requests::RetryRequest>().json::<views::GraphRetry>(),
        O::StartRun => {
            let op = graph_body(op).optional_body().param_query().query::<BundleQuery>();
            op.query::<crate::requests::RunOptions>().json::<views::GraphRetry>()
        }
        O::ListArchivedGraphs => op.page_by_state::<GraphState>().query::<SearchQuery>().json::<views::GraphList>(),
        O::ListTokenChanges => op.page().query::<SearchQuery>().json::<views::TokenChangePage>(),
        O::ShowDocument => op.query::<CommonQuery>().json::<views::GraphDocument>(),
        O::TestNotifications => op.json::<views::NotificationTest>(),
        O::ShowDurations => op.query::<CommonQuery>().json::<views::Durations>(),
        O::ShowStructure => op.query::<ParentQuery>().query::<CommonQuery>().json::<views::Structure>(),
        O::ShowProgress => op.query::<ParentQuery>().query::<CommonQuery>().json::<views::GraphProgress>(),
        O::ShowTimeline => {
            op.query::<crate::requests::TimelineQuery>().query::<CommonQuery>().json::<views::Timeline>()
        }
        O::ListResults => op.page().json::<views::ResultPage>(),
        O::ListNodes => op.page_by_state::<InstanceState>().query::<ParentQuery>().json::<views::NodeList>(),
        O::ShowNode => op.query::<CommonQuery>().json::<views::Node>(),
        O::ShowResult => op.query::<CommonQuery>().content(JSON, &json!({})),
        O::ExplainNode => op.json::<views::ExplanationView>(),
        O::ListAttempts => op.query::<CommonQuery>().json::<views::AttemptList>(),
        O::ReadLog => op.query::<crate::requests::LogQuery>().json::<views::LogChunkView>(),
        O::DecideNode => op.body::<DecideRequest>().json::<views::NodeDecision>(),
        O::ApproveNode => op.body::<ApproveRequest>().json::<views::NodeDecision>(),
        O::RejectNode => op.body::<RejectRequest>().json::<views::NodeDecision>(),
        O::ListPending => op.page_by_state::<PendingKind>().query::<PendingQuery>().json::<views::PendingPage>(),
        O::ListSchedules => op.page_by_state::<crate::ScheduleFilter>().json::<views::ScheduleList>(),
        O::ShowSchedule => op.query::<CommonQuery>().json::<views::Schedule>(),
        O::PutSchedule => {
            schedule_body(op).query::<BundleQuery>().json::<views::ScheduleChange>().or_created().replaces()
        }
        O::DeleteSchedule => op.empty("204", "Deleted."),
        O::PauseSchedule | O::ResumeSchedule => op.json::<views::Schedule>(),
        O::TriggerSchedule => op.body::<crate::requests::TriggerRunRequest>().json::<views::TriggeredRun>(),
        O::RerunSchedule => op.body::<crate::requests::RerunRequest>().json::<views::Reruns>(),
        O::BackfillSchedule => op.body::<crate::requests::BackfillRequest>().json::<views::Backfilled>(),
        // This route accepts any `state` string; an unknown one matches no forager.
        O::ListForagers => op.page_by_state::<String>().json::<views::ForagerList>(),
        O::ShowForager => op.query::<CommonQuery>().json::<views::Forager>(),
        O::DrainForager | O::UndrainForager => op.json::<views::Forager>(),
        O::ListTools => op.page().json::<views::ToolDefinitionPage>(),
        O::ShowTool => op.query::<CommonQuery>().json::<views::ToolDefinition>(),
        O::PutTool => op.body_as(JSON, &manifest_body()).json::<views::ToolDefinition>(),
        O::RevokeForager => op.json::<views::RevokedForager>(),
        O::ListRevokedForagers => op.query::<CommonQuery>().json::<views::RevokedForagerList>(),
        O::ShowOwnToken => op.query::<CommonQuery>().json::<views::TokenView>(),
        O::ListTokens => op.query::<CommonQuery>().json::<views::TokenList>(),
        O::CreateToken => op.body::<TokenRequest>().json::<views::TokenView>().or_created(),
        O::RevokeToken => op.empty("204", "Revoked."),
        O::ShowDiagnostics => op.json::<views::Diagnostics>(),
        O::ShowDrill => op.json::<views::DrillStatus>(),
        O::ListDrills => op.query::<CommonQuery>().json::<views::DrillResults>(),
        O::PutDrill => op.body::<DrillRequest>().json::<views::DrillView>(),
        O::EndDrill => op.body::<DrillReportRequest>().json::<views::DrillView>(),
        O::InjectFault => op.body::<FaultRequest>().json::<views::FaultView>(),
        O::ShowClusterHealth | O::AcceptCluster => op.json::<views::ClusterHealth>(),
        O::Scrub => op.json::<views::Scrubbed>(),
        O::HealFault => op.empty("204", "No fault of this drill is active."),
        O::PutBundle => op.body_as(BYTES, &json!({})).json::<views::BundleView>().or_created(),
        O::ShowDatasets => op.query::<CommonQuery>().json::<views::Datasets>(),
        O::PutDataset => op.body_as("application/json", &listing_schema()).json::<views::Dataset>(),
        O::PutDatasetBlock => op.body_as(BYTES, &json!({})).empty("204", "The store has the block."),
        O::KeepBundle => op.json::<views::BundleView>(),
        O::ListFiles => op.page().json::<views::FilePage>(),
        O::ReadFile => op.query::<crate::requests::FileQuery>().query::<CommonQuery>().content(BYTES, &json!({})),
        O::ShowStore => op.query::<crate::requests::StoreQuery>().query::<CommonQuery>().json::<views::StoreView>(),
        O::ListBackups => op.query::<CommonQuery>().json::<views::Backups>(),
        O::CheckBackupFiles => op.body::<crate::requests::CheckFilesRequest>().json::<views::CheckedFiles>(),
        O::PreviewRelease => op.json::<views::HeldFiles>(),
        O::ReleaseFiles => op.body::<crate::requests::ReleaseRequest>().json::<views::HeldFiles>(),
        O::AdoptStore => op.query::<crate::requests::AdoptQuery>().json::<views::StoreView>(),
        O::PreviewAdoption => op.json::<views::Adoption>(),
        O::PreviewPrune => op.json::<views::InheritedView>(),
        O::PruneStore => op.body::<crate::requests::PruneRequest>().json::<views::NamespaceView>(),
    };
}

/// Declares the body of a graph submission. The schema is a handwritten outline, because graph documents have their own
/// parser in `antfarm-model` and no serde type.
fn graph_body<'a, 'b>(op: &'a mut Builder<'b>) -> &'a mut Builder<'b> {
    let graph = json!({
        "type": "object",
        "description": "An outline; /graph.schema.json has all fields. `id` is required unless the query sets it.",
        "required": ["nodes"],
        "properties": {
            "on_failure": op.components.add::<OnFailure>(),
            "on_deadline": op.components.add::<OnDeadline>(),
            "id": {"type": "string"},
            "nodes": {"type": ["object", "array"], "description": "A map from node id to node, or a list of nodes."},
        },
        "examples": [{"id": "hello", "nodes": {"greet": {"tool": "echo", "args": {"text": "hello"}}}}],
    });
    let lines = json!({"type": "string", "description": "The graph without `nodes`, then one node per line."});
    op.body_as(JSON, &graph).body_as("application/yaml", &graph).body_as("application/x-ndjson", &lines)
}

/// Declares the body of a batch as a handwritten outline, like [`graph_body`].
fn batch_body<'a, 'b>(op: &'a mut Builder<'b>) -> &'a mut Builder<'b> {
    let graph = json!({"type": "object", "description": "A graph document.", "required": ["id", "nodes"]});
    let batch = json!({
        "type": "object",
        "required": ["graphs"],
        "properties": {"graphs": {"type": "array", "items": graph, "maxItems": views::SubmittedBatch::MAX_GRAPHS}},
        "additionalProperties": false,
        "examples": [{"graphs": [{"id": "first", "nodes": {"greet": {"tool": "echo"}}}]}],
    });
    op.body_as(JSON, &batch)
}

/// Declares the body of a schedule as a handwritten outline, like [`graph_body`].
fn schedule_body<'a, 'b>(op: &'a mut Builder<'b>) -> &'a mut Builder<'b> {
    let schedule = json!({
        "type": "object",
        "description": "An outline; `antfarm schema schedule` has all fields. It needs either `cron` or `every`.",
        "required": ["graph"],
        "properties": {
            "cron": {"type": "string"},
            "every": {"type": "string"},
            "timezone": {"type": "string", "default": "UTC"},
            "overlap": {"type": "string", "enum": ["skip", "queue", "allow"], "default": "skip"},
            "catch_up": {"type": "string", "enum": ["latest", "all", "none"], "default": "latest"},
            "expect_within": {"type": "string", "description": "A duration such as `26h`."},
            "params": {"type": "object"},
            "graph": {"type": "object", "description": "A graph document; its id is ignored."},
        },
        "examples": [{"cron": "0 2 * * *", "graph": {"nodes": {"greet": {"tool": "echo"}}}}],
    });
    op.body_as(JSON, &schedule).body_as("application/yaml", &schedule)
}

/// The schema of a dataset's listing.
fn listing_schema() -> Value {
    let (digest, text) = (json!({"type": "string", "pattern": "^[0-9a-f]{64}$"}), json!({"type": "string"}));
    let number = json!({"type": "integer", "minimum": 0});
    let object = |properties: Value| {
        let required: Vec<_> = properties.as_object().into_iter().flat_map(|it| it.keys().cloned()).collect();
        json!({"type": "object", "required": required, "properties": properties})
    };
    let entry = json!({"oneOf": [
        object(json!({"file": object(json!({"path": text, "mode": number, "size": number, "digest": digest}))})),
        object(json!({"directory": object(json!({"path": text, "mode": number}))})),
        object(json!({"link": object(json!({"path": text, "target": text}))})),
    ]});
    let blocks = "The BLAKE3 digest of every 8 MiB of the files, which are concatenated in the order of `entries`.";
    object(json!({
        "version": {"const": 1},
        "blocks": {"type": "array", "items": digest, "description": blocks},
        "entries": {"type": "array", "items": entry, "description": "Sorted by the bytes of their paths."},
    }))
}

/// The schema of a manifest in a request, where the name is optional and unknown fields are forbidden.
fn manifest_body() -> Value {
    let mut schema = json!(<views::ToolDefinition as utoipa::PartialSchema>::schema());
    schema["required"].as_array_mut().expect("a manifest has required fields").retain(|field| field != "name");
    schema["additionalProperties"] = false.into();
    schema
}

#[test]
fn the_served_openapi_document_is_up_to_date() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/openapi.json");
    expect_test::expect_file![path].assert_eq(&format!("{:#}\n", document()));
}

#[test]
fn every_openapi_schema_reference_resolves() {
    let document = document();
    let text = document.to_string();
    let pointers: Vec<&str> = text.split(r#""$ref":""#).skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert!(pointers.len() > Operation::ALL.len());
    for pointer in pointers {
        assert!(pointer.strip_prefix('#').and_then(|pointer| document.pointer(pointer)).is_some(), "{pointer}");
    }
}

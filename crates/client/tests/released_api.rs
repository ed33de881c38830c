//! Code written against releases 0.1.0 and 0.2.0. Do not edit it to make a change compile.

#![expect(deprecated, reason = "released programs use released names")]

use std::fmt::Debug;
use std::time::Duration;

use antfarm_client::views::*;
use antfarm_client::{
    Answer, Ask, Client, ClientError, EventStream, Fault, GraphWatch, Page, Problem, Seen, Submitted, WatchedEvent,
};
use antfarm_env::{Env, Net};
use antfarm_model::document::ManifestDocument;
use bytes::Bytes;
use hyper::{Method, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

trait Json: Serialize + DeserializeOwned {}
impl<T: Serialize + DeserializeOwned> Json for T {}

/// Compiles only if each type has these traits, and public fields of exactly these types.
macro_rules! released {
    ($($name:ty [$($bound:path),*] { $($field:ident: $type:ty),* })+) => {$(
        const _: fn($name) -> ($($type,)*) = |value| {
            fn implements<T: Debug + Clone + Send + Sync $(+ $bound)*>(_: &T) {}
            implements(&value);
            ($(value.$field,)*)
        };
    )+};
}

released! {
    CountsView [Copy, Eq, Default, Json] { total: u32, waiting: u32, ready: u32, assigned: u32, running: u32,
        succeeded: u32, failed: u32, expired: u32, cancelled: u32, skipped: u32, needs_decision: u32 }
    GraphView [PartialEq, Json] { id: String, state: String, submitted_at: String, finished_at: Option<String>,
        nodes: CountsView, number: u64, digest: String, on_failure: String, on_deadline: String,
        troubles: Vec<TroubleView>, warnings: Vec<WarningView> }
    WarningView [Eq, Json] { path: String, message: String }
    TroubleView [Eq, Json] { id: String, state: String, reason: Option<String> }
    NodeView [PartialEq, Json] { graph: String, id: String, node: String, index: Option<u32>, tool: String,
        class: String, effects: String, state: String, instances: Option<CountsView>, attempts: u32, failures: u32,
        forager: Option<String>, fence: Option<u64>, deadline: Option<String>, not_before: Option<String>,
        timeout: String, retries: u32, pin: Option<String>, reason: Option<String>, needs: Option<Vec<String>>,
        needs_count: Option<usize>, args: Option<JsonText>, result: Option<JsonText> }
    ExplanationView [Eq, Json] { id: String, state: String, reason: String, explanation: String, change: Option<String>,
        deadline: Option<String>, foragers: Vec<ObstacleView> }
    ObstacleView [Eq, Json] { name: String, obstacle: String, left_ms: Option<u64> }
    DecidedNode [PartialEq, Json] { new: bool, node: NodeView }
    AttemptView [Eq, Json] { fence: u64, epoch: u64, forager: String, state: String, manner: Option<String>,
        assigned_at: String, started_at: Option<String>, closed_at: Option<String>, message: Option<String>,
        decided: Option<DecidedView> }
    DecidedView [Eq, Json] { verdict: String, by: String, why: String, at: String }
    AttemptPage [Eq, Json] { attempts: Vec<AttemptView>, older: Vec<OlderView> }
    OlderView [Eq, Json] { state: String, manner: Option<String>, count: u32 }
    ByClass<u8> [Copy, Eq, Default, Json] { cpu: u8, io: u8, model: u8 }
    ForagerView [Eq, Json] { name: String, state: String, incarnation: u64, slots: u32, free_slots: u32,
        class_slots: ByClass<Option<u32>>, prefetch: u32, open_attempts: ByClass<u64>, tools: Vec<String>,
        draining: bool, rejects: u32, quarantine: Option<QuarantineView>, tool_quarantines: Vec<ToolQuarantineView>,
        backoffs: Vec<BackoffView>, heard_ms_ago: Option<u64>, attempts: Option<Vec<HeldView>> }
    QuarantineView [Eq, Json] { left_ms: u64, reason: Option<String> }
    ToolQuarantineView [Eq, Json] { tool: String, left_ms: u64, failures: u32 }
    BackoffView [Eq, Json] { graph: String, node: String, left_ms: u64 }
    HeldView [Eq, Json] { graph: String, node: String, index: u32, fence: u64, started: bool, cancelled: bool }
    ClusterView [Eq, Json] { cluster_id: String, leader: Option<u64>, term: u64, members: Vec<MemberView>,
        commit_index: u64, applied_index: u64, state_digest: String, ready: ByClass<u64>, open_attempts: u64 }
    LeaderView [Copy, Eq, DeserializeOwned] { leader: Option<u64>, term: u64 }
    ChangedMember [Eq, Json] { id: u64, voter: bool, http: String, raft: String }
    MemberView [Eq, Json] { id: u64, role: String, voter: bool, http: String, raft: String, term: Option<u64>,
        last_log_index: Option<u64>, applied_index: Option<u64>, reachable: bool, clock_skew_ms: Option<i64> }
    ResultView [PartialEq, Json] { id: String, result: JsonText }
    Problem [Eq, Json] { r#type: String, title: String, status: u16, detail: String, faults: Vec<Fault> }
    Fault [Eq, Json] { path: String, line: Option<u32>, column: Option<u32>, message: String }
    Page [Default, Eq] { after: Option<String>, limit: Option<usize>, state: Option<String> }
    Submitted [PartialEq] { new: bool, graph: GraphView, index: u64 }
    WatchedEvent [PartialEq] { index: u64, document: Value }
    Answer [] { server: String, status: StatusCode, index: Option<u64>, leader: Option<String>, body: Bytes }
    Ask [] { method: Method, path: String, body: Option<(Bytes, &'static str)>, headers: Vec<(&'static str, String)> }
    GraphPage [PartialEq, Json] { graphs: Vec<GraphView>, next: Option<String> }
    NodePage [PartialEq, Json] { nodes: Vec<NodeView>, next: Option<String> }
    ResultPage [PartialEq, Json] { results: Vec<ResultView>, next: Option<String> }
    ForagerPage [PartialEq, Json] { foragers: Vec<ForagerView>, next: Option<String> }
    ToolPage [PartialEq, Json] { tools: Vec<ManifestDocument>, next: Option<String> }
}

const _: fn(JsonText) -> bool = |json| json.clone() == json && json.to_string().contains(json.as_str());

fn returns<T>(_: impl Future<Output = Result<T, ClientError>> + Send) {}

#[expect(dead_code, reason = "the compiler checks the signatures")]
async fn calls(env: Env, net: Net, manifest: &ManifestDocument, submitted: Submitted) -> Result<(), ClientError> {
    let client = Client::new(env, net, &[String::new()], Some(String::new()), Duration::ZERO)?;
    let _: (&[String], bool) = (client.servers(), client.has_answered());
    let _: Vec<Option<ClusterView>> = client.cluster_of_each().await;
    returns::<Answer>(client.ask(&Ask::read("/")));
    returns::<Submitted>(client.submit("{}", "application/json"));
    returns::<GraphPage>(client.graphs(&Page::first()));
    returns::<GraphView>(client.graph("x"));
    returns::<GraphView>(client.cancel("x"));
    returns::<GraphView>(client.pause("x"));
    returns::<GraphView>(client.resume("x"));
    returns::<()>(client.delete_graph("x"));
    returns::<ResultPage>(client.results("x", &Page::first()));
    returns::<NodePage>(client.nodes("x", &Page::first()));
    returns::<NodeView>(client.node("x", "x"));
    returns::<String>(client.result_text("x", "x"));
    returns::<ExplanationView>(client.explain("x", "x"));
    returns::<AttemptPage>(client.attempts("x", "x"));
    returns::<String>(client.log("x", "x", 1_u64));
    returns::<DecidedNode>(client.decide("x", "x", &Value::Null));
    returns::<ForagerPage>(client.foragers(&Page::first()));
    returns::<ForagerView>(client.forager("x"));
    returns::<ForagerView>(client.drain("x"));
    returns::<ForagerView>(client.undrain("x"));
    returns::<ToolPage>(client.tools(&Page::first()));
    returns::<ManifestDocument>(client.tool("x"));
    returns::<ManifestDocument>(client.put_tool(manifest));
    returns::<()>(client.delete_tool("x"));
    returns::<ClusterView>(client.cluster());
    returns::<LeaderView>(client.leader());
    returns::<u64>(client.transfer(Some(1_u64)));
    returns::<ChangedMember>(client.add_member(1_u64, "x", "x"));
    returns::<ChangedMember>(client.promote_member(1_u64));
    returns::<()>(client.remove_member(1_u64, true));
    returns::<GraphWatch>(client.watch_graph("x"));
    let mut events: EventStream = client.events(Some(1), Some("x"));
    let mut watch: GraphWatch = client.watch_submitted(submitted);
    let _: (Option<u64>, &GraphView) = (events.position(), watch.graph());
    returns::<WatchedEvent>(events.next());
    let (None | Some(Seen::Gap | Seen::Event(WatchedEvent { .. }))) = watch.next().await?;
    returns::<GraphView>(watch.ended());
    Ok(())
}

released! {
    NodeDetails [PartialEq, Serialize] { node: NodeView, requirements: Requirements }
    NodeReport [PartialEq, Serialize] { details: NodeDetails, stored: StoredFiles, flow: NodeFlow,
        resources: NodeResources }
    NodeFlow [Eq, Default, Json] { sub_graph: Option<SubGraphView> }
    SubGraphView [Eq, Json] { started: u32, failure: Option<TroubleView> }
    GraphDetails [PartialEq, Json] { graph: GraphView, submitted_by: Option<String>, run: u32,
        max_parallel: Option<u32> }
    GraphReport [PartialEq, Json] { details: GraphDetails, archived: bool, flow: GraphFlow }
    GraphFlow [Eq, Default, Json] { tolerated_failures: Vec<TroubleView> }
    RetriedGraph [PartialEq, Json] { graph: GraphView, run: u32, new: bool }
    ForagerStatus [Eq, Json] { details: ForagerDetails, version: Option<String> }
    ClusterDetails [Eq, Json] { status: ClusterStatus, redundancy: Option<Redundancy> }
    ScheduleReport [PartialEq, Serialize] { details: ScheduleDetails, blocked_by: Vec<BlockerView>,
        bundle: Option<String> }
    AppliedSchedule [Eq, Json] { schedule: ScheduleView, created: bool, changed: bool, warnings: Vec<WarningView> }
}

#[expect(dead_code, reason = "the compiler checks the signatures")]
fn calls_of_0_2_0(client: &Client, watch: &GraphWatch, digest: antfarm_model::ContentDigest) {
    use antfarm_client::api::requests::{ApproveRequest, RejectRequest, RetryRequest};
    let (page, kind) = (Page::first(), "application/json");
    let _: &GraphFlow = watch.flow();
    returns::<Submitted>(client.submit_with_bundle("{}", kind, digest));
    returns::<Submitted>(client.submit_and_wait_briefly("{}", kind));
    returns::<ListedGraphPage>(client.graphs_with_flow(&page));
    returns::<GraphPage>(client.archived_graphs(&page, Some("x")));
    returns::<GraphDetails>(client.graph_details("x"));
    returns::<GraphReport>(client.graph_report("x"));
    returns::<GraphView>(client.cancel_with("x", Some(true)));
    returns::<GraphView>(client.resume_restored("x", None));
    returns::<RetriedGraph>(client.retry("x", &RetryRequest::default()));
    returns::<ListedNodePage>(client.nodes_with_flow("x", Some("x"), &page));
    returns::<NodeDetails>(client.node_details("x", "x"));
    returns::<NodeReport>(client.node_report("x", "x"));
    returns::<DecidedNode>(client.approve("x", "x", &ApproveRequest::default()));
    returns::<DecidedNode>(client.reject("x", "x", &RejectRequest::default()));
    returns::<ForagerDetailsPage>(client.foragers_with_labels(&page));
    returns::<ForagerStatusPage>(client.forager_statuses(&page));
    returns::<ForagerDetails>(client.forager_details("x"));
    returns::<ForagerStatus>(client.forager_status("x"));
    returns::<ClusterStatus>(client.cluster_status());
    returns::<ClusterDetails>(client.cluster_details());
    returns::<BackupList>(client.backups());
    returns::<AppliedSchedule>(client.apply_schedule("x", "{}", kind));
    returns::<AppliedSchedule>(client.apply_schedule_with_bundle("x", "{}", kind, digest));
    returns::<SchedulePage>(client.schedules(&page));
    returns::<ScheduleDetails>(client.schedule("x"));
    returns::<ScheduleReport>(client.schedule_report("x"));
    returns::<ScheduleView>(client.pause_schedule("x"));
    returns::<ScheduleView>(client.resume_schedule("x"));
}

#[test]
fn the_state_field_of_a_trouble_view_is_still_a_plain_string_as_in_release_0_1_0() {
    let mut trouble = TroubleView { id: "a".to_owned(), state: String::new(), reason: None };
    trouble.state = String::from("failed");
    assert!(matches!(trouble.state.as_str(), "failed" | "expired"));
    assert_eq!(serde_json::to_string(&trouble).expect("JSON"), r#"{"id":"a","state":"failed","reason":null}"#);
    assert_eq!(trouble.state.into_bytes(), b"failed");
}

#[test]
fn a_problem_can_be_constructed_and_formatted_as_in_release_0_1_0() {
    let faults = vec![Fault { path: "id".into(), line: Some(1), column: Some(2), message: "missing".into() }];
    let problem =
        Problem { r#type: "urn:x:invalid".into(), title: "Bad".into(), status: 422, detail: String::new(), faults };
    assert_eq!(problem.kind(), "invalid");
    let error = ClientError::Refused(problem);
    assert_eq!((error.exit_code(), error.is_not_found()), (4, false));
    assert_eq!(error.to_string(), "Bad\n  1:2: id: missing");
}

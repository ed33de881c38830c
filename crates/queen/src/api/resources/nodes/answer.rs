//! Routes that approve or reject a node with `approval`.

use std::sync::Arc;

use antfarm_api::requests::{ApproveRequest, NoQuery, RejectRequest};
use antfarm_api::views::{JsonText, NodeDecision};
use antfarm_model::InstanceName;
use antfarm_scheduler::{Command, FlowCommand, InstanceId, Refusal};
use axum::Json;
use axum::extract::Path;
use bytes::Bytes;

use super::decide::bounded_text;
use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::snapshot::GraphSnapshot;
use crate::capacity::watermarks::Demand;

/// An answer with a value up to this size is accepted even if the state is full.
const UNRESERVED_BYTES: u64 = 256;

pub(crate) async fn approve(
    api: Api,
    Path(path): Path<(String, String)>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<NodeDecision>, Problem> {
    let ApproveRequest { value, by, why, run } = json(&body)?;
    let value = api.bounded_result("value", value.as_ref().map_or("true", JsonText::as_str))?;
    answer(&api, path, Some(value), (&by, &why), run).await
}

pub(crate) async fn reject(
    api: Api,
    Path(path): Path<(String, String)>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<NodeDecision>, Problem> {
    let RejectRequest { by, why, run } = json(&body)?;
    answer(&api, path, None, (&by, &why), run).await
}

async fn answer(
    api: &Api,
    (id, node): (String, String),
    value: Option<Arc<str>>,
    (by, why): (&str, &str),
    run: Option<u32>,
) -> Result<Json<NodeDecision>, Problem> {
    let by = bounded_text("by", by, api.caller.as_ref().map_or("somebody", |caller| caller.name.as_str()))?;
    let why = bounded_text("why", why, "")?;
    let snapshot = api.unless_archived(&id, Api::snapshot).await?;
    let (instance, current) = (approval(&snapshot, &node)?, snapshot.graph.run());
    drop(snapshot);
    let run = run.unwrap_or(current);
    if !(1..=current).contains(&run) {
        return Err(Refusal::UnknownRun { current }.into());
    }
    let bytes = value.as_deref().map_or(0, str::len) as u64;
    let _reservation = if bytes > UNRESERVED_BYTES {
        let admitted = api.shared.capacity.admit(Demand { state_bytes: 2 * bytes, log_bytes: bytes }).await;
        Some(admitted.map_err(|shortage| api.no_room("this value", shortage))?)
    } else {
        None
    };
    let reply = api.propose(Command::Flow(Box::new(FlowCommand::Answer { instance, run, value, by, why }))).await?;
    api.decided_node(&id, &node, &reply)
}

fn approval(snapshot: &GraphSnapshot, node: &str) -> Result<InstanceId, Problem> {
    if let Some(parent) = InstanceName::with_parents(node).ok().and_then(|name| snapshot.unstarted_parent(&name.node)) {
        return Err(Problem::conflict(format!(
            "the sub-graph of {parent} has not started, so {node} does not exist and this answer was not kept; send it \
             again once `antfarm node show` finds the node, or `antfarm node pending` lists it"
        )));
    }
    snapshot.graph.shape().options(snapshot.node_ref(node)?.node).approval().ok_or(Refusal::NotAnApproval)?;
    snapshot.instance_id(node)
}

//! Records an operator's decision about an instance whose outcome is unknown.

use std::sync::Arc;

use antfarm_api::Verdict as Requested;
use antfarm_api::requests::{DecideRequest, NoQuery};
use antfarm_api::view;
use antfarm_api::views::{JsonText, NodeDecision};
use antfarm_model::Fence;
use antfarm_scheduler::{Command, Decision, InstanceId, Reply, Rule, Verdict};
use axum::Json;
use axum::extract::Path;
use bytes::Bytes;

use crate::api::Api;
use crate::api::http::extract::json;
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::snapshot::{GraphSnapshot, NodeRef};
use crate::config::Size;

/// Maximum size of a decision's `by` and `why` fields.
const MAX_TEXT_BYTES: usize = 1_024;

/// Resolves an instance in `needs_decision`, or marks a failed one as succeeded.
pub(crate) async fn post(
    api: Api,
    Path((id, node)): Path<(String, String)>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<NodeDecision>, Problem> {
    let request: DecideRequest = json(&body)?;
    let snapshot = api.unless_archived(&id, Api::snapshot).await?;
    let instance = snapshot.instance_id(&node)?;
    let is_correction = request.verdict == Requested::Succeed && snapshot.graph.can_be_corrected(instance);
    let unusable = if is_correction { check_users(&snapshot, instance, request.result.is_some()) } else { Ok(()) };
    drop(snapshot);
    if is_correction {
        api.require_level(Rule::Revisions.since(), "`succeed` for a failed node").await?;
        unusable?;
    }
    let verdict = match (request.verdict, request.result.filter(|it| it.as_str() != "null")) {
        (Requested::Retry, None) => Verdict::Retry { assume_ended: request.assume_ended },
        (Requested::Fail, None) => Verdict::Fail,
        (Requested::Succeed, result) => {
            Verdict::Succeed { result: api.bounded_result("result", result.as_ref().map_or("null", JsonText::as_str))? }
        }
        (Requested::Retry | Requested::Fail, Some(_)) => {
            return Err(Problem::bad_request("result is only allowed with the verdict succeed"));
        }
        _ => return Err(Problem::bad_request("verdict must be retry, succeed or fail")),
    };
    let decision = Decision {
        instance,
        fence: Fence(request.fence),
        verdict,
        by: api.decider(&request.by)?,
        why: bounded_text("why", &request.why, "no reason was given")?,
    };
    let reply = api.propose(Command::Decide(decision)).await?;
    api.decided_node(&id, &node, &reply)
}

/// A decision cannot be taken back, so refuses one that would leave a later node without what it needs.
fn check_users(snapshot: &GraphSnapshot, id: InstanceId, has_result: bool) -> Result<(), Problem> {
    let mut users = snapshot.graph.shape().users_of(id.node, id.index);
    let Some((node, takes_outputs)) = users.find(|(_, takes_outputs)| *takes_outputs || !has_result) else {
        return Ok(());
    };
    let user = snapshot.name(NodeRef { node, index: None });
    Err(Problem::conflict(if takes_outputs {
        format!(
            "{user} takes the outputs of this node, and a decision cannot supply files: let the node fetch them, with `antfarm graph retry --with FILE`"
        )
    } else {
        format!("{user} uses the result of this node: give it with --result, even if it is null")
    }))
}

impl Api {
    /// Resolves the name again, because a retry may have discarded the node since the command was applied.
    pub(super) fn decided_node(&self, id: &str, node: &str, reply: &Reply) -> Result<Json<NodeDecision>, Problem> {
        let snapshot = self.snapshot(id)?;
        let node = snapshot.detailed_node_view(snapshot.node_ref(node)?);
        Ok(Json(view!(NodeDecision { new: *reply == Reply::Decided { new: true }, node })))
    }

    pub(super) fn bounded_result(&self, name: &str, json: &str) -> Result<Arc<str>, Problem> {
        let (bytes, limit) = (json.len() as u64, Size(self.shared.settings.current().limits.result_bytes.into()));
        if bytes > limit.0 {
            return Err(Problem::bad_request(format!("{name} has {bytes} bytes; at most {limit} are accepted")));
        }
        Ok(json.into())
    }

    /// The `by` text to record for a decision. A client can claim any name, so this adds the name of the client's
    /// token.
    fn decider(&self, claimed: &str) -> Result<Arc<str>, Problem> {
        let by = bounded_text("by", claimed, "somebody")?;
        Ok(match &self.caller {
            Some(caller) if claimed.is_empty() => format!("token {}", caller.name).into(),
            Some(caller) => format!("{by} (token {})", caller.name).into(),
            None => by,
        })
    }
}

pub(crate) fn bounded_text(name: &str, text: &str, otherwise: &str) -> Result<Arc<str>, Problem> {
    match text.len() {
        0 => Ok(otherwise.into()),
        1..=MAX_TEXT_BYTES => Ok(text.into()),
        long => Err(Problem::bad_request(format!("{name} has {long} bytes; at most {MAX_TEXT_BYTES} are accepted"))),
    }
}

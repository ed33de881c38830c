//! Translates a client call into an HTTP request.

use antfarm_client::Ask;
use serde_json::{Value, json};

use super::files::bundle_digest;
use crate::history::{Call, DecidedVerdict, Revision};

/// The request in the form that a client sends.
pub(crate) fn ask(call: &Call, ledger: &str) -> Ask {
    match request(call, ledger) {
        (path, Some(body)) => Ask::post(path, body.to_string(), "application/json"),
        (path, None) => Ask::read(path),
    }
}

/// The path and body of the request. A read has no body.
pub(crate) fn request(call: &Call, ledger: &str) -> (String, Option<Value>) {
    match call {
        Call::Submit { graph } => ("/v1/graphs".into(), Some(graph.document(ledger))),
        Call::SubmitWorkflow { workflow } => {
            let query = workflow.bundle.map(|bundle| format!("?bundle={}", bundle_digest(bundle)));
            (format!("/v1/graphs{}", query.unwrap_or_default()), Some(workflow.document()))
        }
        Call::Retry { graph, run, from, confirmed, revision: Some(Revision { spec, bypasses_approvals }) } => {
            let from = from.as_ref().map_or_default(|node| format!("&from={node}"));
            let bundle = spec.bundle.map_or_default(|bundle| format!("&bundle={}", bundle_digest(bundle)));
            let flags = format!("repeat_irrevocable={confirmed}&bypass_approvals={bypasses_approvals}");
            (format!("/v1/graphs/{graph}/runs?run={run}&{flags}{from}{bundle}"), Some(spec.document()))
        }
        Call::Retry { graph, run, from, confirmed, revision: None } => {
            let request = json!({"run": run, "from": from, "repeat_irrevocable": confirmed});
            (format!("/v1/graphs/{graph}/retry"), Some(request))
        }
        Call::Conflict { graph } => {
            ("/v1/graphs".into(), Some(json!({"id": graph, "nodes": {"another": {"tool": "noop"}}})))
        }
        Call::Cancel { graph } => (format!("/v1/graphs/{graph}/cancel"), Some(json!({}))),
        Call::CancelWith { graph, cleanup } => {
            (format!("/v1/graphs/{graph}/cancel?cleanup={cleanup}"), Some(json!({})))
        }
        Call::Answer { graph, node, run, value, .. } => {
            // The reason keeps a late rejection from looking like a repeat of the next run's.
            let mut answer = json!({"run": run, "by": "chaos", "why": format!("run {run}")});
            if let Some(value) = value {
                answer["value"] = json!(value);
            }
            let verb = if value.is_some() { "approve" } else { "reject" };
            (format!("/v1/graphs/{graph}/nodes/{node}/{verb}"), Some(answer))
        }
        Call::Read { graph, stale: false } => (format!("/v1/graphs/{graph}"), None),
        Call::Read { graph, stale: true } => (format!("/v1/graphs/{graph}?consistency=stale"), None),
        Call::Decide { graph, node, fence, verdict, .. } => {
            let ruling = json!({
                "verdict": verdict.as_str(), "fence": fence, "assume_ended": *verdict == DecidedVerdict::Retry,
                "by": "chaos", "why": "somebody must",
            });
            (format!("/v1/graphs/{graph}/nodes/{node}/decide"), Some(ruling))
        }
    }
}

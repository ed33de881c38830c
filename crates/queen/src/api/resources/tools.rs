//! Routes that list, show, set and delete tool manifests.

use antfarm_api::requests::{NoQuery, Page};
use antfarm_api::views::{ToolDefinition, ToolDefinitionPage};
use antfarm_model::document::{ManifestDocument, disconnect_grace, tool_limits};
use antfarm_model::{Fault, Manifest, Resources, SHELL_TOOL};
use antfarm_scheduler::{Command, State, Tool};
use axum::Json;
use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode, header};
use bytes::Bytes;
use serde_json::{Map, Value};

use super::nodes::path_name;
use crate::api::Api;
use crate::api::http::extract::{Params, json, page_limit};
use crate::api::http::problem::Problem;
use crate::convert;

/// Lists manifests by name. The `after` cursor is a tool name.
pub(crate) async fn list(
    api: Api,
    Params(page): Params<Page>,
    headers: HeaderMap,
) -> Result<Json<ToolDefinitionPage>, Problem> {
    let limit = page_limit(&page)?;
    if page.state.is_some() {
        return Err(Problem::bad_request("state is not a valid filter for tools"));
    }
    let (tools, next) = api.shared.replica.read(|state| {
        let mut manifests = state.manifests_after(page.after.as_deref().unwrap_or_default());
        let shown: Vec<&Manifest> = manifests.by_ref().take(limit).collect();
        let next = manifests.next().and(shown.last()).map(|last| last.name.to_string());
        (shown.into_iter().map(|manifest| definition(state, manifest, &headers)).collect(), next)
    });
    Ok(Json(ToolDefinitionPage { tools, next }))
}

pub(crate) async fn show(
    api: Api,
    Path(name): Path<String>,
    _: NoQuery,
    headers: HeaderMap,
) -> Result<Json<ToolDefinition>, Problem> {
    let manifest =
        api.shared.replica.read(|state| state.manifest(&name).map(|manifest| definition(state, manifest, &headers)));
    manifest.map(Json).ok_or_else(|| {
        Problem::not_found(format!(
            "there is no tool {name:?} with a manifest: `antfarm tool list` shows the existing ones"
        ))
    })
}

/// Declares a tool, or changes its manifest for graphs that are submitted later. Limits apply to running graphs too.
/// The body may leave the name out.
pub(crate) async fn put(
    api: Api,
    Path(name): Path<String>,
    _: NoQuery,
    body: Bytes,
) -> Result<Json<ToolDefinition>, Problem> {
    let tool = tool(&name, json(&body)?)?;
    let mut answer = ToolDefinition::new(&tool.manifest, tool.disconnect_grace).with_limits(tool.limits);
    answer.resources = tool.resources.clone();
    api.propose(Command::define_tool(tool)).await?;
    Ok(Json(answer))
}

/// Deletes a manifest. Refused while any stored graph uses the tool.
pub(crate) async fn delete(api: Api, Path(name): Path<String>, _: NoQuery) -> Result<StatusCode, Problem> {
    api.propose(Command::DeleteTool { name: path_name(&name)? }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Builds a tool's view. The 0.1.0 client rejects unknown manifest fields, so it gets only the fields that it knows.
/// That client is identified by the absence of all of `User-Agent`, `Accept` and `Accept-Encoding`.
fn definition(state: &State, manifest: &Manifest, headers: &HeaderMap) -> ToolDefinition {
    let takes_new_fields =
        [header::USER_AGENT, header::ACCEPT, header::ACCEPT_ENCODING].iter().any(|name| headers.contains_key(name));
    if !takes_new_fields {
        return ToolDefinition::new(manifest, None);
    }
    let name = manifest.name.as_str();
    let mut definition = ToolDefinition::new(manifest, state.tool_grace(name)).with_limits(state.tool_limits(name));
    definition.open_attempts = state.tool_usage(name).map(|usage| usage.open);
    definition.resources = state.tool_resources(name).cloned().unwrap_or_default();
    definition.usage = state.usage_of_tool(name).map(convert::usage_summary);
    definition
}

/// Parses a tool definition from a request body. `open_attempts` and `usage` are ignored, so that a response can be
/// edited and sent back.
pub(crate) fn tool(name: &str, mut body: Map<String, Value>) -> Result<Tool, Problem> {
    body.remove("open_attempts");
    body.remove("usage");
    let mut take = |key| body.remove(key).filter(|value| !value.is_null());
    let [grace, rate] = ["disconnect_grace", "rate"]
        .map(|key| take(key).map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned)));
    let [max_concurrent, burst] = ["max_concurrent", "burst"].map(|key| take(key).map(|value| value.to_string()));
    let resources = take("resources")
        .map(serde_json::from_value::<Resources>)
        .transpose()
        .map_err(|error| {
            Problem::invalid(vec![Fault { path: "resources".into(), position: None, message: error.to_string() }])
        })?
        .unwrap_or_default();
    let manifest = manifest(name, body)?;
    let grace = disconnect_grace(grace.as_deref(), manifest.effects);
    match (grace, tool_limits(max_concurrent.as_deref(), rate.as_deref(), burst.as_deref())) {
        (Ok(disconnect_grace), Ok(limits)) => Ok(Tool { manifest, disconnect_grace, limits, resources }),
        (grace, limits) => {
            Err(Problem::invalid(grace.err().into_iter().chain(limits.err().unwrap_or_default()).collect()))
        }
    }
}

fn manifest(name: &str, mut body: Map<String, Value>) -> Result<Manifest, Problem> {
    path_name(name)?;
    let stated = body.entry("name").or_insert_with(|| Value::String(name.to_owned()));
    if stated != name {
        let message = format!("must be {name}, as in the URL, or omitted; it is {stated}");
        return Err(Problem::invalid(vec![Fault { path: "name".into(), position: None, message }]));
    }
    if name == SHELL_TOOL {
        let shell = Manifest::shell();
        body.entry("timeout").or_insert(shell.timeout.to_string().into());
        body.entry("retries").or_insert(shell.retries.into());
    }
    let document: ManifestDocument = serde_json::from_value(Value::Object(body)).map_err(|error| {
        Problem::invalid(vec![Fault { path: String::new(), position: None, message: error.to_string() }])
    })?;
    Manifest::try_from(document).map_err(Problem::invalid)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::http::problem::Kind;

    fn read(name: &str, body: &str) -> Result<Manifest, Problem> {
        manifest(name, json(body.as_bytes())?)
    }

    #[test]
    fn the_manifest_name_defaults_to_the_name_in_the_url() {
        let named = read("resize", r#"{"name": "resize", "cost_class": "cpu"}"#);
        assert_eq!(named, read("resize", r#"{"cost_class": "cpu"}"#));
        assert_eq!(named.map(|manifest| manifest.name.to_string()), Ok("resize".into()));
    }

    #[test]
    fn a_shell_tool_manifest_defaults_to_no_retries() {
        assert_eq!(read(SHELL_TOOL, r#"{"cost_class": "cpu"}"#), Ok(Manifest::shell()));
    }

    #[test]
    fn manifest_validation_errors_include_the_path_of_the_invalid_field() {
        let paths = |body| {
            let problem = read("resize", body).expect_err("it is invalid");
            assert_eq!(problem.kind, Kind::Invalid);
            problem.errors.into_iter().map(|error| error.path).collect::<Vec<_>>()
        };
        assert_eq!(paths(r#"{"name": "other", "cost_class": "cpu"}"#), ["name"]);
        assert_eq!(paths(r#"{"cost_class": "cpu", "timeout": "soon", "retries": 100000}"#), ["timeout", "retries"]);
        assert_eq!(paths(r#"{"cost_class": "gpu"}"#), [""]);
    }
}

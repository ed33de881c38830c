//! Released requests about tools.

use antfarm_api::Operation;
use antfarm_api::requests::Page;
use antfarm_api::views::{ToolPage, ToolView};
use antfarm_model::EffectClass;
use antfarm_model::document::ManifestDocument;
use serde_json::{Map, Value, json};

use crate::address::path;
use crate::client::{Client, paged};
use crate::error::ClientError;

impl Client {
    /// Lists tool manifests by name. [`tool_definitions`](Self::tool_definitions) also returns their limits.
    #[deprecated(since = "0.3.0", note = "use `tool_definitions`")]
    pub async fn tools(&self, page: &Page) -> Result<ToolPage, ClientError> {
        self.read(paged(page, Operation::ListTools.path())).await
    }

    /// Returns a tool's manifest. [`tool_definition`](Self::tool_definition) also returns its limits.
    #[deprecated(since = "0.3.0", note = "use `tool_definition`")]
    pub async fn tool(&self, name: &str) -> Result<ManifestDocument, ClientError> {
        self.read(path(Operation::ShowTool, &[name])).await.map(|ToolView(manifest)| manifest)
    }

    /// Declares a tool, or changes its manifest for graphs that are submitted later.
    ///
    /// An existing tool keeps what a [`ManifestDocument`] cannot hold: its limits, and its disconnect grace if it stays
    /// guarded. To change or remove those, use [`define_tool`](Self::define_tool).
    ///
    /// The route replaces the whole tool, so this reads it first. If another client changes the tool between the read
    /// and the write, that change is lost.
    #[deprecated(since = "0.3.0", note = "use `define_tool`")]
    pub async fn put_tool(&self, manifest: &ManifestDocument) -> Result<ManifestDocument, ClientError> {
        // Read the tool as untyped JSON, so that fields that only newer queens know are kept. A queen accepts its own
        // response as a request.
        let mut tool: Map<String, Value> = match self.read(path(Operation::ShowTool, &[&manifest.name])).await {
            Err(error) if error.is_not_found() => Map::new(),
            read => read?,
        };
        if manifest.effects != EffectClass::Guarded {
            tool.remove("disconnect_grace");
        }
        let Value::Object(fields) = json!(manifest) else { unreachable!("a struct is an object") };
        tool.extend(fields);
        self.put(path(Operation::PutTool, &[&manifest.name]), &tool).await.map(|ToolView(manifest)| manifest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scripted::{MockQueens, MockResponse};

    fn manifest() -> ManifestDocument {
        serde_json::from_value(json!({"name": "t", "cost_class": "io", "retries": 7})).expect("a manifest")
    }

    /// Calls `put_tool` on a mock queen of an earlier release, and returns the body that it writes. `read` is the
    /// queen's response when `put_tool` first reads the tool.
    async fn body_after(read: MockResponse) -> Value {
        let written = MockResponse::new(200, "", &json!(manifest()).to_string());
        let mock = MockQueens::default().respond("a:1", read).respond("a:1", not_found()).respond("a:1", written);
        assert_eq!(mock.client().put_tool(&manifest()).await, Ok(manifest()));
        assert_eq!(mock.requests(), ["a:1 GET /v1/tools/t", "a:1 GET /v1/cluster/position", "a:1 PUT /v1/tools/t"]);
        serde_json::from_slice(&mock.last_body()).expect("JSON")
    }

    fn not_found() -> MockResponse {
        let problem = antfarm_api::Problem::new(antfarm_api::ProblemType::NotFound, "cause".into());
        MockResponse::new(404, "", &json!(problem).to_string())
    }

    #[tokio::test(start_paused = true)]
    async fn put_tool_adds_no_field_that_the_queen_did_not_send() {
        assert_eq!(body_after(not_found()).await, json!(manifest()));
        assert_eq!(
            body_after(MockResponse::new(200, "", r#"{"name": "t", "cost_class": "cpu"}"#)).await,
            json!(manifest())
        );
    }

    #[tokio::test(start_paused = true)]
    async fn put_tool_keeps_fields_that_this_client_does_not_know() {
        let read = MockResponse::new(200, "", r#"{"name": "t", "cost_class": "cpu", "rate": "5/s", "later": [1]}"#);
        let mut expected = json!(manifest());
        (expected["rate"], expected["later"]) = (json!("5/s"), json!([1]));
        assert_eq!(body_after(read).await, expected);
    }

    #[tokio::test(start_paused = true)]
    async fn put_tool_writes_nothing_if_the_read_fails() {
        let mock = MockQueens::default().respond("a:1", MockResponse::new(200, "", "not JSON"));
        mock.client().put_tool(&manifest()).await.expect_err("the limits are unknown");
        assert_eq!(mock.requests(), ["a:1 GET /v1/tools/t"]);
    }
}

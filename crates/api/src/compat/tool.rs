//! Released views of tools.

use antfarm_model::document::ManifestDocument;
use serde::{Deserialize, Deserializer, Serialize};

use crate::views::Tool;

/// A manifest read from a response.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ToolDefinition`")]
pub struct ToolView(#[serde(with = "Tool")] pub ManifestDocument);

/// One page of tools.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[deprecated(since = "0.3.0", note = "use `ToolDefinitionPage`")]
pub struct ToolPage {
    /// The tools on this page.
    #[serde(deserialize_with = "manifests")]
    pub tools: Vec<ManifestDocument>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

fn manifests<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<ManifestDocument>, D::Error> {
    Ok(Vec::deserialize(deserializer)?.into_iter().map(|ToolView(manifest)| manifest).collect())
}

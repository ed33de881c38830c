//! Responses about tools.
//!
//! `ManifestDocument` is also a file format, so it rejects unknown fields. Responses are read through serde remote
//! definitions that ignore them; the compiler checks that those list exactly the document's fields.

use antfarm_model::document::{BackoffDocument, ManifestDocument};
use antfarm_model::{CostClass, EffectClass, Manifest};
use serde::{Deserialize, Deserializer, Serialize};

/// A manifest read from a response.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ToolView(#[serde(with = "Tool")] pub ManifestDocument);

/// One page of tools.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ToolPage {
    /// The tools on this page.
    #[serde(deserialize_with = "manifests")]
    #[cfg_attr(test, schema(value_type = Vec<Tool>))]
    pub tools: Vec<ManifestDocument>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// A tool's manifest.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(remote = "ManifestDocument")]
pub(crate) struct Tool {
    /// The name by which nodes refer to the tool.
    name: String,
    #[cfg_attr(test, schema(value_type = crate::CostClass))]
    cost_class: CostClass,
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = crate::EffectClass))]
    effects: EffectClass,
    /// Time limit of each attempt, such as `10m`.
    #[serde(default = "default_timeout")]
    timeout: String,
    /// Retries allowed after the first attempt.
    #[serde(default = "default_retries")]
    retries: u32,
    #[serde(default, with = "RetryBackoff")]
    #[cfg_attr(test, schema(value_type = RetryBackoff))]
    backoff: BackoffDocument,
}

/// The delay between attempts.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(remote = "BackoffDocument", default = "BackoffDocument::default")]
struct RetryBackoff {
    /// Delay after the first failure, such as `1s`.
    initial: String,
    /// Each delay as a percentage of the previous one.
    factor_percent: u32,
    /// Maximum delay, such as `1m`.
    max: String,
}

fn manifests<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<ManifestDocument>, D::Error> {
    Ok(Vec::deserialize(deserializer)?.into_iter().map(|ToolView(manifest)| manifest).collect())
}

fn default_timeout() -> String {
    Manifest::DEFAULT_TIMEOUT.to_string()
}

fn default_retries() -> u32 {
    Manifest::DEFAULT_RETRIES
}

/// utoipa reads the documented defaults from here.
#[cfg(test)]
impl Default for RetryBackoff {
    fn default() -> Self {
        let BackoffDocument { initial, factor_percent, max } = BackoffDocument::default();
        Self { initial, factor_percent, max }
    }
}

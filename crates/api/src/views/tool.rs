//! Responses about tools.
//!
//! `ManifestDocument` is also a file format, so it rejects unknown fields. Responses are read through serde remote
//! definitions that ignore them; the compiler checks that those list exactly the document's fields.

use antfarm_model::document::{BackoffDocument, ManifestDocument};
use antfarm_model::{CostClass, EffectClass, Manifest, Span};
use serde::{Deserialize, Deserializer, Serialize};

/// A manifest read from a response.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ToolView(#[serde(with = "Tool")] pub ManifestDocument);

/// One page of tools.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ToolPage {
    /// The tools on this page.
    #[serde(deserialize_with = "manifests")]
    pub tools: Vec<ManifestDocument>,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// A tool's manifest, including the fields that need feature level 2.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ToolDefinition {
    /// The fields of every level.
    #[serde(flatten, deserialize_with = "Tool::deserialize")]
    pub manifest: ManifestDocument,
    /// By how much a guarded attempt may outlive its lease, such as `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disconnect_grace: Option<String>,
}

impl ToolDefinition {
    /// The document for a manifest and its disconnect grace.
    pub fn new(manifest: &Manifest, disconnect_grace: Option<Span>) -> Self {
        Self { manifest: manifest.into(), disconnect_grace: disconnect_grace.map(|grace| grace.to_string()) }
    }
}

/// One flat object, because a request body must be able to forbid additional properties.
#[cfg(test)]
impl utoipa::PartialSchema for ToolDefinition {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
        use utoipa::openapi::{Object, RefOr, Schema, Type};
        let RefOr::T(Schema::Object(mut tool)) = Tool::schema() else { unreachable!("a struct is an object") };
        let description = "By how much a guarded attempt may outlive its lease, such as `5m`. Needs feature level 2.";
        let grace = Object::builder().schema_type(Type::String).description(Some(description));
        tool.properties.insert("disconnect_grace".into(), grace.into());
        tool.into()
    }
}

#[cfg(test)]
impl utoipa::ToSchema for ToolDefinition {
    fn name() -> std::borrow::Cow<'static, str> {
        Tool::name()
    }

    fn schemas(schemas: &mut Vec<(String, utoipa::openapi::RefOr<utoipa::openapi::Schema>)>) {
        Tool::schemas(schemas);
    }
}

/// One page of tools.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = ToolPage))]
pub struct ToolDefinitionPage {
    /// The tools on this page.
    pub tools: Vec<ToolDefinition>,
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

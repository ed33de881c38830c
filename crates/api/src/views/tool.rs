//! Responses about tools.
//!
//! `ManifestDocument` is also a file format, so it rejects unknown fields. Responses must tolerate them, so they are
//! deserialized through serde remote definitions. The compiler checks that each remote definition lists exactly the
//! document's fields.

use antfarm_model::document::{BackoffDocument, ManifestDocument};
use antfarm_model::{CostClass, EffectClass, Manifest, Resources, Span, ToolLimits};
use serde::{Deserialize, Serialize};

use super::UsageSummary;

/// A tool's manifest, including the fields that need feature level 2 or 3.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ToolDefinition {
    /// The fields that every feature level supports.
    #[serde(flatten, deserialize_with = "Tool::deserialize")]
    pub manifest: ManifestDocument,
    /// How long a guarded attempt may keep running after its lease expires, such as `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disconnect_grace: Option<String>,
    /// The maximum number of concurrently open attempts in the whole cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_concurrent: Option<u32>,
    /// The maximum rate of attempt starts in the whole cluster, such as `5/s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<String>,
    /// How many attempts may start at once after an idle period. `None` means 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub burst: Option<u32>,
    /// The current number of open attempts, if the tool has limits. Ignored in a request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_attempts: Option<u32>,
    /// The default request of the tool's nodes. Needs feature level 3.
    #[serde(default, skip_serializing_if = "Resources::is_empty")]
    pub resources: Resources,
    /// What the tool's attempts have used, if any was measured. Ignored in a request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<UsageSummary>,
}

impl ToolDefinition {
    /// Builds the definition of a tool without limits.
    pub fn new(manifest: &Manifest, disconnect_grace: Option<Span>) -> Self {
        let (manifest, disconnect_grace) = (manifest.into(), disconnect_grace.map(|grace| grace.to_string()));
        Self {
            manifest,
            disconnect_grace,
            max_concurrent: None,
            rate: None,
            burst: None,
            open_attempts: None,
            resources: Resources::default(),
            usage: None,
        }
    }

    /// Sets the concurrency and rate limits.
    #[must_use]
    pub fn with_limits(self, ToolLimits { max_concurrent, rate }: ToolLimits) -> Self {
        let burst = rate.map(|rate| rate.burst).filter(|burst| *burst > 1);
        Self { max_concurrent, rate: rate.map(|rate| rate.to_string()), burst, ..self }
    }
}

/// The schema is one flat object, so that the request body can forbid additional properties.
#[cfg(test)]
impl utoipa::PartialSchema for ToolDefinition {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
        use utoipa::openapi::schema::SchemaType;
        use utoipa::openapi::{Object, RefOr, Schema, Type};
        let RefOr::T(Schema::Object(mut tool)) = Tool::schema() else { unreachable!("a struct is an object") };
        let text = || Object::builder().schema_type(Type::String);
        let number = || Object::builder().schema_type(Type::Integer);
        let limit = || number().minimum(Some(1)).maximum(Some(antfarm_model::document::MAX_LIMIT));
        let fields = [
            ("disconnect_grace", text(), "How long a guarded attempt may outlive its lease, such as `5m`."),
            ("max_concurrent", limit(), "Maximum number of open attempts in the cluster."),
            ("rate", text(), "How often attempts start in the cluster, such as `5/s`."),
            ("burst", limit(), "With `rate`: how many attempts may start at once after a pause; 1 by default."),
            ("open_attempts", number().read_only(true), "Attempts that are open now, if the tool has limits."),
        ];
        for (name, schema, description) in fields {
            let schema = schema.description(Some(format!("{description} Needs feature level 2.")));
            tool.properties.insert(name.into(), schema.into());
        }
        let amount = Object::builder().schema_type(SchemaType::from_iter([Type::Number, Type::String]));
        let about =
            "The default request of its nodes, such as `{\"cpus\": 2, \"memory\": \"4GiB\"}`. Needs feature level 3.";
        let resources = Object::builder().additional_properties(Some(amount)).description(Some(about));
        tool.properties.insert("resources".into(), resources.into());
        let RefOr::T(Schema::Object(mut usage)) = UsageSummary::schema() else { unreachable!("a struct is an object") };
        usage.read_only = Some(true);
        tool.properties.insert("usage".into(), usage.into());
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

fn default_timeout() -> String {
    Manifest::DEFAULT_TIMEOUT.to_string()
}

fn default_retries() -> u32 {
    Manifest::DEFAULT_RETRIES
}

/// utoipa takes the default values in the OpenAPI schema from this implementation.
#[cfg(test)]
impl Default for RetryBackoff {
    fn default() -> Self {
        let BackoffDocument { initial, factor_percent, max } = BackoffDocument::default();
        Self { initial, factor_percent, max }
    }
}

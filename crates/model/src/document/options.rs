//! Options for reading a graph document: its format, id, parameter values and bundle.

use std::collections::BTreeMap;

use crate::{ContentDigest, Name};

/// Options for reading a graph document. The default detects the format, and overrides no id or parameter.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReadOptions {
    /// The format of the text.
    pub format: Format,
    /// Overrides the document's id. If this is set, the document need not have an id.
    pub id: Option<Name>,
    /// Appended to the id after a `-`. The id is shortened if the result would be too long for a name.
    pub id_suffix: Option<Name>,
    /// Values for the document's `params`, as command-line text. Each is parsed as the type of the parameter's default.
    pub params: BTreeMap<String, String>,
    /// The digest of the bundle that holds the document's `files`. A graph with `files` is refused without one.
    pub bundle: Option<ContentDigest>,
    /// The sub-graphs that the document names by their files.
    #[doc(hidden)]
    pub includes: super::Includes,
}

/// The format of a document.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Format {
    /// JSON if the text starts like JSON, as in `{"`, and YAML otherwise.
    #[default]
    Detect,
    /// JSON (RFC 8259).
    Json,
    /// YAML 1.2, which includes JSON.
    Yaml,
    /// The graph without `nodes` on the first line, then one node with its `id` per line, each in JSON.
    Ndjson,
}

impl ReadOptions {
    /// Options that specify only the format.
    pub fn new(format: Format) -> Self {
        Self { format, ..Self::default() }
    }
}

impl Format {
    /// The format of a file with this extension, given without the dot.
    pub fn of_extension(extension: &str) -> Self {
        match extension.to_ascii_lowercase().as_str() {
            "json" => Self::Json,
            "yaml" | "yml" => Self::Yaml,
            "ndjson" | "jsonl" => Self::Ndjson,
            _ => Self::Detect,
        }
    }

    /// The format of a body with this `Content-Type`.
    pub fn of_media_type(content_type: &str) -> Self {
        let media_type = content_type.split(';').next().unwrap_or_default().trim();
        // Matching the subtype's last word handles `application/json`, `text/x-yaml` and `application/graph+json`.
        media_type.rsplit_once(['/', '+', '-']).map_or(Self::Detect, |(_, word)| Self::of_extension(word))
    }
}

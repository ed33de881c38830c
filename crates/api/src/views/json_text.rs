//! JSON that passes through the API unchanged.

use std::fmt;
use std::sync::Arc;

use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;

/// JSON text that keeps its key order and the precision of its numbers.
#[derive(Debug, Clone)]
pub struct JsonText(Source);

#[derive(Debug, Clone)]
enum Source {
    Parsed(Box<RawValue>),
    Shared(Arc<str>),
}

impl JsonText {
    /// Wraps `text` without copying it. Serialization fails if it is not valid JSON.
    pub fn shared(text: Arc<str>) -> Self {
        Self(Source::Shared(text))
    }

    /// The JSON value `null`.
    pub fn null() -> Self {
        Self(Source::Parsed(RawValue::NULL.to_owned()))
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        match &self.0 {
            Source::Parsed(raw) => raw.get(),
            Source::Shared(text) => text,
        }
    }
}

impl Serialize for JsonText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let raw: &RawValue = match &self.0 {
            Source::Parsed(raw) => raw,
            Source::Shared(text) => serde_json::from_str(text).map_err(S::Error::custom)?,
        };
        raw.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for JsonText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Box::deserialize(deserializer).map(|raw| Self(Source::Parsed(raw)))
    }
}

impl PartialEq for JsonText {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl fmt::Display for JsonText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

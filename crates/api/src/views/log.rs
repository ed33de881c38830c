//! Responses about logs.

use serde::{Deserialize, Serialize};

use crate::LogState;

/// A part of an attempt's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = LogChunk))]
#[non_exhaustive]
pub struct LogChunkView {
    /// Whether the log can still grow, or why it cannot be read.
    #[cfg_attr(test, schema(value_type = LogState))]
    pub state: String,
    /// The number of bytes between the requested offset and `text` that the forager did not keep.
    pub omitted_bytes: u64,
    /// The text, with invalid UTF-8 replaced.
    pub text: String,
    /// The `offset` for the next request.
    pub next_offset: u64,
    /// Whether more text is already available at `next_offset`.
    pub more: bool,
    /// Why the log cannot be read, if `state` is `missing` or `unreachable` and there is no checkpoint.
    pub detail: Option<String>,
    /// The bytes of `text` as the program wrote them, in Base64. Queens before 0.2.0 omit it.
    #[serde(default, rename = "base64", with = "base64_text")]
    #[cfg_attr(test, schema(value_type = Option<String>))]
    pub bytes: Option<Vec<u8>>,
    /// Whether the chunk comes from a checkpoint in the object store, after which the program may have logged more.
    #[serde(default)]
    pub incomplete: bool,
}

impl LogChunkView {
    /// Maximum number of chunks to read from one log. This is enough for all that a forager retains, and bounds the
    /// read of a log that keeps growing.
    pub const MAX_PER_LOG: usize = 24;

    /// The warning for a log that is `incomplete`.
    pub const INCOMPLETE: &str = "this log may be incomplete: it is the last checkpoint in the object store";

    /// A chunk without text.
    pub fn empty(state: LogState, offset: u64, detail: Option<String>) -> Self {
        Self {
            state: state.into(),
            omitted_bytes: 0,
            text: String::new(),
            next_offset: offset,
            more: false,
            detail,
            bytes: None,
            incomplete: false,
        }
    }

    /// Sets `bytes`, and `text` to match.
    pub fn set_bytes(&mut self, bytes: Vec<u8>) {
        self.text = String::from_utf8_lossy(&bytes).into_owned();
        self.bytes = Some(bytes);
    }

    /// The `state` field as an enum.
    pub fn state(&self) -> LogState {
        LogState::from_name(&self.state)
    }

    /// The text, preceded by a line that counts the omitted bytes if there are any.
    pub fn marked_text(&self) -> String {
        self.omission() + &self.text
    }

    /// Like [`marked_text`](Self::marked_text), with the exact bytes if the queen sent them.
    pub fn marked_bytes(&self) -> Vec<u8> {
        [self.omission().as_bytes(), self.bytes.as_deref().unwrap_or(self.text.as_bytes())].concat()
    }

    fn omission(&self) -> String {
        match self.omitted_bytes {
            0 => String::new(),
            bytes => format!("\n[antfarm: {bytes} bytes omitted]\n"),
        }
    }
}

/// Serializes optional bytes as a Base64 string.
mod base64_text {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    #[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(super) fn serialize<S: Serializer>(bytes: &Option<Vec<u8>>, serializer: S) -> Result<S::Ok, S::Error> {
        bytes.as_ref().map(|bytes| STANDARD.encode(bytes)).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<u8>>, D::Error> {
        let text = Option::<String>::deserialize(deserializer)?;
        text.map(|text| STANDARD.decode(text).map_err(serde::de::Error::custom)).transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_has_its_exact_bytes_and_one_from_an_older_queen_falls_back_to_its_text() {
        let mut chunk = LogChunkView::empty(LogState::Ended, 2, None);
        chunk.set_bytes(b"a\xff".into());
        let old = r#"{"state":"ended","omitted_bytes":0,"text":"a�","next_offset":2,"more":false,"detail":null}"#;
        let new = old.replace('}', r#","base64":"Yf8=","incomplete":false}"#);
        assert_eq!(serde_json::to_string(&chunk).expect("it serializes"), new);
        let read = |text: &str| serde_json::from_str(text).ok().map(|chunk: LogChunkView| chunk.marked_bytes());
        assert_eq!([read(&new), read(old)], [Some(b"a\xff".to_vec()), Some("a\u{fffd}".into())]);
        assert_eq!(read(&new.replace("Yf8=", "?")), None);
    }
}

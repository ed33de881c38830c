//! The messages of protocol level 3 about bundles, inputs, outputs and the object store.

use antfarm_model::{ContentDigest, Epoch, FilePath, FilePattern, Namespace, ObjectKey, Outputs, StoreMarker};
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;
use crate::bounds::{LARGEST_TEXT_BYTES, MAX_ATTEMPTS, MAX_NAMES};
use crate::json_text::JsonText;

/// A leader names the cluster's store, once per session and again when it changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStore {
    /// The leader's epoch.
    pub epoch: Epoch,
    /// The object to look for. Its namespace is also the one for logs.
    pub marker: StoreMarker,
}

/// A forager answers each [`ClusterStore`], and reports again when the status changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForagerStore {
    /// The object that the forager looked for.
    pub marker: StoreMarker,
    /// The result.
    pub status: StoreStatus,
    /// The store's URL or the error, for people.
    pub detail: String,
}

/// Whether a process can use the cluster's store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoreStatus {
    /// The process has no `[store]`.
    Unconfigured,
    /// Its store has the marker.
    Same,
    /// Its store responds, but lacks the marker.
    Different,
    /// Its store does not respond, or refuses the request.
    Unreachable,
}

/// The files of an attempt. The leader sends this, unchanged, before each assignment of an attempt that has any.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskFiles {
    /// The attempt whose assignment follows.
    pub attempt: AttemptRef,
    /// The graph's bundle, which the forager reads with [`BundleRead`].
    pub bundle: Option<ContentDigest>,
    /// Whether the node has inputs, which the forager reads with [`InputsRead`].
    pub has_inputs: bool,
    /// The files to store after the program has succeeded.
    pub outputs: Vec<FilePattern>,
    /// Where to store them. Set if `outputs` is not empty.
    pub namespace: Option<Namespace>,
}

impl TaskFiles {
    pub(crate) fn is_valid(&self) -> bool {
        Self::has_valid_outputs(&self.outputs, self.namespace)
    }

    pub(crate) fn has_valid_outputs(outputs: &[FilePattern], namespace: Option<Namespace>) -> bool {
        outputs.len() <= MAX_NAMES && (outputs.is_empty() || namespace.is_some())
    }
}

/// A forager requests a part of a bundle from any queen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleRead {
    /// The bundle.
    pub digest: ContentDigest,
    /// The position in its archive.
    pub offset: u64,
}

/// The reply to a [`BundleRead`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleChunk {
    /// The bundle.
    pub digest: ContentDigest,
    /// The position of `data` in the archive.
    pub offset: u64,
    /// The size of the archive, or `None` if the queen does not have the bundle.
    pub total: Option<u64>,
    /// At most [`BundleChunk::MAX_BYTES`] of the archive.
    #[serde(with = "base64_text")]
    pub data: Vec<u8>,
}

impl BundleChunk {
    /// The maximum length of `data`. It bounds how long a lease renewal waits behind a chunk.
    pub const MAX_BYTES: usize = 128 << 10;
}

/// A forager requests a page of an attempt's inputs from the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputsRead {
    /// The attempt that needs the inputs.
    pub attempt: AttemptRef,
    /// 0, or the `next` of the previous page.
    pub from: u64,
}

/// The reply to an [`InputsRead`]. The leader sends none for an attempt that is not open on that forager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputsPage {
    /// The attempt that needs the inputs.
    pub attempt: AttemptRef,
    /// The `from` of the request.
    pub from: u64,
    /// At most [`InputsPage::MAX_SOURCES`] sources.
    pub sources: Vec<InputSource>,
    /// The start of the next page, if there is one.
    pub next: Option<u64>,
}

impl InputsPage {
    /// The maximum number of sources in a page.
    pub const MAX_SOURCES: usize = 256;
}

/// The outputs of one instance, and where to put them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputSource {
    /// The producing instance, such as `fetch` or `shard[2]`, for messages.
    pub producer: String,
    /// Its files. `None` if it succeeded without storing any, by an operator's decision; the attempt then fails.
    pub outputs: Option<Outputs>,
    /// The one file or directory to take, or `None` for all.
    pub path: Option<FilePath>,
    /// With `path`, its new name. Otherwise, the directory for all files. `None` keeps the paths unchanged.
    pub place: Option<FilePath>,
}

/// All transfers that a forager has in progress. Each message replaces the previous one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfers {
    /// One entry per attempt.
    pub transfers: Vec<Transfer>,
}

impl Transfers {
    pub(crate) fn is_valid(&self) -> bool {
        let mut errors = self.transfers.iter().filter_map(|transfer| transfer.error.as_ref());
        self.transfers.len() <= MAX_ATTEMPTS && errors.all(|error| error.len() <= LARGEST_TEXT_BYTES)
    }
}

/// The progress of one attempt's download or upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The attempt.
    pub attempt: AttemptRef,
    /// Whether the program has succeeded and its outputs are being stored. Otherwise it has not started.
    pub upload: bool,
    /// The bytes transferred so far.
    pub done: u64,
    /// The bytes to transfer, as far as they are known.
    pub total: u64,
    /// The latest error, while the transfer is being retried.
    pub error: Option<String>,
}

/// Sent instead of `task.result` if an attempt succeeded and stored its outputs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilesResult {
    /// The attempt that succeeded.
    pub attempt: AttemptRef,
    /// Its result.
    pub result: JsonText,
    /// Whether a secret was masked in the result.
    pub masked: bool,
    /// Its files. The key must be the attempt's own.
    pub outputs: Outputs,
}

impl AttemptRef {
    /// Whether the files are stored under this attempt's key.
    pub(crate) fn owns(self, outputs: &Outputs) -> bool {
        let ObjectKey { graph, node, index, fence, .. } = outputs.key;
        self == Self { graph, node, index, fence }
    }
}

/// Serializes bytes as a Base64 string.
pub(crate) mod base64_text {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(bytes))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        STANDARD.decode(String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use antfarm_model::ProtocolLevel;

    use crate::Extension;

    /// The level 3 examples of `DESIGN.md`, from `task.log_bytes` on.
    pub(crate) fn examples() -> impl Iterator<Item = &'static str> {
        let lines = include_str!("../DESIGN.md").lines().filter(|line| line.starts_with(r#"{"type":""#));
        lines.skip_while(|line| !line.contains("task.log_bytes")).take_while(|line| !line.contains("forager.resources"))
    }

    #[test]
    fn file_messages_match_their_documented_bytes_and_require_protocol_level_3() {
        assert_eq!(examples().count(), 10);
        for text in examples() {
            assert_eq!(Extension::decode_at(text.as_bytes(), ProtocolLevel::V3).expect(text).encode(), text);
            assert_eq!(Extension::decode_at(text.as_bytes(), ProtocolLevel::V2), None);
        }
    }

    #[test]
    fn unsafe_paths_and_the_objects_of_another_attempt_are_rejected() {
        for (message, valid, invalid) in [
            (r#"task.files""#, "model.json", "../model.json"),
            (r#"task.inputs""#, "in.txt", "/etc/passwd"),
            ("task.files_result", r#"77},"listing"#, r#"76},"listing"#),
        ] {
            let text = examples().find(|text| text.contains(message)).expect(message);
            assert_eq!(Extension::decode_at(text.replace(valid, invalid).as_bytes(), ProtocolLevel::V3), None);
        }
    }
}

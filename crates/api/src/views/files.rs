//! Responses about bundles, datasets and the outputs of nodes.

use serde::{Deserialize, Serialize};

use crate::FileKind;

/// The archive of a graph's `files`, as the queens store it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Bundle))]
pub struct BundleView {
    /// The SHA-256 digest of the canonical archive, which is the `bundle` parameter of a submission.
    pub digest: String,
    /// The size of the canonical archive.
    pub bytes: u64,
    /// The number of files; only in the response to an upload.
    pub files: Option<u32>,
}

/// A submitter's files in the object store, which nodes take as inputs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Dataset {
    /// The BLAKE3 digest of the listing, by which a bundle and a node's `inputs` name the dataset.
    pub digest: String,
    /// The number of regular files.
    pub files: u32,
    /// Their total size.
    pub bytes: u64,
    /// The blocks to send before the listing is sent again. If there are none, the dataset is complete.
    pub missing: Vec<u64>,
}

/// The datasets of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Datasets {
    /// Their number, including those that are still being sent.
    pub count: u64,
    /// The total size of their files.
    pub bytes: u64,
    /// The leader's `limits.dataset_bytes`, which applies to each.
    pub limit_bytes: u64,
}

/// The number and size of the files that an attempt stored, or that all instances of an array node stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Outputs))]
pub struct OutputsView {
    /// The number of regular files.
    pub files: u64,
    /// Their total size.
    pub bytes: u64,
}

/// One page of a node's outputs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FilePage {
    /// The files, directories and links on this page.
    pub files: Vec<FileView>,
    /// The number of regular files on all pages.
    pub total_files: u64,
    /// The size of the regular files on all pages.
    pub total_bytes: u64,
    /// For a whole array node, the number of instances that are left out because they have stored no files.
    pub instances_without_files: u32,
    /// The `after` parameter for the next page; null on the last page.
    pub next: Option<String>,
}

/// A file, directory or link among a node's outputs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = File))]
pub struct FileView {
    /// The relative path, which starts with `INDEX/` for a whole array node. A program chose it, so it can contain any
    /// character except NUL.
    pub path: String,
    /// The kind of entry.
    #[cfg_attr(test, schema(value_type = FileKind))]
    pub kind: String,
    /// The permission bits, such as 420 for `rw-r--r--`.
    pub mode: u32,
    /// The size of a regular file; otherwise 0.
    pub bytes: u64,
    /// The BLAKE3 digest of a regular file.
    pub digest: Option<String>,
    /// The target of a link.
    pub target: Option<String>,
}

impl FileView {
    /// The `kind` field as an enum.
    pub fn kind(&self) -> FileKind {
        FileKind::from_name(&self.kind)
    }
}

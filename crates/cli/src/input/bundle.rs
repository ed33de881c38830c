//! Packs the `files` of a graph into its bundle.

mod ignored;

use std::path::{Path, PathBuf};

use antfarm_client::Client;
use antfarm_files::Bundle;
use antfarm_model::document::{self, ReadOptions, Tree, Value};
use antfarm_model::{ContentDigest, Fault, FilePath, FilePattern, GraphDefinition, Limits, MAX_BUNDLE_BYTES};
use bytes::Bytes;
use serde::Serialize;

use crate::escape;
use crate::output::words;

/// The digest with which a graph is validated before its files are packed. It is never sent.
pub(crate) const NOT_YET_PACKED: ContentDigest = ContentDigest([0; 32]);

/// The `files` of a graph.
#[derive(Debug, PartialEq)]
pub(crate) struct Selection {
    root: PathBuf,
    patterns: Vec<FilePattern>,
}

/// A bundle that is ready to be sent.
#[derive(Debug, PartialEq, Serialize)]
pub(crate) struct Packed {
    pub(crate) digest: ContentDigest,
    files: u32,
    /// The size of the archive, which the cluster limits.
    pub(crate) bytes: u64,
    #[serde(skip)]
    pub(crate) paths: Vec<FilePath>,
    #[serde(skip)]
    pub(crate) archive: Bytes,
    /// The warning about files that were left out.
    #[serde(skip)]
    ignored: Option<Fault>,
}

impl Selection {
    /// The selection of these patterns beside the graph's file, or `None` if there is no pattern.
    pub(crate) fn new(graph_file: &Path, patterns: Vec<FilePattern>) -> Option<Self> {
        (!patterns.is_empty()).then(|| Self { root: directory_of(graph_file).to_owned(), patterns })
    }

    /// Reads the selection from a graph's text.
    pub(crate) fn read(
        graph_file: &Path,
        text: &[u8],
        limits: &Limits,
        options: &ReadOptions,
    ) -> Result<Option<Self>, Vec<Fault>> {
        Ok(Self::new(graph_file, document::declared_files(text, limits, options)?))
    }

    /// Packs the files into at most `max_bytes`. The error has the path `files`, and no position.
    pub(crate) fn pack(&self, max_bytes: u64) -> Result<Packed, Fault> {
        let bundle = Bundle::pack(&self.root, &self.patterns, max_bytes).map_err(|error| {
            let advice = if error.is_too_large() && max_bytes >= MAX_BUNDLE_BYTES {
                "; select fewer files, and let a node fetch large data".to_owned()
            } else if error.is_too_large() {
                "; select fewer files, or raise `limits.bundle_bytes` on the queens".to_owned()
            } else {
                format!(" (in {})", std::path::absolute(&self.root).as_ref().unwrap_or(&self.root).display())
            };
            Fault { path: "files".to_owned(), position: None, message: escape::line(&format!("{error}{advice}")) }
        })?;
        let paths: Vec<FilePath> = bundle.paths().cloned().collect();
        let ignored = self.ignored_warning(&paths);
        let (digest, files, archive) = (bundle.digest(), bundle.file_count(), Bytes::from(bundle.into_archive()));
        Ok(Packed { digest, files, bytes: archive.len() as u64, paths, archive, ignored })
    }
}

impl Packed {
    /// The warnings about this bundle as that of `graph`. They have no positions.
    pub(crate) fn warnings(&self, graph: &GraphDefinition) -> Vec<Fault> {
        self.ignored.iter().cloned().chain(graph.bundle_warnings(&self.paths)).collect()
    }

    /// Describes the bundle for a message, as in `a bundle of 2 files (3.0 KiB)`.
    pub(crate) fn summary(&self) -> String {
        format!("a bundle of {} ({})", words::count(self.files.into(), "file"), words::bytes(self.bytes))
    }
}

/// Whether a graph has the field `files`. This spares most graphs the parse in [`Selection::read`].
pub(crate) fn is_declared(graph: &Tree<'_>) -> bool {
    matches!(&graph.value, Value::Map(entries) if entries.iter().any(|(key, _)| key.text == "files"))
}

/// The size limit of the cluster's bundles.
pub(crate) async fn limit(client: &Client) -> anyhow::Result<u64> {
    let store = client.store().await.map_err(|error| anyhow::Error::new(error).context("cannot send `files`"))?;
    Ok(store.bundle_limit_bytes)
}

/// The directory that a graph's `files` are relative to. For standard input or a pipe, that is the current one.
fn directory_of(graph_file: &Path) -> &Path {
    let is_stream = graph_file == Path::new("-") || graph_file == Path::new("/dev/stdin") || !graph_file.is_file();
    graph_file.parent().filter(|parent| !is_stream && !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn select(dir: &Path, files: &str) -> Option<Selection> {
        let (file, text) = (dir.join("g.yaml"), format!("id: g\nfiles: {files}\nnodes: {{a: {{tool: noop}}}}"));
        std::fs::write(&file, &text).expect("a file");
        Selection::read(&file, text.as_bytes(), &Limits::default(), &ReadOptions::default()).expect("it is valid")
    }

    #[test]
    fn files_are_relative_to_the_graphs_file_or_else_to_the_current_directory() {
        let dir = tempfile::tempdir().expect("a directory");
        assert_eq!(select(dir.path(), "a").expect("a selection").root, dir.path());
        assert_eq!(select(dir.path(), "[]"), None);
        for stream in ["-", "/dev/stdin", "/dev/null", "Cargo.toml"] {
            assert_eq!(directory_of(Path::new(stream)), Path::new("."), "{stream}");
        }
    }

    #[test]
    fn an_oversized_selection_is_refused_with_its_largest_file_and_the_setting() {
        let dir = tempfile::tempdir().expect("a directory");
        let sparse = std::fs::File::create(dir.path().join("huge.bin")).expect("a file");
        sparse.set_len(1 << 40).expect("a sparse file");
        let Fault { message, .. } = select(dir.path(), ".").expect("a selection").pack(1 << 20).expect_err("too large");
        assert!(message.contains("huge.bin") && message.contains("limits.bundle_bytes"), "{message}");
        let at_most = select(dir.path(), ".").expect("a selection").pack(MAX_BUNDLE_BYTES).expect_err("too large");
        assert!(!at_most.message.contains("raise"), "{at_most}");
    }
}

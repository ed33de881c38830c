//! Packs the `files` of a graph into its bundle, which also lists the datasets of its local inputs.

mod ignored;

use std::path::{Path, PathBuf};

use antfarm_client::Client;
use antfarm_files::Bundle;
use antfarm_model::document::{self, ReadOptions, Tree, Value};
use antfarm_model::{
    ContentDigest, DEFAULT_BUNDLE_BYTES, DEFAULT_DATASET_BYTES, Fault, FilePath, FilePattern, GraphDefinition, Limits,
    MAX_BUNDLE_BYTES,
};
use anyhow::Context as _;
use bytes::Bytes;
use serde::Serialize;

use crate::console::Console;
use crate::escape;
use crate::input::datasets::{Dataset, LocalPaths};
use crate::output::words;

/// The digest with which a graph is validated before its files are packed. It is never sent.
pub(crate) const NOT_YET_PACKED: ContentDigest = ContentDigest([0; 32]);

const LARGE_DATA: &str = "name large data in the nodes that read it, as in `inputs: [./data.csv]`";

/// The size limits of a cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SizeLimits {
    bundle: u64,
    dataset: u64,
}

impl SizeLimits {
    pub(crate) const DEFAULT: Self = Self { bundle: DEFAULT_BUNDLE_BYTES, dataset: DEFAULT_DATASET_BYTES };

    /// What a cluster can be configured to accept.
    pub(crate) const HIGHEST: Self = Self { bundle: MAX_BUNDLE_BYTES, dataset: 1 << 40 };
}

/// The `files` and the local inputs of a graph.
#[derive(Debug, PartialEq)]
pub(crate) struct Selection {
    root: PathBuf,
    patterns: Vec<FilePattern>,
    local: LocalPaths,
}

/// A bundle that is ready to be sent.
#[derive(Debug, PartialEq, Serialize)]
pub(crate) struct Packed {
    pub(crate) digest: ContentDigest,
    files: u32,
    /// The size of the archive, which the cluster limits.
    pub(crate) bytes: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) datasets: Vec<Dataset>,
    #[serde(skip)]
    pub(crate) paths: Vec<FilePath>,
    #[serde(skip)]
    pub(crate) archive: Bytes,
    /// The warning about files that were left out.
    #[serde(skip)]
    ignored: Option<Fault>,
    /// Whether `files` is too large with the local inputs that it selects, and so lacks them.
    #[serde(skip)]
    lacks_inputs: bool,
}

impl Selection {
    /// The selection beside the graph's file, or `None` if there is no pattern and no local input.
    pub(crate) fn new(graph_file: &Path, patterns: Vec<FilePattern>, local: LocalPaths) -> Option<Self> {
        (!patterns.is_empty() || !local.is_empty()).then(|| Self {
            root: directory_of(graph_file).to_owned(),
            patterns,
            local,
        })
    }

    /// Reads the selection from a graph's text and its expanded tree, which stays unchanged.
    pub(crate) fn read(
        graph_file: &Path,
        (text, tree): (&[u8], &mut Tree<'_>),
        limits: &Limits,
        options: &ReadOptions,
    ) -> Result<Option<Self>, Vec<Fault>> {
        // This spares most graphs another parse.
        let has_files =
            matches!(&tree.value, Value::Map(entries) if entries.iter().any(|(key, _)| key.text == "files"));
        let patterns = if has_files { document::declared_files(text, limits, options)? } else { Vec::new() };
        Ok(Self::new(graph_file, patterns, LocalPaths::of(tree)))
    }

    /// Asks the cluster for its limits. Fails if it cannot take this selection at all.
    pub(crate) async fn limits(&self, client: &Client) -> anyhow::Result<SizeLimits> {
        let mut limits = SizeLimits::DEFAULT;
        if !self.local.is_empty() {
            limits.dataset = client.datasets().await.context("cannot send the local inputs")?.limit_bytes;
        }
        Ok(SizeLimits { bundle: client.store().await.context("cannot send `files`")?.bundle_limit_bytes, ..limits })
    }

    /// Reads the local inputs, and packs the other files. The error has the path `files` or `nodes`, and no position.
    pub(crate) fn pack(&self, limits: SizeLimits, console: &Console) -> Result<Packed, Fault> {
        let datasets = self.local.read(&self.root, limits.dataset, console).map_err(|message| Fault {
            path: "nodes".to_owned(),
            position: None,
            message: escape::line(&message),
        })?;
        let sent: Vec<FilePath> = datasets.iter().filter_map(|it| FilePath::new(&it.path).ok()).collect();
        let digests = datasets.iter().map(|it| it.digest).collect();
        let pack = |limit, without| Bundle::pack_with(&self.root, &self.patterns, limit, without, &digests);
        let whole = (!sent.is_empty()).then(|| pack(limits.bundle.min(DEFAULT_BUNDLE_BYTES), &[]));
        let is_selected = |path: &FilePath| {
            self.patterns.iter().any(|it| it.selects(path) || it.as_str().starts_with(&format!("{}/", path.as_str())))
        };
        let lacks_inputs = matches!(whole, Some(Err(_))) && sent.iter().any(is_selected);
        let bundle = whole.and_then(Result::ok).map_or_else(|| pack(limits.bundle, &sent), Ok).map_err(|error| {
            let advice = if error.is_too_large() && limits.bundle >= MAX_BUNDLE_BYTES {
                format!("; {LARGE_DATA}")
            } else if error.is_too_large() {
                format!("; {LARGE_DATA}, or raise `limits.bundle_bytes` on the queens")
            } else {
                format!(" (in {})", std::path::absolute(&self.root).as_ref().unwrap_or(&self.root).display())
            };
            Fault { path: "files".to_owned(), position: None, message: escape::line(&format!("{error}{advice}")) }
        })?;
        let paths: Vec<FilePath> = bundle.paths().cloned().collect();
        let ignored = self.ignored_warning(&paths, &sent);
        let (digest, files, archive) = (bundle.digest(), bundle.file_count(), Bytes::from(bundle.into_archive()));
        Ok(Packed { digest, files, bytes: archive.len() as u64, datasets, paths, archive, ignored, lacks_inputs })
    }
}

impl Packed {
    /// The warnings about this bundle as that of `graph`. They have no positions.
    pub(crate) fn warnings(&self, graph: &GraphDefinition) -> Vec<Fault> {
        let has_inputs = || graph.nodes.iter().any(|node| !node.datasets().is_empty());
        let message = "selects local inputs that are too large for the bundle, so only the nodes that name them in \
                       `inputs` get them; leave them out of `files` to remove this warning";
        let left_out = Fault { path: "files".to_owned(), position: None, message: message.to_owned() };
        let left_out = (self.lacks_inputs && has_inputs()).then_some(left_out);
        self.ignored.iter().cloned().chain(left_out).chain(graph.bundle_warnings(&self.paths)).collect()
    }

    /// Describes the bundle for a message, as in `a bundle of 2 files (3.0 KiB)`.
    pub(crate) fn summary(&self) -> String {
        let bundle = format!("a bundle of {} ({})", words::count(self.files.into(), "file"), words::bytes(self.bytes));
        let bytes = words::bytes(self.datasets.iter().map(|it| it.bytes).sum());
        let local = format!("{} ({bytes})", words::count(self.datasets.len() as u64, "local input"));
        match (self.paths.is_empty(), self.datasets.is_empty()) {
            (_, true) => bundle,
            (true, false) => local,
            (false, false) => format!("{bundle} and {local}"),
        }
    }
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
        let mut tree = document::parse(text.as_bytes(), &Limits::default()).expect("it is YAML");
        Selection::read(&file, (text.as_bytes(), &mut tree), &Limits::default(), &ReadOptions::default())
            .expect("it is valid")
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
        let (selection, console) = (select(dir.path(), ".").expect("a selection"), Console::new(false, true));
        let Fault { message, .. } = selection.pack(SizeLimits::DEFAULT, &console).expect_err("too large");
        assert!(message.contains("huge.bin") && message.contains("limits.bundle_bytes"), "{message}");
        let at_most = selection.pack(SizeLimits::HIGHEST, &console).expect_err("too large");
        assert!(!at_most.message.contains("raise"), "{at_most}");
    }
}

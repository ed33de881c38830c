//! Reads the local inputs of a graph as datasets.

mod send;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use antfarm_files::{Entry, Filter, check_entries, select};
use antfarm_model::document::{self, Tree};
use antfarm_model::{ContentDigest, FilePath, FilePattern, MAX_DATASETS};
use antfarm_store::{LocalFiles, UploadError};
use bytes::Bytes;
use serde::Serialize;

use crate::console::Console;
use crate::output::words;
pub(crate) use send::send;

/// The maximum number of files, directories and links in one local input.
const MAX_ENTRIES: usize = 100_000;

/// The local paths that a graph names, each up to its first name with a parameter.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct LocalPaths(BTreeSet<String>);

/// A local input that has been read once, and is ready to be sent.
#[derive(Serialize)]
pub(crate) struct Dataset {
    /// The path as the graph has it.
    pub(crate) path: String,
    pub(crate) digest: ContentDigest,
    files: u32,
    pub(crate) bytes: u64,
    /// The name of the file or directory in the listing.
    #[serde(skip)]
    name: FilePath,
    #[serde(skip)]
    listing: Bytes,
    #[serde(skip)]
    reader: Arc<Mutex<LocalFiles>>,
}

impl LocalPaths {
    /// Leaves the graph unchanged.
    pub(crate) fn of(graph: &mut Tree<'_>) -> Self {
        let mut paths = BTreeSet::new();
        document::replace_local_paths(graph, &mut |path| {
            paths.insert(split(path).0.to_owned());
            None
        });
        Self(paths)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Computes the digests, with progress. It checks the sizes of all inputs before it reads any.
    pub(crate) fn read(&self, root: &Path, max_bytes: u64, console: &Console) -> Result<Vec<Dataset>, String> {
        if self.0.len() > MAX_DATASETS {
            return Err(format!("there are more than {MAX_DATASETS} local inputs; name their directory instead"));
        }
        let found = self.0.iter().map(|path| find(root, path, max_bytes).map_err(|why| about(path, why)));
        let found = found.collect::<Result<Vec<_>, _>>()?;
        let mut meter = Meter::new("reading", found.iter().map(|(_, files)| files.bytes()).sum(), console);
        let describe = |(path, (name, mut reader)): (&String, (FilePath, LocalFiles))| {
            let (blocks, listing) = reader.describe(|bytes| meter.add(bytes)).map_err(|why| unreadable(path, why))?;
            let (path, reader) = (path.clone(), Arc::new(Mutex::new(reader)));
            Ok(Dataset { path, digest: blocks.digest, files: blocks.files, bytes: blocks.bytes, name, listing, reader })
        };
        self.0.iter().zip(found).map(describe).collect()
    }
}

/// Replaces each local path in a graph by its dataset.
pub(crate) fn replace_paths(graph: &mut Tree<'_>, datasets: &[Dataset]) {
    let by_path: BTreeMap<&str, &Dataset> = datasets.iter().map(|dataset| (dataset.path.as_str(), dataset)).collect();
    document::replace_local_paths(graph, &mut |path| {
        let (fixed, rest) = split(path);
        by_path.get(fixed).map(|dataset| (dataset.digest, format!("{}{rest}", dataset.name)))
    });
}

/// Splits a path before its first name with a parameter, which only the cluster can fill in.
fn split(path: &str) -> (&str, &str) {
    let path = path.trim_end_matches('/');
    path.split_at(path.find("{{").map_or(path.len(), |at| path[..at].rfind('/').unwrap_or(0)))
}

/// Lists an input without reading it. The path itself may be a symbolic link.
fn find(root: &Path, path: &str, max_bytes: u64) -> Result<(FilePath, LocalFiles), String> {
    if matches!(path, "" | "." | "..") {
        return Err("it must begin with the name of a file or directory, without a parameter".to_owned());
    }
    let joined = root.join(path);
    let real = joined.canonicalize().map_err(|why| format!("cannot read {}: {why}", joined.display()))?;
    let (parent, name) = real.parent().zip(real.file_name()).ok_or("it is the root directory")?;
    let name = name.to_str().ok_or("its name is not valid UTF-8")?;
    let (pattern, name) = (FilePattern::new(name), FilePath::new(name).map_err(|why| why.to_string())?);
    let entries = select(parent, &[pattern.map_err(|why| why.to_string())?], Filter::Everything, MAX_ENTRIES);
    let mut entries = entries.map_err(|why| why.to_string())?;
    // A name such as `[a].csv` is also a glob.
    entries.retain(|entry| entry.path.below(&name).is_some());
    // The input is placed alone, so a link to something beside it would dangle.
    let inner = entries.iter().filter_map(|entry| {
        Some(Entry { path: FilePath::new(entry.path.below(&name)?).ok()?, kind: entry.kind.clone() })
    });
    check_entries(&inner.collect::<Vec<_>>()).map_err(|why| why.to_string())?;
    let files = LocalFiles::new(parent.to_owned(), entries).map_err(|why| why.to_string())?;
    if files.bytes() > max_bytes {
        let (size, limit) = (words::bytes(files.bytes()), words::bytes(max_bytes));
        return Err(format!("it has {size}, but `limits.dataset_bytes` on the queens allows {limit}"));
    }
    Ok((name, files))
}

fn about(path: &str, why: impl fmt::Display) -> String {
    format!("the local input {path:?}: {why}")
}

fn unreadable(path: &str, error: UploadError) -> String {
    match error {
        UploadError::Changed => about(path, "it changed while it was being sent"),
        UploadError::Read { path: file, cause } => about(path, format!("cannot read {:?}: {cause}", file.as_str())),
        UploadError::TooLarge => about(path, "its names are too long together; put the files into an archive"),
        UploadError::Select(_) | UploadError::Unsafe(_) => about(path, error),
    }
}

/// Shows how many bytes of the local inputs are done, until it is dropped.
struct Meter<'a> {
    activity: &'static str,
    done: u64,
    total: u64,
    shown_at: Instant,
    console: &'a Console,
}

impl<'a> Meter<'a> {
    fn new(activity: &'static str, total: u64, console: &'a Console) -> Self {
        Self { activity, done: 0, total, shown_at: Instant::now(), console }
    }

    fn add(&mut self, bytes: u64) {
        self.done += bytes;
        if self.shown_at.elapsed() >= self.console.progress_every() {
            self.shown_at = Instant::now();
            let (done, total) = (words::bytes(self.done.min(self.total)), words::bytes(self.total));
            self.console.progress(&format!("{} local inputs: {done} of {total}", self.activity));
        }
    }
}

impl Drop for Meter<'_> {
    fn drop(&mut self) {
        self.console.end_progress();
    }
}

impl PartialEq for Dataset {
    fn eq(&self, other: &Self) -> bool {
        (&self.path, self.digest) == (&other.path, other.digest)
    }
}

impl fmt::Debug for Dataset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Dataset").field("path", &self.path).field("digest", &self.digest).finish_non_exhaustive()
    }
}

//! The directories of a program that runs as on another forager.

use std::cell::{Cell, RefCell};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use rustix::process::{Pid, test_kill_process};
use tempfile::TempDir;

use super::extra::copy_directory;
use super::launch::Launch;
use crate::output::words;

/// The largest working directory that is copied.
const MAX_FILES: usize = 20_000;
const MAX_BYTES: u64 = 256 << 20;

/// How many of the files that a program has left behind are named.
const MAX_NAMED: usize = 3;

pub(super) struct OtherMachine {
    /// Has `tmp`, and `cwd` unless the program's working directory is private anyway.
    root: RefCell<PathBuf>,
    /// The files that were copied into `cwd`, sorted.
    copied: Option<Vec<String>>,
    program: Cell<Option<Pid>>,
}

impl OtherMachine {
    /// Creates the directories below `scratch`.
    pub(super) async fn create(scratch: &Path, shared_cwd: Option<&Path>) -> anyhow::Result<Self> {
        let (root, mut copied) = (TempDir::new_in(scratch)?.keep(), None);
        fs::create_dir(root.join("tmp"))?;
        if let Some(cwd) = shared_cwd {
            ensure!(!scratch.starts_with(cwd), "the working directory contains the test's own files");
            copied = Some(list(cwd).with_context(|| format!("{} cannot be copied", cwd.display()))?);
            copy_directory(cwd, &root.join("cwd")).await?;
        }
        Ok(Self { root: RefCell::new(root), copied, program: Cell::new(None) })
    }

    /// Makes a launch use the directories, and says which it got.
    pub(super) fn enter(&self, launch: &mut Launch) -> &'static str {
        let root = self.root.borrow();
        launch.environment.insert("TMPDIR".to_owned(), root.join("tmp").display().to_string());
        if self.copied.is_none() {
            return "temporary directory";
        }
        launch.set_cwd(root.join("cwd"));
        "working and temporary directory"
    }

    pub(super) fn is_used_by(&self, pid: Option<i32>) {
        self.program.set(pid.and_then(Pid::from_raw));
    }

    /// Call this before another program starts.
    pub(super) fn hide_if_ended(&self) {
        if self.program.get().is_some_and(|pid| test_kill_process(pid).is_err()) {
            self.program.set(None);
            self.hide();
        }
    }

    /// Invalidates the paths that the program may have passed on.
    pub(super) fn hide(&self) {
        let hidden = self.root.borrow().with_extension("hidden");
        if fs::rename(&*self.root.borrow(), &hidden).is_ok() {
            self.root.replace(hidden);
        }
    }

    /// Names the files that the program has left behind, if there are any.
    pub(super) fn new_files(&self) -> Option<String> {
        let files_in = |name| list(&self.root.borrow().join(name)).unwrap_or_default().into_iter();
        let is_new = |file: &String| self.copied.as_ref().is_some_and(|copied| copied.binary_search(file).is_err());
        let temporary = files_in("tmp").map(|file| format!("$TMPDIR/{file}"));
        let files: Vec<_> = files_in("cwd").filter(is_new).chain(temporary).collect();
        (!files.is_empty()).then(|| words::listed(&files[..files.len().min(MAX_NAMED)], files.len()))
    }
}

/// The sorted paths of the files below a directory. Fails if it exceeds the limits for a copy.
fn list(root: &Path) -> anyhow::Result<Vec<String>> {
    let (mut files, mut directories, mut bytes) = (Vec::new(), vec![PathBuf::new()], 0);
    while let Some(directory) = directories.pop() {
        for entry in root.join(&directory).read_dir()? {
            let (path, metadata) = entry.and_then(|it| Ok((directory.join(it.file_name()), it.metadata()?)))?;
            bytes += metadata.len();
            if metadata.is_dir() {
                directories.push(path);
            } else {
                files.push(path.display().to_string());
            }
            let is_small = files.len() <= MAX_FILES && bytes <= MAX_BYTES;
            ensure!(is_small, "it has more than {MAX_FILES} files or {}", words::bytes(MAX_BYTES));
        }
    }
    files.sort();
    Ok(files)
}

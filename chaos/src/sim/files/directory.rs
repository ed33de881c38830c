//! What programs and power losses do to a forager's real directory.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::MachineFiles;
use crate::history::{FileSet, Line};
use crate::random::Random;
use crate::work::files::{outputs, summary};

/// The percentage of a forager's files that a power loss truncates, because they were not synced.
const TORN_PERCENT: u64 = 30;

/// The private directory of one attempt. Its methods panic if the forager removes it while the program runs.
pub(in crate::sim) struct WorkingDirectory(PathBuf);

impl WorkingDirectory {
    /// A program's directory, if it is below `root`.
    pub(in crate::sim) fn of(environment: &BTreeMap<String, String>, root: &Path) -> Option<Self> {
        environment.get("PWD").map(PathBuf::from).filter(|path| path.starts_with(root)).map(Self)
    }

    /// Reads every file, and then overwrites it in place. That must not reach the cache.
    pub(in crate::sim) fn consume(&self) -> FileSet {
        let consume = |path: PathBuf| {
            let bytes = fs::read(&path).expect("a placed file is readable");
            fs::write(&path, "overwritten by a program").expect("a placed file is writable");
            let relative = path.strip_prefix(&self.0).expect("it was found there");
            (relative.to_string_lossy().into_owned(), summary(&bytes))
        };
        files_below(&self.0).into_iter().map(consume).collect()
    }

    /// Writes the first `count` outputs of the attempt that `line` belongs to.
    pub(in crate::sim) fn write_outputs(&self, line: &Line, count: usize) {
        assert!(self.0.is_dir(), "the directory of a running program was removed: {line:?}");
        for (path, text) in outputs(line.instance(), line.fence).into_iter().take(count) {
            let path = self.0.join(path);
            let written = fs::create_dir_all(path.parent().unwrap_or(&self.0)).and_then(|()| fs::write(path, text));
            written.expect("a working directory is writable");
        }
    }
}

impl MachineFiles {
    /// Truncates some files, as a power loss would.
    pub(in crate::sim) fn tear(&self, random: &mut Random) {
        for path in files_below(&self.directory).into_iter().filter(|_| random.percent(TORN_PERCENT)) {
            fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).expect("an own file"); // the cache is read-only
            let file = fs::File::options().write(true).open(path);
            file.and_then(|file| file.set_len(file.metadata()?.len() / 2)).expect("a forager's file is writable");
        }
    }

    /// The files that remain of attempts.
    pub(super) fn leftovers(&self) -> Vec<PathBuf> {
        files_below(&self.directory.join("attempts"))
    }
}

/// The regular files below a directory, in order. Empty if there is no such directory.
fn files_below(root: &Path) -> Vec<PathBuf> {
    let (mut files, mut directories) = (Vec::new(), vec![root.to_owned()]);
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => directories.push(entry.path()),
                Ok(kind) if kind.is_file() => files.push(entry.path()),
                Ok(_) | Err(_) => {}
            }
        }
    }
    files.sort();
    files
}

//! Finds the files that Git tracks, but that a bundle leaves out because of `.gitignore`.

use std::collections::BTreeSet;
use std::process::{Command, Stdio};

use antfarm_model::{Fault, FilePath};

use super::Selection;
use crate::escape;

impl Selection {
    /// Warns if the patterns select such a file. There is no warning without Git, or outside a repository.
    pub(super) fn ignored_warning(&self, packed: &[FilePath]) -> Option<Fault> {
        // `core.fsmonitor` would let the repository's configuration start a program.
        let list = ["-c", "core.fsmonitor=false", "ls-files", "-z", "--cached", "--ignored"];
        let mut git = Command::new("git");
        git.args(list).arg("--exclude-per-directory=.gitignore").current_dir(&self.root);
        let listed = git.stdin(Stdio::null()).stderr(Stdio::null()).output().ok()?.stdout;
        let packed: BTreeSet<&FilePath> = packed.iter().collect();
        let paths = listed.split(|byte| *byte == 0).filter_map(|path| FilePath::new(str::from_utf8(path).ok()?).ok());
        let mut left_out = paths.filter(|path| {
            self.patterns.iter().any(|pattern| pattern.selects(path))
                && !packed.contains(path)
                && self.root.join(path.as_str()).exists()
        });
        let first = left_out.next()?;
        let more = match left_out.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        let message = format!(
            "leaves out {:?}{more}, which Git tracks but .gitignore excludes; to send it, add a ! rule to .gitignore",
            first.as_str()
        );
        Some(Fault { path: "files".to_owned(), position: None, message: escape::line(&message) })
    }
}

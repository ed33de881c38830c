//! Finds the files that Git tracks, but that a bundle leaves out because of `.gitignore`.

use std::collections::BTreeSet;
use std::io::Read;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use antfarm_model::{Fault, FilePath};

use super::Selection;
use crate::escape;

/// How long Git may take to list the files.
const GIT_TIMEOUT: Duration = Duration::from_secs(5);

impl Selection {
    /// Warns if the patterns select such a file. There is no warning without Git, outside a repository, or after
    /// [`GIT_TIMEOUT`].
    pub(super) fn ignored_warning(&self, packed: &[FilePath], sent: &[FilePath]) -> Option<Fault> {
        self.patterns.first()?;
        // `core.fsmonitor` would let the repository's configuration start a program.
        let list = ["-c", "core.fsmonitor=false", "ls-files", "-z", "--cached", "--ignored"];
        let mut git = Command::new("git");
        git.args(list).arg("--exclude-per-directory=.gitignore").current_dir(&self.root);
        let listed = output_within(&mut git, GIT_TIMEOUT)?;
        let packed: BTreeSet<&FilePath> = packed.iter().collect();
        let paths = listed.split(|byte| *byte == 0).filter_map(|path| FilePath::new(str::from_utf8(path).ok()?).ok());
        let mut left_out = paths.filter(|path| {
            self.patterns.iter().any(|pattern| pattern.selects(path))
                && !packed.contains(path)
                && sent.iter().all(|sent| path.below(sent).is_none())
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

/// The command's standard output, or `None` if it cannot start or takes too long. It is killed in that case.
fn output_within(command: &mut Command, timeout: Duration) -> Option<Vec<u8>> {
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().ok()?;
    let (mut stdout, (sender, receiver)) = (child.stdout.take()?, mpsc::sync_channel(1));
    let reader = thread::Builder::new().spawn(move || {
        let mut bytes = Vec::new();
        sender.send(stdout.read_to_end(&mut bytes).map(|_| bytes))
    });
    let output = reader.ok().and_then(|_| receiver.recv_timeout(timeout).ok()?.ok());
    let _already_ended = child.kill();
    // A process that is stuck in a file system does not end at once.
    let _reaper = thread::Builder::new().spawn(move || child.wait());
    output
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_does_not_end_in_time_gives_no_output() {
        assert_eq!(output_within(Command::new("sleep").arg("infinity"), Duration::ZERO), None);
    }

    #[test]
    fn output_that_is_larger_than_a_pipe_is_read_whole() {
        let output = output_within(Command::new("head").args(["-c", "1000000", "/dev/zero"]), Duration::MAX);
        assert_eq!(output.map(|bytes| bytes.len()), Some(1_000_000));
    }
}

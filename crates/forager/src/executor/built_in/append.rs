//! The `append` tool, which writes a ledger file so that tests and drills can see what ran.

use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_protocol::FailureKind;
use antfarm_protocol::session::Ending;
use antfarm_storage::{Disk, DiskLock, StorageError};
use memchr::memmem::Finder;
use memchr::{memchr, memrchr};
use serde::{Deserialize, Serialize};

use super::{failed, read};
use crate::executor::{Context, Job};

/// The interval between tries to lock the ledger.
const LOCK_POLL: Duration = Duration::from_millis(3);

/// How long to wait for the ledger's lock before the attempt fails with a temporary error.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Deserialize)]
struct Args {
    path: PathBuf,
    #[serde(default)]
    ms: u64,
    #[serde(default)]
    guard: bool,
}

#[derive(Serialize)]
struct Line<'a> {
    event: &'static str,
    graph: &'a str,
    node: &'a str,
    index: u32,
    attempt: u32,
    fence: u64,
    epoch: u64,
    forager: &'a str,
    at: u64,
}

/// The fields of a ledger line that the fencing check reads.
#[derive(Deserialize)]
struct FencedLine<'a> {
    #[serde(borrow)]
    graph: std::borrow::Cow<'a, str>,
    #[serde(borrow)]
    node: std::borrow::Cow<'a, str>,
    index: u32,
    fence: u64,
}

/// Appends a start line, sleeps, and appends an end line. The error is the outcome of the failed attempt.
pub(super) async fn append(job: &Job, context: &Context) -> Result<(), Ending> {
    let args: Args = read(job.assign.task.command.args())?;
    if !args.path.is_absolute() {
        let message = format!("`path` must be absolute, but is {}", args.path.display());
        return Err(failed(FailureKind::NotStarted, message));
    }
    if context.append_dirs.as_ref().is_some_and(|allowed| !is_below(&args.path, allowed)) {
        let message = format!("{} is not in a directory that this forager lists in `append_dirs`", args.path.display());
        return Err(failed(FailureKind::NotStarted, message));
    }
    let disk = context.disk.as_ref();
    // The two timestamps span the whole attempt, including both waits for the lock.
    let start = encode_line(job, context, "start");
    write(job, disk, &args, FailureKind::NotStarted, || start).await?;
    tokio::time::sleep(Duration::from_millis(args.ms)).await;
    write(job, disk, &args, FailureKind::Exit, || encode_line(job, context, "end")).await
}

/// Whether the file is below one of the directories, once `..` and symbolic links are resolved.
fn is_below(path: &Path, directories: &[PathBuf]) -> bool {
    let resolved = if path.is_symlink() || path.exists() {
        path.canonicalize().ok()
    } else {
        path.parent().zip(path.file_name()).and_then(|(parent, name)| Some(parent.canonicalize().ok()?.join(name)))
    };
    let mut directories = directories.iter().filter_map(|directory| directory.canonicalize().ok());
    resolved.is_some_and(|path| directories.any(|directory| path.starts_with(directory)))
}

/// Appends one line in a single write, so that concurrent writers do not interleave.
///
/// With `guard`, the line is refused if the ledger has a higher fence for the instance. The lock covers both the check
/// and the write, because the forager can be paused between them.
async fn write(
    job: &Job,
    disk: &dyn Disk,
    args: &Args,
    io_failure: FailureKind,
    line: impl FnOnce() -> Vec<u8>,
) -> Result<(), Ending> {
    let to_outcome = |error: StorageError| {
        let kind = if matches!(error, StorageError::Locked { .. }) { FailureKind::Temporary } else { io_failure };
        failed(kind, error.to_string())
    };
    let lock = if args.guard { Some(lock(disk, &args.path).await.map_err(to_outcome)?) } else { None };
    let mut file = disk.append(&args.path).map_err(to_outcome)?; // creates a missing ledger before it is read
    if lock.is_some()
        && let Some(higher) = higher_fence(&disk.read(&args.path).map_err(to_outcome)?, job)
    {
        let message = format!(
            "refused by the fence: the ledger has fencing token {higher}, and this attempt has {}",
            job.assign.attempt.fence
        );
        return Err(failed(FailureKind::Fenced, message));
    }
    file.write(&line()).map_err(to_outcome)
}

async fn lock(disk: &dyn Disk, path: &Path) -> Result<Box<dyn DiskLock>, StorageError> {
    let tries = LOCK_TIMEOUT.as_millis() / LOCK_POLL.as_millis();
    for _ in 0..tries {
        match disk.lock(path) {
            Err(StorageError::Locked { .. }) => tokio::time::sleep(LOCK_POLL).await,
            answer => return answer,
        }
    }
    disk.lock(path)
}

/// The instance's highest fence in the ledger, if it exceeds the job's own. Malformed lines are ignored.
fn higher_fence(ledger: &[u8], job: &Job) -> Option<u64> {
    let assign = &job.assign;
    let (graph, index) = (format!("\"{}\"", assign.task.graph_id), assign.attempt.index.to_string());
    // All other writers wait for this search, so it skips the lines of other graphs. Only an escape can hide an id.
    let lines = lines_containing(ledger, &graph).chain(lines_containing(ledger, "\\"));
    let index = Finder::new(&index);
    let lines = lines.filter(|line| index.find(line).is_some());
    let written = lines.filter_map(|line| serde_json::from_slice::<FencedLine<'_>>(line).ok());
    let same = written.filter(|line| {
        line.graph == assign.task.graph_id.as_str()
            && line.node == assign.task.node_id.as_str()
            && line.index == assign.attempt.index
    });
    same.map(|line| line.fence).filter(|fence| *fence > assign.attempt.fence.0).max()
}

/// The lines that contain `needle`, which must not be empty or contain a newline.
fn lines_containing<'a>(mut text: &'a [u8], needle: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let finder = Finder::new(needle);
    std::iter::from_fn(move || {
        let found = finder.find(text)?;
        let start = memrchr(b'\n', &text[..found]).map_or(0, |newline| newline + 1);
        let end = memchr(b'\n', &text[found..]).map_or(text.len(), |newline| found + newline);
        let line = &text[start..end];
        text = &text[end..];
        Some(line)
    })
}

fn encode_line(job: &Job, context: &Context, event: &'static str) -> Vec<u8> {
    let assign = &job.assign;
    let line = Line {
        event,
        graph: assign.task.graph_id.as_str(),
        node: assign.task.node_id.as_str(),
        index: assign.attempt.index,
        attempt: assign.attempt_number,
        fence: assign.attempt.fence.0,
        epoch: assign.epoch.0,
        forager: context.forager.as_str(),
        at: context.env.wall_ms(),
    };
    let mut bytes = serde_json::to_vec(&line).expect("a ledger line serializes");
    bytes.push(b'\n');
    bytes
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn the_search_returns_each_matching_line_once_in_every_short_text() {
        for number in 0..3_usize.pow(7) {
            let text: String = (0..7).map(|digit| ['a', 'b', '\n'][number / 3_usize.pow(digit) % 3]).collect();
            for needle in ["a", "ab"] {
                let expected = text.lines().filter(|line| line.contains(needle)).map(str::as_bytes);
                assert!(lines_containing(text.as_bytes(), needle).eq(expected), "{needle} in {text:?}");
            }
        }
    }

    #[test]
    fn dot_dot_and_symlinks_cannot_escape_an_allowed_directory() {
        let root = tempfile::tempdir().expect("a directory");
        let at = |path: &str| root.path().join(path);
        for directory in ["in/deep", "inside"] {
            std::fs::create_dir_all(at(directory)).expect("it is writable");
        }
        symlink(at("inside"), at("in/link")).expect("it is writable");
        symlink(at("inside/missing"), at("in/dangling")).expect("it is writable");
        let allowed = |path| is_below(&at(path), &[at("in")]);
        assert!(allowed("in/new") && allowed("in/deep/new") && allowed("inside/../in/new"));
        for path in ["new", "inside/new", "in/../new", "in/link/new", "in/dangling", "in/missing/../../new"] {
            assert!(!allowed(path), "{path}");
        }
        assert!(!is_below(&at("in/new"), &[]));
    }
}

//! The `append` tool, which writes a ledger file so that tests and drills can see what ran.

use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_protocol::{FailureKind, Outcome};
use antfarm_storage::{Disk, DiskLock, StorageError};
use serde::{Deserialize, Serialize};

use super::{failed, read, succeeded};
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

/// Appends a start line, sleeps, and appends an end line. With `guard`, the end line is refused if the ledger has a
/// higher fence for the same instance.
pub(super) async fn append(job: &Job, context: &Context) -> Outcome {
    let args: Args = match read(&job.assign.work.args) {
        Ok(args) => args,
        Err(failed) => return failed,
    };
    if !args.path.is_absolute() {
        let message = format!("`path` must be absolute, but is {}", args.path.display());
        return failed(FailureKind::NotStarted, message);
    }
    if context.append_dirs.as_ref().is_some_and(|allowed| !is_below(&args.path, allowed)) {
        let message = format!("{} is not in a directory that this forager lists in `append_dirs`", args.path.display());
        return failed(FailureKind::NotStarted, message);
    }
    let (disk, path) = (context.disk.as_ref(), &args.path);
    let line = encode_line(job, context, "start");
    let started = if args.guard { start_guarded(job, disk, path, &line).await } else { write(disk, path, &line) };
    let started = started.unwrap_or_else(|error| failed(FailureKind::NotStarted, error.to_string()));
    if !matches!(started, Outcome::Succeeded { .. }) {
        return started;
    }
    tokio::time::sleep(Duration::from_millis(args.ms)).await;
    let line = encode_line(job, context, "end");
    let ended = if args.guard { write_fenced(job, disk, path, &line).await } else { write(disk, path, &line) };
    ended.unwrap_or_else(|error| failed(FailureKind::Exit, error.to_string()))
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

/// Writes the start line under the lock, so that it cannot come between another attempt's fence check and its write.
///
/// A stale start is recorded, because the ledger must show it. An attempt that has to wait checks its fence, because it
/// can be superseded meanwhile.
async fn start_guarded(job: &Job, disk: &dyn Disk, path: &Path, line: &[u8]) -> Result<Outcome, StorageError> {
    match disk.lock(path) {
        Ok(_lock) => write(disk, path, line),
        Err(StorageError::Locked { .. }) => write_fenced(job, disk, path, line).await,
        Err(error) => Err(error),
    }
}

/// Waits for the lock, and writes the line unless the ledger has a higher fence for the instance.
async fn write_fenced(job: &Job, disk: &dyn Disk, path: &Path, line: &[u8]) -> Result<Outcome, StorageError> {
    let _lock = match lock(disk, path).await {
        Err(error @ StorageError::Locked { .. }) => return Ok(failed(FailureKind::Temporary, error.to_string())),
        lock => lock?,
    };
    let ledger = disk.read(path)?;
    if let Some(higher) = higher_fence(&ledger, job) {
        let message = format!(
            "refused by the fence: the ledger has fencing token {higher}, and this attempt has {}",
            job.assign.attempt.fence
        );
        return Ok(failed(FailureKind::Fenced, message));
    }
    write(disk, path, line)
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
    let text = str::from_utf8(ledger).map_or_else(|_| String::from_utf8_lossy(ledger), Into::into);
    let (graph, index) = (format!("\"{}\"", assign.work.graph_id), assign.attempt.index.to_string());
    // Searching is much cheaper than parsing. Only an escape can hide the graph's id.
    let has_escapes = text.contains('\\');
    let lines = text.lines().filter(|line| (has_escapes || line.contains(&graph)) && line.contains(&index));
    let written = lines.filter_map(|line| serde_json::from_str::<FencedLine<'_>>(line).ok());
    let same = written.filter(|line| {
        line.graph == assign.work.graph_id.as_str()
            && line.node == assign.work.node_id.as_str()
            && line.index == assign.attempt.index
    });
    same.map(|line| line.fence).filter(|fence| *fence > assign.attempt.fence.0).max()
}

/// Appends one line in a single write, so that concurrent writers do not interleave.
fn write(disk: &dyn Disk, path: &Path, line: &[u8]) -> Result<Outcome, StorageError> {
    disk.append(path)?.write(line).map(|()| succeeded())
}

fn encode_line(job: &Job, context: &Context, event: &'static str) -> Vec<u8> {
    let assign = &job.assign;
    let line = Line {
        event,
        graph: assign.work.graph_id.as_str(),
        node: assign.work.node_id.as_str(),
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

//! Removes the unused Python environments of `allow_install`.
//!
//! The worker's `start.py` builds `python-NAME` while it holds a lock on `python-NAME.lock`, and marks it with the file
//! `complete`. It comes with each graph and may be of any release, so only `/proc` shows that an environment is in use.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use crate::process::is_mentioned;
use crate::remove_tree;

const MARKER: &str = "complete";
const DOWNLOADS_DIR: &str = "uv-cache";

/// A worker appears in `/proc` only once it has executed the environment's interpreter, after it released the lock.
const START_TIME: Duration = Duration::from_secs(10);

/// Removes the environments in `dir` that no process uses, and uv's downloads unless it is installing. This blocks.
pub(crate) fn remove_unused(dir: &Path, now: SystemTime) -> io::Result<()> {
    let (mut is_installing, mut result) = (false, Ok(()));
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".lock"));
        let Some(name) = name.filter(|name| name.starts_with("python-")) else { continue };
        // The lock file stays, because a worker may have opened it already.
        let lock = File::options().write(true).open(&path)?;
        if lock.try_lock().is_ok() {
            result = result.and(remove_if_unused(&dir.join(name), &path, now));
            lock.unlock()?;
        } else {
            is_installing = true;
        }
    }
    if is_installing { result } else { result.and(remove_tree::remove(&dir.join(DOWNLOADS_DIR))) }
}

fn remove_if_unused(environment: &Path, lock: &Path, now: SystemTime) -> io::Result<()> {
    let marker = environment.join(MARKER);
    let is_recent = |path: &Path| fs::metadata(path).and_then(|it| it.modified()).is_ok_and(|at| now < at + START_TIME);
    let is_starting = marker.exists() && (is_recent(lock) || is_recent(&marker));
    if !environment.exists() || is_starting || is_mentioned(environment.file_name().unwrap_or_default().as_bytes())? {
        return Ok(());
    }
    // A crash must not leave a part of the environment marked as complete.
    match fs::remove_file(marker) {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        removed => removed.and_then(|()| File::open(environment)?.sync_all())?,
    }
    tracing::info!(path = %environment.display(), "the disk is low on space; removing an unused environment");
    remove_tree::remove(environment)
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn an_environment_stays_while_it_is_built_entered_or_used() -> io::Result<()> {
        let (dir, began) = (tempfile::tempdir()?, SystemTime::now());
        let [built, used, unused] =
            ["a", "b", "c"].map(|name| dir.path().join(format!("python-{}-{name}", std::process::id())));
        let all = [&built, &used, &unused, &dir.path().join(DOWNLOADS_DIR), &dir.path().join("other")];
        for path in all {
            fs::create_dir(path)?;
            File::create(path.join(MARKER))?;
            File::create(path.with_extension("lock"))?;
        }
        let lock = File::open(built.with_extension("lock"))?;
        lock.lock()?;
        let mut command = Command::new("sh");
        command.args(["-c", "echo; read -r line"]).env("VIRTUAL_ENV", &used);
        let mut worker = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        worker.stdout.take().expect("it is piped").read_exact(&mut [0])?;

        let left_at = |now| remove_unused(dir.path(), now).map(|()| all.map(|path| path.exists()));
        let later = SystemTime::now() + 2 * START_TIME;
        assert_eq!(left_at(began)?, [true; 5]);
        assert_eq!(left_at(later)?, [true, true, false, true, true]);
        lock.unlock()?;
        worker.wait()?;
        assert_eq!(left_at(later)?, [false, false, false, false, true]);
        Ok(())
    }
}

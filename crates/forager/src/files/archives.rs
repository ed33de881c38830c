//! Keeps bundles as archive files, from which the keeper fills the directory of each new worker.
//!
//! The cache cannot serve for this, because it may be off, and may drop a bundle before the keeper has read it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use antfarm_env::Env;
use antfarm_files::Bundle;
use antfarm_model::ContentDigest;
use antfarm_protocol::AttemptRef;

use crate::attempt::WorkerBundle;

/// The maximum number of archives, unless open attempts need more.
pub(super) const MAX_ARCHIVES: usize = 16;

/// The archives of one forager process.
pub(super) struct Archives {
    parent: PathBuf,
    /// The most recently used one is last.
    recent: VecDeque<Arc<Archive>>,
    users: BTreeMap<AttemptRef, Arc<Archive>>,
    /// The files of earlier forager processes, and the attempts that may still need them.
    inherited: (Vec<PathBuf>, BTreeSet<AttemptRef>),
}

/// The file of one bundle, which may not be written yet.
pub(super) struct Archive {
    digest: ContentDigest,
    pub(super) path: PathBuf,
    is_written: AtomicBool,
    writing: Mutex<()>,
}

impl Archives {
    /// Creates nothing. Existing files stay until the `open` attempts have ended.
    pub(super) fn open(parent: PathBuf, open: BTreeSet<AttemptRef>) -> Self {
        let files = fs::read_dir(&parent).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
        Self { parent, recent: VecDeque::new(), users: BTreeMap::new(), inherited: (files, open) }
    }

    /// Keeps the bundle's archive until the attempt is released.
    pub(super) fn reserve(&mut self, env: &Env, attempt: AttemptRef, digest: ContentDigest) -> Arc<Archive> {
        let known = self.recent.iter().rposition(|archive| archive.digest == digest);
        let archive = known.and_then(|at| self.recent.remove(at)).unwrap_or_else(|| {
            // The name is new, so that the file cannot meet the removal of an earlier copy.
            let path = self.parent.join(format!("{:016x}.tar", env.random()));
            Arc::new(Archive { digest, path, is_written: AtomicBool::new(false), writing: Mutex::default() })
        });
        self.recent.push_back(Arc::clone(&archive));
        self.users.insert(attempt, Arc::clone(&archive));
        archive
    }

    pub(super) fn has(&self, digest: ContentDigest) -> bool {
        self.recent.iter().any(|archive| archive.digest == digest && archive.is_written())
    }

    pub(super) fn find(&self, attempt: &AttemptRef) -> Option<WorkerBundle> {
        self.users.get(attempt).map(|archive| WorkerBundle { digest: archive.digest.0, archive: archive.path.clone() })
    }

    /// Makes the next attempt write this attempt's archive again.
    pub(super) fn invalidate(&self, attempt: &AttemptRef) {
        if let Some(archive) = self.users.get(attempt) {
            archive.is_written.store(false, Ordering::Release);
        }
    }

    pub(super) fn release(&mut self, attempt: &AttemptRef) {
        self.users.remove(attempt);
        self.inherited.1.remove(attempt);
    }

    /// Returns the files to remove so that at most `kept` archives remain, apart from those in use.
    pub(super) fn take_unused(&mut self, kept: usize) -> Vec<PathBuf> {
        let (files, attempts) = &mut self.inherited;
        let mut unused = if attempts.is_empty() { std::mem::take(files) } else { Vec::new() };
        while self.recent.len() > kept
            && let Some(at) = self.recent.iter().position(|archive| Arc::strong_count(archive) == 1)
        {
            unused.extend(self.recent.remove(at).map(|archive| archive.path.clone()));
        }
        unused
    }
}

impl Archive {
    pub(super) fn is_written(&self) -> bool {
        self.is_written.load(Ordering::Acquire)
    }

    /// Writes the file unless another attempt has done so. This blocks.
    pub(super) fn write(&self, bundle: &Bundle) -> io::Result<()> {
        let _writing = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        if self.is_written() {
            return Ok(());
        }
        if let Some(parent) = self.path.parent() {
            DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
        }
        let partial = self.path.with_extension("partial");
        let written = fs::write(&partial, bundle.archive()).and_then(|()| fs::rename(&partial, &self.path));
        self.is_written.store(written.is_ok(), Ordering::Release);
        written.inspect_err(|_| drop(fs::remove_file(&partial)))
    }
}

#[cfg(test)]
mod tests {
    use antfarm_env::SystemEnvironment;

    use super::*;
    use crate::runner::harness::assign;

    #[tokio::test]
    async fn an_archive_stays_while_an_attempt_of_this_or_an_earlier_process_may_need_it() {
        let (env, dir) = (Env::new(SystemEnvironment::current()), tempfile::tempdir().expect("a directory"));
        let [inherited, first, second] = [1, 2, 3].map(|fence| assign(fence, "null").attempt);
        fs::write(dir.path().join("old"), "").expect("the directory is writable");
        let mut archives = Archives::open(dir.path().to_owned(), [inherited].into());
        archives.reserve(&env, first, ContentDigest([1; 32]));
        let newer = archives.reserve(&env, second, ContentDigest([2; 32])).path.clone();
        assert!(archives.take_unused(0).is_empty());
        archives.release(&second);
        archives.release(&inherited);
        assert_eq!(archives.take_unused(2), [dir.path().join("old")]);
        assert_eq!(archives.take_unused(1), [newer]);
    }
}

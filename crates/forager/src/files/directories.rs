//! The private directories of attempts with files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_protocol::{AttemptRef, MAX_ATTEMPTS};
use antfarm_store::Cache;
use tokio::sync::{mpsc, oneshot};

use crate::process::{ProcessMark, held_inodes};
use crate::remove_tree;

/// The capacity of the queue of removals. A directory that does not fit stays until the next start.
const MAX_REMOVALS: usize = 16 * MAX_ATTEMPTS;

/// How often a removal is tried. A cancelled download may still be creating a file during the first try.
const REMOVAL_TRIES: u32 = 3;
const REMOVAL_PAUSE: Duration = Duration::from_millis(200);

/// How long an exiting forager waits for removals. The next start removes the rest.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Tracks which attempts have a private directory, and removes the directories in the background.
pub(super) struct Directories {
    parent: PathBuf,
    in_use: BTreeMap<AttemptRef, InUse>,
    released: Vec<(PathBuf, Survivor)>,
    removals: mpsc::Sender<Removal>,
    cache: Cache,
}

/// What is known about the directory of an open attempt.
#[derive(Default)]
pub(super) struct InUse {
    pub(super) survivor: Survivor,
    /// The size of the inputs that were not copied.
    pub(super) moved_bytes: u64,
}

/// The process that may still hold a directory's files after the attempt.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Survivor {
    None,
    Worker(ProcessMark),
    #[default]
    Unknown,
}

/// The place of one attempt's directory.
pub(super) struct Directory {
    pub(super) path: PathBuf,
    removals: mpsc::Sender<Removal>,
}

enum Removal {
    Tree(PathBuf, Survivor),
    /// Replies once all earlier removals are done.
    Flush(oneshot::Sender<()>),
}

impl Directories {
    /// Keeps the existing directories of the `open` attempts, and starts removing all others.
    pub(super) async fn open(env: &Env, parent: PathBuf, open: BTreeSet<AttemptRef>, cache: Cache) -> io::Result<Self> {
        let (listed, own) = (parent.clone(), env.clone());
        let (in_use, stale) = env.blocking(move || set_aside_stale(&own, &listed, open)).await?;
        let (removals, queue) = mpsc::channel(MAX_REMOVALS);
        env.spawn(remove_queued(env.clone(), cache.clone(), queue));
        for path in stale {
            queue_removal(&removals, path, Survivor::Unknown);
        }
        let in_use = in_use.into_iter().map(|attempt| (attempt, InUse::default())).collect();
        Ok(Self { parent, in_use, released: Vec::new(), removals, cache })
    }

    pub(super) fn path(&self, attempt: &AttemptRef) -> PathBuf {
        self.parent.join(name(attempt))
    }

    pub(super) fn find(&self, attempt: &AttemptRef) -> Option<PathBuf> {
        self.in_use.contains_key(attempt).then(|| self.path(attempt))
    }

    pub(super) fn in_use(&mut self, attempt: &AttemptRef) -> Option<&mut InUse> {
        self.in_use.get_mut(attempt)
    }

    pub(super) fn reserve(&mut self, attempt: AttemptRef, survivor: Survivor) -> Directory {
        self.in_use.insert(attempt, InUse { survivor, moved_bytes: 0 });
        Directory { path: self.path(&attempt), removals: self.removals.clone() }
    }

    pub(super) fn release(&mut self, attempt: &AttemptRef) {
        let Some(InUse { survivor, .. }) = self.in_use.remove(attempt) else { return };
        let path = self.path(attempt);
        self.cache.expect_return(&path);
        self.released.push((path, survivor));
    }

    pub(super) fn remove_released(&mut self) {
        for (path, survivor) in std::mem::take(&mut self.released) {
            queue_removal(&self.removals, path, survivor);
        }
    }

    /// Starts removing other files.
    pub(super) fn remove(&self, paths: Vec<PathBuf>) {
        for path in paths {
            queue_removal(&self.removals, path, Survivor::Unknown);
        }
    }

    pub(super) async fn flush(&self) {
        let (done, is_done) = oneshot::channel();
        if self.removals.try_send(Removal::Flush(done)).is_ok() {
            let _ = tokio::time::timeout(FLUSH_TIMEOUT, is_done).await;
        }
    }
}

impl Directory {
    /// Starts removing the directory. The program must not have started.
    pub(super) fn discard(self) {
        queue_removal(&self.removals, self.path, Survivor::None);
    }
}

/// Creates an empty private directory, replacing an earlier one. Only the forager's user may enter its parent.
pub(super) fn create(path: &Path) -> io::Result<()> {
    create_parent(path)?;
    match fs::create_dir(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            remove_tree::remove(path).and_then(|()| fs::create_dir(path))
        }
        created => created,
    }
}

/// Makes the directory `source` a private one.
pub(crate) fn adopt(source: &Path, path: &Path) -> io::Result<()> {
    create_parent(path)?;
    fs::rename(source, path)
}

fn create_parent(path: &Path) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        DirBuilder::new().recursive(true).mode(0o700).create(parent)?;
        // An earlier program may have changed the mode. If this cannot undo that, the creation reports the error.
        let _ = remove_tree::make_writable(parent);
    }
    Ok(())
}

fn name(AttemptRef { graph, node, index, fence }: &AttemptRef) -> String {
    format!("{}-{}-{index}-{}", graph.0, node.0, fence.0)
}

/// Returns the open attempts that have a directory, and the paths of all other entries. Those are renamed, because the
/// leader resends an attempt that was downloading, and its new directory must not meet the removal of the old one.
fn set_aside_stale(
    env: &Env,
    parent: &Path,
    open: BTreeSet<AttemptRef>,
) -> io::Result<(BTreeSet<AttemptRef>, Vec<PathBuf>)> {
    let (mut in_use, mut stale) = (BTreeSet::new(), Vec::new());
    if !parent.is_dir() {
        return Ok((in_use, stale));
    }
    let _ = remove_tree::make_writable(parent); // the listing reports a lasting error
    let open: BTreeMap<String, AttemptRef> = open.into_iter().map(|attempt| (name(&attempt), attempt)).collect();
    let names = fs::read_dir(parent)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<BTreeSet<_>>>()?;
    for name in names {
        if let Some(attempt) = name.to_str().and_then(|name| open.get(name)) {
            in_use.insert(*attempt);
            continue;
        }
        let (old, new) = (parent.join(name), parent.join(format!("stale-{:016x}", env.random())));
        match fs::rename(&old, &new) {
            Ok(()) => stale.push(new),
            Err(error) => tracing::warn!(path = %old.display(), %error, "cannot remove a private directory"),
        }
    }
    Ok((in_use, stale))
}

fn queue_removal(removals: &mpsc::Sender<Removal>, path: PathBuf, survivor: Survivor) {
    if let Err(mpsc::error::TrySendError::Full(_)) = removals.try_send(Removal::Tree(path, survivor)) {
        tracing::warn!("too many private directories await removal; the next start removes the rest");
    }
}

async fn remove_queued(env: Env, cache: Cache, mut queue: mpsc::Receiver<Removal>) {
    while let Some(removal) = queue.recv().await {
        match removal {
            Removal::Tree(path, survivor) => remove(&env, &cache, path, survivor).await,
            Removal::Flush(done) => drop(done),
        }
    }
}

async fn remove(env: &Env, cache: &Cache, path: PathBuf, survivor: Survivor) {
    for tries in 1..=REMOVAL_TRIES {
        let (cache, owned) = (cache.clone(), path.clone());
        match env.blocking(move || take_back_and_remove(&cache, &owned, survivor)).await {
            Ok(()) => return,
            Err(_) if tries < REMOVAL_TRIES => tokio::time::sleep(REMOVAL_PAUSE).await,
            Err(error) => tracing::warn!(path = %path.display(), %error, "cannot remove a private directory"),
        }
    }
}

/// A file must have lost all its names in the directory before the look at the survivor, which could otherwise open it
/// afterwards. If it has, the next attempt need not wait for the removal.
fn take_back_and_remove(cache: &Cache, path: &Path, survivor: Survivor) -> io::Result<()> {
    let returned = cache.take_back(path);
    if returned.has_other_names() {
        remove_tree::remove(path)?;
    }
    returned.offer(|| match survivor {
        Survivor::None => Some(BTreeSet::new()),
        Survivor::Worker(worker) => held_inodes(worker),
        Survivor::Unknown => None,
    });
    remove_tree::remove(path)
}

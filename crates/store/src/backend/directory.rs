//! A store in a directory, which several machines and users may share.

mod object;
mod parts;

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use antfarm_env::Env;
use antfarm_model::Namespace;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use object_store::local::LocalFileSystem;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::{Backend, BackendError, Children, adapter, write_allowance};
use crate::pool::Pool;
use crate::{keys, lock};
use object::Pages;

/// A call into a hung file system keeps its thread even after a timeout, so their number is bounded.
const MAX_REQUESTS: usize = 32;

/// A small process makes one request at a time per this much memory, because each has a thread and a buffer.
const MEMORY_PER_REQUEST: u64 = 64 << 20;

const MIN_REQUESTS: usize = 4;

const REQUEST_TIMEOUT: Duration = Duration::from_mins(2);

/// The number of directories that are remembered as durable.
const MAX_DURABLE: usize = 4_096;

/// The bits that a new directory inherits from the root. The sticky bit would stop a queen from deleting a forager's files.
const DIRECTORY_BITS: u32 = 0o2777;

const FILE_BITS: u32 = 0o666;

/// The bits that the directory of backups never gets, because they hold all arguments and results.
const OTHERS_BITS: u32 = 0o007;

/// How many blocking threads a directory store can occupy in a process with this much memory.
#[doc(hidden)]
pub fn directory_requests(memory_bytes: Option<u64>) -> usize {
    let affordable = memory_bytes.and_then(|bytes| usize::try_from(bytes / MEMORY_PER_REQUEST).ok());
    affordable.unwrap_or(MAX_REQUESTS).clamp(MIN_REQUESTS, MAX_REQUESTS)
}

#[derive(Clone)]
pub(crate) struct DirectoryBackend {
    root: Arc<Path>,
    env: Env,
    requests: Arc<Semaphore>,
    durable: Arc<Durable>,
    pool: Pool,
}

/// The directories whose own entries this process has synced, by device, inode and time of creation.
type Durable = Mutex<BTreeSet<(u64, u64, SystemTime)>>;

impl DirectoryBackend {
    pub(crate) fn new(root: &Path, pool: Pool, env: Env) -> Self {
        let requests = Arc::new(Semaphore::new(directory_requests(env.memory_limit())));
        Self { root: root.into(), env, requests, durable: Arc::default(), pool }
    }

    /// Runs a request as a task of its own, which keeps its permit until the file system returns.
    fn request<T: Send + 'static>(
        &self,
        limit: Duration,
        request: impl Future<Output = Result<T, BackendError>> + Send + 'static,
    ) -> BoxFuture<'_, Result<T, BackendError>> {
        Box::pin(self.admit(limit, move |permit| {
            self.env.within(async move {
                let _permit = permit;
                request.await
            })
        }))
    }

    /// Runs a request that is one blocking call, which gets the root.
    async fn call<T: Send + 'static>(
        &self,
        limit: Duration,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, BackendError> {
        let root = Arc::clone(&self.root);
        self.admit(limit, move |permit| {
            self.env.blocking(move || {
                let _permit = permit;
                work(&root).map_err(BackendError::new)
            })
        })
        .await
    }

    async fn admit<T, F: Future<Output = Result<T, BackendError>>>(
        &self,
        limit: Duration,
        start: impl FnOnce(OwnedSemaphorePermit) -> F,
    ) -> Result<T, BackendError> {
        let run = async {
            start(Arc::clone(&self.requests).acquire_owned().await.expect("the semaphore is never closed")).await
        };
        let late = |_| BackendError::new(format_args!("no response within {} s", limit.as_secs()));
        timeout(limit, run).await.map_err(late)?
    }

    /// Resolves the root for each request, because it can be mounted or replaced at any time. `None` if it is missing.
    async fn open(&self) -> Result<Option<LocalFileSystem>, BackendError> {
        let root = Arc::clone(&self.root);
        let open = move || root.try_exists().map(|exists| exists.then(|| LocalFileSystem::new_with_prefix(root)));
        self.env.blocking(open).await.map_err(BackendError::new)?.transpose().map_err(|error| adapter::describe(&error))
    }

    /// `prepare` checks or creates the root first.
    async fn write(
        &self,
        prepare: fn(&Path) -> io::Result<()>,
        key: &str,
        bytes: Bytes,
        pages: Pages,
    ) -> Result<(), BackendError> {
        let (key, durable) = (adapter::path(key)?, Arc::clone(&self.durable));
        let limit = REQUEST_TIMEOUT + write_allowance(&bytes);
        let write = move |root: &Path| {
            prepare(root)?;
            object::write(root, key.as_ref(), &bytes, pages, &durable)
        };
        self.call(limit, write).await
    }
}

impl Backend for DirectoryBackend {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(self.write(check_in_use, key, bytes, Pages::Keep))
    }

    fn put_first<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(self.write(create_root, key, bytes, Pages::Keep))
    }

    fn put_uncached<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(self.write(check_in_use, key, bytes, Pages::Release))
    }

    fn put_parts<'a>(&'a self, key: &'a str, parts: BoxStream<'a, Bytes>) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(self.write_parts(key, parts))
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>> {
        Box::pin(async move {
            let (key, pool) = (adapter::path(key)?, self.pool.clone());
            let Range { start, end } = range.unwrap_or(0..u64::MAX);
            let range = start..end.min(start.saturating_add(max_bytes));
            self.call(REQUEST_TIMEOUT, move |root| object::read(&root.join(key.as_ref()), range, &pool)).await
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>> {
        let (this, prefix) = (self.clone(), prefix.to_owned());
        self.request(REQUEST_TIMEOUT, async move {
            let Some(files) = this.open().await? else { return Ok(Children::default()) };
            adapter::list(&files, &prefix).await
        })
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>> {
        let (this, keys) = (self.clone(), keys.to_vec());
        self.request(REQUEST_TIMEOUT, async move {
            let Some(files) = this.open().await? else { return Ok(()) };
            adapter::delete(&files, &keys).await
        })
    }

    fn remove_leftovers<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        let prefix = prefix.to_owned();
        let remove = move |root: &Path| match fs::remove_dir_all(root.join(prefix)) {
            // A late upload keeps the directory in the listing, so the next sweep finds it.
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::DirectoryNotEmpty) => Ok(()),
            result => result,
        };
        Box::pin(self.call(REQUEST_TIMEOUT, remove))
    }
}

/// A write gives its directories the owner's permissions, which would undo a `chmod -R a-w`.
fn check_writable(root: &Path) -> io::Result<()> {
    if mode(root).is_ok_and(|mode| mode & 0o222 == 0) {
        return Err(io::Error::other("the directory is read-only"));
    }
    Ok(())
}

fn create_root(root: &Path) -> io::Result<()> {
    check_writable(root)?;
    fs::create_dir_all(root)
}

/// Refuses a root without objects, so that the mount point of an unmounted share never swallows a write.
fn check_in_use(root: &Path) -> io::Result<()> {
    check_writable(root)?;
    let is_namespace = |entry: fs::DirEntry| entry.file_name().to_string_lossy().parse::<Namespace>().is_ok();
    if fs::read_dir(root)?.flatten().any(is_namespace) {
        Ok(())
    } else {
        Err(io::Error::other("the directory has no cluster's marker; check that it is mounted"))
    }
}

/// Creates an object's directories with the root's permissions, whatever the umask is.
fn create_parents(root: &Path, key: &str) -> io::Result<()> {
    let inherited = mode(root)? & DIRECTORY_BITS | 0o700;
    let with_bits = |directory: &Path| {
        let is_private = keys::is_backup(key) && directory.iter().nth(1).is_some();
        (root.join(directory), if is_private { inherited & !OTHERS_BITS } else { inherited })
    };
    // Modes are set from the top down, so a directory that is ready shows that those above it are.
    let is_missing = |(directory, bits): &(PathBuf, u32)| !mode(directory).is_ok_and(|found| found == *bits);
    let missing: Vec<_> = parents(key).map(with_bits).take_while(is_missing).collect();
    missing.iter().rev().try_for_each(|(directory, bits)| match fs::create_dir(directory) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
        Ok(()) | Err(_) => set_mode(directory, *bits),
    })
}

/// Makes an object's name durable. Another writer may have created its directories, so their existence does not show
/// that they are durable.
fn sync_parents(root: &Path, key: &str, durable: &Durable) -> io::Result<()> {
    let parent = |path: &Path| root.join(path.parent().unwrap_or(path));
    File::open(parent(Path::new(key)))?.sync_all()?;
    parents(key).try_for_each(|directory| sync_entry(&parent(directory), &root.join(directory), durable))
}

/// The directories of an object below the root, from the innermost on.
fn parents(key: &str) -> impl Iterator<Item = &Path> {
    Path::new(key).ancestors().skip(1).take(key.matches('/').count())
}

/// Makes a directory's entry in its parent durable. The time of creation tells it from a later one with the same inode.
fn sync_entry(parent: &Path, directory: &Path, durable: &Durable) -> io::Result<()> {
    let found = fs::metadata(directory)?;
    let identity = found.created().ok().map(|created| (found.dev(), found.ino(), created));
    if identity.is_some_and(|identity| lock(durable).contains(&identity)) {
        return Ok(());
    }
    File::open(parent)?.sync_all()?;
    let mut durable = lock(durable);
    if durable.len() >= MAX_DURABLE {
        durable.clear();
    }
    durable.extend(identity);
    Ok(())
}

fn mode(path: &Path) -> io::Result<u32> {
    Ok(fs::metadata(path)?.permissions().mode() & 0o7777)
}

/// Only the owner can change a mode, and some shares have none.
fn set_mode(path: &Path, bits: u32) -> io::Result<()> {
    if mode(path)? == bits {
        return Ok(());
    }
    match fs::set_permissions(path, Permissions::from_mode(bits)) {
        Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::Unsupported) => Ok(()),
        result => result,
    }
}

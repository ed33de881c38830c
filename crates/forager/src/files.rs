//! Moves the files of attempts: bundles from the leader, inputs from the object store, and outputs to it.
//!
//! ```text
//!  leader ── bundle, list of inputs ──┐
//!  store ─── inputs ──────────────────┴─▶ cache ─▶ private directory ─▶ program ─▶ outputs ─▶ store
//! ```
//!
//! Each transfer is a task. It sends its requests for the leader, and its result, to the event loop as a [`FilesEvent`].

mod archives;
mod bundles;
mod directories;
mod download;
mod leader;
mod request_counts;
mod store_check;
mod transfer;
mod upload;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use antfarm_env::Env;
use antfarm_model::{Outputs, StoreMarker};
use antfarm_protocol::session::{Failure, Files as AttemptFiles, Task};
use antfarm_protocol::{AttemptRef, ForagerStore};
use antfarm_store::{Access, Cache, Store};
use tokio::sync::mpsc;

use crate::attempt::WorkerBundle;
use crate::config::{ConfigError, ForagerOptions};
use crate::error::StartError;
use crate::process::ProcessMark;
use archives::{Archives, MAX_ARCHIVES};
use bundles::Bundles;
pub(crate) use directories::adopt as adopt_directory;
use directories::{Directories, Survivor};
pub(crate) use download::DownloadFailure;
use download::Target;
use leader::Leader;
pub(crate) use leader::Request;
use request_counts::RequestCounts;
use store_check::StoreCheck;
pub(crate) use transfer::Transfer;
pub(crate) use upload::{Purpose, WantedOutputs};

/// The subdirectory of the data directory for the cache and the private directories.
pub(crate) const FILES_DIR: &str = "files";

/// An event that a transfer or the store check sends to the event loop.
#[derive(Debug)]
pub(crate) enum FilesEvent {
    /// A download needs a reply from the leader.
    Request(Request),
    /// A check of the object store has a new result.
    StoreChecked(ForagerStore),
    /// An attempt's bundle and inputs are in its private directory, or will never be. The number is the size of the
    /// inputs that were not copied.
    Downloaded(AttemptRef, Result<u64, DownloadFailure>),
    /// An attempt's outputs are in the store, or the attempt has failed.
    Uploaded(AttemptRef, Result<Outputs, Failure>),
}

/// Starts transfers, and owns the private directories.
pub(crate) struct Files {
    context: Arc<Context>,
    directories: Directories,
    archives: Archives,
}

/// What all transfers share.
struct Context {
    env: Env,
    events: mpsc::Sender<FilesEvent>,
    leader: Leader,
    bundles: Bundles,
    cache: Cache,
    store: StoreCheck,
    requests: RequestCounts,
}

/// Opens the configured object store, without sending a request.
pub(crate) fn open_store(env: &Env, options: &ForagerOptions) -> Result<Option<Store>, ConfigError> {
    if let Some(injected) = &options.store_backend {
        return Ok(Some(injected.open(env)));
    }
    let opened = options.store.as_ref().map(|config| Store::open(config, env.clone()));
    opened.transpose().map_err(|error| ConfigError::Toml(error.to_string()))
}

impl Files {
    /// Removes the private directories below `root`, except those of the `open` attempts. Creates nothing.
    pub(crate) async fn open(
        env: &Env,
        root: PathBuf,
        (store, options): (Option<Store>, &ForagerOptions),
        open: BTreeSet<AttemptRef>,
        events: mpsc::Sender<FilesEvent>,
    ) -> Result<Self, StartError> {
        let archives = Archives::open(root.join("workers"), open.clone());
        let cache = Cache::new(root.join("cache"), options.cache.max_bytes.0, options.cache.max_files, env.clone());
        let directories = Directories::open(env, root.join("attempts"), open, cache.clone()).await;
        let directories =
            directories.map_err(|source| StartError::System { what: "listing the private directories", source })?;
        let requests = RequestCounts::default();
        let context = Context {
            env: env.clone(),
            leader: Leader::new(events.clone()),
            bundles: Bundles::default(),
            cache,
            store: StoreCheck::start(env, store.map(|store| requests.observe(store)), events.clone()),
            requests,
            events,
        };
        Ok(Self { context: Arc::new(context), directories, archives })
    }

    pub(crate) fn store(&self) -> Option<&Store> {
        self.context.store.store()
    }

    pub(crate) fn store_requests(&self) -> &RequestCounts {
        &self.context.requests
    }

    /// Checks from now on that the store has this marker.
    pub(crate) fn expect_marker(&self, marker: StoreMarker) {
        self.context.store.expect(marker);
    }

    /// The latest result of the check for the expected marker.
    pub(crate) fn store_report(&self) -> Option<ForagerStore> {
        self.context.store.report()
    }

    /// Creates the attempt's private directory and fills it. [`FilesEvent::Downloaded`] follows.
    ///
    /// A persistent attempt's bundle goes into an archive instead, and it has a private directory only for inputs and
    /// outputs. Returns `None` if that leaves nothing to do.
    pub(crate) fn download(
        &mut self,
        attempt: AttemptRef,
        mut files: AttemptFiles,
        task: &Task,
        is_persistent: bool,
    ) -> Option<Transfer> {
        let is_ready = is_persistent && self.are_ready_for_worker(&files);
        let digest = files.bundle.filter(|_| is_persistent);
        let mut archive = digest.map(|digest| self.archives.reserve(&self.context.env, attempt, digest));
        if archive.take_if(|archive| archive.is_written()).is_some() {
            files.bundle = None;
        }
        let survivor = if is_persistent { Survivor::Unknown } else { Survivor::None };
        let directory =
            (!is_persistent || files.needs_directory()).then(|| self.directories.reserve(attempt, survivor));
        let access = if task.options.launch.read_only_inputs { Access::ReadOnly } else { Access::Writable };
        let target = Target { directory, archive, access, has_attachments: task.options.launch.attachments };
        (!is_ready).then(|| download::start(Arc::clone(&self.context), attempt, files, task.graph_id.clone(), target))
    }

    /// Where the keeper must leave an attempt's attachments; `None` if this forager could not store them.
    pub(crate) fn place_for_attachments(&self, attempt: &AttemptRef) -> Option<PathBuf> {
        self.context.store.may_be_verified().then(|| self.directories.path(attempt))
    }

    /// Takes over the directory that the keeper has moved to that place, unless the attempt had its own.
    pub(crate) fn adopt(&mut self, attempt: AttemptRef, worker: Option<ProcessMark>) {
        if self.directories.in_use(&attempt).is_none() {
            self.directories.reserve(attempt, worker.map_or(Survivor::Unknown, Survivor::Worker));
        }
    }

    /// Records the size of the attempt's inputs that were not copied.
    pub(crate) fn set_moved_bytes(&mut self, attempt: &AttemptRef, bytes: u64) {
        if let Some(directory) = self.directories.in_use(attempt) {
            directory.moved_bytes = bytes;
        }
    }

    /// That size, unless it is zero or an earlier process placed the inputs.
    pub(crate) fn moved_bytes(&mut self, attempt: &AttemptRef) -> Option<u64> {
        Some(self.directories.in_use(attempt)?.moved_bytes).filter(|bytes| *bytes > 0)
    }

    /// Records the process that runs an attempt. A worker outlives the attempt, and may keep its files open.
    pub(crate) fn process_started(&mut self, attempt: &AttemptRef, process: ProcessMark) {
        if let Some(directory) = self.directories.in_use(attempt).filter(|it| it.survivor != Survivor::None) {
            directory.survivor = Survivor::Worker(process);
        }
    }

    /// Whether [`download`](Self::download) has nothing to do for a persistent attempt.
    pub(crate) fn are_ready_for_worker(&self, files: &AttemptFiles) -> bool {
        !files.needs_directory() && files.bundle.is_none_or(|digest| self.archives.has(digest))
    }

    /// The bundle of a persistent attempt whose download has ended.
    pub(crate) fn worker_bundle(&self, attempt: &AttemptRef) -> Option<WorkerBundle> {
        self.archives.find(attempt)
    }

    /// Records that the attempt did not start. Its archive is written again, in case it was removed or damaged.
    pub(crate) fn not_started(&self, attempt: &AttemptRef) {
        self.archives.invalidate(attempt);
    }

    /// Stores the outputs in the attempt's private directory. [`FilesEvent::Uploaded`] follows.
    pub(crate) fn upload(&self, attempt: AttemptRef, outputs: WantedOutputs, purpose: Purpose) -> Transfer {
        upload::start(Arc::clone(&self.context), attempt, (outputs, purpose), self.directories.path(&attempt))
    }

    /// The attempt's private directory, if it has one.
    pub(crate) fn directory(&self, attempt: &AttemptRef) -> Option<PathBuf> {
        self.directories.find(attempt)
    }

    /// Marks the private directory of an ended attempt for [`remove_released`](Self::remove_released).
    pub(crate) fn release(&mut self, attempt: &AttemptRef) {
        self.directories.release(attempt);
        self.archives.release(attempt);
    }

    /// Starts removing the released directories. The attempts' ends must be in the journal, because the next forager
    /// process would otherwise resume an upload from what is left.
    pub(crate) fn remove_released(&mut self) {
        self.directories.remove_released();
        self.directories.remove(self.archives.take_unused(MAX_ARCHIVES));
    }

    /// Starts removing the archives that no attempt needs, and returns the work that shrinks the cache.
    pub(crate) fn free_space(&mut self) -> impl Future<Output = ()> + use<> {
        self.directories.remove(self.archives.take_unused(0));
        let cache = self.context.cache.clone();
        async move { cache.trim().await }
    }

    /// Removes the directory of a download that ended after its attempt, and may have written to it after its removal.
    pub(crate) fn remove_again(&mut self, attempt: &AttemptRef) {
        self.directories.reserve(*attempt, Survivor::None);
        self.directories.release(attempt);
    }

    /// Removes the archives of workers, and waits briefly for the removals that have started.
    pub(crate) async fn close(&mut self) {
        self.directories.remove(self.archives.take_unused(0));
        self.directories.flush().await;
    }
}

//! Starts a forager, and provides the handle to drain it, stop it and wait for it.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use antfarm_env::{Env, Net};
use antfarm_model::{Limits, Name};
use antfarm_storage::{DataFolderLock, Disk};
use futures_util::future::BoxFuture;
use tokio::sync::{Notify, mpsc, oneshot, watch};

use crate::attempt::{ResultLimit, StopCause};
use crate::binding_file::BindingFile;
use crate::cgroup::AttemptGroup;
use crate::config::{ForagerConfig, ForagerOptions, INSTALL_DIR, INSTALL_LABEL};
use crate::error::{StartError, StopError};
use crate::event_loop::{
    AttemptLogs, Attempts, Cluster, DiskWatch, EventLoop, Identity, Inboxes, Lease, Recorder, ShutdownRequest,
};
use crate::executor::{self, Tools};
use crate::files::{self, FILES_DIR, Files};
use crate::history::History;
use crate::host::Host;
use crate::keeper::{self, Deadlines, KeeperClient, Suspension};
use crate::keeper_level::KeeperLevel;
use crate::logs::{self, LogStore};
use crate::process::open_files;
use crate::recovery::{recover, unjournaled};
use crate::runner::Runner;
use crate::session;
use crate::status::Status;
use crate::stored_state::StoredState;

/// The capacity of the channel from sessions to the event loop, in frames.
const SESSION_EVENT_CAPACITY: usize = 1_024;

/// The capacity of the channel from running attempts to the event loop.
const ATTEMPT_EVENT_CAPACITY: usize = 4_096;

/// The capacity of the channel from transfers to the event loop.
const FILES_EVENT_CAPACITY: usize = 1_024;

/// The capacity of the channel from the handle to the event loop.
const SHUTDOWN_REQUEST_CAPACITY: usize = 4;

/// Starts foragers.
#[derive(Debug, Clone, Copy)]
pub struct Forager;

/// A handle to a running forager. Dropping it does not stop the forager.
#[derive(Debug)]
pub struct ForagerHandle {
    shutdown_requests: mpsc::Sender<ShutdownRequest>,
    status: watch::Receiver<Status>,
    probes: Arc<Notify>,
    ended: oneshot::Receiver<Result<(), StopError>>,
}

impl Forager {
    /// Starts a forager. It locks the data directory, resumes the attempts that the keeper still has, kills the
    /// remaining processes of all other earlier attempts, and connects to the queens.
    ///
    /// The journal, epoch file and ledgers are on `disk`. The keeper and programs use real directories in `data_dir`.
    pub async fn start(
        env: Env,
        disk: Arc<dyn Disk>,
        net: Net,
        host: Host,
        config: ForagerConfig,
    ) -> Result<ForagerHandle, StartError> {
        Self::start_with_options(env, disk, net, host, (config, ForagerOptions::default())).await
    }

    /// Like [`Forager::start`], but takes the options that [`ForagerConfig::parse_with_options`] returns. The future is
    /// boxed so that the forager is compiled only in this crate: an `async fn` body is compiled in every crate that
    /// polls it.
    #[inline(never)]
    pub fn start_with_options(
        env: Env,
        disk: Arc<dyn Disk>,
        net: Net,
        host: Host,
        (config, options): (ForagerConfig, ForagerOptions),
    ) -> BoxFuture<'static, Result<ForagerHandle, StartError>> {
        Box::pin(Self::recover_and_spawn(env, disk, net, host, config, options))
    }

    async fn recover_and_spawn(
        env: Env,
        disk: Arc<dyn Disk>,
        net: Net,
        host: Host,
        mut config: ForagerConfig,
        options: ForagerOptions,
    ) -> Result<ForagerHandle, StartError> {
        config.check_with_options(&options)?;
        let dialer = session::Dialer::new(&env, net, &config, &options);
        let dialer = dialer.map_err(|error| system("loading the TLS files", io::Error::other(error)))?;
        let (store, withheld) = (files::open_store(&env, &options)?, options.withheld_variables());
        if !withheld.is_empty() {
            tracing::info!(variables = withheld.join(", "), "programs do not inherit the store's credentials");
        }
        let data =
            std::path::absolute(&config.data_dir).map_err(|source| system("resolving the data directory", source))?;
        let data_lock = DataFolderLock::acquire(disk.as_ref(), &data)?;
        logs::free_inodes(&disk, &data, options.logs.retention());
        let StoredState { epoch, mut journal, mut journaled } = StoredState::open(&disk, &data)?;
        let binding = BindingFile::open(Arc::clone(&disk), data.join("cluster"))?;
        let former = journaled.registered.as_ref().map(|registered| registered.incarnation);
        let identity = Identity::new(journaled.registered.take(), env.random(), Arc::clone(&host.boot_id));
        let found = keeper::find(&env, &host.keeper, &data, &withheld).await?;
        if let (None, Some(cgroup)) = (&found, &options.cgroup) {
            AttemptGroup::clear_all(cgroup).await?;
        }
        recover(&mut journal, &mut journaled, (&host.keeper, found.as_ref()), &data, identity.rebooted()).await?;
        let history = History::open(&disk, &data.join("history"), (&journaled, former), env.wall_ms())?;
        let unjournaled = unjournaled(&journaled, found.as_ref());
        let work = data.join(keeper::WORK_DIR);
        let prepared = host.keeper.prepare_work_dir(&work, found.as_ref()).await;
        prepared.map_err(|source| system("cleaning up the working directories", source))?;
        let (files_events, files_events_in) = mpsc::channel(FILES_EVENT_CAPACITY);
        let files_dir = options.files_dir.clone().unwrap_or_else(|| data.join(FILES_DIR));
        let open = journaled.open.keys().copied().collect();
        let files = Files::open(&env, files_dir, (store, &options), open, files_events).await?;

        let (shutdown_requests, shutdown_requests_in) = mpsc::channel(SHUTDOWN_REQUEST_CAPACITY);
        let (events, events_in) = mpsc::channel(SESSION_EVENT_CAPACITY);
        let (attempt_events, attempt_events_in) = mpsc::channel(ATTEMPT_EVENT_CAPACITY);
        let (status_out, status) = watch::channel(Status::default());
        let result_bytes = ResultLimit::new(Limits::default().result_bytes as usize);
        let logs = LogStore::open(&env, Arc::clone(&disk), &data, options.logs.retention(), attempt_events.clone());
        let install_dir = options.allow_install.then(|| offer_install(&mut config, &data)).transpose()?;
        let recorder = (Recorder::new(journal, history), DiskWatch::new(Arc::clone(&disk), data.clone()));
        let mut keeper_context = keeper::Context {
            env: env.clone(),
            keeper_kind: host.keeper.clone(),
            data,
            withheld,
            cgroup: options.cgroup.clone(),
            worker_limits: options.workers.limits(config.slots, options.resources.amounts()),
            memory_budget: options.memory_budget(),
            result_bytes: result_bytes.clone(),
            events: attempt_events.clone(),
        };
        let found = match found {
            // Start the keeper early, so that a failure is reported at startup and not by each attempt.
            None if !config.tools.is_empty() || options.allow_shell => Some(keeper::start(&keeper_context).await?),
            found => found,
        };
        if let Some(keeper) = found.as_ref().and_then(keeper::Connection::process) {
            open_files::fit_slots(&mut config, options.may_have_workers(), keeper.id());
            keeper_context.worker_limits.slots = config.slots;
        }
        let lease = found.as_ref().map_or(Deadlines::PAST, |found| found.inventory.lease);
        let level = found.as_ref().map_or(KeeperLevel::LATEST, |found| found.inventory.level);
        let graces = found.as_ref().map_or_default(|found| found.inventory.graces());
        let held = found.as_ref().map_or_default(|found| found.inventory.allocations());
        let keeper = KeeperClient::open(keeper_context, found);
        for attempt in unjournaled {
            tracing::warn!(%attempt, "the keeper has an attempt that is not in the journal; terminating it");
            keeper.stop(attempt, Duration::ZERO, StopCause::Interrupted);
        }
        let context = executor::Context {
            env: env.clone(),
            disk,
            forager: config.name.clone(),
            append_dirs: options.append_confinement(),
            result_bytes,
        };
        let sessions = session_context(&env, dialer, events, (&config, &options), level);
        let (tools, config) = (Tools::of(&config, &options, install_dir, level), Arc::new(config));
        let cluster =
            Cluster::connect(sessions, Arc::clone(&config), tools.names(), host.keeper, binding, epoch, identity);
        let logs = AttemptLogs::new(logs, keeper.clone());
        let runner = Runner::new(context, keeper, attempt_events);
        let lease = Lease::inherited(lease, Suspension::since(env.boot_time(), env.monotonic()));
        let attempts =
            Attempts::new(config, &options, tools, (runner, files), recorder, (lease, graces, held), journaled);
        let event_loop = EventLoop::new(env.clone(), cluster, attempts, logs, status_out);
        let (ending, ended) = oneshot::channel();
        let probes = Arc::new(Notify::new());
        let inboxes = Inboxes {
            shutdown_requests: shutdown_requests_in,
            events: events_in,
            attempt_events: attempt_events_in,
            files_events: files_events_in,
            probes: Arc::clone(&probes),
        };
        env.spawn(async move {
            // Sending fails only if the `ForagerHandle` was dropped, so that nobody waits for the result.
            let _ = ending.send(event_loop.run(inboxes, data_lock).await);
        });
        Ok(ForagerHandle { shutdown_requests, status, probes, ended })
    }
}

impl ForagerHandle {
    /// Stops accepting work, returns unstarted attempts, and exits once the running ones have finished.
    pub fn drain(&self) {
        self.request(ShutdownRequest::Drain);
    }

    /// Stops accepting work, returns unstarted attempts, stops built-in tools and exits. Running programs stay with
    /// the keeper, for the next forager process with this data directory.
    pub fn hand_over(&self) {
        self.request(ShutdownRequest::HandOver);
    }

    /// Stops running attempts with SIGTERM and then SIGKILL, reports them as interrupted, and exits. Uploads of outputs
    /// stay for the next forager process with this data directory.
    pub fn stop(&self) {
        self.request(ShutdownRequest::Stop);
    }

    /// Waits for the forager to exit.
    pub async fn wait(self) -> Result<(), StopError> {
        self.ended.await.unwrap_or(Err(StopError::Abandoned))
    }

    /// Returns when the event loop has finished another iteration. An idle loop does that every second, even without
    /// a queen.
    #[doc(hidden)]
    pub async fn responds(&self) {
        self.probes.notified().await;
    }

    /// Returns when the forager has exited. Unlike a wait on [`watch`](Self::watch), it is not woken by each attempt.
    #[doc(hidden)]
    pub async fn stopped(&self) {
        self.shutdown_requests.closed().await;
    }

    /// The current status.
    pub fn status(&self) -> Status {
        self.status.borrow().clone()
    }

    /// Subscribes to status changes.
    pub fn watch(&self) -> watch::Receiver<Status> {
        self.status.clone()
    }

    fn request(&self, request: ShutdownRequest) {
        // The request is dropped if the forager has exited, or its queue is full.
        let _ = self.shutdown_requests.try_send(request);
    }
}

/// Creates the directory for dependencies, and adds the label that announces it.
fn offer_install(config: &mut ForagerConfig, data: &Path) -> Result<PathBuf, StartError> {
    config.labels.insert(Name::new(INSTALL_LABEL).expect("a valid name"), true.to_string());
    let dir = data.join(INSTALL_DIR);
    let created = DirBuilder::new().recursive(true).mode(0o700).create(&dir);
    created.map(|()| dir).map_err(|source| system("creating the directory for `allow_install`", source))
}

fn session_context(
    env: &Env,
    dialer: session::Dialer,
    events: mpsc::Sender<session::Event>,
    (config, options): (&ForagerConfig, &ForagerOptions),
    level: KeeperLevel,
) -> session::Context {
    session::Context {
        env: env.clone(),
        dialer,
        events,
        canary_token: options.canary_token.clone().filter(|_| options.tls.is_some() && options.tls_files().is_none()),
        frame_bytes: Limits::default().frame_bytes as usize,
        next: AtomicU64::new(0),
        retry_now: Notify::new(),
        level: level.protocol_level(),
        goodbye: std::sync::OnceLock::new(),
        profile: session::profile(config, options, level.protocol_level()),
        refused: watch::Sender::default(),
        reachability: std::sync::Mutex::default(),
        routes: std::sync::Mutex::default(),
    }
}

fn system(what: &'static str, source: io::Error) -> StartError {
    StartError::System { what, source }
}

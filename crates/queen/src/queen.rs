//! Starts and stops a queen, which is one replica of the control plane.

use std::path::Path;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use antfarm_api::FaultKind;
use antfarm_api::views::Alarm;
use antfarm_env::{Env, Net};
use antfarm_model::{FeatureLevel, MemberId};
use antfarm_replication::{AsyncRuntime, Failure, QueueLength, Redundancy, Replica, ReplicaStatus, Waiting};
use antfarm_scheduler::{Command, State};
use antfarm_storage::{Disk, LogEngine, Reserve, SnapshotFiles, StorageError};
use antfarm_tls::{LoadError, Tls};
use futures_util::future::BoxFuture;
use tokio::sync::{Notify, oneshot, watch};

use crate::alarms::{self, Alarms};
use crate::api;
use crate::capacity::sampler::Sampler;
use crate::capacity::watermarks::usable_memory;
use crate::capacity::{Buffer, Capacity};
use crate::config::{QueenConfig, QueenOptions};
use crate::events::Events;
use crate::faults::{Faults, ProcessFault};
use crate::history;
use crate::leader;
use crate::metrics::Metrics;
use crate::notify::{self, Notifier};
use crate::peers::pool::Pool;
use crate::proposal_queue::ProposalQueue;
use crate::sessions::Sessions;
use crate::settings::ClusterSettings;
use crate::shared::{Parts, Shared};
use crate::store::{self, StoreHandle};

/// How long a stopping leader tries to transfer leadership.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// The subdirectory of the data directory that holds snapshots.
const SNAPSHOTS: &str = "snapshots";

/// With less free disk space than this, `make_room` removes files before the queen starts.
const MIN_FREE_BYTES_AT_START: u64 = 16 << 20;

/// A replica of the control plane.
#[derive(Debug)]
pub struct Queen;

/// A running queen. Dropping the handle does not stop it.
pub struct QueenHandle {
    shared: Shared,
    http_address: String,
    stop: watch::Sender<bool>,
    probes: Arc<Notify>,
    leader_ended: oneshot::Receiver<()>,
}

/// Why a queen failed to start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The Raft replica failed to start.
    #[error(transparent)]
    Replica(#[from] antfarm_replication::StartError),
    /// The queen cannot listen on its HTTP address, or cannot load its TLS files.
    #[error("{}", listen_failure(address, error))]
    Listen {
        /// The listen address.
        address: String,
        /// The cause.
        error: std::io::Error,
    },
}

fn listen_failure(address: &str, error: &std::io::Error) -> String {
    if error.get_ref().is_some_and(<dyn std::error::Error + Send + Sync>::is::<LoadError>) {
        return format!("cannot load the TLS files: {error}");
    }
    let hint = if error.kind() == std::io::ErrorKind::AddrInUse { "; is another process using the port?" } else { "" };
    format!("cannot listen on {address} for clients and foragers: {error}{hint}")
}

impl Queen {
    /// If the disk is nearly full, removes the reserve file and all snapshots but the latest. Call it with the data
    /// directory locked and before opening the log, which needs some free space.
    pub fn make_room(disk: &Arc<dyn Disk>, data_dir: &Path) -> Result<(), StorageError> {
        let Some(space) = disk.space(data_dir).filter(|space| space.free_bytes < MIN_FREE_BYTES_AT_START) else {
            return Ok(());
        };
        if Reserve::new(disk.clone(), data_dir).release_if_full(space)? {
            tracing::warn!("the disk is full; released the reserve file");
        }
        SnapshotFiles::open(disk.clone(), &data_dir.join(SNAPSHOTS))?.remove_older()
    }

    /// Starts a queen. `engine` stores its log and vote, and `disk` its snapshots, under the configured data directory.
    ///
    /// Raft and the state machine run on `consensus`, and everything else on `env`. Heartbeats and votes therefore
    /// continue under any client or forager load, and however long an entry takes to apply. A single-threaded caller,
    /// such as a simulation, passes the same environment twice.
    ///
    /// The configuration is the result of [`QueenConfig::parse_with_options`]. The queen behaves as a build that supports
    /// levels up to `max_level`, which is [`FeatureLevel::LATEST`] except in upgrade tests.
    ///
    /// # Errors
    /// If the data directory is damaged or belongs to another queen, or the queen cannot listen on an address.
    pub async fn start_with_options<R: AsyncRuntime>(
        env: Env,
        consensus: Env,
        engine: Arc<dyn LogEngine>,
        disk: Arc<dyn Disk>,
        net: Net,
        (config, options): (QueenConfig, QueenOptions),
        max_level: FeatureLevel,
    ) -> Result<QueenHandle, StartError> {
        let snapshots = config.data_dir.join(SNAPSHOTS);
        let (log, files, clock) = (engine.clone(), disk.clone(), env.clone());
        log.time_syncs(Box::new(move || clock.monotonic()));
        let memory_bytes = usable_memory(env.memory_limit(), config.storage.engine);
        log.limit_memory(Buffer::Log.max_bytes(memory_bytes));
        let faults = Faults::new(env.clone());
        let (names, peers, net) = (net.clone(), faults.raft_network(net.clone()), faults.http_network(net));
        let tls = options.start_tls(&env, &config);
        let tls = tls.map_err(|error| StartError::Listen {
            address: config.http.clone(),
            error: std::io::Error::other(error),
        })?;
        let [net, peers] = [net, peers].map(|net| match &tls {
            Some(tls) => tls.network(net, options.tls_allow_plaintext),
            None => net,
        });
        let (replicated, theirs) = ((config.replica(), options.repair(), options.silence_limit()), consensus.clone());
        let replica = consensus.within(async move {
            Replica::start_with_options::<R>(replicated, theirs, peers, engine, disk, &snapshots, max_level).await
        });
        start_services(env, (net, names, tls), (log, files, memory_bytes), replica.await?, (config, options), faults)
            .await
    }
}

/// Starts the leader task and the HTTP server. The future is boxed so that its code is generated only in this crate:
/// the body of an `async fn` is compiled in every crate that polls it.
#[inline(never)]
fn start_services(
    env: Env,
    (net, names, tls): (Net, Net, Option<Tls>),
    (log, disk, memory_bytes): (Arc<dyn LogEngine>, Arc<dyn Disk>, Option<u64>),
    replica: Replica,
    (config, options): (QueenConfig, QueenOptions),
    faults: Faults,
) -> BoxFuture<'static, Result<QueenHandle, StartError>> {
    Box::pin(async move {
        let listener = net
            .listen(&config.http)
            .await
            .map_err(|error| StartError::Listen { address: config.http.clone(), error })?;
        let http_address = listener.local_address();
        let metrics = Metrics::default();
        let (proposal_queue, requests) = ProposalQueue::new();
        let (sessions, session_events) = Sessions::new(Buffer::ForagerMessages.max_bytes(memory_bytes));
        let history = history::Recorder::default();
        let events =
            Events::start(&env, &replica, metrics.clone(), history.clone(), Buffer::Events.max_bytes(memory_bytes));
        let liveness = RwLock::new(None);
        let shared = Shared::new(Parts {
            alarms: Alarms::default(),
            capacity: Capacity::new(env.clone(), replica.clone(), memory_bytes),
            settings: ClusterSettings::new(&config, &options),
            store: StoreHandle::open(&options, &env, |store| metrics.observe_store(faults.store(store))),
            config,
            options,
            env: env.clone(),
            net,
            names,
            tls,
            log,
            pool: Pool::default(),
            replica,
            proposal_queue,
            events,
            faults,
            history,
            metrics,
            notifier: Notifier::default(),
            sessions,
            liveness,
        });
        let stop = watch::Sender::new(false);
        let sampler = Sampler::start(shared.clone(), disk).await;
        env.spawn(until_stopped(sampler.run(), stop.subscribe()));
        env.spawn(until_stopped(alarms::run(shared.clone()), stop.subscribe()));
        env.spawn(until_stopped(crate::health::run(shared.clone()), stop.subscribe()));
        env.spawn(until_stopped(history::follow_leaders(shared.clone()), stop.subscribe()));
        env.spawn(until_stopped(store::run(shared.clone()), stop.subscribe()));
        if !shared.options.notify.is_empty() {
            env.spawn(until_stopped(notify::run(shared.clone()), stop.subscribe()));
        }
        let (ended, leader_ended) = oneshot::channel();
        let probes = Arc::new(Notify::new());
        let inputs = leader::Inputs { requests, session_events, stop: stop.subscribe(), probes: probes.clone() };
        let running = leader::run(shared.clone(), inputs);
        env.spawn(async move {
            running.await;
            let _ = ended.send(()); // the handle may have been dropped
        });
        env.spawn(api::serve(shared.clone(), listener, stop.subscribe()));
        Ok(QueenHandle { shared, http_address, stop, probes, leader_ended })
    })
}

pub(crate) async fn until_stopped(task: impl Future<Output = ()>, mut stop: watch::Receiver<bool>) {
    tokio::select! {
        biased;
        _ = stop.wait_for(|stop| *stop) => {}
        () = task => {}
    }
}

impl QueenHandle {
    /// The bound address for clients and foragers, with the actual port.
    pub fn http_address(&self) -> &str {
        &self.http_address
    }

    /// This queen's member id.
    pub fn member(&self) -> MemberId {
        self.shared.config.id
    }

    /// Whether this queen believes that it is the leader. The answer is not confirmed with a quorum.
    pub fn leads(&self) -> bool {
        self.shared.is_presumed_leader()
    }

    /// The status of this queen's Raft replica.
    pub fn status(&self) -> ReplicaStatus {
        self.shared.replica.status()
    }

    /// The alarms of this queen and of all members that it reaches.
    pub fn alarms(&self) -> Vec<Alarm> {
        self.shared.alarms.all()
    }

    /// The length and limit of each internal queue.
    pub fn queues(&self) -> Vec<QueueLength> {
        let Parts { replica, proposal_queue, sessions, events, .. } = &*self.shared;
        let queues = replica.queues().into_iter().chain([proposal_queue.length()]).chain(sessions.queues());
        queues.chain(events.queues()).collect()
    }

    /// Reads the applied state. `f` must be short, because no entry is applied while it runs.
    pub fn read<T>(&self, f: impl FnOnce(&State) -> T) -> T {
        self.shared.replica.read(f)
    }

    /// Proposes [`Command::SetWorkBudget`], and returns whether it was applied. Used by simulations. Fails on a
    /// follower.
    pub fn set_work_budget(&self, units: u32) -> BoxFuture<'static, bool> {
        let queue = self.shared.proposal_queue.clone();
        Box::pin(async move {
            matches!(queue.propose(vec![Command::SetWorkBudget { units }]).await.as_deref(), Ok([Ok(_)]))
        })
    }

    /// Returns when Raft has handled a request, and the leader task, which also runs on followers and reads the state,
    /// has finished another iteration. This needs no other queen.
    #[doc(hidden)]
    pub async fn responds(&self) {
        let Parts { replica, config, .. } = &*self.shared;
        replica.responds().await;
        let mut iterated = std::pin::pin!(self.probes.notified());
        // Without a quorum the task may wait for room to propose, which a restart would not change.
        while tokio::time::timeout(config.scheduler.tick.to_std(), &mut iterated).await.is_err()
            && !replica.has_lost_quorum()
        {}
    }

    /// Waits for a fatal failure of the queen and returns the cause. The caller must report it and exit the process.
    pub async fn failed(&self) -> Failure {
        self.shared.replica.failed().await
    }

    /// Whether [`QueenHandle::failed`] has returned only because a repair gave this queen a new Raft identity. The
    /// caller should then start it again with the same data. That happens only with `repair.enabled`.
    pub fn awaits_restart(&self) -> bool {
        self.shared.replica.awaits_admission() == Some(Waiting::ForRestart)
    }

    /// Whether this queen's data is damaged, gone or wrong, and a healthy majority would repair the queen. The caller
    /// should then start it again with an empty data directory. That happens only with `repair.enabled`.
    #[doc(hidden)]
    pub fn should_repair(&self) -> bool {
        self.shared.replica.health().assessment().should_repair
    }

    /// For simulations: the leader task is stuck for as long as the returned future runs.
    #[doc(hidden)]
    pub fn stall_leader_task(&self) -> BoxFuture<'static, ()> {
        Box::pin(self.shared.faults.stall_leader_task())
    }

    /// The members' roles in repairs, as this queen sees them.
    #[doc(hidden)]
    pub fn redundancy(&self) -> Redundancy {
        self.shared.replica.redundancy()
    }

    /// Waits until a drill requests a fault of the whole process. That happens only with `drills.enabled`.
    pub async fn process_fault(&self) -> ProcessFault {
        self.shared.faults.next_process_fault().await
    }

    /// Whether the latest [`ProcessFault::Restart`] stands for a lost disk. The caller must then restart the queen
    /// without its data.
    #[doc(hidden)]
    pub fn must_lose_disk(&self) -> bool {
        self.shared.faults.latest().is_some_and(|fault| fault.kind == FaultKind::LoseDisk)
    }

    /// Transfers leadership if this queen is the leader, then stops the queen.
    pub async fn stop(self) {
        if self.leads() {
            let within = TRANSFER_TIMEOUT + self.shared.replica.latency().failover();
            match tokio::time::timeout(within, self.shared.replica.transfer(None)).await {
                Ok(Ok(to)) => tracing::info!(member = to.0, "leadership transferred"),
                Ok(Err(error)) => tracing::warn!(%error, "leadership transfer failed"),
                Err(_) => tracing::warn!("leadership transfer timed out"),
            }
        }
        self.stop.send_replace(true);
        let _ = self.leader_ended.await; // an error also means that the task has ended
        self.shared.replica.shutdown().await;
    }
}

impl std::fmt::Debug for QueenHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QueenHandle")
            .field("member", &self.member())
            .field("http", &self.http_address)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Error, ErrorKind};

    use super::*;

    #[test]
    fn a_start_error_distinguishes_invalid_tls_files_from_a_port_in_use() {
        let text = |error| StartError::Listen { address: "host:1".to_owned(), error }.to_string();
        assert!(text(Error::other(LoadError::NoKey("a.pem".into()))).starts_with("cannot load the TLS files: a.pem "));
        assert!(text(ErrorKind::AddrInUse.into()).starts_with("cannot listen on host:1 "));
    }
}

//! Starts a replica's parts in order: identity, state, log, consensus, then the peer listener.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};

use antfarm_env::{Env, Net};
use antfarm_model::FeatureLevel;
use antfarm_scheduler::State;
use antfarm_storage::{Disk, LogEngine, SnapshotFiles};
use futures_util::future::BoxFuture;
use openraft::Raft;
use tokio::sync::{Semaphore, mpsc, watch};

use crate::bootstrap::{Bootstrap, Joining};
use crate::config::ReplicaConfig;
use crate::core::{RaftCore, watch_metrics};
use crate::disk_watch::DiskWatch;
use crate::election::{Timer, Voter};
use crate::error::{Failure, StartError};
use crate::failover::{self, Campaigns, Failover};
use crate::feed::Feed;
use crate::health::{Health, Monitor};
use crate::identity::{Identity, PeerDisks};
use crate::levels::Levels;
use crate::lineage::Lineage;
use crate::log_store::LogStore;
use crate::membership::{Removed, wait_for_removal};
use crate::memory_watch::DOES_NOT_FIT;
use crate::metrics::Metrics;
use crate::raft_id::RaftId;
use crate::record::decode_vote;
use crate::regressions::Regressions;
use crate::repair::{Admission, Describer, RepairConfig, Repairer, await_admission, needs_admission};
use crate::replica::Replica;
use crate::runtime::Hooks;
use crate::scrub::Scrubber;
use crate::state_machine::StateMachine;
use crate::status::Leadership;
use crate::tasks::Tasks;
use crate::timing::{SilenceLimit, Timing};
use crate::transport::{self, Context, Gate, Handler, LeaderContact, Links, NetworkFactory, Peers, ProcessStartV1};
use crate::types::Types;
use crate::watched_engine::WatchedEngine;

/// Starts a replica. See [`Replica::start_with_max_level`] for the guarantees.
///
/// Boxed, not generic and never inlined, so that openraft is compiled in this crate only.
#[inline(never)]
pub(crate) fn start(
    hooks: Hooks,
    config: (ReplicaConfig, RepairConfig, SilenceLimit, FeatureLevel),
    env: Env,
    net: Net,
    engine: Arc<dyn LogEngine>,
    disk: Arc<dyn Disk>,
    snapshots: &Path,
) -> BoxFuture<'_, Result<Replica, StartError>> {
    Box::pin(hooks.scope(assemble(config, env, net, engine, disk, snapshots)))
}

async fn assemble(
    (config, repair, silence, max_level): (ReplicaConfig, RepairConfig, SilenceLimit, FeatureLevel),
    env: Env,
    net: Net,
    engine: Arc<dyn LogEngine>,
    disk: Arc<dyn Disk>,
    snapshots: &Path,
) -> Result<Replica, StartError> {
    config.check()?;
    let raft_config = Arc::new(config.to_openraft()?);
    let failure = watch::Sender::new(None);
    let (disk_watch, disk_stalled) = (DiskWatch::new(env.clone()), watch::Sender::new(false));
    let engine: Arc<dyn LogEngine> = Arc::new(WatchedEngine::new(engine, failure.clone(), disk_watch.clone()));
    let identity = Identity::establish(engine.as_ref(), &config, &env).await?;
    let id = identity.id;
    let files = SnapshotFiles::open(disk, snapshots)?;
    let feed = Feed::new(State::new(config.generation), config.outcomes_kept);
    let (tasks, removed) = (Tasks::new(env.clone()), Removed::default());
    let context = Arc::new(Context {
        env: env.clone(),
        net: net.clone(),
        admission: Admission::new(repair.enabled && needs_admission(id, engine.as_ref())),
        identity,
        disks: PeerDisks::new(engine.clone(), removed.clone()),
        removed: removed.clone(),
        tasks: tasks.clone(),
        refusals: watch::Sender::new(None),
        leader_contact: LeaderContact::new(env.clone()),
        links: Links::default(),
        timing: Timing::new(env.clone(), &config, silence, id),
        levels: Levels::new(max_level, engine.clone()),
        lineage: Lineage::default(),
        regressions: Regressions::default(),
        role: watch::Sender::default(),
        health: Health::new(env.clone()),
    });
    let members = watch::Sender::new(BTreeMap::new());
    let peers = Arc::new(Peers::new(context.clone(), members.subscribe()));
    let gate = Gate::new(context.clone(), disk_stalled.subscribe());
    let process_start = ProcessStartV1 { started_after_term: engine.vote().map_or(Ok(0), |vote| term_of(&vote))? };
    let log = LogStore::open(engine.clone(), env, config.entries_bytes()).map_err(|error| stored(&error))?;
    let (env, floor, supported) = (context.env.clone(), config.snapshot_floor_bytes, context.levels.supported);
    let machine =
        StateMachine::new(feed.clone(), files.clone(), env, floor, removed, context.lineage.clone(), supported);
    let (snapshots, stalls, drafting) = (machine.snapshots.clone(), machine.stalls.clone(), machine.drafting.clone());
    let (compaction, checkpoints) = (machine.compaction.clone(), machine.checkpoints.clone());
    let network = NetworkFactory {
        context: context.clone(),
        peers: peers.clone(),
        files: files.clone(),
        compaction: compaction.clone(),
        gate,
    };
    let (log, last_index) = (log.timed_by(context.timing.last_sync.clone()), engine.bounds().last);
    let raft = Raft::<Types, _>::build(id.0, raft_config, network, log.clone(), machine.with_log(log, last_index));
    let raft = raft.await.map_err(|fatal| stored(&fatal))?;
    let listener = net.listen(&config.raft_listen).await;
    let listener = listener.map_err(|source| StartError::Listen { address: config.raft_listen.clone(), source })?;
    let metrics = Metrics::new(id, raft.metrics());
    raft.run();
    context.lineage.add_members(logged_members(&raft).await?);
    tasks.spawn(compaction.clone().run(raft.clone(), metrics.clone()));

    let core = Arc::new(RaftCore {
        raft: raft.clone(),
        metrics: metrics.clone(),
        feed: feed.clone(),
        engine,
        peers,
        context: context.clone(),
        leadership: watch::Sender::new(Leadership::Following { leader: None }),
        members: watch::Sender::default(),
        failure,
        in_flight: Arc::new(Semaphore::new(config.proposals_in_flight)),
        campaigns: Campaigns::default(),
        snapshots,
        stalls,
        drafting,
        config,
    });
    tasks.spawn(Monitor::new(core.clone(), checkpoints.clone(), disk_watch.clone(), repair.enabled).run());
    core.engine.stall_on_lost_files(); // the scrubber reports the loss
    let scrubber = Arc::new(Scrubber::new(core.clone(), files.clone(), compaction.clone()));
    tasks.spawn(scrubber.clone().run());
    let hints = (context.role.clone(), core.leadership.clone(), core.members.clone());
    let obstacles = [disk_stalled.subscribe(), context.health.barred.subscribe()];
    tasks.spawn(watch_metrics(metrics, obstacles, hints, members.clone(), core.failure.clone()));
    tasks.spawn(disk_watch.clone().run(core.config.disk_stall_limit(), disk_stalled.clone()));
    tasks.spawn(transport::ping_members(context.clone(), core.peers.clone(), members.subscribe()));
    let handler = start_elections(&core, files, process_start, disk_stalled.subscribe(), repair);
    tasks.spawn(transport::serve(listener, Arc::new(handler)));
    spawn_membership_tasks(&core, repair);
    Ok(Replica { core, feed, compaction, checkpoints, disk_watch, scrubber })
}

/// Spawns the tasks that campaign, and returns the handler for the peers' requests.
fn start_elections(
    core: &Arc<RaftCore>,
    files: SnapshotFiles,
    process_start: ProcessStartV1,
    disk_stalled: watch::Receiver<bool>,
    repair: RepairConfig,
) -> Handler {
    let (context, raft, tasks) = (core.context.clone(), core.raft.clone(), &core.context.tasks);
    let (failure_reports, received_reports) = mpsc::channel(failover::MAX_QUEUED_REPORTS);
    let failover =
        Failover::new(context.clone(), core.peers.clone(), raft.clone(), received_reports, core.campaigns.clone());
    tasks.spawn(failover.run());
    let voter = Arc::new(Voter::new(context.clone(), raft.clone()));
    tasks.spawn(Timer::new(context.clone(), raft.clone(), voter.clone()).run());
    Handler {
        voter,
        describer: Describer { core: core.clone(), is_enabled: repair.enabled },
        disk_stalled,
        context,
        raft,
        files,
        initial_members: core.config.initial_members.keys().map(|id| id.0).collect(),
        process_start,
        failure_reports,
        campaigns: core.campaigns.clone(),
        drafting: core.drafting.clone(),
        connections: Mutex::default(),
    }
}

/// Spawns the tasks that enter the cluster if necessary, repair it, and detect this member's removal.
fn spawn_membership_tasks(core: &Arc<RaftCore>, repair: RepairConfig) {
    let Context { tasks, removed, refusals, .. } = &*core.context;
    let (removal, failure) = (wait_for_removal(core.id(), removed.clone(), refusals.clone()), core.failure.clone());
    tasks.spawn(async move {
        failure.send_replace(Some(removal.await));
    });
    tasks.spawn(Repairer::new(core.clone(), repair).run());
    let core = core.clone();
    tasks.spawn(async move {
        if let Err(refused) = enter_cluster(&core).await {
            core.failure.send_replace(Some(refused));
        }
    });
}

/// Bootstraps or joins the cluster, unless the replica has a log.
async fn enter_cluster(core: &RaftCore) -> Result<(), Failure> {
    await_admission(core).await?;
    let (context, config) = (core.context.clone(), &core.config);
    if config.join.is_empty() && core.id().generation() == 0 {
        let initial_members = config.initial_members.iter().map(|(id, at)| (RaftId::first(*id), at.into())).collect();
        Bootstrap { context, member: core.id(), initial_members, peers: core.peers.clone() }.run(&core.raft).await
    } else {
        Joining { context, addresses: config.peer_addresses() }.run(&core.raft).await
    }
}

/// The members of the latest configuration in the log. The applied state is not used, because after a restart it can
/// lag behind or even be empty.
async fn logged_members(raft: &Raft<Types, StateMachine>) -> Result<Vec<RaftId>, StartError> {
    let members =
        raft.with_raft_state(|state| state.membership_state.effective().nodes().map(|(id, _)| RaftId(*id)).collect());
    members.await.map_err(|fatal| stored(&fatal))
}

/// The term of a stored vote.
fn term_of(vote: &[u8]) -> Result<u64, StartError> {
    decode_vote(vote).map(|vote| vote.leader_id.term).map_err(|error| stored(&error))
}

fn stored(error: &dyn std::fmt::Display) -> StartError {
    let mut text = error.to_string();
    StartError::Stored(text.split_off(text.find(DOES_NOT_FIT).unwrap_or(0)))
}

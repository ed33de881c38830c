//! Runs one seed through its phases: no faults, faults, a healthy majority, healing, restores and a durability check.

mod operators;

use std::sync::Arc;
use std::time::Duration;

use antfarm_client::views::ToolDefinition;
use antfarm_model::FeatureLevel;
use antfarm_replication::Failure;
use antfarm_scheduler::State;
use anyhow::{Context, ensure};
use serde_json::Value;
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::clock::Time;
use super::collector::{Collector, RecordWriter};
use super::features::{Feature, Features};
use super::harness::{Harness, TIMEOUT};
use super::logs::LogSubscriber;
use super::machine::{Exit, Machine};
use super::network::{Counts, Fabric, Host};
use super::plan::{CALM, Minority, Plan};
use super::process::Runtime;
use super::restores::Backups;
use super::world::{MODEL_SLOTS, SLOTS, build, programs};
use super::{
    budget, closing, files, half_broken, hang, mistakes, nemesis, repairs, resources, restores, sampler, upgrade,
};
use crate::history::{Evidence, Phase, Plan as Planned, What};
use crate::random::Random;
pub(super) use operators::Operators;

/// The time limit for a cluster to start.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The delay before a daemon that exited is restarted, as a service manager would do.
const RESTART_DELAY: Duration = Duration::from_millis(700);

/// How long the healthy majority must keep serving.
const MAJORITY_PHASE: Duration = Duration::from_secs(3);

/// How long clients keep working after healing, so that queens catch up under load.
const LOAD_PHASE: Duration = Duration::from_millis(1_500);

/// How long all queens stay without power before the final durability check.
const OUTAGE: Duration = Duration::from_millis(50);

/// The results of a run.
pub(super) struct Finished {
    pub(super) evidence: Evidence,
    /// All records and log lines in chronological order.
    pub(super) trace: String,
    pub(super) simulated: Duration,
    pub(super) network: Counts,
    pub(super) snapshots: u64,
    /// The features that were explicitly marked as having taken effect. Other features are inferred from the records.
    pub(super) marked: Features,
}

/// The error of a run whose script failed.
#[derive(Debug)]
struct Aborted {
    cause: anyhow::Error,
    trace: String,
}

impl std::fmt::Display for Aborted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:#}", self.cause)
    }
}

impl std::error::Error for Aborted {}

/// The trace of a run up to the `error` that it returned.
pub(super) fn trace_until(error: anyhow::Error) -> String {
    error.downcast::<Aborted>().map_or_default(|aborted| aborted.trace)
}

/// Runs a plan on a new cluster, through all phases.
pub(super) fn run(plan: &Plan) -> anyhow::Result<Finished> {
    run_script(plan, run_phases)
}

/// Builds the plan's machines and network, and runs `script` on them in virtual time.
pub(super) fn run_script(
    plan: &Plan,
    script: impl AsyncFnOnce(&Harness, &Plan, mpsc::UnboundedReceiver<Exit>) -> anyhow::Result<()>,
) -> anyhow::Result<Finished> {
    let seed = plan.seed.to_le_bytes();
    let runtime = Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .rng_seed(tokio::runtime::RngSeed::from_bytes(&seed))
        .build()
        .context("a runtime for one thread needs nothing")?;
    runtime.block_on(Runtime::scope(plan.seed, async {
        let time = Time::begin();
        let collector = Collector::new(time);
        let subscriber_guard = tracing::subscriber::set_default(LogSubscriber(collector.clone()));
        let (harness, exited) = build(plan, time, collector.clone());
        let result = script(&harness, plan, exited).await;
        let snapshots = harness.queens().iter().map(|queen| queen.health.snapshots()).sum();
        let (network, simulated) = (harness.fabric.counts(), time.elapsed());
        for machine in harness.all_machines() {
            machine.cut_power();
        }
        harness.clients.end();
        harness.files.iter().for_each(|files| files.store.record_needed());
        drop(subscriber_guard);
        let trace = format!("{}{network:?} {snapshots} snapshots, {simulated:?}\n", collector.text());
        let trace = harness.files.as_ref().map(|files| files.anonymize(&trace)).unwrap_or(trace);
        if let Err(cause) = result {
            return Err(Aborted { cause, trace }.into());
        }
        let evidence = Evidence::new(collector.records(), harness.ledger.lines());
        Ok(Finished { evidence, trace, simulated, network, snapshots, marked: collector.used() })
    }))
}

/// The standard script, which runs all phases in order.
async fn run_phases(harness: &Harness, plan: &Plan, exited: mpsc::UnboundedReceiver<Exit>) -> anyhow::Result<()> {
    let mut random = Random::new(plan.seed ^ 0x0dd5_eed5);
    let mut records = harness.collector.writer("nemesis");
    records.write(What::Plan(planned(plan)));
    records.write(What::Clock { wall_ms: harness.time.wall_ms(), error_ms: plan.skew_ms });
    let restarter = tokio::spawn(restart_exited(harness.clone(), exited));
    let sampler = tokio::spawn(sampler::sample_until_closed(harness.clone()));
    upgrade::install_old_builds(harness, plan);
    if let Some(slow) = plan.slow.filter(|slow| slow.from_start) {
        slow.begin(harness, &mut records);
    }
    for machine in &harness.machines {
        machine.start();
    }
    await_ready(harness, plan).await?;
    let operator = upgrade::Operator::start(harness, plan)?;
    harness.enter(Phase::Calm, &mut records);
    let operators = Operators::start(harness, plan, &mut random);
    let backups = Backups::start(harness, plan);
    sleep(CALM).await;
    harness.enter(Phase::Faults, &mut records);
    if let Some(slow) = plan.slow {
        slow.exercise(harness, &mut records).await;
    }
    mistakes::make_under_load(harness, plan, &mut records).await;
    budget::lower(harness, plan);
    repairs::lose_disks_during(harness, plan, nemesis::inject_all(harness, &plan.faults)).await;
    if harness.spare_queens().iter().any(|spare| spare.start_count() > 0) {
        for queen in harness.queens() {
            queen.start();
        }
        nemesis::remove_spare_queens(harness).await?;
    }
    repairs::replace_by_spare(harness, plan).await?;
    check_majority(harness, plan, &mut records, &mut random).await;
    if plan.has(Feature::HalfBroken) {
        heal(harness).await?;
        half_broken::keep_faults(harness, plan, &mut records).await;
    }
    if plan.has(Feature::HangingDisk) {
        heal(harness).await?;
        hang::hang(harness, &mut records).await;
    }
    harness.enter(Phase::Healed, &mut records);
    heal(harness).await?;
    let is_serving = closing::await_service(harness, &mut records, &harness.queen_ids(), "fresh").await;
    sleep(LOAD_PHASE).await;
    mark_changes(harness, plan);
    let (harness, operators) = if is_serving {
        restores::run_disasters(harness, plan, operators, &backups, &operator).await?
    } else {
        (harness.clone(), operators)
    };
    let harness = &harness;
    harness.stop_new_work();
    if is_serving {
        harness.await_idle_clients().await;
        closing::settle(harness, &mut records).await;
        resources::time_contest(harness, plan, &mut records).await;
        files::await_no_garbage(harness, &mut records).await;
    }
    harness.await_idle_clients().await;
    power_cycle_and_read(harness, &mut records).await?;
    operator.finish(harness).await?;
    operators.finish(harness).await?;
    harness.enter(Phase::Closing, &mut records);
    mistakes::make_at_rest(harness, plan, &mut records).await;
    files::use_copies(harness, plan, &mut records).await;
    files::archive_under_faults(harness, plan, &mut records).await;
    harness.clients.end();
    restarter.abort();
    sampler.abort();
    Ok(())
}

/// Marks an upgrade or a change of settings as used, but only if it happened while clients worked.
fn mark_changes(harness: &Harness, plan: &Plan) {
    let level = |queen: &Arc<Machine>| queen.with_queen(|handle, _| handle.read(State::feature_level));
    if plan.old_queens > 0 && harness.queens().iter().any(|queen| level(queen) == Some(FeatureLevel::LATEST)) {
        harness.mark_used(Feature::Upgrade);
    }
    if plan.has(Feature::VariedSettings) && harness.queens().iter().any(|queen| queen.start_count() > 1) {
        harness.mark_used(Feature::VariedSettings);
    }
}

/// Checks that the smallest majority keeps serving while the other queens are dead or cut off.
async fn check_majority(harness: &Harness, plan: &Plan, records: &mut RecordWriter, random: &mut Random) {
    let mut majority: Vec<u16> = harness.queens_from(harness.any_queen(random)).collect();
    let minority = majority.split_off(majority.len() / 2 + 1);
    let machine = |queen: &u16| &harness.queens()[usize::from(*queen) - 1];
    for queen in &majority {
        machine(queen).start();
    }
    if plan.minority == Minority::Dead {
        for queen in &minority {
            machine(queen).kill();
        }
    }
    let hosts: Vec<Host> = minority.iter().map(|queen| machine(queen).host).collect();
    each_link(harness, plan.minority, &hosts, Fabric::cut);
    closing::await_service(harness, records, &majority, "fresh-core").await;
    // Request the removal only if the minority is cut off, not dead: `restart_exited` might restart a dead queen, which
    // would make the removal safe.
    if plan.queens % 2 == 1 && plan.minority != Minority::Dead {
        request_unsafe_removal(harness, &majority).await;
    }
    sleep(MAJORITY_PHASE).await;
    closing::await_service(harness, records, &majority, "fresh-core-again").await;
    each_link(harness, plan.minority, &hosts, Fabric::heal);
    for queen in &minority {
        machine(queen).start();
    }
}

/// Requests the removal of a member that the quorum needs. The cluster must refuse, or it would lose its quorum.
async fn request_unsafe_removal(harness: &Harness, majority: &[u16]) {
    let follower = majority.iter().find(|queen| !harness.queens()[usize::from(**queen) - 1].leads());
    if let Some(follower) = follower {
        // The next availability check shows whether the removal was refused.
        let _ = harness.client(majority, TIMEOUT).remove_member(u64::from(*follower), false).await;
    }
}

/// Applies `act` to each link between `hosts` and the other machines, in the directions that `minority` cuts.
fn each_link(harness: &Harness, minority: Minority, hosts: &[Host], act: fn(&Fabric, Host, Host)) {
    let (from, to) = match minority {
        Minority::Dead => (false, false),
        Minority::Isolated => (true, true),
        Minority::Mute => (true, false),
        Minority::Deaf => (false, true),
    };
    for host in hosts {
        for other in harness.machines.iter().map(|other| other.host).filter(|other| other != host) {
            if from {
                act(&harness.fabric, *host, other);
            }
            if to {
                act(&harness.fabric, other, *host);
            }
        }
    }
}

/// Starts every stopped daemon, and waits until all queens respond.
async fn heal(harness: &Harness) -> anyhow::Result<()> {
    for machine in &harness.machines {
        machine.start();
    }
    let until = Instant::now() + START_TIMEOUT;
    for queen in harness.queen_ids() {
        let client = harness.client(&[queen], TIMEOUT);
        while let Err(error) = client.ask(&antfarm_client::Ask::read("/healthz")).await {
            ensure!(Instant::now() < until, "queen-{queen} did not start: {error}");
            sleep(Duration::from_millis(50)).await;
        }
    }
    Ok(())
}

/// Power-cycles all queens at once and reads the final state, which must hold all acknowledged data.
async fn power_cycle_and_read(harness: &Harness, records: &mut RecordWriter) -> anyhow::Result<()> {
    for queen in harness.queens() {
        queen.cut_power();
    }
    sleep(OUTAGE).await;
    heal(harness).await?;
    closing::final_reads(harness, records).await
}

/// Restarts daemons that exit, except those leaving the cluster. Records each exit that a disk failure does not
/// explain.
async fn restart_exited(harness: Harness, mut exited: mpsc::UnboundedReceiver<Exit>) {
    let mut records = harness.collector.writer("warden");
    while let Some(Exit { machine, start_number, why }) = exited.recv().await {
        let Some(machine) = harness.all_machines().find(|one| one.number == machine).cloned() else { continue };
        let awaits_restart = machine.with_queen(|handle, _| handle.awaits_restart()) == Some(true);
        let Some(disk_failed) = machine.reap(start_number) else { continue };
        if awaits_restart {
            machine.start();
            continue;
        }
        if machine.is_exit_expected() {
            continue;
        }
        if machine.has_old_disk() && why == Failure::Removed.to_string() {
            machine.lose_disk(); // as the message advises
        } else if !disk_failed {
            records.write(What::Died { process: machine.name.clone(), life: start_number, status: why });
        }
        tokio::spawn(start_again(machine));
    }
}

async fn start_again(machine: Arc<Machine>) {
    sleep(RESTART_DELAY).await;
    machine.start();
}

/// Waits until all foragers are ready, and registers the programs' manifests.
pub(super) async fn await_ready(harness: &Harness, plan: &Plan) -> anyhow::Result<()> {
    let until = Instant::now() + START_TIMEOUT;
    let client = harness.client(&harness.queen_ids(), START_TIMEOUT);
    loop {
        let page: Value = match client.ask(&antfarm_client::Ask::read("/v1/foragers")).await {
            Ok(answer) => answer.json()?,
            Err(error) => error.to_string().into(),
        };
        let foragers = page["foragers"].as_array().cloned().unwrap_or_default();
        if foragers.iter().filter(|one| one["state"] == "ready").count() == harness.foragers().len() {
            break;
        }
        ensure!(Instant::now() < until, "the cluster did not start: {page}");
        sleep(Duration::from_millis(50)).await;
    }
    for program in programs(plan) {
        let mut manifest = program.manifest();
        manifest["name"] = program.name.into();
        let mut tool: ToolDefinition = serde_json::from_value(manifest)?;
        tool.disconnect_grace.take_if(|_| plan.old_queens > 0);
        client.define_tool(&tool).await?;
    }
    Ok(())
}

fn planned(plan: &Plan) -> Planned {
    Planned {
        scenario: "sim".to_owned(),
        seed: plan.seed,
        hosts: true,
        queens: plan.queens,
        foragers: plan.foragers,
        slots: SLOTS,
        model_slots: MODEL_SLOTS,
        auto_prefetch: plan.has(Feature::AutoPrefetch),
        faults: plan.kinds(),
    }
}

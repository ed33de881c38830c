//! Runs one seed through its phases: calm, faults, a healthy majority, healing, restores and a durability scan.

mod operators;

use std::sync::Arc;
use std::time::Duration;

use antfarm_client::views::ToolDefinition;
use antfarm_model::FeatureLevel;
use antfarm_scheduler::State;
use anyhow::{Context, ensure};
use serde_json::Value;
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::chronicle::{Chronicle, Pen};
use super::clock::Time;
use super::features::{Feature, Features};
use super::field::{Field, PATIENCE};
use super::life::Runtime;
use super::logs::Listener;
use super::machine::{Exit, Machine};
use super::network::{Counts, Fabric, Host};
use super::plan::{CALM, Minority, Plan};
use super::restores::Backups;
use super::world::{MODEL_SLOTS, SLOTS, build};
use super::{budget, closing, hang, inside, mistakes, nemesis, restores, upgrade};
use crate::history::{Evidence, Phase, Plan as Planned, What};
use crate::random::Random;
use crate::work::PROGRAMS;
pub(super) use operators::Operators;

/// The time limit for a cluster to start.
const UP_WITHIN: Duration = Duration::from_secs(30);

/// The delay before a daemon that exited is restarted, as a service manager would do.
const AGAIN_AFTER: Duration = Duration::from_millis(700);

/// How long the healthy majority must keep serving.
const CORE_FOR: Duration = Duration::from_secs(3);

/// How long clients keep working after healing, so that queens catch up under load.
const LOAD_FOR: Duration = Duration::from_millis(1_500);

/// How long all queens stay without power before the scan.
const DARK_FOR: Duration = Duration::from_millis(50);

/// The results of a run.
pub(super) struct Finished {
    pub(super) evidence: Evidence,
    /// All records and log lines in chronological order.
    pub(super) trace: String,
    pub(super) simulated: Duration,
    pub(super) network: Counts,
    pub(super) snapshots: u64,
    /// The features that took effect and leave no record of it.
    pub(super) marked: Features,
}

/// Runs a plan on a new cluster, through all phases.
pub(super) fn run(plan: &Plan) -> anyhow::Result<Finished> {
    run_script(plan, play)
}

/// Builds the world of a plan and runs `script` in it.
pub(super) fn run_script(
    plan: &Plan,
    script: impl AsyncFnOnce(&Field, &Plan, mpsc::UnboundedReceiver<Exit>) -> anyhow::Result<()>,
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
        let chronicle = Chronicle::new(time);
        let heard = tracing::subscriber::set_default(Listener(chronicle.clone()));
        let (field, exited) = build(plan, time, chronicle.clone());
        let played = script(&field, plan, exited).await;
        let snapshots = field.queens().iter().map(|queen| queen.health.snapshots()).sum();
        let (network, simulated) = (field.fabric.counts(), time.elapsed());
        for machine in field.everybody() {
            machine.cut_power();
        }
        field.clients.end();
        drop(heard);
        played?;
        let trace = format!("{}{network:?} {snapshots} snapshots, {simulated:?}\n", chronicle.text());
        let evidence = Evidence::new(chronicle.records(), field.sink.lines());
        Ok(Finished { evidence, trace, simulated, network, snapshots, marked: chronicle.used() })
    }))
}

/// The standard script: all phases in order.
async fn play(field: &Field, plan: &Plan, exited: mpsc::UnboundedReceiver<Exit>) -> anyhow::Result<()> {
    let mut random = Random::new(plan.seed ^ 0x0dd5_eed5);
    let mut pen = field.chronicle.pen("nemesis");
    pen.write(What::Plan(planned(plan)));
    pen.write(What::Clock { wall_ms: field.time.wall_ms(), error_ms: plan.skew_ms });
    let warden = tokio::spawn(keep_up(field.clone(), exited));
    let looker = tokio::spawn(inside::look(field.clone()));
    upgrade::install_old_builds(field, plan);
    if let Some(slow) = plan.slow.filter(|slow| slow.from_start) {
        slow.begin(field, &mut pen);
    }
    for machine in &field.machines {
        machine.start();
    }
    come_up(field, plan).await?;
    let operator = upgrade::Operator::start(field, plan)?;
    field.enter(Phase::Calm, &mut pen);
    let operators = Operators::start(field, plan, &mut random);
    let backups = Backups::start(field, plan);
    sleep(CALM).await;
    field.enter(Phase::Faults, &mut pen);
    if let Some(slow) = plan.slow {
        slow.exercise(field, &mut pen).await;
    }
    mistakes::make_under_load(field, plan, &mut pen).await;
    budget::lower(field, plan);
    nemesis::torment(field, &plan.faults).await;
    if field.newcomers().iter().any(|newcomer| newcomer.lives() > 0) {
        for queen in field.queens() {
            queen.start();
        }
        nemesis::dismiss_all(field).await?;
    }
    core(field, plan, &mut pen, &mut random).await;
    if plan.has(Feature::HangingDisk) {
        heal(field).await?;
        hang::hang(field, &mut pen).await;
    }
    field.enter(Phase::Healed, &mut pen);
    heal(field).await?;
    let serves = closing::serves(field, &mut pen, &field.queen_ids(), "fresh").await;
    sleep(LOAD_FOR).await;
    mark_changes(field, plan);
    let (field, operators) =
        if serves { restores::play(field, plan, operators, &backups).await? } else { (field.clone(), operators) };
    let field = &field;
    field.rest();
    if serves {
        field.work_is_over().await;
        closing::settle(field, &mut pen).await;
    }
    field.work_is_over().await;
    scan(field, &mut pen).await?;
    operator.finish(field).await?;
    operators.finish(field).await?;
    field.enter(Phase::Closing, &mut pen);
    mistakes::make_at_rest(field, plan, &mut pen).await;
    field.clients.end();
    warden.abort();
    looker.abort();
    Ok(())
}

/// An upgrade or a change of settings counts only if it happened while clients worked.
fn mark_changes(field: &Field, plan: &Plan) {
    let level = |queen: &Arc<Machine>| queen.look(|handle, _| handle.read(State::feature_level));
    if plan.old_queens > 0 && field.queens().iter().any(|queen| level(queen) == Some(FeatureLevel::LATEST)) {
        field.mark_used(Feature::Upgrade);
    }
    if plan.has(Feature::VariedSettings) && field.queens().iter().any(|queen| queen.lives() > 1) {
        field.mark_used(Feature::VariedSettings);
    }
}

/// Checks that the smallest majority keeps serving while the other queens are dead or cut off.
async fn core(field: &Field, plan: &Plan, pen: &mut Pen, random: &mut Random) {
    let mut majority: Vec<u16> = field.queens_from(field.any_queen(random)).collect();
    let minority = majority.split_off(majority.len() / 2 + 1);
    let machine = |queen: &u16| &field.queens()[usize::from(*queen) - 1];
    for queen in &majority {
        machine(queen).start();
    }
    if plan.minority == Minority::Dead {
        for queen in &minority {
            machine(queen).kill();
        }
    }
    let hosts: Vec<Host> = minority.iter().map(|queen| machine(queen).host).collect();
    each_link(field, plan.minority, &hosts, Fabric::cut);
    closing::serves(field, pen, &majority, "fresh-core").await;
    // A dead queen might be restarted by `keep_up`, but a queen that is cut off stays unreachable.
    if plan.queens % 2 == 1 && plan.minority != Minority::Dead {
        ask_too_much(field, &majority).await;
    }
    sleep(CORE_FOR).await;
    closing::serves(field, pen, &majority, "fresh-core-again").await;
    each_link(field, plan.minority, &hosts, Fabric::heal);
    for queen in &minority {
        machine(queen).start();
    }
}

/// Requests the removal of a member that the quorum needs. The cluster must refuse, or it would lose its quorum.
async fn ask_too_much(field: &Field, majority: &[u16]) {
    let follower = majority.iter().find(|queen| !field.queens()[usize::from(**queen) - 1].leads());
    if let Some(follower) = follower {
        // The next availability check shows whether it was refused.
        let _ = field.client(majority, PATIENCE).remove_member(u64::from(*follower), false).await;
    }
}

/// Applies `act` to each link between `hosts` and the other machines, in the directions that `minority` cuts.
fn each_link(field: &Field, minority: Minority, hosts: &[Host], act: fn(&Fabric, Host, Host)) {
    let (from, to) = match minority {
        Minority::Dead => (false, false),
        Minority::Isolated => (true, true),
        Minority::Mute => (true, false),
        Minority::Deaf => (false, true),
    };
    for host in hosts {
        for other in field.machines.iter().map(|other| other.host).filter(|other| other != host) {
            if from {
                act(&field.fabric, *host, other);
            }
            if to {
                act(&field.fabric, other, *host);
            }
        }
    }
}

/// Starts every stopped daemon, and waits until all queens respond.
async fn heal(field: &Field) -> anyhow::Result<()> {
    for machine in &field.machines {
        machine.start();
    }
    let until = Instant::now() + UP_WITHIN;
    for queen in field.queen_ids() {
        let client = field.client(&[queen], PATIENCE);
        while let Err(error) = client.ask(&antfarm_client::Ask::read("/healthz")).await {
            ensure!(Instant::now() < until, "queen-{queen} does not come up: {error}");
            sleep(Duration::from_millis(50)).await;
        }
    }
    Ok(())
}

/// Power-cycles all queens at once and reads the final state, which must hold all acknowledged data.
async fn scan(field: &Field, pen: &mut Pen) -> anyhow::Result<()> {
    for queen in field.queens() {
        queen.cut_power();
    }
    sleep(DARK_FOR).await;
    heal(field).await?;
    closing::final_reads(field, pen).await
}

/// Restarts daemons that exit, except dismissed ones. Records each exit that a disk failure does not explain.
async fn keep_up(field: Field, mut exited: mpsc::UnboundedReceiver<Exit>) {
    let mut pen = field.chronicle.pen("warden");
    while let Some(Exit { machine, life, why }) = exited.recv().await {
        let Some(machine) = field.everybody().find(|one| one.number == machine).cloned() else { continue };
        let Some(disk_failed) = machine.bury(life) else { continue };
        if machine.is_dismissed() {
            continue;
        }
        if !disk_failed {
            pen.write(What::Died { process: machine.name.clone(), life, status: why });
        }
        tokio::spawn(start_again(machine));
    }
}

async fn start_again(machine: Arc<Machine>) {
    sleep(AGAIN_AFTER).await;
    machine.start();
}

/// Waits until all foragers are ready, and registers the programs' manifests.
pub(super) async fn come_up(field: &Field, plan: &Plan) -> anyhow::Result<()> {
    let until = Instant::now() + UP_WITHIN;
    let client = field.client(&field.queen_ids(), UP_WITHIN);
    loop {
        let page: Value = match client.ask(&antfarm_client::Ask::read("/v1/foragers")).await {
            Ok(answer) => answer.json()?,
            Err(error) => error.to_string().into(),
        };
        let foragers = page["foragers"].as_array().cloned().unwrap_or_default();
        if foragers.iter().filter(|one| one["state"] == "ready").count() == field.foragers().len() {
            break;
        }
        ensure!(Instant::now() < until, "the cluster does not come up: {page}");
        sleep(Duration::from_millis(50)).await;
    }
    for program in &PROGRAMS {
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

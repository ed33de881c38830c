//! Builds the machines, the network and the daemons' configurations for a plan.

use std::sync::Arc;

use antfarm_forager::{ForagerConfig, QueenAddress, ToolProgram};
use antfarm_model::Name;
use antfarm_queen::QueenConfig;
use tokio::sync::mpsc;

use super::clock::{Clocks, Time, env};
use super::collector::Collector;
use super::disk_recorder::DiskRecorder;
use super::engine::SyncBehavior;
use super::features::Feature;
use super::files::Files;
use super::harness::{HTTP_PORT, Harness, Parts, RAFT_PORT, http};
use super::ledger::Ledger;
use super::limits::LimitsSetup;
use super::machine::{Daemon, Exit, Machine, MachineParts};
use super::mistakes::FOREIGN_HOST;
use super::network::{Fabric, Host, net};
use super::plan::Plan;
use super::process::SimulatedProcess;
use crate::random::Random;
use crate::work::{FILE_PROGRAMS, PROGRAMS, Program};

pub(super) const SLOTS: u32 = 6;

/// Each forager's slot limit for the class `model`.
pub(super) const MODEL_SLOTS: u32 = 2;

/// The fixed prefetch depth, for foragers that do not choose their own.
pub(super) const PREFETCH: u32 = 3;

/// The lease is short, so that foragers can be declared lost within a run.
const LEASE: &str = "[lease]\nttl = '3s'\nheartbeat = '300ms'";
const KILL_GRACE: &str = "500ms";

/// The number of spare queens. Their ids follow those of the initial members.
const SPARE_QUEENS: u16 = 4;

/// The base of the foragers' host numbers. Forager `n` has this number plus `n`, and the impostor has the base itself.
pub(super) const FORAGER_HOSTS: u16 = 10;

/// The host of all clients.
pub(super) const CLIENTS_HOST: Host = Host(200);

/// Builds a plan's machines without starting them. The receiver reports daemons that exit by themselves.
pub(super) fn build(plan: &Plan, time: Time, collector: Collector) -> (Harness, mpsc::UnboundedReceiver<Exit>) {
    let mut random = Random::new(plan.seed);
    let fabric = Fabric::new(Random::new(random.next()));
    let ledger = Ledger::new(time);
    let (exits, exited) = mpsc::unbounded_channel();
    let files = Files::new(plan, &collector);
    let mut machines = Vec::new();
    let mut machine = |name: String, host: Host, daemon: Daemon| {
        let wrong_ms = i64::try_from(random.below(2 * plan.skew_ms + 1)).unwrap_or(0) - plan.skew_ms.cast_signed();
        let hidden_ms = if let Daemon::Queen(..) = daemon { plan.hidden_skew_ms } else { 0 };
        let place = MachineParts {
            number: machines.len(),
            name,
            host,
            clocks: Clocks::new(time, wrong_ms + hidden_ms),
            sync_behavior: SyncBehavior { slow_ms: plan.sync_ms, acks_before_sync: plan.disks_ack_before_sync },
            ledger: ledger.clone(),
            fabric: fabric.clone(),
            disk_recorder: DiskRecorder::new(&collector, host.0),
            exits: exits.clone(),
            secret: super::tokens::secret(plan),
            limited: plan.limited,
            self_repair: plan.has(Feature::LostDisks),
            auto_prefetch: plan.has(Feature::AutoPrefetch),
            has_resources: plan.has(Feature::Resources),
            files: files.as_ref().map(|files| files.of_machine(plan, &collector, host)),
            random: Random::new(random.next()),
        };
        machines.push(Arc::new(Machine::new(place, daemon)));
    };
    for id in 1..=plan.queens {
        machine(format!("queen-{id}"), Host(id), Daemon::Queen(Box::new(queen(id, plan)), plan.settings));
    }
    for number in 1..=plan.foragers {
        let name = format!("forager-{number}");
        let config = Daemon::Forager(Box::new(forager(&name, plan)));
        machine(name, Host(FORAGER_HOSTS + number), config);
    }
    let config = Daemon::Forager(Box::new(forager("forager-1", plan)));
    machine("impostor".to_owned(), Host(FORAGER_HOSTS), config);
    for id in plan.queens + 1..=plan.queens + SPARE_QUEENS {
        machine(format!("queen-{id}"), Host(id), Daemon::Queen(Box::new(queen(id, plan)), plan.settings));
    }
    let spare_queens = machines.split_off(machines.len() - usize::from(SPARE_QUEENS));
    let impostor = machines.pop().expect("it was pushed before them");
    let clients = SimulatedProcess::new("clients", 1, Random::new(random.next()));
    let parts = Parts {
        time,
        ledger,
        collector,
        files,
        queens: plan.queens,
        impostor,
        spare_queens,
        env: env(&clients, &Clocks::new(time, 0)),
        net: net(&fabric, CLIENTS_HOST),
        secret: super::tokens::secret(plan),
        clients,
        fabric,
        machines,
    };
    (Harness::new(parts), exited)
}

/// The programs of all foragers, apart from those with limits.
pub(super) fn programs(plan: &Plan) -> impl Iterator<Item = &'static Program> {
    let has_files = plan.has(Feature::Files);
    PROGRAMS.iter().chain(FILE_PROGRAMS.iter().filter(move |_| has_files))
}

fn queen(id: u16, plan: &Plan) -> QueenConfig {
    let raft = |id| Host(id).address(RAFT_PORT);
    let first = 1..=plan.queens;
    let cluster = if first.contains(&id) {
        let member = |id| format!("{{ id = {id}, http = \"{}\", raft = \"{}\" }}", http(id), raft(id));
        format!("initial_members = [{}]", first.map(member).collect::<Vec<_>>().join(", "))
    } else {
        format!("join = [{}]", first.map(|id| format!("\"{}\"", raft(id))).collect::<Vec<_>>().join(", "))
    };
    let lease = if plan.has_default_lease { "" } else { LEASE };
    let text = format!(
        "id = {id}\ncluster_id = \"chaos\"\ninsecure = true\ndata_dir = \"/queen\"\nhttp = \"{}\"\n\
         {cluster}\n[raft]\naddress = \"{}\"\n{lease}\n\
         [storage]\nsnapshot_floor = \"{}B\"\nentries_kept = {}\n",
        http(id),
        raft(id),
        plan.snapshot_floor,
        plan.entries_kept,
    );
    QueenConfig::parse(&text, &[]).expect("it is valid")
}

/// Whether a forager gets a fixed prefetch. A fixed prefetch overrides the automatic one, so a run with both features
/// gives it only to the first forager.
fn has_fixed_prefetch(forager: &str, plan: &Plan) -> bool {
    plan.has(Feature::Prefetch) && (forager == "forager-1" || !plan.has(Feature::AutoPrefetch))
}

fn forager(name: &str, plan: &Plan) -> ForagerConfig {
    // Give foragers the foreign queen's address only if no queen runs an old build. Otherwise the cluster lacks a
    // unique id, and foragers cannot distinguish clusters of the same name.
    let foreign = (plan.has(Feature::ForeignCluster) && plan.old_queens == 0).then_some(FOREIGN_HOST.0);
    let queens = (1..=plan.queens)
        .chain(foreign)
        .map(|id| Host(id).address(HTTP_PORT).parse::<QueenAddress>().expect("an address"));
    let mut config = ForagerConfig::new(Name::new(name).expect("a name"), queens.collect(), "/forager");
    config.slots = SLOTS;
    config.class_slots.insert(antfarm_model::CostClass::Model, MODEL_SLOTS);
    config.kill_grace = KILL_GRACE.parse().expect("a length of time");
    for program in programs(plan) {
        let name = Name::new(program.name).expect("a name");
        config.tools.insert(name, ToolProgram { command: vec![program.name.to_owned()] });
    }
    if plan.limited.is_some() {
        LimitsSetup::configure_forager(&mut config);
    }
    if has_fixed_prefetch(name, plan) {
        config.prefetch = PREFETCH;
    }
    config
}

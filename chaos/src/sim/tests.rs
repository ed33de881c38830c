//! Tests of the simulator itself: determinism and fault models.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use antfarm_storage::{Fact, LogEngine, MemoryEngine};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use super::clock::{Clocks, Time, env};
use super::collector::Collector;
use super::disk::{FailureMode, Health};
use super::disk_recorder::DiskRecorder;
use super::engine::{SimulatedEngine, SyncBehavior};
use super::features::{Feature, Features};
use super::network::{Fabric, Host, net};
use super::panics;
use super::plan::{Fault, FaultAction, Plan, Victim};
use super::process::SimulatedProcess;
use super::report::Report;
use super::run::run;
use super::verdict::{Verdict, judge, sound_run};
use crate::random::Random;

/// The seed's plan with only the faults of its first 4 s, each limited to 1 s.
fn short(seed: u64) -> Plan {
    shorten(Plan::of(seed))
}

/// Like `short`, with exactly these features.
fn short_with<const N: usize>(seed: u64, features: [Feature; N]) -> Plan {
    shorten(Plan::with_features(seed, Features::default().with(features)))
}

fn shorten(mut plan: Plan) -> Plan {
    plan.faults.retain(|fault| fault.at < Duration::from_secs(4));
    for fault in &mut plan.faults {
        fault.lasts = fault.lasts.min(Duration::from_secs(1));
    }
    plan
}

fn assert_sound(plan: &Plan, why: &str) {
    if let Verdict::Violated(violated) = judge(plan) {
        panic!("{why}, and yet: {:?}", violated.what);
    }
}

#[test]
fn same_seed_gives_an_identical_trace() {
    for seed in 1..=3 {
        let plan = short(seed);
        let (first, second) = (run(&plan).expect("it runs").trace, run(&plan).expect("it runs").trace);
        let differs = first.lines().zip(second.lines()).find(|(one, other)| one != other);
        assert_eq!(differs, None, "seed {seed}");
        assert_eq!(first.len(), second.len(), "seed {seed}");
        assert!(first.lines().count() > 100, "seed {seed} is about something");
    }
}

#[test]
fn slow_links_and_disks_at_the_supported_limits_violate_no_property() {
    let mut plans = (0..1_000).map(Plan::slow);
    let plan = plans.find(|plan| plan.slow.is_some_and(|slow| slow.from_start && slow.is_at_every_limit()));
    assert_sound(&plan.expect("some seed draws them"), "it bootstraps with every condition at its supported limit");
}

#[test]
fn twenty_seeds_together_exercise_every_workflow_feature() {
    let mut total = Report::default();
    let complete = (0..20).any(|seed| {
        total.add(&Report::of(&sound_run(&short_with(seed, [Feature::Workflows, Feature::Revisions]))));
        !total.features.contains(&0)
    });
    assert!(complete, "{total}");
}

#[test]
fn forty_seeds_together_exercise_conditions_sub_graphs_approvals_and_clean_up() {
    let mut total = Report::default();
    let complete = (0..40).any(|seed| {
        total.add(&Report::of(&sound_run(&short_with(seed, [Feature::Flows, Feature::Tokens]))));
        !total.flows.contains(&0)
    });
    assert!(complete, "{total}");
}

#[test]
fn during_bursts_of_short_tasks_a_forager_returns_a_prefetched_attempt_for_reassignment() {
    let is_returned = (0..10).any(|seed| {
        let plan = short_with(seed, [Feature::AutoPrefetch]);
        assert_sound(&plan, &format!("seed {seed} has bursts"));
        // Without faults, the leader assigns an instance twice only if a forager returned a prefetched attempt.
        let calm = Plan { faults: Vec::new(), ..plan };
        let evidence = run(&calm).expect("it runs").evidence;
        let of_bursts = || evidence.log.changes().filter(|change| change.graph.starts_with("burst-"));
        let mut assigned = std::collections::BTreeSet::new();
        of_bursts()
            .any(|change| change.state == "assigned" && !assigned.insert((change.graph, change.node, change.instance)))
    });
    assert!(is_returned);
}

#[test]
fn an_accepted_attempt_that_waits_in_a_keeper_is_returned_and_runs_once() {
    let is_returned = (0..10).any(|seed| {
        let calm = Plan { faults: Vec::new(), ..short_with(seed, [Feature::AutoPrefetch, Feature::Resources]) };
        let evidence = run(&calm).expect("it runs").evidence;
        let (mut accepted, mut started) = (std::collections::BTreeSet::new(), std::collections::BTreeSet::new());
        let starts = evidence.ledger.iter().filter(|line| line.event == crate::history::LineKind::Start);
        for line in starts.filter(|line| line.graph.starts_with("pipelined-")) {
            assert!(started.insert((&line.graph, &line.node, line.index)), "seed {seed}: {line:?}");
        }
        let mut changes = evidence.log.changes().filter(|change| change.graph.starts_with("pipelined-"));
        changes
            .any(|change| change.state == "running" && !accepted.insert((change.graph, change.node, change.instance)))
    });
    assert!(is_returned);
}

#[test]
fn different_seeds_give_different_traces() {
    let mut plan = short_with(1, []);
    plan.faults.truncate(1);
    let first = run(&plan).expect("it runs").trace;
    plan.seed = 2;
    assert_ne!(first, run(&plan).expect("it runs").trace);
}

#[test]
fn a_disk_that_acknowledges_unsynced_writes_is_caught() {
    let mut plan = short_with(1, []);
    let power_loss = |number: u64| Fault {
        number,
        at: Duration::from_millis(900 * number),
        lasts: Duration::from_millis(100),
        action: FaultAction::PowerLoss(Victim::AllQueens),
        pick: 0,
    };
    plan.faults = (1..=4).map(power_loss).collect();
    assert_sound(&plan, "what is synced survives");
    plan.disks_ack_before_sync = true;
    plan.sync_ms = 50;
    let Verdict::Violated(violated) = judge(&plan) else { panic!("nobody has noticed") };
    assert!(violated.what.iter().any(|what| what.starts_with("S18")), "{:?}", violated.what);
}

#[test]
fn clock_skew_beyond_the_declared_bound_violates_s26_or_l2() {
    let an_hour_ms = 3_600_000;
    let mut plan = short_with(1, []);
    let (at, lasts) = (Duration::from_millis(500), Duration::from_secs(6));
    plan.faults = vec![Fault { number: 1, at, lasts, action: FaultAction::Kill(Victim::AllForagers), pick: 0 }];
    plan.skew_ms = 20;
    assert_sound(&plan, "deadlines pass while there is no forager");
    for wrong_ms in [-an_hour_ms, an_hour_ms] {
        plan.hidden_skew_ms = wrong_ms;
        let Verdict::Violated(violated) = judge(&plan) else { panic!("nobody has noticed {wrong_ms} ms") };
        // The skewed clocks must make nodes expire too late or too early, or never reach their `not_before`.
        let is_of_time = |what: &String| what.starts_with("S26") || what.starts_with("L2");
        assert!(violated.what.iter().any(is_of_time), "{:?}", violated.what);
    }
}

#[test]
fn every_kind_of_fault_is_drawn_by_some_seed() {
    let mut left: Vec<_> = super::nemesis::KINDS.to_vec();
    for seed in 0..200 {
        let kinds = Plan::of(seed).kinds();
        left.retain(|kind| !kinds.contains(kind));
    }
    assert_eq!(left, []);
}

#[test]
fn seeds_draw_clusters_of_three_four_and_five_queens() {
    let numbers: std::collections::BTreeSet<u16> = (0..200).map(|seed| Plan::of(seed).queens).collect();
    assert_eq!(numbers, [3, 4, 5].into());
}

#[test]
fn filtering_a_plan_by_fault_numbers_keeps_exactly_those_faults() {
    let plan = Plan::of(7);
    let numbers = [plan.faults[0].number, plan.faults[2].number];
    let only = plan.clone().only(&numbers);
    assert_eq!(only.faults, [plan.faults[0], plan.faults[2]]);
}

/// Runs a future in virtual time, which advances only when all tasks are idle.
fn simulated<F: Future>(test: F) -> F::Output {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("a runtime for one thread needs nothing").block_on(test)
}

fn new_process(name: &str) -> SimulatedProcess {
    SimulatedProcess::new(name, 1, Random::new(1))
}

/// Spawns a task that increments the returned counter every 100 ms.
fn ticking(process: &SimulatedProcess) -> Arc<AtomicU64> {
    let ticks = Arc::new(AtomicU64::new(0));
    let ticking = ticks.clone();
    process.spawn(Box::pin(async move {
        loop {
            sleep(Duration::from_millis(100)).await;
            ticking.fetch_add(1, Ordering::Relaxed);
        }
    }));
    ticks
}

#[test]
fn tasks_of_a_simulated_process_do_not_run_while_it_is_paused_or_after_it_ends() {
    simulated(async {
        let process = new_process("queen-1");
        let ticks = ticking(&process);
        sleep(Duration::from_millis(450)).await;
        process.pause();
        sleep(Duration::from_secs(5)).await;
        assert_eq!(ticks.load(Ordering::Relaxed), 4);
        process.resume();
        sleep(Duration::from_millis(250)).await;
        let after_resume = ticks.load(Ordering::Relaxed);
        assert!((6..8).contains(&after_resume), "{after_resume}");
        process.end();
        sleep(Duration::from_secs(5)).await;
        assert_eq!(ticks.load(Ordering::Relaxed), after_resume);
        assert_eq!(Arc::strong_count(&ticks), 1, "what its tasks held is gone");
    });
}

#[test]
fn a_busy_loop_that_stops_virtual_time_panics() {
    panics::start_collecting(1);
    simulated(async {
        new_process("queen-1").spawn(Box::pin(async {
            loop {
                tokio::task::yield_now().await;
            }
        }));
        sleep(Duration::from_secs(1)).await;
    });
    let messages = panics::take();
    assert!(messages.len() == 1 && messages[0].contains("queen-1 in life 1 is in a busy loop"), "{messages:?}");
}

#[test]
fn the_monotonic_clock_excludes_suspended_time_and_a_clock_jump_affects_only_the_wall_clock() {
    simulated(async {
        let clocks = Clocks::new(Time::begin(), 0);
        let env = env(&new_process("queen-1"), &clocks);
        let (boot_time, monotonic, wall) = (env.boot_time(), env.monotonic(), env.wall_ms());
        sleep(Duration::from_secs(3)).await;
        clocks.suspended(Duration::from_secs(2));
        clocks.jump(-60_000);
        assert_eq!(env.boot_time(), boot_time + Duration::from_secs(3));
        assert_eq!(env.monotonic(), monotonic + Duration::from_secs(1));
        assert_eq!(env.wall_ms() + 57_000, wall);
    });
}

const HERE: Host = Host(1);
const THERE: Host = Host(2);

#[test]
fn healing_a_link_delivers_blocked_data_in_order_or_resets_the_connection() {
    simulated(async {
        let (mut arrived, mut broken) = (0, 0);
        for seed in 0..40 {
            let fabric = Fabric::new(Random::new(seed));
            let address = THERE.address(1);
            let mut listener = net(&fabric, THERE).listen(&address).await.expect("nobody else listens");
            let mut near = net(&fabric, HERE).connect(&address).await.expect("somebody listens");
            let (mut far, _) = listener.accept().await.expect("somebody came");
            near.write_all(b"before ").await.expect("there is room");
            sleep(Duration::from_millis(20)).await;
            fabric.cut(HERE, THERE);
            near.write_all(b"after").await.expect("nobody knows yet");
            let mut messages = [0; 12];
            far.read_exact(&mut messages[..7]).await.expect("it had arrived");
            assert!(timeout(Duration::from_mins(1), far.read(&mut messages[7..])).await.is_err(), "nothing arrives");
            assert_eq!(fabric.blocked(HERE, THERE), 1);
            fabric.heal(HERE, THERE);
            match far.read_exact(&mut messages[7..]).await {
                Ok(_) => {
                    assert_eq!(&messages, b"before after");
                    arrived += 1;
                }
                Err(error) => {
                    assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
                    broken += 1;
                }
            }
        }
        assert!(arrived > 0 && broken > 0, "{arrived} arrived, {broken} broke");
    });
}

#[test]
fn connect_is_refused_without_a_listener_and_hangs_if_the_host_is_unreachable() {
    simulated(async {
        let fabric = Fabric::new(Random::new(1));
        let (address, here) = (THERE.address(1), net(&fabric, HERE));
        let refused = here.connect(&address).await.err().map(|error| error.kind());
        assert_eq!(refused, Some(std::io::ErrorKind::ConnectionRefused));
        let _listener = net(&fabric, THERE).listen(&address).await.expect("nobody else listens");
        fabric.cut(THERE, HERE);
        assert!(timeout(Duration::from_mins(1), here.connect(&address)).await.is_err(), "no answer comes back");
        fabric.heal(THERE, HERE);
        assert!(here.connect(&address).await.is_ok());
        fabric.power_off(THERE);
        assert!(timeout(Duration::from_mins(1), here.connect(&address)).await.is_err(), "a dark machine is silent");
    });
}

const SYNC_BEHAVIOR: SyncBehavior = SyncBehavior { slow_ms: 0, acks_before_sync: false };

fn disk_recorder() -> DiskRecorder {
    DiskRecorder::new(&Collector::new(Time::begin()), 1)
}

/// Saves a vote, and returns a status that is 0 while the write is pending, 1 once it is durable, and 2 if it failed.
fn save(engine: &SimulatedEngine, vote: &[u8]) -> Arc<AtomicU64> {
    let durable = Arc::new(AtomicU64::new(0));
    let outcome = durable.clone();
    let on_durable =
        Box::new(move |result: Result<(), _>| outcome.store(1 + u64::from(result.is_err()), Ordering::Relaxed));
    engine.save_vote(vote.to_vec(), on_durable);
    durable
}

#[test]
fn a_stalled_disk_syncs_nothing_and_a_crash_can_lose_unsynced_writes() {
    simulated(async {
        let (health, process) = (Health::default(), new_process("queen-1"));
        let engine =
            SimulatedEngine::new(MemoryEngine::held(), disk_recorder(), health.clone(), process.clone(), SYNC_BEHAVIOR);
        let first = save(&engine, b"first");
        let began = Instant::now();
        while first.load(Ordering::Relaxed) == 0 {
            sleep(Duration::from_millis(1)).await;
        }
        assert!(began.elapsed() >= Duration::from_millis(1), "a sync takes time");
        health.stall(true);
        let second = save(&engine, b"second");
        sleep(Duration::from_secs(5)).await;
        assert_eq!((second.load(Ordering::Relaxed), engine.unsynced()), (0, 1));
        assert_eq!(engine.vote().as_deref(), Some(&b"second"[..]), "it can be read");
        process.end();
        assert_eq!(engine.after_crash(0).vote().as_deref(), Some(&b"first"[..]));
        assert_eq!(engine.after_crash(100).vote().as_deref(), Some(&b"second"[..]), "or it got there in time");
    });
}

#[test]
fn a_failed_sync_fails_the_engine_permanently() {
    simulated(async {
        let health = Health::default();
        let engine = SimulatedEngine::new(
            MemoryEngine::held(),
            disk_recorder(),
            health.clone(),
            new_process("queen-1"),
            SYNC_BEHAVIOR,
        );
        health.set(FailureMode::Error);
        let vote = save(&engine, b"vote");
        sleep(Duration::from_millis(50)).await;
        health.set(FailureMode::None);
        assert_eq!((vote.load(Ordering::Relaxed), health.failed()), (2, 1));
        engine.save_fact(Fact::Committed, vec![1], Box::new(|result| assert!(result.is_err(), "nothing is retried")));
    });
}

#[test]
fn the_coverage_check_includes_every_fault_kind_that_plans_draw() {
    let kinds = super::nemesis::KINDS;
    let plans = (0..200).map(Plan::of);
    let actions: Vec<FaultAction> = plans.flat_map(|plan| plan.faults).map(|fault| fault.action).collect();
    assert!(actions.iter().flat_map(|action| action.kinds()).all(|kind| kinds.contains(kind)));
}

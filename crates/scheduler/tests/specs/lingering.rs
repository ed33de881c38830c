//! A program counts against concurrency limits and a schedule's `overlap` policy for as long as it may still run.

use antfarm_model::{
    CatchUp, CostClass, EffectClass, FeatureLevel, ForagerNo, GraphNo, Order, Overlap, Placement, Schedule, Span,
    ToolLimits, WallTime,
};
use antfarm_scheduler::{
    Activation, AttemptId, Command, InstanceId, Instances, LeaseCommand, Refusal, Reply, RestorePlan, Retry,
    ScheduleCommand, State, Tool, Verdict,
};
use expect_test::expect;

use crate::farm::{Farm, cancelled, interrupted, manifest, name};
use crate::policies::concurrency;
use crate::schedules::{every, on_s, put};

const F: ForagerNo = ForagerNo(0);
const NOTHING: [&str; 0] = [];
const GRACE: Span = Span::from_secs(300);
const GRACE_OVER: Span = Span::from_secs(304);
const FIRST: GraphNo = GraphNo(1);

impl Farm {
    fn raise(&mut self, level: FeatureLevel) {
        self.one(Command::RaiseFeatureLevel { level }).expect("a raise is never refused");
    }

    /// Runs the first instance on the forager `f`, declares `f` lost, and registers the forager `spare`.
    fn lose_first(&mut self) -> AttemptId {
        self.work();
        let attempt = self.open(F)[0];
        self.start(F, attempt);
        self.one(Command::Lose { forager: F, incarnation: self.incarnation(F) }).expect("it is registered");
        self.worker_at_level_3("spare");
        attempt
    }

    fn worker_at_level_3(&mut self, forager: &str) {
        let forager = self.worker(forager, 4, 0);
        let (incarnation, level) = (self.incarnation(forager), FeatureLevel::V3);
        self.one(Command::Lease(LeaseCommand::SetLevel { forager, incarnation, level })).expect("it is registered");
    }

    fn blockers(&self) -> Vec<String> {
        self.state.schedule_blockers(&name("s")).iter().map(ToString::to_string).collect()
    }
}

/// A cluster with two tools that each have `max_concurrent: 1`: `pay` is irrevocable, and `call` is guarded with a
/// disconnect grace.
fn limited(level: FeatureLevel) -> Farm {
    let mut farm = Farm::with_policies(Order::Deadline, Placement::RegistryOrder);
    farm.raise(level);
    farm.limit("pay", concurrency(1));
    let manifest = manifest("call", CostClass::Cpu, EffectClass::Guarded);
    let call = Tool { manifest, disconnect_grace: Some(GRACE), limits: concurrency(1) };
    farm.one(Command::define_tool(call)).expect("the level is high enough");
    farm.worker_at_level_3("f");
    farm
}

/// A cluster in which the forager running `g/a[0]` was lost, and `h/a[0]` waits for the same tool.
fn lost(tool: &str, level: FeatureLevel) -> (Farm, AttemptId) {
    let mut farm = limited(level);
    farm.array("g", tool, 1, "");
    farm.array("h", tool, 1, "");
    let attempt = farm.lose_first();
    (farm, attempt)
}

#[test]
fn a_lost_irrevocable_attempt_counts_against_limits_until_its_outcome_is_reported_or_decided() {
    type Release = fn(&mut Farm, AttemptId) -> Result<Reply, Refusal>;
    let releases: [Release; 7] = [
        |farm, attempt| farm.succeed(F, attempt, "1"),
        |farm, attempt| farm.fail(F, attempt),
        |farm, attempt| farm.end(F, attempt, interrupted()),
        |farm, attempt| farm.end(F, attempt, cancelled()),
        |farm, attempt| farm.decide(attempt, Verdict::Fail),
        |farm, attempt| farm.decide(attempt, Verdict::Succeed { result: "1".into() }),
        |farm, attempt| farm.decide(attempt, Verdict::Retry { assume_ended: true }),
    ];
    for (number, release) in releases.into_iter().enumerate() {
        let (mut farm, attempt) = lost("pay", FeatureLevel::V3);
        assert_eq!(farm.work(), NOTHING);
        if number % 2 == 0 {
            farm.fail_over();
        }
        let (forager, instances) = (ForagerNo(1), Instances::one(farm.id("h", "a")));
        let forced = farm.one(Command::Assign { forager, incarnation: farm.incarnation(forager), instances });
        assert_eq!(forced, Err(Refusal::AtLimit));
        release(&mut farm, attempt).expect("it is accepted");
        assert_eq!(farm.work().len(), 1, "release {number}");
    }
}

#[test]
fn a_lost_attempt_counts_against_limits_after_its_graph_is_cancelled_and_its_forager_removed() {
    let (mut farm, attempt) = lost("pay", FeatureLevel::V3);
    farm.one(Command::CancelGraph { graph: FIRST }).expect("it runs");
    assert_eq!(farm.one(Command::RemoveGraph { graph: FIRST, dedupe_window: Span(0) }), Err(Refusal::GraphActive));
    farm.one(Command::RemoveForager { forager: F }).expect("it is lost");
    assert_eq!(farm.work(), NOTHING);
    farm.decide(attempt, Verdict::Fail).expect("it can still be decided");
    assert_eq!(farm.work(), ["h/a to spare"]);
}

#[test]
fn a_lost_program_counts_against_a_limit_that_is_set_later() {
    let (mut farm, _) = lost("pay", FeatureLevel::V3);
    farm.limit("pay", ToolLimits::default());
    farm.limit("pay", concurrency(1));
    assert_eq!(farm.work(), NOTHING);
    farm.limit("pay", concurrency(2));
    assert_eq!(farm.work(), ["h/a to spare"]);
}

#[test]
fn a_lost_attempt_counts_against_limits_only_from_feature_level_3() {
    assert_eq!(lost("pay", FeatureLevel::V2).0.work(), ["h/a to spare"]);
    let (mut farm, _) = lost("pay", FeatureLevel::V2);
    farm.raise(FeatureLevel::V3);
    assert_eq!(farm.work(), NOTHING);
}

#[test]
fn a_lost_program_counts_against_max_parallel() {
    let mut farm = limited(FeatureLevel::V3);
    farm.submit("{id: g, max_parallel: 1, nodes: {a: {tool: pay}, b: {tool: work}}}").expect("it is valid");
    let attempt = farm.lose_first();
    assert_eq!(farm.work(), NOTHING);
    let explained = farm.explain("g", "b");
    assert!(explained.starts_with("graph_at_limit: its graph is at its max_parallel of 1; g/a may"), "{explained}");
    farm.end(F, attempt, interrupted()).expect("it is awaited");
    assert_eq!(farm.work(), ["g/b to spare"]);
}

#[test]
fn a_lost_guarded_attempt_of_a_cancelled_graph_counts_against_limits_until_its_grace_ends() {
    let (mut farm, _) = lost("call", FeatureLevel::V3);
    farm.one(Command::CancelGraph { graph: FIRST }).expect("it runs");
    assert_eq!(farm.work(), NOTHING);
    farm.pass(GRACE_OVER);
    farm.hear(ForagerNo(1));
    assert_eq!(farm.work(), ["lease", "h/a to spare"]);
}

#[test]
fn explain_names_the_program_that_may_still_run() {
    expect![[r"
        tool_at_limit: the tool pay is at its max_concurrent of 1; g/a[0] may still run on forager f and needs a decision
          → its forager reports the end, or `antfarm node decide 'g/a[0]' retry|succeed|fail --fence 11 --why TEXT` (retry also needs --assume-ended)
        tool_at_limit: the tool call is at its max_concurrent of 1; g/a[0] may still run on forager f, which does not respond
          → that forager reports the end, or its lease and any disconnect grace expire
    "]].assert_eq(&["pay", "call"].map(|tool| lost(tool, FeatureLevel::V3).0.explain("h", "a")).concat());
}

/// A schedule of one node whose first run has been submitted.
fn scheduled(tool: &str, overlap: Overlap, level: FeatureLevel) -> Farm {
    let mut farm = limited(level);
    let graph = format!(r#"{{"nodes":{{"a":{{"tool":"{tool}"}}}}}}"#).into();
    farm.one(put(Schedule { graph, ..every(10, overlap, CatchUp::Latest) })).expect("it is valid");
    farm.fire_after(0);
    farm.fire_after(10);
    farm.hear_all();
    farm
}

#[test]
fn a_cancelled_scheduled_run_blocks_the_next_run_until_its_programs_have_ended() {
    for (overlap, level, waiting, after) in [
        (Overlap::Skip, FeatureLevel::V3, "10 cancelled, 20 overlap", "10 cancelled, 20 overlap"),
        (Overlap::Queue, FeatureLevel::V3, "10 cancelled, 20 queued", "10 cancelled, 20 running"),
        (Overlap::Allow, FeatureLevel::V3, "10 cancelled, 20 running", "10 cancelled, 20 running"),
        (Overlap::Queue, FeatureLevel::V2, "10 cancelled, 20 running", "10 cancelled, 20 running"),
    ] {
        let mut farm = scheduled("work", overlap, level);
        farm.work();
        farm.one(Command::CancelGraph { graph: FIRST }).expect("it runs");
        farm.fire_after(10);
        assert_eq!(farm.outcomes(), waiting);
        farm.end(F, farm.open(F)[0], cancelled()).expect("it is open");
        farm.fire_after(0);
        assert_eq!(farm.outcomes(), after);
    }
}

#[test]
fn a_scheduled_run_waits_for_a_cancelled_backfill_instead_of_being_skipped() {
    let mut farm = scheduled("work", Overlap::Skip, FeatureLevel::V3);
    farm.run_all("1");
    farm.one(farm.backfill([990])).expect("the time has passed");
    farm.fire_after(0);
    farm.work();
    farm.one(Command::CancelGraph { graph: GraphNo(2) }).expect("it runs");
    farm.fire_after(10);
    assert_eq!(farm.outcomes(), "10 succeeded, -10 backfill cancelled, 20 queued");
}

#[test]
fn a_blocked_schedule_reports_which_program_may_still_be_running() {
    let mut named = Vec::new();
    for tool in ["call", "pay"] {
        let mut farm = scheduled(tool, Overlap::Queue, FeatureLevel::V3);
        named.extend(farm.blockers());
        let attempt = farm.lose_first();
        farm.one(Command::CancelGraph { graph: FIRST }).expect("it runs");
        farm.fire_after(10);
        assert!(farm.outcomes().ends_with(", 20 queued"), "{}", farm.outcomes());
        named.extend(farm.blockers());
        if tool == "pay" {
            farm.decide(attempt, Verdict::Fail).expect("it needs a decision");
        } else {
            farm.pass(GRACE_OVER);
            farm.hear(ForagerNo(1));
            farm.work();
        }
        assert_eq!(farm.blockers(), NOTHING);
        assert!(farm.state.has_startable_run());
    }
    expect![[r"
        s-19700101T001650Z has not finished
        s-19700101T001650Z/a may still run on forager f, which does not respond
        s-19700101T001650Z has not finished
        s-19700101T001650Z/a may still run on forager f and needs a decision"]]
    .assert_eq(&named.join("\n"));
}

/// A schedule whose first run was cancelled and whose second run is unfinished.
fn second_run(overlap: Overlap, level: FeatureLevel) -> Farm {
    let mut farm = scheduled("work", overlap, level);
    farm.one(Command::CancelGraph { graph: FIRST }).expect("it runs");
    farm.fire_after(10);
    farm.hear_all();
    farm
}

fn retry(farm: &mut Farm) -> Result<Reply, Refusal> {
    farm.one(Command::RetryGraph(Retry { graph: FIRST, run: 1, from: None, repeat_irrevocable: false }))
}

#[test]
fn a_retry_is_refused_while_another_run_of_the_schedule_may_run() {
    for overlap in [Overlap::Skip, Overlap::Queue] {
        let mut farm = second_run(overlap, FeatureLevel::V3);
        let refusal = retry(&mut farm).expect_err("the second run is unfinished").to_string();
        assert!(refusal.contains("overlap, and s-19700101T001700Z has not finished"), "{refusal}");
        farm.work();
        farm.one(Command::CancelGraph { graph: GraphNo(2) }).expect("it runs");
        let refusal = retry(&mut farm).expect_err("its program has not ended").to_string();
        assert!(refusal.contains("s-19700101T001700Z/a is still stopping on forager f"), "{refusal}");
        farm.end(F, farm.open(F)[0], cancelled()).expect("it is open");
        assert_eq!(retry(&mut farm), Ok(Reply::Retried { new: true }));
        assert_eq!(retry(&mut farm), Ok(Reply::Retried { new: false }), "a repeated request does not overlap itself");
    }
}

#[test]
fn a_retry_may_overlap_another_run_if_overlap_is_allow_the_schedule_is_deleted_or_level_is_2() {
    let mut deleted = second_run(Overlap::Skip, FeatureLevel::V3);
    deleted.one(on_s(ScheduleCommand::Delete)).expect("it exists");
    for mut farm in [deleted, second_run(Overlap::Allow, FeatureLevel::V3), second_run(Overlap::Skip, FeatureLevel::V2)]
    {
        assert_eq!(retry(&mut farm), Ok(Reply::Retried { new: true }));
    }
}

/// Restores the state, activates it with a lease of 10 s, and registers `spare`.
fn restore(farm: &mut Farm) {
    let old = std::mem::replace(&mut farm.state, State::new(0));
    farm.state = old.into_restored(RestorePlan { seed: [1, 2], fence_above: 0 });
    farm.elect();
    let activation = Activation { now: WallTime(1_800_000_000_000), random: 1, lease_wait: Span::from_secs(10) };
    farm.one(Command::Activate(activation)).expect("it was restored");
    farm.worker_at_level_3("spare");
}

impl Farm {
    fn work_after(&mut self, span: Span) -> Vec<String> {
        self.pass(span);
        self.hear_all();
        self.work()
    }
}

#[test]
fn after_a_restore_undecided_irrevocable_instances_count_against_limits() {
    let mut farm = limited(FeatureLevel::V2);
    farm.submit("{id: g, nodes: {list: {tool: work}, a: {tool: pay, for_each: {$ref: list}}}}").expect("it is valid");
    restore(&mut farm);
    farm.array("h", "pay", 1, "");
    farm.one(Command::ResumeGraph { graph: FIRST }).expect("it is paused");
    assert_eq!(farm.work_after(Span::from_secs(11)), ["g/list to spare"]);
    farm.succeed(ForagerNo(1), farm.open(ForagerNo(1))[0], "[1, 2]").expect("it is open");
    for index in [1, 0] {
        assert_eq!(farm.work(), NOTHING);
        let instance = InstanceId { index, ..farm.id("g", "a") };
        let fence = farm.instance(instance).closed.last().expect("the restore recorded one").fence;
        farm.decide(AttemptId { instance, fence }, Verdict::Succeed { result: "1".into() }).expect("it is undecided");
    }
    assert_eq!(farm.work(), ["h/a to spare"]);
}

#[test]
fn after_a_restore_graphs_with_max_parallel_or_overlap_limits_wait_for_old_leases_to_expire() {
    let nodes = r#""nodes": {"a": {"tool": "call"}, "b": {"tool": "pure"}}"#;
    let mut farm = limited(FeatureLevel::V3);
    farm.tool("pure", CostClass::Cpu, EffectClass::Pure);
    farm.submit(&format!("{{id: g, max_parallel: 1, {nodes}}}")).expect("it is valid");
    let graph = format!("{{{nodes}}}").into();
    farm.one(put(Schedule { graph, ..every(3_600, Overlap::Skip, CatchUp::Latest) })).expect("it is valid");
    restore(&mut farm);
    farm.forager("p", 4, &["pure"]);
    farm.one(Command::ResumeGraph { graph: FIRST }).expect("it is paused");
    farm.one(Command::Schedule(ScheduleCommand::Trigger { id: name("s"), request: 1 })).expect("it exists");
    farm.fire_after(0);
    farm.submit(&format!("{{id: free, {nodes}}}")).expect("it is valid");
    assert_eq!(farm.work_after(GRACE), ["free/b to p"]);
    assert!(farm.explain("g", "b").starts_with("previous_cluster"), "{}", farm.explain("g", "b"));
    let assigned = farm.work_after(Span::from_secs(15));
    assert!(assigned.iter().any(|one| one.starts_with("g/")), "{assigned:?}");
    assert!(assigned.iter().any(|one| one.starts_with("s-manual") && one.ends_with("/b to p")), "{assigned:?}");
}

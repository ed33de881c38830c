//! A program counts against concurrency limits and a schedule's `overlap` policy for as long as it may still run.

use antfarm_model::{
    CatchUp, CostClass, EffectClass, FeatureLevel, ForagerNo, GraphNo, Order, Overlap, Placement, Schedule, Span,
    ToolLimits, WallTime,
};
use antfarm_scheduler::{
    Activation, AttemptId, Command, InstanceId, Instances, LeaseCommand, Refusal, Reply, Retry, ScheduleCommand, Tool,
    Verdict,
};
use expect_test::expect;

use crate::cluster::{Cluster, cancelled, interrupted, manifest, name};
use crate::policies::concurrency;
use crate::schedules::{every, on_s, put};

const F: ForagerNo = ForagerNo(0);
const NOTHING: [&str; 0] = [];
const GRACE: Span = Span::from_secs(300);
const GRACE_OVER: Span = Span::from_secs(304);
const FIRST: GraphNo = GraphNo(1);

impl Cluster {
    fn raise(&mut self, level: FeatureLevel) {
        self.apply_one(Command::RaiseFeatureLevel { level }).expect("a raise is never refused");
    }

    /// Runs the first instance on the forager `f`, declares `f` lost, and registers the forager `spare`.
    fn lose_first(&mut self) -> AttemptId {
        self.work();
        let attempt = self.open(F)[0];
        self.start(F, attempt);
        self.lose(F);
        self.worker_at_level_3("spare");
        attempt
    }

    fn worker_at_level_3(&mut self, forager: &str) {
        let forager = self.worker(forager, 4, 0);
        let (incarnation, level) = (self.incarnation(forager), FeatureLevel::V3);
        self.apply_one(Command::Lease(LeaseCommand::SetLevel { forager, incarnation, level }))
            .expect("it is registered");
    }

    fn blockers(&self) -> Vec<String> {
        self.state.schedule_blockers(&name("s")).iter().map(ToString::to_string).collect()
    }
}

/// A cluster with two tools that each have `max_concurrent: 1`: `pay` is irrevocable, and `call` is guarded with a
/// disconnect grace.
fn limited(level: FeatureLevel) -> Cluster {
    let mut cluster = Cluster::with_policies(Order::Deadline, Placement::RegistryOrder);
    cluster.raise(level);
    cluster.limit("pay", concurrency(1));
    let manifest = manifest("call", CostClass::Cpu, EffectClass::Guarded);
    let call = Tool { disconnect_grace: Some(GRACE), limits: concurrency(1), ..manifest.into() };
    cluster.apply_one(Command::define_tool(call)).expect("the level is high enough");
    cluster.worker_at_level_3("f");
    cluster
}

/// A cluster in which the forager running `g/a[0]` was lost, and `h/a[0]` waits for the same tool.
fn lost(tool: &str, level: FeatureLevel) -> (Cluster, AttemptId) {
    let mut cluster = limited(level);
    cluster.array("g", tool, 1, "");
    cluster.array("h", tool, 1, "");
    let attempt = cluster.lose_first();
    (cluster, attempt)
}

#[test]
fn a_lost_irrevocable_attempt_counts_against_limits_until_its_outcome_is_reported_or_decided() {
    type Release = fn(&mut Cluster, AttemptId) -> Result<Reply, Refusal>;
    let releases: [Release; 7] = [
        |cluster, attempt| cluster.succeed(F, attempt, "1"),
        |cluster, attempt| cluster.fail(F, attempt),
        |cluster, attempt| cluster.end(F, attempt, interrupted()),
        |cluster, attempt| cluster.end(F, attempt, cancelled()),
        |cluster, attempt| cluster.decide(attempt, Verdict::Fail),
        |cluster, attempt| cluster.decide(attempt, Verdict::Succeed { result: "1".into() }),
        |cluster, attempt| cluster.decide(attempt, Verdict::Retry { assume_ended: true }),
    ];
    for (number, release) in releases.into_iter().enumerate() {
        let (mut cluster, attempt) = lost("pay", FeatureLevel::V3);
        assert_eq!(cluster.work(), NOTHING);
        if number % 2 == 0 {
            cluster.fail_over();
        }
        let (forager, instances) = (ForagerNo(1), Instances::one(cluster.id("h", "a")));
        let forced =
            cluster.apply_one(Command::Assign { forager, incarnation: cluster.incarnation(forager), instances });
        assert_eq!(forced, Err(Refusal::AtLimit));
        release(&mut cluster, attempt).expect("it is accepted");
        assert_eq!(cluster.work().len(), 1, "release {number}");
    }
}

#[test]
fn a_lost_attempt_counts_against_limits_after_its_graph_is_cancelled_and_its_forager_removed() {
    let (mut cluster, attempt) = lost("pay", FeatureLevel::V3);
    cluster.apply_one(Command::Cancel { graph: FIRST, cleanup: None }).expect("it runs");
    assert_eq!(
        cluster.apply_one(Command::RemoveGraph { graph: FIRST, dedupe_window: Span(0) }),
        Err(Refusal::GraphActive)
    );
    cluster.apply_one(Command::RemoveForager { forager: F }).expect("it is lost");
    assert_eq!(cluster.work(), NOTHING);
    cluster.decide(attempt, Verdict::Fail).expect("it can still be decided");
    assert_eq!(cluster.work(), ["h/a to spare"]);
}

#[test]
fn a_lost_irrevocable_attempt_counts_against_a_limit_that_is_set_later() {
    let (mut cluster, _) = lost("pay", FeatureLevel::V3);
    cluster.limit("pay", ToolLimits::default());
    cluster.limit("pay", concurrency(1));
    assert_eq!(cluster.work(), NOTHING);
    cluster.limit("pay", concurrency(2));
    assert_eq!(cluster.work(), ["h/a to spare"]);
}

#[test]
fn a_lost_attempt_counts_against_limits_only_from_feature_level_3() {
    assert_eq!(lost("pay", FeatureLevel::V2).0.work(), ["h/a to spare"]);
    let (mut cluster, _) = lost("pay", FeatureLevel::V2);
    cluster.raise(FeatureLevel::V3);
    assert_eq!(cluster.work(), NOTHING);
}

#[test]
fn a_lost_irrevocable_attempt_counts_against_max_parallel() {
    let mut cluster = limited(FeatureLevel::V3);
    cluster.submit("{id: g, max_parallel: 1, nodes: {a: {tool: pay}, b: {tool: work}}}").expect("it is valid");
    let attempt = cluster.lose_first();
    assert_eq!(cluster.work(), NOTHING);
    let explained = cluster.explain("g", "b");
    assert!(explained.starts_with("graph_at_limit: its graph is at its max_parallel of 1; g/a may"), "{explained}");
    cluster.end(F, attempt, interrupted()).expect("it is awaited");
    assert_eq!(cluster.work(), ["g/b to spare"]);
}

#[test]
fn a_cancelled_graphs_lost_guarded_attempt_counts_against_limits_until_the_disconnect_grace_ends() {
    let (mut cluster, _) = lost("call", FeatureLevel::V3);
    cluster.apply_one(Command::Cancel { graph: FIRST, cleanup: None }).expect("it runs");
    assert_eq!(cluster.work(), NOTHING);
    cluster.advance_time(GRACE_OVER);
    cluster.heartbeat(ForagerNo(1));
    assert_eq!(cluster.work(), ["lease", "h/a to spare"]);
}

#[test]
fn explain_names_the_lost_attempt_that_still_counts_against_a_limit() {
    expect![[r"
        tool_at_limit: the tool pay is at its max_concurrent of 1; g/a[0] may still run on forager f and needs a decision
          → its forager reports the end, or `antfarm node decide 'g/a[0]' retry|succeed|fail --fence 11 --why TEXT` (retry also needs --assume-ended)
        tool_at_limit: the tool call is at its max_concurrent of 1; g/a[0] may still run on forager f, which does not respond
          → that forager reports the end, or its lease and any disconnect grace expire
    "]].assert_eq(&["pay", "call"].map(|tool| lost(tool, FeatureLevel::V3).0.explain("h", "a")).concat());
}

/// A cluster with a schedule for a one-node graph, whose first run has been submitted.
fn scheduled(tool: &str, overlap: Overlap, level: FeatureLevel) -> Cluster {
    let mut cluster = limited(level);
    let graph = format!(r#"{{"nodes":{{"a":{{"tool":"{tool}"}}}}}}"#).into();
    cluster.apply_one(put(Schedule { graph, ..every(10, overlap, CatchUp::Latest) })).expect("it is valid");
    cluster.fire_after(0);
    cluster.fire_after(10);
    cluster.heartbeat_all();
    cluster
}

#[test]
fn a_cancelled_scheduled_run_blocks_the_next_run_until_its_programs_have_ended() {
    for (overlap, level, waiting, after) in [
        (Overlap::Skip, FeatureLevel::V3, "10 cancelled, 20 overlap", "10 cancelled, 20 overlap"),
        (Overlap::Queue, FeatureLevel::V3, "10 cancelled, 20 queued", "10 cancelled, 20 running"),
        (Overlap::Allow, FeatureLevel::V3, "10 cancelled, 20 running", "10 cancelled, 20 running"),
        (Overlap::Queue, FeatureLevel::V2, "10 cancelled, 20 running", "10 cancelled, 20 running"),
    ] {
        let mut cluster = scheduled("work", overlap, level);
        cluster.work();
        cluster.apply_one(Command::Cancel { graph: FIRST, cleanup: None }).expect("it runs");
        cluster.fire_after(10);
        assert_eq!(cluster.outcomes(), waiting);
        cluster.end(F, cluster.open(F)[0], cancelled()).expect("it is open");
        cluster.fire_after(0);
        assert_eq!(cluster.outcomes(), after);
    }
}

#[test]
fn a_scheduled_run_waits_for_a_cancelled_backfill_instead_of_being_skipped() {
    let mut cluster = scheduled("work", Overlap::Skip, FeatureLevel::V3);
    cluster.run_all("1");
    cluster.apply_one(cluster.backfill([990])).expect("the time has passed");
    cluster.fire_after(0);
    cluster.work();
    cluster.apply_one(Command::Cancel { graph: GraphNo(2), cleanup: None }).expect("it runs");
    cluster.fire_after(10);
    assert_eq!(cluster.outcomes(), "10 succeeded, -10 backfill cancelled, 20 queued");
}

#[test]
fn a_blocked_schedule_reports_which_program_may_still_be_running() {
    let mut named = Vec::new();
    for tool in ["call", "pay"] {
        let mut cluster = scheduled(tool, Overlap::Queue, FeatureLevel::V3);
        named.extend(cluster.blockers());
        let attempt = cluster.lose_first();
        cluster.apply_one(Command::Cancel { graph: FIRST, cleanup: None }).expect("it runs");
        cluster.fire_after(10);
        assert!(cluster.outcomes().ends_with(", 20 queued"), "{}", cluster.outcomes());
        named.extend(cluster.blockers());
        if tool == "pay" {
            cluster.decide(attempt, Verdict::Fail).expect("it needs a decision");
        } else {
            cluster.advance_time(GRACE_OVER);
            cluster.heartbeat(ForagerNo(1));
            cluster.work();
        }
        assert_eq!(cluster.blockers(), NOTHING);
        assert!(cluster.state.has_startable_run());
    }
    expect![[r"
        s-19700101T001650Z has not finished
        s-19700101T001650Z/a may still run on forager f, which does not respond
        s-19700101T001650Z has not finished
        s-19700101T001650Z/a may still run on forager f and needs a decision"]]
    .assert_eq(&named.join("\n"));
}

/// A cluster with a schedule whose first run was cancelled and whose second run is unfinished.
fn second_run(overlap: Overlap, level: FeatureLevel) -> Cluster {
    let mut cluster = scheduled("work", overlap, level);
    cluster.apply_one(Command::Cancel { graph: FIRST, cleanup: None }).expect("it runs");
    cluster.fire_after(10);
    cluster.heartbeat_all();
    cluster
}

fn retry(cluster: &mut Cluster) -> Result<Reply, Refusal> {
    cluster.apply_one(Command::from(Retry { graph: FIRST, run: 1, from: None, repeat_irrevocable: false }))
}

#[test]
fn a_graph_retry_is_refused_while_another_run_of_its_schedule_may_still_be_running() {
    for overlap in [Overlap::Skip, Overlap::Queue] {
        let mut cluster = second_run(overlap, FeatureLevel::V3);
        let refusal = retry(&mut cluster).expect_err("the second run is unfinished").to_string();
        assert!(refusal.contains("overlap, and s-19700101T001700Z has not finished"), "{refusal}");
        cluster.work();
        cluster.apply_one(Command::Cancel { graph: GraphNo(2), cleanup: None }).expect("it runs");
        let refusal = retry(&mut cluster).expect_err("its program has not ended").to_string();
        assert!(refusal.contains("s-19700101T001700Z/a is still stopping on forager f"), "{refusal}");
        cluster.end(F, cluster.open(F)[0], cancelled()).expect("it is open");
        assert_eq!(retry(&mut cluster), Ok(Reply::Retried { new: true }));
        assert_eq!(
            retry(&mut cluster),
            Ok(Reply::Retried { new: false }),
            "a repeated request does not overlap itself"
        );
    }
}

#[test]
fn a_retry_may_overlap_another_run_if_the_schedule_allows_it_or_was_deleted_or_at_feature_level_2() {
    let mut deleted = second_run(Overlap::Skip, FeatureLevel::V3);
    deleted.apply_one(on_s(ScheduleCommand::Delete)).expect("it exists");
    for mut cluster in
        [deleted, second_run(Overlap::Allow, FeatureLevel::V3), second_run(Overlap::Skip, FeatureLevel::V2)]
    {
        assert_eq!(retry(&mut cluster), Ok(Reply::Retried { new: true }));
    }
}

/// Restores the state, activates it with a lease of 10 s, and registers `spare`.
fn restore(cluster: &mut Cluster) {
    cluster.restore();
    let activation = Activation { now: WallTime(1_800_000_000_000), random: 1, lease_wait: Span::from_secs(10) };
    cluster.apply_one(Command::Activate(activation)).expect("it was restored");
    cluster.worker_at_level_3("spare");
}

impl Cluster {
    fn work_after(&mut self, span: Span) -> Vec<String> {
        self.advance_time(span);
        self.heartbeat_all();
        self.work()
    }
}

#[test]
fn after_a_restore_undecided_irrevocable_instances_count_against_limits() {
    let mut cluster = limited(FeatureLevel::V2);
    cluster
        .submit("{id: g, nodes: {list: {tool: work}, a: {tool: pay, for_each: {$ref: list}}}}")
        .expect("it is valid");
    restore(&mut cluster);
    cluster.array("h", "pay", 1, "");
    cluster.apply_one(Command::Resume { graph: FIRST, deadlines: None }).expect("it is paused");
    assert_eq!(cluster.work_after(Span::from_secs(11)), ["g/list to spare"]);
    cluster.succeed(ForagerNo(1), cluster.open(ForagerNo(1))[0], "[1, 2]").expect("it is open");
    for index in [1, 0] {
        assert_eq!(cluster.work(), NOTHING);
        let instance = InstanceId { index, ..cluster.id("g", "a") };
        let fence = cluster.instance(instance).closed.last().expect("the restore recorded one").fence;
        cluster
            .decide(AttemptId { instance, fence }, Verdict::Succeed { result: "1".into() })
            .expect("it is undecided");
    }
    assert_eq!(cluster.work(), ["h/a to spare"]);
}

#[test]
fn after_a_restore_graphs_with_max_parallel_or_overlap_limits_wait_for_old_leases_to_expire() {
    let nodes = r#""nodes": {"a": {"tool": "call"}, "b": {"tool": "pure"}}"#;
    let mut cluster = limited(FeatureLevel::V3);
    cluster.tool("pure", CostClass::Cpu, EffectClass::Pure);
    cluster.submit(&format!("{{id: g, max_parallel: 1, {nodes}}}")).expect("it is valid");
    let graph = format!("{{{nodes}}}").into();
    cluster.apply_one(put(Schedule { graph, ..every(3_600, Overlap::Skip, CatchUp::Latest) })).expect("it is valid");
    restore(&mut cluster);
    cluster.forager("p", 4, &["pure"]);
    cluster.apply_one(Command::Resume { graph: FIRST, deadlines: None }).expect("it is paused");
    cluster
        .apply_one(Command::Schedule(ScheduleCommand::TriggerRun {
            id: name("s"),
            request: 1,
            params: [].into(),
            repeats: None,
        }))
        .expect("it exists");
    cluster.fire_after(0);
    cluster.submit(&format!("{{id: free, {nodes}}}")).expect("it is valid");
    assert_eq!(cluster.work_after(GRACE), ["free/b to p"]);
    assert!(cluster.explain("g", "b").starts_with("previous_cluster"), "{}", cluster.explain("g", "b"));
    let assigned = cluster.work_after(Span::from_secs(15));
    assert!(assigned.iter().any(|one| one.starts_with("g/")), "{assigned:?}");
    assert!(assigned.iter().any(|one| one.starts_with("s-manual") && one.ends_with("/b to p")), "{assigned:?}");
}

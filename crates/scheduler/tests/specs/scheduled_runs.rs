//! Runs of a schedule obey its overlap policy, and triggers and backfills can be resent.

use antfarm_model::{CatchUp, FeatureLevel, GraphNo, Limits, Overlap, Schedule, Span, WallTime};
use antfarm_scheduler::{Command, InFlight, Refusal, Reply, Retry, RunKind, ScheduleCommand, ScheduleRecord, foresee};

use crate::cluster::{Cluster, name, submission};
use crate::schedules::{every, on_s, put};

const FIRST: GraphNo = GraphNo(1);

fn cluster(overlap: Overlap) -> Cluster {
    Cluster::with_schedule(every(10, overlap, CatchUp::All))
}

fn trigger(request: u64, params: &[(&str, &str)]) -> Command {
    let params = params.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
    Command::Schedule(ScheduleCommand::TriggerRun { id: name("s"), request, params, repeats: None })
}

impl Cluster {
    /// A command that backfills these times, given in seconds since 1970.
    pub(crate) fn backfill(&self, seconds: impl IntoIterator<Item = u64>) -> Command {
        let times = seconds.into_iter().map(|second| WallTime(second * 1_000)).collect();
        Command::Schedule(ScheduleCommand::Backfill { id: name("s"), version: self.schedule().version(), times })
    }

    fn finish_runs(&mut self) {
        self.run_all("1");
        self.fire_after(0);
    }
}

#[test]
fn the_overlap_policy_decides_whether_an_overlapping_run_is_skipped_queued_or_started() {
    let outcomes = |overlap| {
        let mut cluster = cluster(overlap);
        (0..3).for_each(|_| cluster.fire_after(10));
        cluster.finish_runs();
        cluster.outcomes()
    };
    assert_eq!(outcomes(Overlap::Skip), "10 succeeded, 20..30 (2) overlap");
    assert_eq!(outcomes(Overlap::Queue), "10 succeeded, 20 running, 30 queued");
    assert_eq!(outcomes(Overlap::Allow), "10 succeeded, 20 succeeded, 30 succeeded");
}

#[test]
fn catch_up_runs_are_queued_instead_of_skipped_under_overlap_skip() {
    let mut cluster = cluster(Overlap::Skip);
    cluster.fire_after(20);
    assert_eq!(cluster.outcomes(), "10 running, 20 queued");
}

#[test]
fn a_schedules_queue_and_history_are_bounded() {
    let mut cluster = cluster(Overlap::Queue);
    cluster.fire_after(1_000);
    cluster.fire_after(30);
    assert!(
        cluster.outcomes().starts_with("10 running, 1020..1030 (2) queue_full, 20 queued"),
        "{}",
        cluster.outcomes()
    );
    cluster.apply_one(put(every(10, Overlap::Allow, CatchUp::All))).expect("it is valid");
    cluster.fire_after(0);
    let (totals, kept) = (cluster.schedule().totals(), cluster.schedule().history().len());
    assert_eq!((totals.started, totals.skipped, kept), (101, 2, ScheduleRecord::MAX_HISTORY));
}

#[test]
fn a_retried_graph_blocks_the_next_run_and_its_outcome_stays_in_the_history_after_removal() {
    let mut cluster = cluster(Overlap::Skip);
    cluster.fire_after(10);
    cluster.apply_one(Command::Cancel { graph: FIRST, cleanup: None }).expect("it runs");
    assert_eq!(cluster.outcomes(), "10 cancelled");
    cluster
        .apply_one(Command::from(Retry { graph: FIRST, run: 1, from: None, repeat_irrevocable: false }))
        .expect("it ended");
    cluster.fire_after(10);
    cluster.finish_runs();
    cluster.apply_one(Command::RemoveGraph { graph: FIRST, dedupe_window: Span(0) }).expect("it ended");
    assert_eq!(cluster.outcomes(), "10 succeeded, 20 overlap");
}

#[test]
fn a_schedule_that_is_deleted_and_applied_again_waits_for_its_old_graph() {
    let mut cluster = cluster(Overlap::Queue);
    cluster.fire_after(10);
    let unknown = Err(Refusal::UnknownSchedule(name("s")));
    assert_eq!(cluster.apply(vec![on_s(ScheduleCommand::Delete); 2]), [Ok(Reply::Done), unknown]);
    cluster.fire_after(10);
    cluster.apply_one(put(every(10, Overlap::Queue, CatchUp::All))).expect("it is valid");
    cluster.fire_after(10);
    assert_eq!(cluster.outcomes(), "30 queued");
    cluster.finish_runs();
    assert_eq!(cluster.outcomes(), "30 running");
}

#[test]
fn a_run_whose_graph_is_refused_is_recorded_with_the_cause_and_the_schedule_continues() {
    let mut cluster = cluster(Overlap::Skip);
    cluster.submit("{id: s-19700101T001650Z, nodes: {mine: {tool: noop}}}").expect("it is valid");
    for graph in [
        r#"{"nodes":{"a":{"tool":"noop"}}}"#,
        r#"{"nodes":{"a":{"tool":"gone"}}}"#,
        "{}",
        r#"{"nodes":{"a":{"tool":"noop"}}}"#,
    ] {
        cluster
            .apply_one(put(Schedule { graph: graph.into(), ..every(10, Overlap::Skip, CatchUp::All) }))
            .expect("it is stored");
        cluster.fire_after(10);
    }
    expect_test::expect!["10 the graph id s-19700101T001650Z is already in use, 20 tools without a manifest: gone, 30 is missing the required field nodes, 40 running"].assert_eq(&cluster.outcomes());
}

#[test]
fn a_manual_trigger_is_deduplicated_runs_before_queued_runs_and_works_while_the_schedule_is_paused() {
    let trigger = |request| trigger(request, &[]);
    let mut cluster = cluster(Overlap::Queue);
    cluster.fire_after(20);
    let answers = cluster.apply(vec![trigger(1), trigger(2), trigger(1)]);
    let run = |ms| antfarm_scheduler::Run { time: WallTime(ms), kind: RunKind::Manual };
    let expected = [(1_020_000, true), (1_020_001, true), (1_020_000, false)];
    assert_eq!(answers, expected.map(|(ms, new)| Ok(Reply::Triggered { run: run(ms), new })));
    (0..3).for_each(|_| cluster.finish_runs());
    cluster.apply(vec![on_s(ScheduleCommand::Pause), trigger(2), trigger(3)]);
    cluster.finish_runs();
    assert_eq!(
        cluster.outcomes(),
        "10 succeeded, 20 manual succeeded, 20 manual succeeded, 20 succeeded, 20 manual running"
    );
}

#[test]
fn a_triggers_parameters_stay_with_its_run_through_restarts_and_a_new_timing() {
    let mut cluster = cluster(Overlap::Queue);
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
    cluster.fire_after(10);
    cluster.apply(vec![trigger(1, &[("p", "first")]), trigger(2, &[]), trigger(1, &[("p", "resent")])]);
    cluster.apply_one(put(every(20, Overlap::Queue, CatchUp::All))).expect("it is valid");
    cluster.fire_after(10);
    let params = |cluster: &Cluster| {
        let record = cluster.schedule();
        record.queue().map(|run| record.params_of(run).map_or("-", |it| &it["p"])).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(params(&cluster), "first - -");
    cluster.finish_runs();
    assert_eq!(params(&cluster), "- -");
}

#[test]
fn a_past_time_is_repeated_again_only_once_the_earlier_repeat_is_gone() {
    let (mut cluster, past) = (cluster(Overlap::Queue), WallTime(5_000));
    let repeat = |cluster: &mut Cluster, request| {
        let command = ScheduleCommand::TriggerRun { id: name("s"), request, params: [].into(), repeats: Some(past) };
        cluster.apply_one(Command::Schedule(command))
    };
    assert!(matches!(repeat(&mut cluster, 1), Err(Refusal::UpgradeRequired { needed: FeatureLevel::V4, .. })));
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
    cluster.fire_after(10);
    let Ok(Reply::Triggered { run, new: true }) = repeat(&mut cluster, 1) else { panic!("the first is queued") };
    for request in 2..5 {
        assert_eq!(repeat(&mut cluster, request), Ok(Reply::Triggered { run, new: false }));
        assert_eq!(cluster.schedule().repeat_of(past), Some(run));
        cluster.finish_runs();
    }
    let id = run.graph_id(cluster.schedule().definition());
    let graph = cluster.state.graph_named(id.as_str()).expect("it has run").no;
    cluster.apply_one(Command::RemoveGraph { graph, dedupe_window: Span(0) }).expect("it has finished");
    assert!(matches!(repeat(&mut cluster, 5), Ok(Reply::Triggered { new: true, .. })));
    assert_ne!(cluster.schedule().repeat_of(past), Some(run));
}

#[test]
fn a_triggers_parameters_cannot_change_the_files_that_were_packed() {
    let graph = r#"{"params":{"dir":"a","p":""},"files":["{{ dir }}/x"],"nodes":{"a":{"tool":"noop"}}}"#.into();
    let schedule = Schedule { graph, ..every(10, Overlap::Queue, CatchUp::All) };
    let accepts = |(name, value): (&str, &str)| {
        schedule.with_params(&[(name.to_owned(), value.to_owned())].into(), &Limits::default()).is_ok()
    };
    assert_eq!([("p", "b"), ("dir", "a"), ("dir", "b")].map(accepts), [true, true, false]);
}

#[test]
fn a_triggers_parameters_need_feature_level_4_and_have_a_size_limit() {
    let (mut cluster, limit) = (cluster(Overlap::Queue), ScheduleRecord::MAX_PARAMS_BYTES);
    let of_size = |bytes: usize| trigger(1, &[("p", &"x".repeat(bytes - 65))]);
    let too_early = Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V2 };
    assert_eq!(cluster.apply_one(of_size(limit)), Err(too_early));
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
    assert_eq!(cluster.apply_one(of_size(limit + 1)), Err(Refusal::ParamsTooLarge { bytes: limit + 1, limit }));
    assert!(matches!(cluster.apply_one(of_size(limit)), Ok(Reply::Triggered { new: true, .. })));
}

#[test]
fn a_backfill_skips_times_that_already_ran_even_after_their_graphs_are_removed() {
    let mut cluster = cluster(Overlap::Skip);
    cluster.fire_after(10);
    cluster.finish_runs();
    cluster.apply_one(Command::RemoveGraph { graph: FIRST, dedupe_window: Span(0) }).expect("it ended");
    cluster.advance_time(Span::from_secs(10));
    let request = cluster.backfill([1_000, 1_010, 1_020]);
    assert_eq!(cluster.apply_one(request.clone()), Ok(Reply::Backfilled { queued: 2, existing: 1 }));
    cluster.fire_after(0);
    assert_eq!(cluster.apply_one(request), Ok(Reply::Backfilled { queued: 0, existing: 3 }));
    cluster.finish_runs();
    assert_eq!(cluster.outcomes(), "10 succeeded, 0 backfill succeeded, 20 backfill running");
}

#[test]
fn a_scheduled_run_waits_for_the_running_backfill_graph_and_starts_before_the_queued_ones() {
    let mut cluster = cluster(Overlap::Skip);
    cluster.apply_one(cluster.backfill([980, 990])).expect("they are past");
    cluster.fire_after(0);
    cluster.fire_after(10);
    cluster.finish_runs();
    assert_eq!(cluster.outcomes(), "-20 backfill succeeded, 10 running, -10 queued");
}

#[test]
fn a_backfill_is_limited_to_past_times_that_fit_the_queue_and_a_pause_skips_its_queued_runs() {
    let mut cluster = cluster(Overlap::Skip);
    assert_eq!(cluster.apply_one(cluster.backfill([1_010])), Err(Refusal::InvalidRunTimes));
    cluster.apply_one(cluster.backfill(1..=1_000)).expect("it fits");
    assert!(matches!(cluster.apply_one(cluster.backfill([0])), Err(Refusal::ScheduleQueueFull { .. })));
    cluster.fire_after(0);
    cluster.apply_one(on_s(ScheduleCommand::Pause)).expect("it exists");
    assert_eq!(cluster.outcomes(), "-999 backfill running, -998..0 (999) backfill paused");
}

#[test]
fn speculative_assignment_skips_a_graph_submitted_after_an_uncommitted_scheduled_run() {
    let mut cluster = cluster(Overlap::Skip);
    cluster.advance_time(Span::from_secs(10));
    let (fire, submit) = (cluster.schedule_commands(), submission("{id: g, nodes: {a: {tool: noop}}}"));
    let guesses = |in_flight: &InFlight, commands: Vec<&Command>| {
        foresee(&cluster.state, in_flight, 2, cluster.now, &cluster.liveness, &commands).commands.len()
    };
    let mut in_flight = InFlight::default();
    assert_eq!(guesses(&in_flight, vec![&submit]), 1);
    assert_eq!(guesses(&in_flight, fire.iter().chain([&submit]).collect()), 0);
    in_flight.add(1, &cluster.state, &fire);
    assert_eq!(guesses(&in_flight, vec![&submit]), 0);
}

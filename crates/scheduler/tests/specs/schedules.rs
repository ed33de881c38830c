//! Every scheduled time gets exactly one outcome, through outages, pauses, changes and restores.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{
    CatchUp, Elapsed, Epoch, FeatureLevel, Limits, Overlap, Schedule, ScheduledTime, Span, Timing, WallTime,
};
use antfarm_scheduler::{
    Command, Entry, GraphSource, LoadError, PendingSchedule, Refusal, Reply, RunKind, RunOutcome, RunRecord,
    ScheduleCommand, ScheduleRecord, State,
};
use expect_test::expect;

use crate::cluster::{Cluster, name};

/// The cluster's first wall time, in seconds. Times are printed relative to it.
const START: i64 = 1_000;

pub(crate) fn every(seconds: u64, overlap: Overlap, catch_up: CatchUp) -> Schedule {
    Schedule {
        id: name("s"),
        timing: Timing::Every(Span::from_secs(seconds)),
        timezone: "UTC".into(),
        overlap,
        catch_up,
        graph: r#"{"nodes":{"a":{"tool":"noop"}}}"#.into(),
        params: BTreeMap::new(),
    }
}

#[expect(deprecated, reason = "this is the form that the log returns")]
pub(crate) fn put(schedule: Schedule) -> Command {
    Command::Schedule(ScheduleCommand::Put(Arc::new(schedule)))
}

pub(crate) fn on_s(command: fn(antfarm_model::Name) -> ScheduleCommand) -> Command {
    Command::Schedule(command(name("s")))
}

/// The next scheduled time. These tests treat a cron expression as an interval in seconds. That exercises the code for
/// cron schedules, which must count run times one by one instead of dividing by an interval.
fn next_after(schedule: &Schedule, after: WallTime) -> Option<WallTime> {
    let interval = match &schedule.timing {
        Timing::Every(interval) => interval.0,
        Timing::Cron(seconds) => seconds.parse::<u64>().ok()? * 1_000,
    };
    Some(WallTime((after.0 / interval + 1) * interval))
}

impl Cluster {
    pub(crate) fn with_schedule(schedule: Schedule) -> Self {
        let mut cluster = Self::new();
        cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }, put(schedule)]);
        cluster.forager("f", 4, &["noop"]);
        cluster.fire_after(0);
        cluster
    }

    pub(crate) fn schedule(&self) -> &ScheduleRecord {
        self.state.schedule(&name("s")).expect("it was applied")
    }

    /// The schedule commands that the leader would propose now.
    pub(crate) fn schedule_commands(&self) -> Vec<Command> {
        let pending = self.state.due_schedules(self.now.wall).chain(self.state.startable_schedules()).next();
        pending.iter().flat_map(|pending| commands(pending, self.now.wall)).map(Command::Schedule).collect()
    }

    /// Advances time, then fires due schedules until none is left. Restarts from a snapshot after every entry.
    pub(crate) fn fire_after(&mut self, seconds: u64) {
        self.advance_time(Span::from_secs(seconds));
        while let commands @ [_, ..] = self.schedule_commands().as_slice() {
            let answers = self.apply(commands.to_vec());
            assert!(answers.iter().all(Result::is_ok), "{answers:?}");
            let loaded = State::load(self.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
            assert_eq!(loaded.snapshot().digest(), self.state.snapshot().digest());
            self.state = loaded;
        }
    }

    pub(crate) fn outcomes(&self) -> String {
        let queued = self.schedule().queue().map(|run| format!("{} queued", second(run.time)));
        self.schedule().history().map(describe).chain(queued).collect::<Vec<_>>().join(", ")
    }
}

fn commands(pending: &PendingSchedule, now: WallTime) -> Vec<ScheduleCommand> {
    let (plan, schedule) = (pending.plan(now, &next_after), pending.record().definition());
    let starts = plan.starts.into_iter().map(|run| {
        let build = if run.kind == RunKind::Manual { Schedule::manual_workflow } else { Schedule::workflow };
        let graph = build(schedule, ScheduledTime::utc(run.time), &Limits::default());
        let graph = graph.map(|graph| GraphSource::encode_workflow(&graph).into());
        pending.start(run, graph.map_err(|errors| errors[0].message.as_str().into()))
    });
    plan.advance.into_iter().chain(starts).collect()
}

fn second(time: WallTime) -> i64 {
    time.0.cast_signed() / 1_000 - START
}

fn describe(RunRecord { times, kind, outcome }: &RunRecord) -> String {
    let (first, last, at_least) = (second(times.first), second(times.last), if times.is_exact { "" } else { "+" });
    let times = if first == last { first.to_string() } else { format!("{first}..{last} ({}{at_least})", times.count) };
    let outcome = match outcome {
        RunOutcome::Started { end, .. } => end.map_or("running", |(state, _)| state.as_str()),
        RunOutcome::Skipped(reason) => reason.as_str(),
        RunOutcome::Failed(cause) => cause,
    };
    let kind = if *kind == RunKind::Scheduled { String::new() } else { format!(" {}", kind.as_str()) };
    format!("{times}{kind} {outcome}")
}

#[test]
fn schedules_require_feature_level_2() {
    let answer = Cluster::new().apply_one(put(every(1, Overlap::Skip, CatchUp::Latest)));
    assert!(matches!(answer, Err(Refusal::UpgradeRequired { .. })));
}

#[test]
fn a_new_leader_cannot_fire_the_same_scheduled_time_again() {
    let mut cluster = Cluster::with_schedule(every(10, Overlap::Allow, CatchUp::All));
    cluster.advance_time(Span(9_999));
    assert_eq!(cluster.schedule_commands(), []);
    cluster.advance_time(Span(1));
    let commands = cluster.schedule_commands();
    assert_eq!(cluster.apply(commands.clone()), [Ok(Reply::Done), Ok(Reply::Done)]);
    cluster.elect();
    assert_eq!(cluster.apply(commands), vec![Err(Refusal::ScheduleChanged(name("s"))); 2]);
    assert_eq!(cluster.outcomes(), "10 running");
    assert!(cluster.state.graph_named("s-19700101T001650Z").is_some());
}

#[test]
fn the_catch_up_policy_selects_which_missed_runs_start_after_an_outage() {
    let after = |catch_up, interval, outage| {
        let mut cluster = Cluster::with_schedule(every(interval, Overlap::Allow, catch_up));
        cluster.fire_after(outage);
        cluster.outcomes()
    };
    assert_eq!(after(CatchUp::All, 500, 1_061), "500 running, 1000 running");
    assert_eq!(after(CatchUp::Latest, 500, 1_561), "500..1000 (2) missed, 1500 running");
    assert_eq!(after(CatchUp::None, 500, 1_561), "500..1500 (3) missed");
    assert_eq!(after(CatchUp::None, 500, 560), "500 running", "a failover is within the grace");
}

#[test]
fn a_year_of_missed_runs_is_recorded_as_one_range_and_catch_up_is_bounded() {
    for (timing, range) in [(Timing::Every(Span(1_000)), "31535900"), (Timing::Cron("1".into()), "1001+")] {
        let mut cluster = Cluster::with_schedule(Schedule { timing, ..every(1, Overlap::Queue, CatchUp::All) });
        cluster.fire_after(31_536_000);
        let outcomes = cluster.outcomes();
        assert!(outcomes.starts_with(&format!("1..31535900 ({range}) missed, 31535901 running, ")), "{outcomes}");
        assert_eq!(cluster.schedule().queue().len(), ScheduleRecord::MAX_QUEUED - 1);
        assert_eq!(cluster.schedule().next().map(second), Some(31_536_001));
    }
}

#[test]
fn a_pause_skips_scheduled_times_and_invalidates_runs_proposed_before_it() {
    let mut cluster = Cluster::with_schedule(every(10, Overlap::Queue, CatchUp::All));
    cluster.fire_after(20);
    cluster.advance_time(Span::from_secs(10));
    let stale = cluster.schedule_commands();
    cluster.apply_one(on_s(ScheduleCommand::Pause)).expect("it exists");
    cluster.fire_after(25);
    cluster.apply_one(on_s(ScheduleCommand::Resume)).expect("it exists");
    assert_eq!(cluster.apply(stale), [Err(Refusal::ScheduleChanged(name("s")))]);
    cluster.fire_after(5);
    assert_eq!(cluster.outcomes(), "10 running, 20..50 (4) paused, 60 queued");
}

#[test]
fn updating_a_schedule_affects_only_later_runs_and_an_identical_update_changes_nothing() {
    let (old, new) = (every(10, Overlap::Allow, CatchUp::All), every(4, Overlap::Allow, CatchUp::All));
    let mut cluster = Cluster::with_schedule(old.clone());
    cluster.advance_time(Span::from_secs(25));
    let before = cluster.schedule().clone();
    assert_eq!(cluster.apply_one(put(old.clone())), Ok(Reply::SchedulePut { created: false, changed: false }));
    assert_eq!(*cluster.schedule(), before);
    assert_eq!(cluster.apply_one(put(new)), Ok(Reply::SchedulePut { created: false, changed: true }));
    cluster.fire_after(6);
    cluster.apply_one(put(old)).expect("it is valid");
    cluster.fire_after(10);
    assert_eq!(cluster.outcomes(), "10 running, 20 running, 28 running, 40 running");
    assert_eq!(cluster.schedule().revision(), 3);
}

#[test]
fn no_scheduled_time_repeats_or_fires_early_when_the_wall_clock_is_set_back() {
    let mut cluster = Cluster::with_schedule(every(10, Overlap::Allow, CatchUp::All));
    cluster.fire_after(10);
    cluster.advance_time(Span::from_secs(10));
    let stale = cluster.schedule_commands();
    cluster.now.wall.0 -= 15_000;
    cluster.apply(vec![Command::RewindWall]);
    assert_eq!(cluster.apply(stale)[0], Err(Refusal::InvalidRunTimes));
    cluster.fire_after(14);
    assert_eq!(cluster.outcomes(), "10 running");
    cluster.fire_after(1);
    assert_eq!(cluster.outcomes(), "10 running, 20 running");
}

#[test]
fn a_restored_schedule_is_paused_and_repeats_nothing_that_the_old_cluster_may_have_run() {
    let mut cluster = Cluster::new();
    cluster.advance_time(Span::from_secs(300_000_000)); // so that the clock, not the old fences, sets the restore base
    cluster.apply(vec![
        Command::RaiseFeatureLevel { level: FeatureLevel::V2 },
        put(every(10, Overlap::Queue, CatchUp::All)),
    ]);
    cluster.forager("f", 4, &["noop"]);
    cluster.fire_after(0);
    cluster.fire_after(30);
    cluster.restore();
    cluster.advance_time(Span::from_secs(15));
    cluster.apply_one(cluster.activation()).expect("it is valid");
    cluster.fire_after(10);
    assert!(cluster.schedule().is_paused_by_restore());
    cluster.apply_one(on_s(ScheduleCommand::Resume)).expect("it exists");
    cluster.fire_after(5);
    assert_eq!(
        cluster.outcomes(),
        "300000010 running, 300000020..300000040 (3) restored, 300000050 paused, 300000060 queued"
    );
}

#[test]
fn a_schedule_paused_by_an_operator_is_not_marked_as_paused_by_a_restore() {
    for requests_first in [true, false] {
        let mut cluster = Cluster::with_schedule(every(10, Overlap::Queue, CatchUp::All));
        if requests_first {
            cluster.apply_one(on_s(ScheduleCommand::Pause)).expect("it exists");
        }
        for _ in 0..2 {
            cluster.restore();
            assert_eq!(cluster.schedule().is_paused_by_restore(), !requests_first);
        }
        cluster.apply_one(on_s(ScheduleCommand::Pause)).expect("it exists");
        assert!(cluster.schedule().is_paused() && !cluster.schedule().is_paused_by_restore());
    }
}

#[test]
#[expect(deprecated, reason = "the log returns the released commands")]
fn schedule_commands_and_records_encode_to_their_golden_bytes() {
    let mut schedule = every(10, Overlap::Queue, CatchUp::Latest);
    schedule.graph = r#"{"params":{"p":""},"nodes":{"a":{"tool":"noop"}}}"#.into();
    schedule.params.insert("p".into(), "v".into());
    let mut cluster = Cluster::with_schedule(schedule.clone());
    cluster.advance_time(Span::from_secs(20));
    let mut commands = cluster.schedule_commands();
    commands.extend([
        Command::Schedule(ScheduleCommand::Trigger { id: name("s"), request: 7 }),
        cluster.backfill([990]),
        put(Schedule { timing: Timing::Cron("5".into()), ..schedule }),
    ]);
    assert!(cluster.apply(commands.clone()).iter().all(Result::is_ok));
    commands.extend([ScheduleCommand::Pause, ScheduleCommand::Resume, ScheduleCommand::Delete].map(on_s));
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
    assert_eq!(Entry::decode(&entry.encode()).as_ref(), Ok(&entry));
    let snapshot = cluster.state.snapshot();
    let stored = std::iter::once(entry.encode()).chain(snapshot.records().filter(|record| record[1] == 2));
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    expect![[r#"
        010200010203080d06017301fc40420f0001fc50690f00fc50690f0001010201fc60900f0001fc70b70f000d07017301fc60900f0000002b03010012732d3139373030313031543030313730305a0000010161046e6f6f70027b7d00000000000000000d040173070d0501730101fc301b0f000d000173000135035554430100317b22706172616d73223a7b2270223a22227d2c226e6f646573223a7b2261223a7b22746f6f6c223a226e6f6f70227d7d7d01017001760d0201730d0301730d010173
        0202000002
        0202000b000173000135035554430100317b22706172616d73223a7b2270223a22227d2c226e6f646573223a7b2261223a7b22746f6f6c223a226e6f6f70227d7d7d01017001760206fc40420f00fc60900f0000fc60900f0000000002fc60900f0002fc5f900f00fc301b0f0001fc2f1b0f0002fc50690f00fc50690f000101000102fc60900f00fc60900f00010100000112732d3139373030313031543030313730305afc60900f00000101000107fc60900f0000
        0202000b01010173"#]].assert_eq(&stored.map(hex).collect::<Vec<_>>().join("\n"));
}

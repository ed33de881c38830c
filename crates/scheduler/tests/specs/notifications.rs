//! The outbox gets a notice for each event that needs a person, and schedules have a health.

use std::sync::Arc;

use antfarm_model::{CatchUp, CostClass, DrillId, EffectClass, FeatureLevel, Overlap, Span};
use antfarm_scheduler::{
    AttemptOutcome, Command, Cursor, DrillCommand, DrillOutcome, FailureKind, HealthStatus, LoadError, NotifyCommand,
    ScheduleCommand, ScheduleRecord, State,
};
use expect_test::expect;

use crate::cluster::{Cluster, name};
use crate::schedules::{every, on_s};

const EXPIRED: &str = r#"{"a": {"tool": "noop", "deadline": "1970-01-01T00:00:01Z"}}"#;

fn receivers(names: &[&str]) -> Command {
    NotifyCommand::SetReceivers(names.iter().map(|it| name(it)).collect()).into()
}

impl Cluster {
    fn notified() -> Self {
        let mut cluster = Self::new();
        cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }, receivers(&["team"])]);
        cluster
    }

    fn submit_nodes(&mut self, id: &str, nodes: &str) {
        self.submit(&format!(r#"{{"id": "{id}", "nodes": {nodes}}}"#)).expect("it is valid");
        self.advance_and_work(Span(1));
    }

    /// The notices, after a restart from a snapshot.
    fn notices(&self) -> String {
        let state = State::load(self.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
        assert_eq!(state.outbox(), self.state.outbox());
        let lines = state.outbox().notices(0..u64::MAX).map(|(number, it)| {
            let names =
                [it.graph.as_ref().or(it.schedule.as_ref()).map(antfarm_model::Name::as_str), it.subject.as_deref()];
            format!("{number} {} {}: {}\n", it.kind.as_str(), names.map(Option::unwrap_or_default).join("/"), it.detail)
        });
        lines.collect::<Vec<_>>().concat()
    }

    fn with_expectation(expect_within: Option<Span>) -> Self {
        let mut cluster = Self::notified();
        cluster.add_schedule(expect_within);
        cluster
    }

    /// Adds a schedule `s` of every 10 s.
    fn add_schedule(&mut self, expect_within: Option<Span>) {
        let definition = Arc::new(every(10, Overlap::Skip, CatchUp::All));
        self.apply(vec![Command::Schedule(ScheduleCommand::Apply { definition, bundle: None, expect_within })]);
        self.fire_after(0);
    }

    /// Starts the next run, and lets it fail.
    fn fail_next_run(&mut self) {
        let forager = self.state.foragers().next().expect("it has one").no;
        self.fire_after(10);
        while self.state.unfinished_runs(&name("s")).next().is_some() {
            self.heartbeat_all();
            self.work();
            for attempt in self.open(forager) {
                let (kind, message) = (FailureKind::Exit, "no".into());
                let outcome = AttemptOutcome::FailedPermanently { kind, message };
                self.end(forager, attempt, outcome).expect("it is open");
            }
        }
    }

    fn health(&self) -> (HealthStatus, u64) {
        let health = self.schedule().health(self.now.wall);
        (health.status, health.streak.failures)
    }

    /// Reports the schedule's health as the leader does, and returns the new verdict.
    fn report(&mut self) -> Option<HealthStatus> {
        let reported = self.schedule().unreported(&self.schedule().health(self.now.wall))?;
        self.apply(vec![NotifyCommand::ReportSchedule { id: name("s"), reported, detail: "".into() }.into()]);
        Some(reported.status)
    }
}

#[test]
fn failures_approvals_decisions_and_drills_get_notices_but_canaries_and_cancellations_do_not() {
    let mut cluster = Cluster::notified();
    let id = DrillId(7);
    cluster.submit_nodes("late", EXPIRED);
    cluster.submit_nodes(&format!("{}canary", id.prefix()), EXPIRED);
    cluster.submit_nodes("ask", r#"{"go": {"approval": {"prompt": "Ship?"}, "for_each": [1, 2, 3]}}"#);
    let graph = cluster.id("ask", "go").graph;
    cluster.apply(vec![Command::Cancel { graph, cleanup: None }]);

    cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    let forager = cluster.forager("f", 1, &["pay"]);
    cluster.submit_nodes("bill", r#"{"pay": {"tool": "pay"}}"#);
    cluster.lose(forager);

    let start = DrillCommand::Start { id, plan: "kill-leader".into(), ttl: Span::from_secs(9) };
    let finish = DrillCommand::Finish { id, outcome: DrillOutcome::Failed, results: Vec::new() };
    cluster.apply(vec![Command::Drill(start), Command::Drill(finish)]);
    for _ in 0..2 {
        cluster.apply(vec![NotifyCommand::SetAlarms([("quota".into(), "no room".into())].into()).into()]);
    }
    expect![[r"
        0 graph.failed late/a: it missed its deadline
        1 approval.waiting ask/go[0]: Ship?
        2 decision.waiting bill/pay: its forager was lost while it may have run
        3 drill.failed /drill-0000000000000007: kill-leader
        4 alarm.raised /quota: no room
    "]]
    .assert_eq(&cluster.notices());
}

#[test]
fn a_restored_cluster_announces_each_node_that_needs_a_decision_once() {
    let mut cluster = Cluster::notified();
    cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    cluster.submit_nodes("bill", r#"{"pay": {"tool": "pay", "array": {"count": 3}}, "tip": {"tool": "pay"}}"#);
    crate::files::restore(&mut cluster);
    assert_eq!(cluster.notices(), "");
    cluster.apply(vec![receivers(&["team"])]);
    cluster.apply(vec![receivers(&["team", "new"])]);
    let notices = cluster.notices();
    let subjects: Vec<_> = notices.lines().filter_map(|line| line.split(':').next()).collect();
    assert_eq!(subjects, ["0 decision.waiting bill/pay[0]", "1 decision.waiting bill/tip"]);
}

#[test]
fn the_first_receivers_are_told_if_more_nodes_wait_than_are_announced() {
    let mut cluster = Cluster::notified();
    cluster.apply(vec![receivers(&[])]);
    let nodes: Vec<_> = (0..502).map(|node| format!(r#""n{node}": {{"approval": {{"prompt": "Ship?"}}}}"#)).collect();
    cluster.submit_nodes("ask", &format!("{{{}}}", nodes.join(",")));
    cluster.apply(vec![receivers(&["team"])]);
    let last = "500 approval.waiting /: only 500 were announced; `antfarm node pending` lists all";
    assert_eq!(cluster.notices().lines().last(), Some(last));
}

#[test]
fn a_notice_stays_until_every_receiver_has_it_and_a_new_receiver_gets_only_later_ones() {
    let mut cluster = Cluster::notified();
    let advance = |receiver, delivered| {
        NotifyCommand::Advance { receiver: name(receiver), cursor: Cursor { delivered, sending: delivered } }.into()
    };
    cluster.submit_nodes("first", EXPIRED);
    cluster.apply(vec![receivers(&["team", "new"])]);
    cluster.submit_nodes("second", EXPIRED);
    cluster.apply(vec![advance("team", 99), advance("team", 0)]);
    assert_eq!(cluster.notices(), "1 graph.failed second/a: it missed its deadline\n");
    cluster.apply(vec![receivers(&[])]);
    cluster.submit_nodes("third", EXPIRED);
    assert_eq!(cluster.notices(), "");
}

#[test]
fn a_schedule_counts_failures_beyond_its_history_and_recovers_with_a_success() {
    let mut cluster = Cluster::with_expectation(None);
    cluster.forager("f", 4, &["noop"]);
    let failures = ScheduleRecord::MAX_HISTORY as u64 + 5;
    (0..failures).for_each(|_| cluster.fail_next_run());
    assert_eq!(cluster.health(), (HealthStatus::Failing, failures));
    assert_eq!([cluster.report(), cluster.report()], [Some(HealthStatus::Failing), None]);
    cluster.fire_after(10);
    cluster.heartbeat_all();
    cluster.run_all("null");
    assert_eq!((cluster.health(), cluster.report()), ((HealthStatus::Ok, 0), Some(HealthStatus::Ok)));
}

#[test]
fn a_schedule_is_late_behind_a_stuck_run_or_after_expect_within_but_not_while_it_is_paused() {
    for (expect_within, healthy_runs) in [(None, 3), (Some(Span::from_secs(15)), 1)] {
        let mut cluster = Cluster::with_expectation(expect_within);
        for _ in 0..healthy_runs {
            cluster.fire_after(10);
            assert_eq!(cluster.health().0, HealthStatus::Ok);
        }
        cluster.fire_after(10);
        assert_eq!(cluster.report(), Some(HealthStatus::Late));
        cluster.apply(vec![on_s(ScheduleCommand::Pause)]);
        assert_eq!(cluster.health().0, HealthStatus::Ok);
        cluster.apply(vec![on_s(ScheduleCommand::Resume)]);
        assert_eq!(cluster.report(), None, "a pause is no recovery");
    }
}

#[test]
fn expect_within_counts_from_the_last_run_that_a_pause_skipped() {
    let mut cluster = Cluster::with_expectation(Some(Span::from_secs(15)));
    cluster.apply(vec![on_s(ScheduleCommand::Pause)]);
    cluster.fire_after(61);
    cluster.apply(vec![on_s(ScheduleCommand::Resume)]);
    assert_eq!(cluster.report(), None, "the skipped runs are not recorded yet");
    for seconds in [0, 10] {
        cluster.fire_after(seconds);
        assert_eq!(cluster.report(), None);
    }
    cluster.fire_after(5);
    assert_eq!(cluster.report(), Some(HealthStatus::Late));

    cluster.apply(vec![on_s(ScheduleCommand::Pause), on_s(ScheduleCommand::Resume)]);
    assert_eq!(cluster.health().0, HealthStatus::Late, "this pause skipped no run");
}

#[test]
fn a_pause_that_skips_no_run_sends_nothing_even_if_the_timing_changes_during_it() {
    let expect_within = Some(Span::from_secs(15));
    let mut cluster = Cluster::with_expectation(expect_within);
    cluster.forager("f", 1, &["noop"]);
    for _ in 0..2 {
        cluster.fail_next_run();
    }
    assert_eq!(cluster.report(), Some(HealthStatus::Late));

    let definition = Arc::new(every(3_600, Overlap::Skip, CatchUp::All));
    let change = Command::Schedule(ScheduleCommand::Apply { definition, bundle: None, expect_within });
    cluster.apply(vec![on_s(ScheduleCommand::Pause), change, on_s(ScheduleCommand::Resume)]);
    assert_eq!(cluster.report(), None, "it is not known yet whether the pause skipped a run");
    cluster.fire_after(0);
    assert_eq!((cluster.health(), cluster.report()), ((HealthStatus::Late, 2), None));
}

#[test]
fn expect_within_counts_from_the_last_run_that_a_restore_skipped() {
    let mut cluster = Cluster::notified();
    cluster.advance_time(Span::from_secs(300_000_000)); // so that the clock, not the old fences, sets the restore base
    cluster.add_schedule(Some(Span::from_secs(15)));
    cluster.restore();
    cluster.advance_time(Span::from_secs(61));
    cluster.apply(vec![cluster.activation(), on_s(ScheduleCommand::Resume)]);
    cluster.fire_after(0);
    assert_eq!(cluster.outcomes(), "300000010..300000060 (6) restored");
    assert_eq!(cluster.health().0, HealthStatus::Ok);
    cluster.fire_after(15);
    assert_eq!(cluster.health().0, HealthStatus::Late);
}

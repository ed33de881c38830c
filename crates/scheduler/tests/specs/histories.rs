//! Random histories check that invariants hold after every entry, that replicas agree, that a snapshot is equivalent to
//! the log, and that a command on a range equals the same command on each instance.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, ForagerNo, GraphNo, Incarnation, LogIndex, NodeNo, Span};
use antfarm_scheduler::{
    AttemptId, AttemptOutcome, Attempts, Command, Decision, Entry, FailureKind, GraphSource, InFlight, InstanceId,
    Instances, LoadError, Position, RejectReason, State, Verdict, explain,
};
use proptest::prelude::*;

use crate::cluster::Cluster;

const TOOLS: [(&str, CostClass, EffectClass); 4] = [
    ("pure", CostClass::Cpu, EffectClass::Pure),
    ("same", CostClass::Io, EffectClass::Idempotent),
    ("write", CostClass::Io, EffectClass::Guarded),
    ("pay", CostClass::Model, EffectClass::Irrevocable),
];

/// A random step in a history. Its numbers select among the existing foragers, attempts or graphs.
#[derive(Debug, Clone)]
enum Action {
    Submit(u8, u8),
    Register(u8, bool, bool),
    Work,
    Start(u8),
    End(u8, u8),
    Return(u8, u8),
    /// Starts, ends, returns or rejects a range of attempts, not all of which need be open.
    Range(u8, u8),
    /// A forager immediately fails every attempt that it gets.
    FailAll(u8),
    /// Enough time passes for lost foragers to be removed.
    Forget,
    Duplicate(u8),
    Liveness(u8, u8),
    Graph(u8, u8),
    Drain(u8, bool),
    Decide(u8, u8),
    Pass(u16),
    Elect,
    Restart,
    /// Raises the feature level by one.
    Upgrade,
    /// Upgrades to feature level 2, and sets a work budget so low that even these small graphs exceed it.
    Budget(u32),
    Rewind(u16),
    RemoveForager(u8),
}

fn action() -> impl Strategy<Value = Action> {
    use Action as A;
    prop_oneof![
        2 => any::<(u8, u8)>().prop_map(|(id, shape)| A::Submit(id, shape)),
        1 => any::<(u8, bool, bool)>().prop_map(|(who, proof, rebooted)| A::Register(who, proof, rebooted)),
        6 => Just(A::Work),
        3 => any::<u8>().prop_map(A::Start),
        6 => any::<(u8, u8)>().prop_map(|(which, how)| A::End(which, how)),
        1 => any::<(u8, u8)>().prop_map(|(which, how)| A::Return(which, how)),
        3 => any::<(u8, u8)>().prop_map(|(which, how)| A::Range(which, how)),
        1 => any::<u8>().prop_map(A::FailAll),
        1 => prop::bool::weighted(0.1).prop_map(|long| if long { A::Forget } else { A::Pass(1) }),
        1 => any::<u8>().prop_map(A::Duplicate),
        2 => any::<(u8, u8)>().prop_map(|(who, how)| A::Liveness(who, how)),
        1 => any::<(u8, u8)>().prop_map(|(which, how)| A::Graph(which, how)),
        1 => any::<(u8, bool)>().prop_map(|(who, on)| A::Drain(who, on)),
        1 => any::<(u8, u8)>().prop_map(|(which, how)| A::Decide(which, how)),
        2 => (0_u16..20_000).prop_map(A::Pass),
        1 => Just(A::Elect),
        1 => Just(A::Restart),
        1 => Just(A::Upgrade),
        1 => any::<u16>().prop_map(A::Rewind),
        1 => (1_u32..60).prop_map(A::Budget),
        1 => any::<u8>().prop_map(A::RemoveForager),
    ]
}

/// The test cluster and its command history. A second replica applies the same log, and a third gets each range command
/// split into single instances.
struct History {
    cluster: Cluster,
    replica: State,
    one_by_one: State,
    sent: Vec<Command>,
    term: u64,
}

impl History {
    fn new() -> Self {
        let (replica, one_by_one) = (State::new(0), State::new(0));
        let mut history = Self { cluster: Cluster::new(), replica, one_by_one, sent: Vec::new(), term: 1 };
        history.cluster.now.wall = antfarm_model::WallTime(1_893_455_990_000);
        for (tool, class, effects) in TOOLS {
            history.apply(vec![Command::define_tool(crate::cluster::manifest(tool, class, effects))]);
        }
        history
    }

    fn apply(&mut self, commands: Vec<Command>) {
        let position = Position { index: LogIndex(self.cluster.state.applied().index.0 + 1), term: self.term };
        let Cluster { now, .. } = self.cluster;
        let entry =
            Entry { epoch: self.cluster.state.epoch(self.term), wall: now.wall, elapsed: now.elapsed, commands };
        let ours = self.cluster.state.apply(position, &entry);
        let theirs = self.replica.apply(position, &entry);
        assert_eq!(ours, theirs, "replicas answer alike");
        self.cluster.state.check();
        let taken = entry.commands.iter().zip(&ours.answers).filter(|(_, answer)| answer.is_ok());
        let commands = taken.flat_map(|(command, _)| instance_by_instance(command)).collect();
        self.one_by_one.apply(position, &Entry { commands, ..entry });
        self.sent.extend(entry.commands);
    }

    fn open(&self, which: u8) -> Option<(ForagerNo, AttemptId)> {
        let all: Vec<_> = self.cluster.state.foragers().flat_map(|f| f.attempts().map(|(id, _)| (f.no, *id))).collect();
        all.get(usize::from(which) % all.len().max(1)).copied()
    }

    fn forager(&self, who: u8) -> Option<(ForagerNo, Incarnation)> {
        let all: Vec<_> = self.cluster.state.foragers().map(|f| (f.no, f.incarnation)).collect();
        all.get(usize::from(who) % all.len().max(1)).copied()
    }

    fn perform(&mut self, action: &Action) {
        match action {
            Action::Submit(id, shape) => self.submit(*id, *shape),
            Action::Register(who, proof, rebooted) => self.register(*who, *proof, *rebooted),
            Action::Work => {
                self.cluster.heartbeat_all();
                let commands = self.cluster.decisions(&InFlight::default());
                self.apply(commands);
            }
            Action::Start(which) => {
                if let Some((forager, id)) = self.open(*which) {
                    self.apply(vec![Command::Started { forager, attempts: id.into() }]);
                }
            }
            Action::End(which, how) => {
                if let Some((forager, id)) = self.open(*which) {
                    self.apply(vec![Command::End { forager, attempts: id.into(), outcome: outcome(*how) }]);
                }
            }
            Action::Return(which, how) => {
                let Some((forager, id)) = self.open(*which) else { return };
                let attempts = id.into();
                let reasons = [
                    RejectReason::NoSlot,
                    RejectReason::UnknownTool,
                    RejectReason::Draining,
                    RejectReason::DeadlinePassed,
                    RejectReason::StaleEpoch,
                ];
                self.apply(vec![match reasons.get(usize::from(how % 6)) {
                    Some(reason) => Command::Reject { forager, attempts, reason: *reason },
                    None => Command::Return { forager, attempts },
                }]);
            }
            Action::Range(which, how) => self.range(*which, *how),
            Action::FailAll(who) => self.fail_all(*who),
            Action::Forget => {
                self.cluster.now.elapsed = self.cluster.now.elapsed.plus(Span::from_secs(7 * 24 * 3_600));
                self.apply(Vec::new());
            }
            Action::Duplicate(which) => {
                if let Some(command) = self.sent.get(usize::from(*which) % self.sent.len().max(1)).cloned() {
                    self.apply(vec![command]);
                }
            }
            Action::Liveness(who, how) => {
                let Some((forager, incarnation)) = self.forager(*who) else { return };
                self.apply(vec![match how % 3 {
                    0 => Command::Suspect { forager, incarnation },
                    1 => Command::Trust { forager, incarnation },
                    _ => Command::Lose { forager, incarnation },
                }]);
            }
            Action::Graph(which, how) => self.graph(*which, *how),
            Action::Drain(who, on) => {
                let Some((forager, _)) = self.forager(*who) else { return };
                self.apply(vec![if *on { Command::Drain { forager } } else { Command::Undrain { forager } }]);
            }
            Action::Decide(which, how) => self.decide(*which, *how),
            Action::Pass(span) => {
                let span = Span(u64::from(*span));
                self.cluster.now.wall = self.cluster.now.wall.plus(span);
                self.cluster.now.elapsed = self.cluster.now.elapsed.plus(span);
                self.apply(Vec::new());
            }
            Action::Elect => {
                self.term += 1;
                self.cluster.elect();
                let position = Position { index: LogIndex(self.cluster.state.applied().index.0 + 1), term: self.term };
                self.cluster.state.skip(position);
                self.replica.skip(position);
                self.one_by_one.skip(position);
            }
            Action::Budget(units) => self.lower_budget(*units),
            Action::Rewind(ms) => {
                self.cluster.now.wall.0 -= u64::from(*ms);
                self.apply(vec![Command::RewindWall]);
            }
            Action::Restart => self.restart(),
            Action::Upgrade => {
                let level = FeatureLevel(self.cluster.state.feature_level().0 + 1).min(FeatureLevel::LATEST);
                self.apply(vec![Command::RaiseFeatureLevel { level }]);
            }
            Action::RemoveForager(who) => {
                let Some((forager, _)) = self.forager(*who) else { return };
                self.apply(vec![Command::RemoveForager { forager }]);
            }
        }
    }

    /// Registers healthy foragers, resolves all pending decisions, and checks that every graph then finishes.
    fn heal(&mut self) {
        for who in 0..4 {
            self.register(12 + who, true, false); // `register` gives foragers 12 to 15 all tools
            let all: Vec<ForagerNo> = self.cluster.state.foragers().map(|forager| forager.no).collect();
            self.apply(all.into_iter().map(|forager| Command::Undrain { forager }).collect());
        }
        for _ in 0..200 {
            self.perform(&Action::Pass(15_000));
            self.resume_and_decide();
            self.perform(&Action::Work);
            let open: Vec<_> =
                self.cluster.state.foragers().flat_map(|f| f.attempts().map(|(id, _)| (f.no, *id))).collect();
            let succeeded = || AttemptOutcome::Succeeded { result: r#"{"x":1}"#.into() };
            let end = |(forager, id): (ForagerNo, AttemptId)| Command::End {
                forager,
                attempts: id.into(),
                outcome: succeeded(),
            };
            self.apply(open.into_iter().map(end).collect());
        }
        let stuck = self.cluster.state.graphs_from(GraphNo(0)).find(|graph| graph.finished_at.is_none());
        assert!(stuck.is_none(), "a graph never ends:\n{}", self.cluster.state.render());
        assert_eq!(self.cluster.state.open_count(), 0, "an attempt never ends:\n{}", self.cluster.state.render());
    }

    fn lower_budget(&mut self, units: u32) {
        self.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }, Command::SetWorkBudget { units }]);
    }

    fn resume_and_decide(&mut self) {
        let graphs: Vec<GraphNo> = self.cluster.state.graphs_from(GraphNo(0)).map(|graph| graph.no).collect();
        let mut commands: Vec<_> =
            graphs.iter().map(|graph| Command::Resume { graph: *graph, deadlines: None }).collect();
        for graph in graphs {
            for node in 0..4 {
                for index in 0..4 {
                    let instance = InstanceId { graph, node: NodeNo(node), index };
                    let Some((_, record)) = self.cluster.state.instance(instance) else { continue };
                    let Some(fence) = record.closed.last().map(|closed| closed.fence) else { continue };
                    let verdict = Verdict::Succeed { result: "2".into() };
                    commands.push(Command::Decide(Decision {
                        instance,
                        fence,
                        verdict,
                        by: "ada".into(),
                        why: "".into(),
                    }));
                }
            }
        }
        self.apply(commands);
    }

    fn range(&mut self, which: u8, how: u8) {
        let Some((forager, id)) = self.open(which) else { return };
        let start = id.instance.index.saturating_sub(u32::from(how % 2));
        let instances = Instances { start, len: 1 + u32::from(how / 2 % 4), ..Instances::one(id.instance) };
        let attempts = Attempts { instances, fence: id.fence };
        self.apply(vec![match how / 8 % 4 {
            0 => Command::Started { forager, attempts },
            1 => Command::Return { forager, attempts },
            2 => Command::Reject { forager, attempts, reason: RejectReason::NoSlot },
            _ => Command::End { forager, attempts, outcome: outcome(how / 32) },
        }]);
    }

    fn fail_all(&mut self, who: u8) {
        let Some((forager, _)) = self.forager(who) else { return };
        for _ in 0..8 {
            self.perform(&Action::Work);
            let Some(record) = self.cluster.state.forager(forager) else { return };
            let open: Vec<AttemptId> = record.attempts().map(|(id, _)| *id).collect();
            let failed = |_| AttemptOutcome::Failed { kind: FailureKind::NotStarted, message: "no".into() };
            let ends = open.into_iter().map(|id| Command::End { forager, attempts: id.into(), outcome: failed(id) });
            let ends = ends.collect();
            self.apply(ends);
            self.perform(&Action::Pass(1_000));
        }
    }

    fn submit(&mut self, id: u8, shape: u8) {
        let tool = |n: u8| TOOLS[usize::from(n) % TOOLS.len()].0;
        let (policy, on_deadline) =
            [("fail_graph", "continue"), ("continue", "skip_successors"), ("continue", "fail_graph")]
                [usize::from(shape % 3)];
        let deadline = if shape.is_multiple_of(5) { ", deadline: 2030-01-01T00:00:00Z" } else { "" };
        let text = format!(
            "{{id: g{}, on_failure: {policy}, on_deadline: {on_deadline}, defaults: {{retries: {}}}, nodes: {{a: {{tool: {}{deadline}}}, b: {{tool: {}, array: {{count: {}}}, after: [a]}}, c: {{tool: {}, args: {{$ref: 'b[0]'}}}}, d: {{tool: {}, args: [{{$ref: b}}, {{$ref: 'a#/x'}}]}}}}}}",
            id % 8,
            shape % 3,
            tool(shape),
            tool(shape / 2),
            1 + shape % 4,
            tool(shape / 3),
            tool(shape / 5)
        );
        let graph =
            antfarm_model::document::graph(text.as_bytes(), &antfarm_model::Limits::default()).expect("a good graph");
        self.apply(vec![Command::Submit(GraphSource::Inline(GraphSource::encode(&graph).into()))]);
    }

    fn register(&mut self, who: u8, proof: bool, rebooted: bool) {
        let forager = format!("f{}", who % 4);
        let tools: Vec<&str> = TOOLS.iter().map(|(tool, ..)| *tool).take(1 + usize::from(who / 4 % 4)).collect();
        let mut registration = Cluster::registration(&forager, u32::from(who % 3) + 1, &tools);
        registration.rebooted = rebooted;
        registration.process = [None, Some(1), Some(2)][usize::from(who / 86)];
        if let Some(record) = self.cluster.state.forager_named(&forager) {
            registration.former = proof.then_some(record.incarnation);
            registration.known = record.attempts().map(|(id, _)| *id).step_by(2).collect();
        }
        self.apply(vec![Command::Register(registration)]);
    }

    fn graph(&mut self, which: u8, how: u8) {
        let graph = GraphNo(1 + u64::from(which % 12));
        self.apply(vec![match how % 5 {
            0 => Command::Cancel { graph, cleanup: None },
            1 | 2 => Command::PauseGraph { graph },
            3 => Command::Resume { graph, deadlines: None },
            _ => Command::RemoveGraph { graph, dedupe_window: Span(5_000) },
        }]);
    }

    fn decide(&mut self, which: u8, how: u8) {
        let instance =
            InstanceId { graph: GraphNo(1 + u64::from(which % 12)), node: NodeNo(u32::from(which / 12 % 4)), index: 0 };
        let Some((_, record)) = self.cluster.state.instance(instance) else { return };
        let Some(fence) = record.closed.last().map(|closed| closed.fence) else { return };
        let verdict = match how % 3 {
            0 => Verdict::Retry { assume_ended: how.is_multiple_of(2) },
            1 => Verdict::Succeed { result: r#"{"x":1}"#.into() },
            _ => Verdict::Fail,
        };
        let by = if how.is_multiple_of(5) { "bob" } else { "ada" };
        self.apply(vec![Command::Decide(Decision { instance, fence, verdict, by: by.into(), why: "a test".into() })]);
        self.explain_all();
    }

    /// Checks that every instance has an explanation.
    fn explain_all(&self) {
        let Cluster { state, liveness, policy, now, .. } = &self.cluster;
        for graph in state.graphs_from(GraphNo(0)) {
            for (node, spec) in graph.shape().nodes() {
                for index in 0..spec.instances() {
                    let id = InstanceId { graph: graph.no, node, index };
                    let explained = explain(state, liveness, policy, *now, id).expect("it is there");
                    assert!(!explained.to_string().is_empty() && explained.change() != Some(String::new()));
                }
            }
        }
    }

    /// Restarts the second replica from a snapshot of the first.
    fn restart(&mut self) {
        let snapshot = self.cluster.state.snapshot();
        let records = snapshot.records().map(Ok::<_, LoadError>);
        self.replica = State::load(records).expect("a snapshot loads");
        self.replica.check();
        assert_eq!(self.replica.snapshot().digest(), snapshot.digest());
    }
}

/// Splits a command on a range into one command per instance.
fn instance_by_instance(command: &Command) -> Vec<Command> {
    let Some(range) = range_of(&mut command.clone()).copied() else { return vec![command.clone()] };
    let about = |id| {
        let mut one = command.clone();
        if let Some(range) = range_of(&mut one) {
            *range = Instances::one(id);
        }
        one
    };
    range.iter().map(about).collect()
}

fn range_of(command: &mut Command) -> Option<&mut Instances> {
    if let Command::Assign { instances, .. }
    | Command::Started { attempts: Attempts { instances, .. }, .. }
    | Command::Return { attempts: Attempts { instances, .. }, .. }
    | Command::End { attempts: Attempts { instances, .. }, .. } = command
    {
        Some(instances)
    } else {
        None
    }
}

fn outcome(how: u8) -> AttemptOutcome {
    let failed = |kind| AttemptOutcome::Failed { kind, message: "no".into() };
    match how % 8 {
        0 => AttemptOutcome::Succeeded { result: "null".into() }, // nothing at /x
        1..=3 => AttemptOutcome::Succeeded { result: r#"{"x":1}"#.into() },
        4 => failed(FailureKind::Exit),
        5 => failed(FailureKind::Temporary),
        6 => AttemptOutcome::Cancelled { started: how > 128 },
        _ => AttemptOutcome::Interrupted,
    }
}

/// The number of histories: `PROPTEST_CASES`, or a default that is quick enough to run before every change.
pub(crate) fn cases() -> u32 {
    let default = if cfg!(unoptimized) { 16 } else { 400 }; // `.ci/run` optimizes the scheduler
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(default)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(), ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_and_replicas_agree_in_random_histories(actions in prop::collection::vec(action(), 1..120)) {
        let mut history = History::new();
        for action in &actions {
            history.perform(action);
        }
        prop_assert_eq!(history.cluster.state.snapshot().digest(), history.replica.snapshot().digest());
        prop_assert_eq!(history.cluster.state.snapshot().digest(), history.one_by_one.snapshot().digest());
        history.heal();
        prop_assert_eq!(history.cluster.state.snapshot().digest(), history.replica.snapshot().digest());
        prop_assert_eq!(history.cluster.state.snapshot().digest(), history.one_by_one.snapshot().digest());
    }
}

//! In random histories, a key that is not needed once is never needed or committed again, and committed files change
//! only by a retry.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{Fence, ForagerNo, GraphNo, LogIndex, Namespace, NodeNo, ObjectKey, ProtocolLevel, Span};
use antfarm_scheduler::{
    AttemptId, AttemptOutcome, Command, FailureKind, FilesCommand, GraphRecord, InFlight, InstanceId, Retry, Verdict,
};
use proptest::prelude::*;

use super::{activate, add_forager, key_in, reload, restore, stored, submit, with_store};
use crate::cluster::Cluster;
use crate::histories::cases;

const FORAGERS: [&str; 3] = ["f", "f1", "f2"];

const NODES: [&str; 4] = [
    "a: {tool: note, outputs: x}, b: {tool: work, inputs: a, outputs: y, timeout: 1s}",
    "a: {tool: pay, outputs: x, array: {count: 2}}, b: {tool: note, inputs: a, when: always, outputs: y}",
    "a: {tool: note, outputs: x}, b: {tool: pay, for_each: {$ref: a}, outputs: y}",
    "a: {tool: pay, outputs: x, deadline: +20s}, b: {tool: note, for_each: {$ref: a}, outputs: y, retries: 2}",
];

/// A random step. Its numbers select among the foragers, the graphs or the attempts that were ever assigned.
#[derive(Debug, Clone, Copy)]
enum Action {
    Submit(usize),
    Work,
    Wait(u64),
    Register(usize),
    Suspect(usize),
    Lose(usize),
    Upload(usize),
    End(usize, u8),
    Decide(usize, u8),
    Graph(usize, u8),
    Reload,
    Restore,
}

fn action() -> impl Strategy<Value = Action> {
    let (some, how) = (|| 0..6_usize, any::<u8>);
    prop_oneof![
        2 => some().prop_map(Action::Submit),
        12 => Just(Action::Work),
        3 => (0..8_000_u64).prop_map(Action::Wait),
        4 => some().prop_map(Action::Register),
        3 => some().prop_map(Action::Suspect),
        2 => some().prop_map(Action::Lose),
        2 => some().prop_map(Action::Upload),
        20 => (some(), how()).prop_map(|(at, how)| Action::End(at, how)),
        3 => (some(), how()).prop_map(|(at, how)| Action::Decide(at, how)),
        8 => (some(), how()).prop_map(|(at, how)| Action::Graph(at, how)),
        1 => Just(Action::Reload),
        1 => Just(Action::Restore),
    ]
}

struct History {
    cluster: Cluster,
    /// Every attempt that was ever assigned, oldest first, with its forager and the key that it would report.
    attempts: Vec<(ForagerNo, ObjectKey)>,
    /// The keys that this cluster has called unneeded, which a sweeper may have deleted.
    deleted: BTreeSet<ObjectKey>,
    /// The committed files, by instance and run of its graph.
    committed: BTreeMap<(InstanceId, u32), ObjectKey>,
}

impl History {
    fn new() -> Self {
        let (attempts, deleted, committed) = Default::default();
        let mut history = Self { cluster: with_store(), attempts, deleted, committed };
        for action in [Action::Register(1), Action::Register(2), Action::Submit(1), Action::Submit(2)] {
            history.perform(action);
        }
        history
    }

    fn namespace(&self) -> Namespace {
        self.cluster.state.namespace().expect("it is activated")
    }

    fn perform(&mut self, action: Action) {
        let cluster = &mut self.cluster;
        match action {
            Action::Wait(millis) => cluster.advance_time(Span(millis)),
            Action::Register(at) => {
                let marker = cluster.state.store_marker();
                add_forager(cluster, FORAGERS[at % FORAGERS.len()], ProtocolLevel::V3, marker);
            }
            Action::Work => {
                cluster.heartbeat_all();
                cluster.apply(cluster.decisions(&InFlight::default()));
            }
            Action::Reload => reload(cluster),
            Action::Restore => {
                restore(cluster);
                activate(cluster);
                self.deleted.clear(); // the previous cluster's objects may be gone, and its promises end with it
            }
            Action::Decide(at, how) => self.decide(at, how),
            Action::Submit(_)
            | Action::Suspect(_)
            | Action::Lose(_)
            | Action::Upload(_)
            | Action::End(..)
            | Action::Graph(..) => {
                let commands = self.command(action).into_iter().collect();
                self.cluster.apply(commands);
            }
        }
        self.check();
    }

    fn command(&self, action: Action) -> Option<Command> {
        let state = &self.cluster.state;
        let forager = |at: usize| state.forager_named(FORAGERS[at % FORAGERS.len()]).map(|it| (it.no, it.incarnation));
        let attempt = |at: usize| self.attempts.iter().nth_back(at).or(self.attempts.last()).copied();
        match action {
            Action::Submit(at) => {
                let (id, nodes) = (state.applied().index, NODES[at % NODES.len()]);
                Some(submit(&format!("{{id: g{id}, on_failure: continue, nodes: {{{nodes}}}}}"), None))
            }
            Action::Suspect(at) => forager(at).map(|(forager, incarnation)| Command::Suspect { forager, incarnation }),
            Action::Lose(at) => forager(at).map(|(forager, incarnation)| Command::Lose { forager, incarnation }),
            Action::Upload(at) => {
                attempt(at).map(|(forager, key)| FilesCommand::Uploading { forager, attempt: key.into() }.into())
            }
            Action::End(at, how) => attempt(at).map(|(forager, key)| Command::End {
                forager,
                attempts: AttemptId::from(key).into(),
                outcome: outcome(key, how),
            }),
            Action::Graph(at, how) => {
                let record = state.graphs_from(GraphNo(0)).nth(at % state.graph_count().max(1))?;
                let (graph, run, from) =
                    (record.no, record.run(), (how > 128).then_some(NodeNo(u32::from(how / 8 % 2))));
                Some(match how % 8 {
                    0 => Command::Cancel { graph, cleanup: None },
                    1 => Command::RemoveGraph { graph, dedupe_window: Span(1) },
                    2..=4 => Command::Resume { graph, deadlines: None },
                    _ => Command::from(Retry { graph, run, from, repeat_irrevocable: true }),
                })
            }
            Action::Work
            | Action::Wait(_)
            | Action::Register(_)
            | Action::Decide(..)
            | Action::Reload
            | Action::Restore => None,
        }
    }

    fn decide(&mut self, at: usize, how: u8) {
        let undecided: Vec<_> = self.cluster.state.graphs_from(GraphNo(0)).flat_map(GraphRecord::undecided).collect();
        let Some(&instance) = undecided.get(at % undecided.len().max(1)) else { return };
        let fence = self.cluster.instance(instance).closed.last().expect("there is an attempt to decide about").fence;
        let verdict = match how % 4 {
            0 => Verdict::Fail,
            1 => Verdict::Succeed { result: "[1]".into() },
            _ => Verdict::Retry { assume_ended: true },
        };
        drop(self.cluster.decide(AttemptId { instance, fence }, verdict));
    }

    fn check(&mut self) {
        let (namespace, state) = (self.namespace(), &self.cluster.state);
        for forager in state.foragers() {
            let open = forager.attempts().map(|(id, _)| (forager.no, key_in(namespace, *id)));
            let new: Vec<_> = open.filter(|attempt| !self.attempts.contains(attempt)).collect();
            self.attempts.extend(new);
        }
        // Besides the real keys, ask about those that the next entry could assign, as a lagging replica would be asked.
        let next = state.fence(LogIndex(state.applied().index.0 + 1));
        let variants = |key: ObjectKey| {
            let own = ObjectKey { namespace, ..key };
            [key, own, ObjectKey { fence: next, ..own }, ObjectKey { fence: Fence(key.fence.0 + 1), index: 1, ..own }]
        };
        let keys = self.attempts.iter().flat_map(|(_, key)| variants(*key));
        self.deleted.extend(keys.filter(|key| !state.may_need(key)));
        for key in &self.deleted {
            assert!(key.namespace == namespace && !state.may_need(key), "{key:?} is needed again, or is inherited");
        }
        for graph in state.graphs_from(GraphNo(0)) {
            for (node, _) in graph.shape().nodes() {
                for id in (0..graph.instance_count(node)).map(|index| InstanceId { graph: graph.no, node, index }) {
                    let key = self.cluster.instance(id).outputs().map(|outputs| outputs.key);
                    assert!(key.is_none_or(|key| !self.deleted.contains(&key)), "{id} committed deleted files");
                    let before = key.and_then(|key| self.committed.insert((id, graph.run()), key));
                    let before = before.or_else(|| self.committed.get(&(id, graph.run())).copied());
                    assert_eq!(before, key, "the files of {id} changed without a retry");
                }
            }
        }
    }
}

fn outcome(key: ObjectKey, how: u8) -> AttemptOutcome {
    let failed = |kind| AttemptOutcome::Failed { kind, message: "no".into() };
    match how % 16 {
        0 => failed(FailureKind::Exit),
        1 => failed(FailureKind::Temporary),
        2 => failed(FailureKind::Signal),
        3 => AttemptOutcome::Cancelled { started: how > 128 },
        4 => AttemptOutcome::Interrupted,
        5 => stored(ObjectKey { fence: Fence(key.fence.0 - 1), ..key }, "[1]"),
        6 => stored(key, "[]"),
        _ => stored(key, "[1,2]"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(), ..ProptestConfig::default() })]

    #[test]
    fn files_that_are_not_needed_once_are_never_needed_again(actions in prop::collection::vec(action(), 1..120)) {
        let mut history = History::new();
        for action in actions {
            history.perform(action);
        }
    }
}

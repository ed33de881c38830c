//! A small valid history, for tests that break one property in it.

mod inside;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::check_evidence;
use crate::history::{
    Call, Event, Evidence, FaultKind, ForagerSeen, Goal, GraphShown, GraphSpec, Line, LineKind, NodeSpec, Plan,
    QueenStatus, Record, Tool, What,
};
pub(super) use inside::{BALLOT, attempt, claim, disk, position, progress};

/// A fence above every log index that the event readers received.
pub(super) const UNCOVERED_FENCE: u64 = 130;

/// The last log index. All readers read up to it.
const LAST_INDEX: u64 = 30;

/// The deadline of `g1`'s last node.
pub(super) const DEADLINE_MS: u64 = 10_000;

/// The `not_before` time of `g1`'s last node.
pub(super) const NOT_BEFORE_MS: u64 = 1_100;

/// A builder for the sample history.
pub(super) struct Sample {
    records: Vec<(String, What)>,
    pub(super) ledger: Vec<Line>,
    /// The events that each of the two stream readers received, by log index.
    pub(super) readers: [BTreeMap<u64, Vec<Event>>; 2],
    /// The records that come after those of the event readers, each with its time in milliseconds and its author.
    late: Vec<(u64, String, What)>,
    clock_ms: u64,
    /// The index up to which the readers have read.
    read_upto: u64,
    ops: u64,
}

/// Builds the sample history, applies `change`, and returns the result.
pub(super) fn sample_with(change: impl FnOnce(&mut Sample)) -> Evidence {
    let mut sample = Sample::sound();
    change(&mut sample);
    sample.evidence()
}

/// Asserts that the history violates `property` and no other property.
pub(super) fn assert_violates(property: &str, evidence: &Evidence) {
    let violations: Vec<String> = check_evidence(evidence).iter().map(ToString::to_string).collect();
    assert!(violations.len() == 1 && violations[0].starts_with(property), "for {property}: {violations:?}");
}

/// Asserts that exactly these two properties are violated. A response that violates another property usually breaks
/// linearizability too.
pub(super) fn assert_violates_both(one: &str, other: &str, evidence: &Evidence) {
    let violations: Vec<String> = check_evidence(evidence).iter().map(ToString::to_string).collect();
    let expected = violations.len() == 2 && violations[0].starts_with(one) && violations[1].starts_with(other);
    assert!(expected, "for {one} and {other}: {violations:?}");
}

/// The event for a node's change of state.
pub(super) fn change(graph: &str, node: &str, state: &str, fence: Option<u64>) -> Event {
    Event {
        r#type: "node".into(),
        graph: Some(graph.into()),
        node: Some(node.into()),
        state: Some(state.into()),
        fence,
        ..Event::default()
    }
}

fn of_graph(graph: &str, state: &str, finished: bool) -> Event {
    let (graph, state) = (Some(graph.into()), Some(state.into()));
    Event { r#type: "graph".into(), graph, state, finished: Some(finished), ..Event::default() }
}

fn of_forager(forager: &str, state: &str) -> Event {
    let (forager, state) = (Some(forager.into()), Some(state.into()));
    Event { r#type: "forager".into(), forager, state, ..Event::default() }
}

/// The event for a forager's loss.
pub(super) fn lost(forager: &str) -> Event {
    of_forager(forager, "lost")
}

/// The event for a forager's registration.
pub(super) fn registered(forager: &str) -> Event {
    of_forager(forager, "ready")
}

/// The API's view of a graph in `state`.
pub(super) fn shown(id: &str, state: &str) -> GraphShown {
    let number = id.bytes().map(u64::from).sum();
    GraphShown {
        id: id.into(),
        number,
        digest: format!("digest of {id}"),
        state: state.into(),
        finished: state != "running",
    }
}

/// A forager with 8 slots and the given numbers of open attempts.
pub(super) fn forager(open: u32, open_model: u32) -> ForagerSeen {
    ForagerSeen { name: "forager-1".into(), state: "ready".into(), slots: 8, prefetch: 0, open, open_model }
}

/// The sample's graphs: `g1` has four nodes, `g2` is cancelled, and `g3` has one `echo` node.
pub(super) fn graph(id: &str) -> GraphSpec {
    let say = || NodeSpec::new("say", Tool::Echo { word: "a word".into() }, &[]);
    let write = || NodeSpec::new("write", Tool::Append { ms: 1, guard: false }, &[]);
    let after = NodeSpec {
        deadline_ms: Some(DEADLINE_MS),
        not_before_ms: Some(NOT_BEFORE_MS),
        ..NodeSpec::new("after", Tool::Work, &["write", "say"])
    };
    let nodes = match id {
        "g1" => vec![write(), say(), NodeSpec::new("pay", Tool::Pay, &[]), after],
        "g2" => vec![write()],
        _ => vec![say()],
    };
    GraphSpec::new(id.into(), nodes)
}

fn log() -> BTreeMap<u64, Vec<Event>> {
    let g1 = |node, state, fence| change("g1", node, state, Some(fence));
    BTreeMap::from([
        (2, vec![registered("forager-1")]),
        (5, vec![of_graph("g1", "running", false)]),
        (10, vec![g1("write", "assigned", 10)]),
        (11, vec![g1("say", "assigned", 11)]),
        (12, vec![g1("pay", "assigned", 12)]),
        (13, vec![g1("write", "succeeded", 10), g1("say", "succeeded", 11)]),
        (14, vec![g1("after", "assigned", 14)]),
        (15, vec![g1("pay", "succeeded", 12)]),
        (16, vec![g1("after", "succeeded", 14), of_graph("g1", "succeeded", true)]),
        (17, vec![of_graph("g2", "running", false)]),
        (18, vec![of_graph("g2", "cancelled", true)]),
        (19, vec![of_graph("g3", "running", false)]),
        (20, vec![change("g3", "say", "assigned", Some(20))]),
        (21, vec![change("g3", "say", "succeeded", Some(20)), of_graph("g3", "succeeded", true)]),
        (22, vec![Event { r#type: "tool".into(), tool: Some("work".into()), ..Event::default() }]),
    ])
}

impl Sample {
    fn sound() -> Self {
        let (readers, records, late) = ([log(), log()], Vec::new(), Vec::new());
        let mut sample =
            Self { records, ledger: Vec::new(), readers, late, clock_ms: 0, read_upto: LAST_INDEX, ops: 0 };
        for (node, fence) in [("write", 10), ("pay", 12), ("after", 14)] {
            sample.run("g1", node, fence);
        }
        sample.begin();
        sample.records.extend(inside::sound().map(|what| ("inside".to_owned(), what)));
        for (id, index, state) in [("g1", 6, "succeeded"), ("g2", 17, "cancelled"), ("g3", 19, "succeeded")] {
            let (call, graph) = (Call::Submit { graph: graph(id) }, shown(id, "running"));
            sample.answered(call, (201, index), graph);
            if id == "g2" {
                sample.answered(Call::Cancel { graph: id.into() }, (200, 18), shown(id, state));
            }
            let results = if id == "g2" { json!({}) } else { json!({"say": "a word"}) };
            let mut results: BTreeMap<String, Value> = serde_json::from_value(results).expect("a map");
            if id == "g1" {
                results.extend(
                    [("write", json!(null)), ("pay", json!({"fence": 12})), ("after", json!({"fence": 14}))]
                        .map(|(id, result)| (id.into(), result)),
                );
            }
            sample.records.push(("closing".into(), What::Final { graph: shown(id, state), results }));
        }
        let call = Call::Read { graph: "g1".into(), stale: true };
        let graph = shown("g1", "succeeded");
        sample.answered(call, (200, 30), graph);
        sample
    }

    /// Adds the plan, the polled status, the records from logs and the reached goals.
    fn begin(&mut self) {
        let plan = Plan {
            scenario: "sample".into(),
            seed: 1,
            hosts: false,
            queens: 3,
            foragers: 1,
            slots: 8,
            model_slots: 2,
            auto_prefetch: false,
            faults: vec![FaultKind::Kill],
        };
        let status = |queen, leads| What::Status(QueenStatus { queen, life: 1, epoch: 2, leads });
        let position = |queen| What::Position { queen, life: 1, applied: 30, digest: "aa".into() };
        let reached = |goal| What::Reached { goal, after_ms: Some(300), last_look: String::new() };
        let initial = [
            What::Clock { wall_ms: 2_000, error_ms: 10 },
            What::Plan(plan),
            status(1, true),
            status(2, false),
            position(1),
            position(2),
            What::Leads { queen: 1, life: 1, epoch: 2 },
            What::Learnt { forager: "forager-1".into(), life: 1, epoch: 2 },
            What::Foragers { index: 12, foragers: vec![forager(3, 0)] },
            reached(Goal::Leader),
            reached(Goal::FreshSubmission),
            reached(Goal::AllFinal),
            reached(Goal::Settled),
            reached(Goal::Resumed),
            reached(Goal::ServesAgain),
        ];
        self.records.extend(initial.map(|what| ("harness".to_owned(), what)));
    }

    fn answered(&mut self, call: Call, (status, index): (u16, u64), graph: GraphShown) {
        self.op(call, |op| What::Ok { op, status, index, life: Some(1), graph: Some(graph) });
        self.records.extend(self.late.drain(..).map(|(_, by, what)| (by, what)));
    }

    /// Appends a request from client-1 to queen-1, and its response.
    pub(super) fn op(&mut self, call: Call, answer: impl FnOnce(u64) -> What) {
        self.ops += 1;
        self.add("client-1", What::Invoke { op: self.ops, queen: 1, call });
        self.add("client-1", answer(self.ops));
    }

    /// Appends a record at the end of the history.
    pub(super) fn add(&mut self, by: &str, what: What) {
        self.late.push((self.clock_ms, by.to_owned(), what));
    }

    /// Adds a record before the records of the event stream readers.
    pub(super) fn add_early(&mut self, by: &str, what: What) {
        self.records.push((by.to_owned(), what));
    }

    /// Advances the time of the records that are added next.
    pub(super) fn wait_ms(&mut self, ms: u64) {
        self.clock_ms += ms;
    }

    /// Makes all readers stop at index `last`.
    pub(super) fn read_only_to(&mut self, last: u64) {
        self.readers.iter_mut().for_each(|reader| reader.retain(|index, _| *index <= last));
        self.read_upto = last;
    }

    /// Removes the initial records for which `keep` is false.
    pub(super) fn retain(&mut self, keep: impl Fn(&What) -> bool) {
        self.records.retain(|(_, what)| keep(what));
    }

    /// Changes the results that a graph has at the end.
    pub(super) fn results(&mut self, id: &str, change: impl FnOnce(&mut BTreeMap<String, Value>)) {
        let results = self.records.iter_mut().find_map(|(_, what)| {
            let What::Final { graph, results } = what else { return None };
            (graph.id == id).then_some(results)
        });
        change(results.expect("the graph has an end"));
    }

    /// Adds an event at `index` for all readers.
    pub(super) fn add_event(&mut self, index: u64, event: &Event) {
        self.readers.iter_mut().for_each(|reader| reader.entry(index).or_default().push(event.clone()));
    }

    /// The ledger position of the first line that `node` wrote with the kind `mark`.
    pub(super) fn line(&self, node: &str, mark: LineKind) -> usize {
        self.ledger.iter().position(|line| line.node == node && line.event == mark).expect("the entry exists")
    }

    /// Adds another attempt of a node of `g1` to the ledger.
    pub(super) fn run_again(&mut self, node: &str, fence: u64) {
        self.run("g1", node, fence);
    }

    fn run(&mut self, graph: &str, node: &str, fence: u64) {
        let at = 1_000 + fence * 10;
        let line = |event, at| Line {
            event,
            graph: graph.into(),
            node: node.into(),
            index: 0,
            fence,
            epoch: 2,
            forager: "forager-1".into(),
            at,
            exit: None,
            invocation: None,
            files: None,
            grant: None,
        };
        self.ledger.extend([line(LineKind::Start, at), line(LineKind::End, at + 5)]);
    }

    fn evidence(self) -> Evidence {
        let mut records: Vec<(u64, String, What)> = self.records.into_iter().map(|(by, what)| (0, by, what)).collect();
        for (number, entries) in self.readers.into_iter().enumerate() {
            let by = format!("watch-{}", number + 1);
            let entries = entries.into_iter().map(|(index, events)| What::Entry { index, events });
            let read = std::iter::once(What::Stream { queen: 1, after: 0 }).chain(entries);
            let read = read.chain([What::Read { upto: self.read_upto }]);
            records.extend(read.map(|what| (0, by.clone(), what)));
        }
        records.extend(self.late);
        let records = (0..).zip(records).map(|(seq, (ms, by, what))| Record { at_us: ms * 1_000 + seq, by, seq, what });
        Evidence::new(records.collect(), self.ledger)
    }
}

#[test]
fn the_unchanged_sample_has_no_violations() {
    let violations = check_evidence(&sample_with(|_| {}));
    assert!(violations.is_empty(), "{violations:?}");
}

#[test]
fn records_round_trip_through_json() {
    let evidence = sample_with(|_| {});
    for record in &evidence.records {
        let line = serde_json::to_string(record).expect("it can be written");
        assert_eq!(&serde_json::from_str::<Record>(&line).expect("it can be read"), record, "{line}");
    }
}

/// The evidence of one event reader.
pub(super) fn watched(history: impl IntoIterator<Item = What>) -> Evidence {
    let records = history.into_iter().map(|what| Record { at_us: 0, by: "watch-1".into(), seq: 0, what });
    Evidence::new(records.collect(), Vec::new())
}

//! Fuzzes the decoders of log entries and snapshots. Any input that decodes must apply and leave a valid state.

use std::sync::Arc;

use antfarm_fuzzing::Target;
use antfarm_model::{Args, DrillId, Elapsed, Epoch, FeatureLevel, Graph, Limits, LogIndex, Node, WallTime, document};
use antfarm_scheduler::{Command, DrillOutcome, Entry, GraphSource, LoadError, Position, Reply, State};

use crate::cluster::Cluster;
use crate::{drills, golden};

const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

/// The peak memory of a growing `Vec`, as a multiple of its contents: the old buffer, plus a new one of twice the size.
const GROWTH: usize = 3;

/// Larger graphs are too slow to fuzz, because each instance has a record.
const MOST_INSTANCES: u64 = 10_000;

/// The length of the header that [`GraphSource::encode`] writes before the graph.
const HEADER_BYTES: usize = 3;

fn entry(commands: Vec<Command>) -> Entry {
    Entry { epoch: Epoch(1), wall: WallTime(2_000_000), elapsed: Elapsed(3_000), commands }
}

/// Commands that refer to records in the state of [`golden::cluster`].
fn commands() -> Vec<Command> {
    let mut commands: Vec<Command> = golden::commands().into_iter().map(|(_, command)| command).collect();
    let graph = document::graph(GRAPH.as_bytes(), &Limits::default()).expect("a good graph");
    commands.push(Command::Submit(GraphSource::Inline(GraphSource::encode(&graph).into())));
    let cluster = golden::cluster();
    commands.push(Command::RaiseFeatureLevel { level: FeatureLevel::LATEST });
    commands.extend(reported_drill());
    for forager in cluster.state.foragers() {
        commands.push(Command::RemoveForager { forager: forager.no });
        for (attempt, _) in forager.attempts() {
            commands.push(Command::Started { forager: forager.no, attempts: (*attempt).into() });
            commands.push(Command::Return { forager: forager.no, attempts: (*attempt).into() });
        }
    }
    commands
}

fn reported_drill() -> [Command; 2] {
    [drills::start(DrillId(1)), drills::report(DrillId(1), "transfer", DrillOutcome::Passed)]
}

const GRAPH: &str = "{id: k, nodes: {a: {tool: t, args: [1], retries: 3, not_before: 2026-01-01T00:00:00Z}, b: {tool: t, array: {count: 3}, args: {x: {$ref: 'a#/y'}}, pin: f, deadline: 2030-01-01T00:00:00Z}, c: {tool: t, after: ['b[2]']}}}";

/// The records of a snapshot, each prefixed with its length.
fn framed(state: &State) -> Vec<u8> {
    let framed = |record: Vec<u8>| [&u32::try_from(record.len()).expect("short").to_le_bytes()[..], &record].concat();
    state.snapshot().records().flat_map(framed).collect()
}

fn unframed(mut bytes: &[u8]) -> impl Iterator<Item = Result<Vec<u8>, LoadError>> {
    std::iter::from_fn(move || {
        let (length, rest) = bytes.split_first_chunk::<4>()?;
        let (record, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        bytes = rest;
        Some(Ok(record.to_vec()))
    })
}

fn load(bytes: &[u8]) -> Option<State> {
    State::load(unframed(bytes)).ok()
}

fn apply(state: &mut State, mut entry: Entry) {
    let applied = state.applied();
    let position = Position { index: LogIndex(applied.index.0 + 1), ..applied };
    entry.epoch = state.epoch(position.term);
    state.apply(position, &entry);
}

/// Checks the state's invariants before and after applying all sample commands, then checks a snapshot round trip.
fn is_sound(mut state: State) {
    state.check();
    for command in commands() {
        apply(&mut state, entry(vec![command]));
    }
    apply(&mut state, Entry { wall: WallTime(u64::MAX), elapsed: Elapsed(u64::MAX), ..entry(Vec::new()) });
    state.check();
    check_round_trip(&state);
}

fn check_round_trip(state: &State) {
    let again = load(&framed(state)).expect("a snapshot loads");
    assert_eq!(again.snapshot().digest(), state.snapshot().digest());
}

fn is_large(command: &Command) -> bool {
    let Command::Submit(GraphSource::Inline(bytes)) = command else { return false };
    let graph = antfarm_binary::decode::<Graph>(bytes.get(HEADER_BYTES..).unwrap_or_default());
    graph.is_some_and(|graph| graph.nodes.iter().map(|node| u64::from(node.instances())).sum::<u64>() > MOST_INSTANCES)
}

#[test]
fn fuzzed_log_entries_are_rejected_or_round_trip_and_apply_safely() {
    let cluster = framed(&golden::cluster().state);
    Target::new(FOLDER, "entries_of_the_log")
        .samples(commands().into_iter().map(|command| entry(vec![command]).encode()))
        .sample(entry(commands()).encode())
        .takes(GROWTH * size_of::<Command>() / 2)
        .dense(|elements| entry(vec![golden::commands().remove(13).1; elements]).encode())
        .run(
            |bytes| Entry::decode(bytes).ok(),
            |_, entry| {
                assert_eq!(Entry::decode(&entry.encode()).as_ref(), Ok(&entry));
                if !entry.commands.iter().any(is_large) {
                    let mut state = load(&cluster).expect("it was just written");
                    apply(&mut state, entry);
                    state.check();
                    check_round_trip(&state);
                }
            },
        );
}

#[test]
fn fuzzed_graph_submissions_are_refused_or_leave_a_valid_state() {
    let sample = document::graph(GRAPH.as_bytes(), &Limits::default()).expect("a good graph");
    let one = Node { args: Args { json: "".into(), references: Vec::new() }, ..sample.nodes[0].clone() };
    let graph = move |elements| Graph { nodes: vec![one.clone(); elements], ..sample.clone() };
    let small = graph.clone();
    Target::new(FOLDER, "graphs_of_the_log")
        .sample(GraphSource::encode(&document::graph(GRAPH.as_bytes(), &Limits::default()).expect("a good graph")))
        .takes(100)
        .dense(move |elements| GraphSource::encode(&small(elements)))
        .run(
            |bytes| {
                let mut cluster = Cluster::new();
                cluster.tool("t", antfarm_model::CostClass::Cpu, antfarm_model::EffectClass::Pure);
                let command = Command::Submit(GraphSource::Inline(Arc::from(bytes)));
                if is_large(&command) {
                    return None;
                }
                matches!(cluster.apply_one(command), Ok(Reply::Submitted { .. })).then_some(cluster.state)
            },
            |_, state| is_sound(state),
        );
}

#[test]
fn fuzzed_snapshots_are_rejected_or_load_without_panicking() {
    let mut drilled = golden::cluster();
    drilled.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::LATEST }]);
    drilled.apply(reported_drill().into());
    Target::new(FOLDER, "records_of_snapshots")
        .sample(framed(&golden::cluster().state))
        .sample(framed(&State::new(1)))
        .sample(framed(&drilled.state))
        .takes(100)
        .run(load, |_, state| {
            // Corrupted bytes may load as a state that violates invariants. Snapshot files have checksums against
            // corruption, so here the only guarantee is that loading is safe.
            if std::panic::catch_unwind(|| state.check()).is_ok() {
                is_sound(state);
            }
        });
}

//! Everything about files is stored in format version 3, and its decoders are fuzzed.

use std::sync::Arc;

use antfarm_fuzzing::Target;
use antfarm_model::{CatchUp, Elapsed, Epoch, FeatureLevel, GraphNo, LogIndex, Overlap, WallTime};
use antfarm_scheduler::{
    BackupCommand, CodecError, Command, Entry, FilesCommand, GraphSource, LoadError, Position, Refusal, State,
};

use super::{BUNDLE, MARKER, encoded, key, pipeline, put_bundle, reload, stored, submit, without_store};
use crate::cluster::Cluster;
use crate::pipeline::FORAGER;
use crate::schedules::every;

const NODES: &str = "nodes: {a: {tool: work, outputs: [x, 'out/*']}, b: {tool: work, outputs: y}, \
                     c: {tool: work, inputs: {in/x: a/x, all: b}}}";

fn entry(command: Command) -> Entry {
    Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands: vec![command] }
}

/// A cluster with open attempts, and one command of each kind about files that it accepts in this order.
fn commands() -> (Cluster, Vec<Command>) {
    let pipeline = pipeline(NODES);
    let (forager, incarnation) = (FORAGER, pipeline.cluster.incarnation(FORAGER));
    let (a, b) = (pipeline.attempt("a"), pipeline.attempt("b"));
    let commands = vec![
        FilesCommand::UploadBundle { upload: 1, part: 0, bytes: Arc::from(*b"part") }.into(),
        put_bundle(BUNDLE),
        FilesCommand::KeepBundle { digest: BUNDLE }.into(),
        FilesCommand::SetStore { marker: MARKER, replaces: Some(MARKER) }.into(),
        FilesCommand::ForagerStore { forager, incarnation, marker: Some(MARKER) }.into(),
        FilesCommand::Uploading { forager, attempt: b }.into(),
        Command::Backup(BackupCommand::Begin { taken_at: WallTime(4) }),
        Command::Backup(BackupCommand::Keep { index: LogIndex(pipeline.cluster.state.applied().index.0 + 1) }),
        Command::Backup(BackupCommand::Forget { before: LogIndex(1) }),
        Command::End { forager, attempts: a.into(), outcome: stored(key(a), "1") },
        Command::define_schedule(every(10, Overlap::Skip, CatchUp::All), Some(BUNDLE)),
        submit("{id: h, nodes: {a: {run: ./fit}}}", Some(BUNDLE)),
        submit(&format!("{{id: k, {NODES}}}"), None),
        Command::Upload { upload: 2, part: 0, bytes: encoded("{id: m, nodes: {a: {run: x}}}", Some(BUNDLE)), parts: 1 },
    ];
    (pipeline.cluster, commands)
}

/// The snapshot of a state that has every kind of record about files.
fn records() -> Vec<Vec<u8>> {
    let (mut cluster, commands) = commands();
    let answers = cluster.apply(commands);
    assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    cluster.state.snapshot().records().collect()
}

fn load(records: impl IntoIterator<Item = Vec<u8>>) -> Result<State, LoadError> {
    State::load(records.into_iter().map(Ok))
}

#[test]
fn every_command_about_files_round_trips_and_is_refused_at_feature_level_2() {
    let mut old = Cluster::new();
    old.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }]);
    for command in commands().1 {
        let entry = entry(command.clone());
        assert_eq!(Entry::decode(&entry.encode()).as_ref(), Ok(&entry));
        assert_eq!(entry.check_supported(FeatureLevel::V3), Ok(()));
        assert_eq!(entry.check_supported(FeatureLevel::V2), Err(CodecError::UnknownVersion { found: 3, known: 2 }));
        let refusal = Refusal::UpgradeRequired { needed: FeatureLevel::V3, current: FeatureLevel::V2 };
        assert_eq!(old.apply_one(command), Err(refusal));
    }
}

#[test]
fn a_bundle_that_starts_like_a_graph_of_an_unknown_version_does_not_stop_a_replica() {
    let bytes: Arc<[u8]> = [3, 9, 0, 0].into();
    let put = FilesCommand::PutBundle {
        digest: BUNDLE,
        source: GraphSource::Inline(Arc::clone(&bytes)),
        datasets: Vec::new(),
    };
    for command in [put, FilesCommand::UploadBundle { upload: 1, part: 0, bytes }] {
        assert_eq!(entry(command.into()).check_supported(FeatureLevel::LATEST), Ok(()));
    }
}

#[test]
fn a_graph_without_files_keeps_its_older_format() {
    assert_eq!(encoded("{id: g, nodes: {a: {tool: noop}}}", None)[..3], [3, 1, 0]);
    assert_eq!(encoded("{id: g, nodes: {a: {tool: noop}}}", Some(BUNDLE))[..3], [3, 3, 0]);
}

#[test]
fn a_snapshot_that_lacks_a_used_bundle_is_refused() {
    // Records of version 3 about files have the tag 6, and those of a bundle continue with 2 or 3.
    let is_of_bundle = |record: &Vec<u8>| matches!(record[..], [2, 3, 0, 6, 2 | 3, ..]);
    assert_eq!(records().iter().filter(|record| is_of_bundle(record)).count(), 2);
    let loaded = load(records().into_iter().filter(|record| !is_of_bundle(record)));
    assert!(matches!(loaded, Err(LoadError::OutOfPlace { .. })));
}

#[test]
fn fuzzed_commands_about_files_are_rejected_or_leave_a_valid_state() {
    let (cluster, commands) = commands();
    let before: Vec<_> = cluster.state.snapshot().records().collect();
    Target::new(env!("CARGO_MANIFEST_DIR"), "entries_about_files")
        .samples(commands.into_iter().map(|command| entry(command).encode()))
        .takes(3 * size_of::<Command>() / 2)
        .run(
            |bytes| Entry::decode(bytes).ok(),
            |_, entry| {
                let mut cluster = Cluster::new();
                cluster.state = load(before.clone()).expect("it was just written");
                cluster.apply(entry.commands.into_iter().filter(|command| !is_large(command)).collect());
                reload(&mut cluster);
            },
        );
}

/// Whether the command submits a graph with too many instances to check after each entry.
fn is_large(command: &Command) -> bool {
    let mut state = without_store().state;
    let position = Position { index: LogIndex(state.applied().index.0 + 1), term: 1 };
    state.apply(position, &Entry { commands: vec![put_bundle(BUNDLE), command.clone()], ..entry(Command::RewindWall) });
    state.graphs_from(GraphNo(0)).any(|graph| graph.counts().total() > 10_000)
}

#[test]
fn fuzzed_snapshot_records_about_files_are_rejected_or_load_without_panicking() {
    let records = records();
    let newest = (0..=u8::MAX).zip(&records).filter(|(_, record)| record[1] == 3);
    Target::new(env!("CARGO_MANIFEST_DIR"), "records_about_files")
        .samples(newest.map(|(at, record)| [&[at][..], record].concat()))
        .takes(100)
        .run(
            |bytes| {
                let (at, record) = bytes.split_first()?;
                let mut records = records.clone();
                *records.get_mut(usize::from(*at))? = record.to_vec();
                load(records).ok()
            },
            |_, state| {
                let again = load(state.snapshot().records()).expect("what was loaded can be stored");
                assert_eq!(again.snapshot().digest(), state.snapshot().digest());
            },
        );
}

#[test]
fn a_schedule_without_a_bundle_is_stored_as_the_released_command() {
    let schedule = every(10, Overlap::Skip, CatchUp::All);
    let current = entry(Command::define_schedule(schedule.clone(), None));
    assert_eq!(current.feature_level(), FeatureLevel::V2);
    assert_eq!(current.encode(), entry(crate::schedules::put(schedule)).encode());
}

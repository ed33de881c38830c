//! The feature level decides which commands are accepted and which format versions are written.

use std::sync::Arc;

use antfarm_model::{Elapsed, Epoch, FeatureLevel, ForagerNo, Span, WallTime};
use antfarm_scheduler::{CodecError, Command, Entry, GraphSource, LoadError, Refusal, Reply, State};

use crate::cluster::{Cluster, name};
use crate::golden;

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };

fn entry(commands: Vec<Command>) -> Entry {
    Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands }
}

#[test]
fn a_newer_command_is_refused_until_the_feature_level_is_raised() {
    let mut cluster = Cluster::new();
    let forager = cluster.forager("f", 1, &[]);
    cluster.lose(forager);
    let remove = Command::RemoveForager { forager };
    let refusal = Refusal::UpgradeRequired { needed: FeatureLevel::V2, current: FeatureLevel::V1 };
    assert!(refusal.to_string().contains("`antfarm cluster upgrade`"));
    assert_eq!(cluster.apply(vec![remove.clone(), RAISE, remove]), [Err(refusal), Ok(Reply::Done), Ok(Reply::Done)]);
    assert!(cluster.state.forager_named("f").is_none());
}

#[test]
fn the_feature_level_never_decreases() {
    let mut cluster = Cluster::new();
    cluster.apply(vec![RAISE, RAISE, Command::RaiseFeatureLevel { level: FeatureLevel::V1 }]);
    assert_eq!(cluster.state.feature_level(), FeatureLevel::V2);
}

#[test]
fn the_feature_level_is_part_of_snapshots_and_digests() {
    let (mut raised, mut unchanged) = (golden::cluster(), golden::cluster());
    raised.apply(vec![RAISE]);
    unchanged.apply(Vec::new());
    assert_ne!(raised.state.snapshot().digest(), unchanged.state.snapshot().digest());
    assert!(unchanged.state.snapshot().records().all(|record| record[1..3] == [1, 0]));
    assert_eq!(raised.state.snapshot().records().nth(1), Some(vec![2, 2, 0, 0, 2]));
    let loaded = State::load(raised.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    assert_eq!(loaded.feature_level(), FeatureLevel::V2);
}

#[test]
fn format_version_2_entries_match_the_golden_bytes() {
    let forager = ForagerNo(7);
    let entry = entry(vec![RAISE, Command::RemoveForager { forager }, Command::Drain { forager }]);
    assert_eq!(entry.encode(), [1, 2, 0, 1, 2, 3, 3, 1, 2, 2, 7, 0, 10, 7]);
    assert_eq!(Entry::decode(&entry.encode()), Ok(entry));
}

#[test]
fn a_build_limited_to_feature_level_2_refuses_the_entry_that_raises_the_level_to_3() {
    let raise = entry(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    assert_eq!(raise.encode()[..3], [1, 3, 0]);
    assert_eq!(raise.check_supported(FeatureLevel::V2), Err(CodecError::UnknownVersion { found: 3, known: 2 }));
}

#[test]
fn a_build_limited_to_feature_level_3_refuses_the_entry_that_raises_the_level_to_4() {
    let raise = entry(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
    assert_eq!(raise.encode(), [1, 4, 0, 1, 2, 3, 1, 0, 0, 1, 4]);
    assert_eq!(raise.check_supported(FeatureLevel::V3), Err(CodecError::UnknownVersion { found: 4, known: 3 }));
    assert_eq!(Entry::decode(&raise.encode()), Ok(raise));
}

#[test]
fn an_unknown_format_version_is_refused_in_entries_snapshots_and_graphs() {
    let unknown = CodecError::UnknownVersion { found: 5, known: 4 };
    assert_eq!(Entry::decode(&[1, 5, 0]), Err(unknown.clone()));
    let loaded = State::load([Ok::<_, LoadError>(vec![2, 5, 0])]);
    assert_eq!(loaded.err(), Some(LoadError::BadRecord { number: 0, error: unknown.clone() }));
    let check = |command| entry(vec![command]).check_supported(FeatureLevel::LATEST);
    assert_eq!(check(Command::RaiseFeatureLevel { level: FeatureLevel(5) }), Err(unknown));
    for version in [5, 6] {
        let bytes: Arc<[u8]> = [3, version, 0, 9].into();
        let upload = |part| Command::Upload { upload: 1, part, bytes: bytes.clone(), parts: 2 };
        for command in [Command::Submit(GraphSource::Inline(bytes.clone())), upload(0)] {
            assert!(
                matches!(check(command), Err(CodecError::UnknownVersion { found, .. }) if found == u16::from(version))
            );
        }
        assert_eq!(check(upload(1)), Ok(()), "only the first part has a header");
    }
}

#[test]
fn only_a_lost_forager_can_be_removed_and_its_name_can_then_be_reused() {
    let mut cluster = Cluster::new();
    cluster.apply(vec![RAISE]);
    let forager = cluster.forager("f", 1, &["noop"]);
    cluster.submit("{id: g, nodes: {a: {tool: noop, pin: f}}}").expect("it is valid");
    cluster.work();
    assert_eq!(cluster.apply_one(Command::RemoveForager { forager }), Err(Refusal::ForagerNotLost(name("f"))));
    cluster.lose(forager);
    assert_eq!(cluster.apply_one(Command::RemoveForager { forager }), Ok(Reply::Done));
    assert_eq!(cluster.apply_one(Command::RemoveForager { forager }), Err(Refusal::UnknownForager));
    cluster.advance_time(Span::from_secs(60));
    let again = cluster.forager("f", 1, &["noop"]);
    cluster.work();
    assert_eq!(cluster.open(again).len(), 1, "the pinned node runs on the new registration");
}

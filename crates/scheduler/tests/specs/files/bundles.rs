//! A bundle is stored once, and lives while a graph or a schedule uses it or it was recently asked for.

use std::sync::Arc;

use antfarm_model::{CatchUp, ContentDigest, GraphNo, Overlap, Span};
use antfarm_scheduler::{Command, FilesCommand, GraphSource, Refusal, Reply, ScheduleCommand, StoredBundle};

use super::{BUNDLE, put_bundle, reload, submit, without_store};
use crate::cluster::{Cluster, name};
use crate::schedules::{every, on_s};

const GRAPH: &str = "{id: g, nodes: {a: {run: ./fit}}}";
const OTHER: ContentDigest = ContentDigest([8; 32]);
const ALMOST: Span = Span(StoredBundle::KEPT_FOR.0 - 1);

fn has_after(cluster: &mut Cluster, span: Span) -> bool {
    reload(cluster);
    cluster.advance_time(span);
    cluster.state.bundle(&BUNDLE).is_some()
}

fn remove(cluster: &mut Cluster, graph: GraphNo) {
    let remove = Command::RemoveGraph { graph, dedupe_window: Span::from_secs(86_400) };
    assert_eq!(
        cluster.apply(vec![Command::Cancel { graph, cleanup: None }, remove]),
        [Ok(Reply::Done), Ok(Reply::Done)]
    );
}

fn put_schedule(bundle: Option<ContentDigest>) -> Command {
    Command::define_schedule(every(10, Overlap::Allow, CatchUp::All), bundle)
}

fn upload(part: u32, bytes: &[u8]) -> Command {
    FilesCommand::UploadBundle { upload: 4, part, bytes: bytes.into() }.into()
}

fn put_uploaded(parts: u32) -> Command {
    FilesCommand::PutBundle { digest: BUNDLE, source: GraphSource::Uploaded { upload: 4, parts }, datasets: Vec::new() }
        .into()
}

#[test]
fn an_unused_bundle_expires_ten_minutes_after_it_was_last_put_or_kept() {
    let keep = || Command::from(FilesCommand::KeepBundle { digest: BUNDLE });
    let mut cluster = without_store();
    assert_eq!(cluster.apply_one(keep()), Err(Refusal::UnknownBundle(BUNDLE)));
    for renew in [put_bundle(BUNDLE), keep(), put_bundle(BUNDLE)] {
        assert_eq!(cluster.apply_one(renew), Ok(Reply::Done));
        assert!(has_after(&mut cluster, ALMOST));
        assert_eq!(cluster.state.bundle_totals(), (1, 7));
    }
    assert!(!has_after(&mut cluster, Span(1)));
    assert_eq!(cluster.state.bundle_totals(), (0, 0));
}

#[test]
fn a_bundle_is_removed_with_the_last_graph_that_uses_it() {
    let mut cluster = without_store();
    let second = submit("{id: h, nodes: {a: {run: ./fit}}}", Some(BUNDLE));
    assert!(cluster.apply(vec![put_bundle(BUNDLE), submit(GRAPH, Some(BUNDLE)), second]).iter().all(Result::is_ok));
    assert!(has_after(&mut cluster, Span::from_secs(3_600)));
    assert_eq!(cluster.state.graph(GraphNo(1)).expect("it was submitted").shape().bundle(), Some(BUNDLE));
    remove(&mut cluster, GraphNo(1));
    assert!(has_after(&mut cluster, Span(1)));
    remove(&mut cluster, GraphNo(2));
    assert!(cluster.state.bundle(&BUNDLE).is_none());
}

#[test]
fn a_recently_kept_bundle_outlives_its_last_graph() {
    let mut cluster = without_store();
    cluster.apply(vec![put_bundle(BUNDLE), submit(GRAPH, Some(BUNDLE))]);
    remove(&mut cluster, GraphNo(1));
    assert!(has_after(&mut cluster, ALMOST) && !has_after(&mut cluster, Span(1)));
}

#[test]
fn a_graph_with_an_unknown_bundle_is_refused_unless_it_is_a_duplicate() {
    let mut cluster = without_store();
    assert_eq!(cluster.apply_one(submit(GRAPH, Some(BUNDLE))), Err(Refusal::UnknownBundle(BUNDLE)));
    cluster.apply(vec![put_bundle(BUNDLE), put_bundle(OTHER), submit(GRAPH, Some(BUNDLE))]);
    for other in [None, Some(OTHER)] {
        assert_eq!(cluster.apply_one(submit(GRAPH, other)), Err(Refusal::GraphConflict(name("g"))));
    }
    remove(&mut cluster, GraphNo(1));
    assert!(!has_after(&mut cluster, StoredBundle::KEPT_FOR));
    assert_eq!(cluster.apply_one(submit(GRAPH, Some(BUNDLE))), Ok(Reply::Submitted { graph: GraphNo(1), new: false }));
}

#[test]
fn a_schedules_bundle_is_part_of_its_definition_and_lives_as_long() {
    let mut cluster = without_store();
    assert_eq!(cluster.apply_one(put_schedule(Some(BUNDLE))), Err(Refusal::UnknownBundle(BUNDLE)));
    cluster.apply(vec![put_bundle(BUNDLE), put_schedule(None)]);
    let mut changes = |bundle| match cluster.apply_one(put_schedule(bundle)) {
        Ok(Reply::SchedulePut { changed, .. }) => changed,
        other => panic!("{other:?}"),
    };
    assert_eq!([Some(BUNDLE), Some(BUNDLE), None, Some(BUNDLE)].map(&mut changes), [true, false, true, true]);
    assert!(has_after(&mut cluster, Span::from_secs(3_600)));
    assert_eq!((cluster.schedule().bundle(), cluster.schedule().revision()), (Some(BUNDLE), 4));

    let slower = Command::define_schedule(every(20, Overlap::Allow, CatchUp::All), Some(BUNDLE));
    cluster.apply_one(slower).expect("the schedule holds its bundle");
    assert!(has_after(&mut cluster, Span(1)));
    cluster.apply(vec![put_bundle(OTHER), put_schedule(Some(OTHER))]);
    assert!(!has_after(&mut cluster, StoredBundle::KEPT_FOR));
    cluster.apply_one(on_s(ScheduleCommand::Delete)).expect("it exists");
    assert_eq!(cluster.state.bundle_totals(), (0, 0));
}

#[test]
fn a_scheduled_run_keeps_its_bundle_after_the_schedule_is_deleted() {
    let mut cluster = without_store();
    let trigger =
        Command::Schedule(ScheduleCommand::TriggerRun { id: name("s"), request: 1, params: [].into(), repeats: None });
    cluster.apply(vec![put_bundle(BUNDLE), put_schedule(Some(BUNDLE)), trigger]);
    cluster.advance_time(StoredBundle::KEPT_FOR);
    let pending = cluster.state.startable_schedules().next().expect("the run is queued");
    let run = pending.record().queue().next().expect("the run is queued");
    let start = pending.start(run, Ok(super::encoded(GRAPH, pending.record().bundle())));
    cluster.apply(vec![Command::Schedule(start), on_s(ScheduleCommand::Delete)]);
    assert!(has_after(&mut cluster, Span(1)));
    remove(&mut cluster, GraphNo(1));
    assert!(cluster.state.bundle(&BUNDLE).is_none());
}

#[test]
fn an_uploaded_bundle_is_read_across_its_parts() {
    let mut cluster = without_store();
    assert_eq!(cluster.apply(vec![upload(0, b"abc"), put_uploaded(2)])[1], Err(Refusal::UploadIncomplete));
    let answers = cluster.apply(vec![upload(2, b"defg"), upload(1, b""), upload(0, b"abc"), put_uploaded(3)]);
    assert!(answers.iter().all(Result::is_ok) && !cluster.state.is_uploading(4), "{answers:?}");
    assert_eq!(cluster.apply_one(put_uploaded(3)), Ok(Reply::Done), "a repeated command finds the bundle");
    reload(&mut cluster);
    let bundle = cluster.state.bundle(&BUNDLE).expect("it was put");
    for (offset, max) in (0..9).flat_map(|offset| (0..9).map(move |max| (offset, max))) {
        let expected: Vec<u8> = b"abcdefg".iter().copied().skip(offset).take(max).collect();
        assert_eq!(bundle.read(offset as u64, max), expected, "{offset}, {max}");
    }
    assert_eq!((bundle.size(), bundle.read(u64::MAX, usize::MAX)), (7, Vec::new()));
}

#[test]
fn a_large_bundle_counts_in_the_size_of_the_state_and_takes_records_of_ordinary_size() {
    let archive: Arc<[u8]> = (0..=250).cycle().take(5 << 19).collect();
    let mut cluster = without_store();
    let before = cluster.state.snapshot().bytes();
    let source = GraphSource::Inline(Arc::clone(&archive));
    cluster
        .apply_one(FilesCommand::PutBundle { digest: BUNDLE, source, datasets: Vec::new() }.into())
        .expect("the level allows it");
    let added = cluster.state.snapshot().bytes() - before;
    assert!((archive.len()..archive.len() + 8_192).contains(&added), "{added}");
    assert!(cluster.state.snapshot().records().all(|record| record.len() < (1 << 20) + 64));
    reload(&mut cluster);
    assert!(cluster.state.bundle(&BUNDLE).expect("it was put").parts().concat() == *archive);
}

#[test]
fn replicas_with_different_bytes_under_one_bundle_digest_have_different_state_digests() {
    let digests = [b"one", b"two"].map(|bytes| {
        let mut cluster = without_store();
        cluster.apply(vec![upload(0, bytes), put_uploaded(1)]);
        cluster.state.snapshot().digest()
    });
    assert_ne!(digests[0], digests[1]);
}

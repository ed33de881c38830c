//! A submission has the same outcome whether or not its graph was decoded in advance.

use std::fmt::Write as _;
use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass, LogIndex, Span, WallTime};
use antfarm_scheduler::{Command, Draft, Drafts, Entry, GraphSource, LoadError, Outcome, Position, State};

use crate::cluster::Cluster;

/// Graphs that cover every kind of root node, including `not_before` times in the past and in the future.
const GRAPHS: &[&str] = &[
    "{id: plain, nodes: {a: {tool: work}, b: {tool: work, after: [a]}}}",
    "{id: fan, nodes: {n: {tool: work, array: {count: 1000}}, m: {tool: more, array: {count: 700}, after: [n]}}}",
    "{id: dated, nodes: {a: {tool: work, deadline: '2033-01-01T00:00:00Z'}, b: {tool: work},
        c: {tool: work, not_before: '2032-01-01T00:00:00Z'}, d: {tool: more, not_before: '2001-01-01T00:00:00Z'},
        e: {tool: work, pin: f, retries: 7}, f: {tool: work, pin: f}, g: {tool: work, args: [{$ref: e}]}}}",
    "{id: unknown, nodes: {a: {tool: x}, b: {tool: work}, c: {tool: x}, d: {tool: w}}}",
    "{id: plain, nodes: {a: {tool: work}}}",
    "{id: plain, nodes: {a: {tool: work}, b: {tool: work, after: [a]}}}",
];

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.now.wall = WallTime(1_893_455_999_000);
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.tool("more", CostClass::Io, EffectClass::Pure);
    cluster.forager("f", 4, &["work", "more"]);
    cluster
}

fn bytes(text: &str) -> Vec<u8> {
    GraphSource::encode(
        &antfarm_model::document::graph(text.as_bytes(), &antfarm_model::Limits::default()).expect("good"),
    )
}

fn apply(cluster: &mut Cluster, command: Command, drafts: &mut Drafts) -> Outcome {
    let position = Position { index: LogIndex(cluster.state.applied().index.0 + 1), term: 1 };
    let (wall, elapsed) = (cluster.now.wall, cluster.now.elapsed);
    let entry = Entry { epoch: cluster.state.epoch(1), wall, elapsed, commands: vec![command] };
    let outcome = cluster.state.apply_drafted(position, &entry, drafts);
    cluster.state.check();
    outcome
}

fn drafts(parts: Vec<Arc<[u8]>>) -> Drafts {
    let mut drafts = Drafts::default();
    drafts.add(Draft::read(parts));
    drafts
}

fn assert_same(with: &Cluster, without: &Cluster) {
    assert_eq!(with.state.snapshot().digest(), without.state.snapshot().digest());
    assert_eq!(with.state.render(), without.state.render());
}

#[test]
fn a_submission_has_the_same_outcome_with_and_without_a_predecoded_graph() {
    let (mut with, mut without) = (cluster(), cluster());
    for text in GRAPHS {
        let bytes: Arc<[u8]> = bytes(text).into();
        let submit = || Command::Submit(GraphSource::Inline(Arc::clone(&bytes)));
        let drafted = apply(&mut with, submit(), &mut drafts(vec![Arc::clone(&bytes)]));
        assert_eq!(drafted, apply(&mut without, submit(), &mut Drafts::default()), "{text}");
        assert_same(&with, &without);
    }
    assert_eq!(with.state.graph_count(), 3);
    assert_eq!(with.work(), without.work());
    for cluster in [&mut with, &mut without] {
        cluster.advance_time(Span::from_secs(5));
        cluster.run_all("1");
    }
    assert_same(&with, &without);
}

#[test]
fn a_multipart_upload_gives_the_same_state_with_and_without_a_predecoded_graph() {
    let (mut with, mut without) = (cluster(), cluster());
    let bytes = bytes(GRAPHS[1]);
    let parts = u32::try_from(bytes.chunks(20).len()).expect("few");
    for cluster in [&mut with, &mut without] {
        for (part, piece) in (0..).zip(bytes.chunks(20)) {
            assert_eq!(cluster.state.uploaded(7, parts), None, "some are missing");
            let command = Command::Upload { upload: 7, part, bytes: piece.into(), parts };
            cluster.apply_one(command).expect("there is room");
        }
    }
    let all = with.state.uploaded(7, parts).expect("all are there");
    assert!(with.state.is_uploading(7));
    let submit = || Command::Submit(GraphSource::Uploaded { upload: 7, parts });
    let drafted = apply(&mut with, submit(), &mut drafts(all));
    assert_eq!(drafted, apply(&mut without, submit(), &mut Drafts::default()));
    assert!(drafted.answers[0].is_ok(), "{drafted:?}");
    assert_same(&with, &without);
    assert!(!with.state.is_uploading(7));
}

#[test]
fn a_predecoded_graph_is_ignored_if_it_came_from_different_bytes() {
    let mut cluster = cluster();
    let (other, bytes): (Arc<[u8]>, Arc<[u8]>) = (bytes(GRAPHS[1]).into(), bytes(GRAPHS[0]).into());
    let drafted = apply(&mut cluster, Command::Submit(GraphSource::Inline(bytes)), &mut drafts(vec![other]));
    assert!(drafted.answers[0].is_ok() && cluster.state.graph_named("plain").is_some(), "{drafted:?}");
    let broken: Arc<[u8]> = Arc::from([1_u8, 2, 3].as_slice());
    let submit = Command::Submit(GraphSource::Inline(Arc::clone(&broken)));
    let drafted = apply(&mut cluster, submit, &mut drafts(vec![broken]));
    assert!(drafted.answers[0].is_err(), "{drafted:?}");
}

#[test]
fn a_cached_digest_equals_a_freshly_computed_one() {
    let mut cluster = cluster();
    let mut digests = Vec::new();
    let mut nodes = String::new();
    (0..600).for_each(|node| write!(nodes, "n{node}: {{tool: work}}, ").expect("a String takes all"));
    cluster.submit(&format!("{{id: many, nodes: {{{nodes}}}}}")).expect("accepted");
    cluster.submit(GRAPHS[1]).expect("accepted");
    for _ in 0..6 {
        let snapshot = cluster.state.snapshot();
        let loaded = State::load(snapshot.records().map(Ok::<_, LoadError>)).expect("what was written can be read");
        assert_eq!(snapshot.digest(), loaded.snapshot().digest());
        digests.push(snapshot.digest());
        cluster.work();
        cluster.advance_time(Span::from_secs(1));
        let open = cluster.open(antfarm_model::ForagerNo(0));
        for attempt in open {
            let outcome = antfarm_scheduler::AttemptOutcome::Succeeded { result: "1".into() };
            let end = Command::End { forager: antfarm_model::ForagerNo(0), attempts: attempt.into(), outcome };
            cluster.apply_one(end).expect("it is open");
        }
    }
    digests.dedup();
    assert_eq!(digests.len(), 6, "each state has another");
}

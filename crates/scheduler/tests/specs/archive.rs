//! A graph or a change leaves the state only with the command that commits its batch of the archive.

use antfarm_model::{BatchId, CostClass, EffectClass, Elapsed, FeatureLevel, GraphNo, Namespace, Series, Span};
use antfarm_scheduler::{
    AccessCommand, ArchiveCommand, Command, LoadError, Refusal, Reply, Retry, Snapshot, State, TokenChange,
};

use crate::cluster::{Cluster, batch_of, name, submission};

const GRAPHS: [GraphNo; 2] = [GraphNo(1), GraphNo(2)];

/// A cluster with an archive and two cancelled graphs.
fn archiving() -> Cluster {
    let mut cluster = Cluster::new();
    let turn_on = Command::from(ArchiveCommand::SetRetention(Span(1_000)));
    cluster.apply_one(turn_on.clone()).expect_err("it needs level 3");
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }, turn_on]);
    cluster.tool("t", CostClass::Io, EffectClass::Pure);
    for graph in GRAPHS {
        cluster.apply(vec![submit(&format!("g{}", graph.0)), Command::Cancel { graph, cleanup: None }]);
    }
    cluster
}

fn submit(id: &str) -> Command {
    submission(&format!("{{id: {id}, nodes: {{a: {{tool: t}}}}}}"))
}

fn batch(nonce: u64) -> BatchId {
    BatchId { at: Elapsed(5), namespace: Namespace([1, 2]), nonce }
}

fn commit(replaces: Option<u64>, head: u64, graphs: &[GraphNo]) -> Command {
    let archived = graphs.iter().map(|graph| (*graph, 1)).collect();
    ArchiveCommand::Graphs { replaces: replaces.map(batch), head: Some(batch(head)), archived }.into()
}

fn by_token(commands: impl IntoIterator<Item = Command>) -> Vec<Command> {
    commands.into_iter().flat_map(|command| [Command::Access(AccessCommand::Author(name("ci"))), command]).collect()
}

fn reload(snapshot: &Snapshot) -> State {
    State::load(snapshot.records().map(Ok::<_, LoadError>)).expect("it is complete")
}

#[test]
fn retention_waits_for_a_batch_that_extends_the_head_unless_the_archive_is_off() {
    let mut cluster = archiving();
    cluster.advance_and_work(cluster.policy.retention);
    assert_eq!(cluster.apply_one(commit(None, 1, &GRAPHS[..1])), Ok(Reply::Done));
    assert!(cluster.state.removed_graph(&name("g1")).is_some());
    assert_eq!(cluster.apply_one(commit(None, 2, &GRAPHS[1..])), Err(Refusal::StoreChanged));
    assert_eq!((cluster.state.graph_count(), cluster.state.archive().head(Series::Graphs)), (1, Some(batch(1))));
    cluster.apply(vec![ArchiveCommand::SetRetention(Span(0)).into()]);
    cluster.work();
    assert_eq!(cluster.state.graph_count(), 0);
}

#[test]
fn a_batch_changes_nothing_if_one_of_its_graphs_was_retried_or_deleted() {
    let (mut cluster, graph) = (archiving(), GRAPHS[1]);
    for (change, refusal) in [
        (Command::from(Retry { graph, run: 1, from: None, repeat_irrevocable: false }), Refusal::GraphActive),
        (Command::Cancel { graph, cleanup: None }, Refusal::GraphActive),
        (Command::RemoveGraph { graph, dedupe_window: Span(1) }, Refusal::UnknownGraph),
    ] {
        cluster.apply_one(change).expect("it is allowed");
        assert_eq!(cluster.apply_one(commit(None, 1, &GRAPHS)), Err(refusal));
        assert!(cluster.state.graph(GRAPHS[0]).is_some() && cluster.state.archive().head(Series::Graphs).is_none());
    }
}

#[test]
fn an_excerpt_loads_as_a_state_with_only_that_graph() {
    let mut cluster = archiving();
    let forager = cluster.forager("f", 1, &["t"]);
    cluster.apply(by_token([submit("g3")]));
    cluster.run_all("7");
    let excerpt = cluster.state.excerpt(GraphNo(3)).expect("it exists");
    assert_eq!(excerpt.past_foragers(), [forager].into());
    let loaded = reload(&excerpt);
    assert_eq!((loaded.graph_count(), loaded.graph(GraphNo(3))), (1, cluster.state.graph(GraphNo(3))));
}

#[test]
fn changes_with_a_token_and_an_effect_are_pending_until_a_batch_covers_them() {
    let (mut cluster, graph) = (archiving(), GraphNo(3));
    let delete = Command::RemoveGraph { graph, dedupe_window: Span(1) };
    cluster.apply(by_token([submit("g3"), submit("g3"), delete.clone(), Command::Cancel { graph, cleanup: None }]));
    let through = cluster.state.applied().index;
    cluster.apply(by_token([delete]));
    let pending = |state: &State| -> Vec<_> {
        state.pending_changes().map(|it| format!("{} {} {}", it.by, it.action, it.subject)).collect()
    };
    let all = ["ci graph_submitted g3", "ci graph_cancelled g3", "ci graph_deleted g3"];
    assert_eq!(pending(&reload(&cluster.state.snapshot())), all);
    cluster.apply(vec![ArchiveCommand::Changes { replaces: None, head: Some(batch(1)), through }.into()]);
    assert_eq!(pending(&cluster.state), all[2..]);
    assert_eq!(reload(&cluster.state.snapshot()).archive(), cluster.state.archive());
}

#[test]
fn pending_changes_are_bounded_and_submissions_are_dropped_first() {
    let mut cluster = archiving();
    let half = vec![
        Command::Access(AccessCommand::Announce { action: name("a"), member: None });
        TokenChange::MAX_PENDING / 2
    ];
    cluster.apply(by_token([&half[..], &[submit("g3")], &half, &half[..1]].concat()));
    assert_eq!(cluster.state.pending_changes().filter(|it| &*it.action == "a").count(), TokenChange::MAX_PENDING);
    assert_eq!((cluster.state.archive().dropped_changes, cluster.state.graph_count()), (2, 3));
}

#[test]
fn each_new_graph_of_a_submitted_batch_is_a_change_of_its_token() {
    let mut cluster = archiving();
    cluster.apply(vec![submit("g4")]);
    cluster.apply(by_token([batch_of(&["g3", "g4", "g5"].map(submit))]));
    let changes: Vec<_> = cluster.state.pending_changes().map(|it| format!("{} {}", it.action, it.subject)).collect();
    assert_eq!(changes, ["graph_submitted g3", "graph_submitted g5"]);
}

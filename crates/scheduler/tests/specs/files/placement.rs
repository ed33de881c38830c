//! A node with files runs only on a forager that can provide them, and holds up no other work.

use antfarm_model::{FeatureLevel, Namespace, ProtocolLevel, StoreMarker};
use antfarm_scheduler::{Command, FilesCommand, InFlight, Instances, Refusal, Registration, Reply, foresee};
use expect_test::expect;

use super::{BUNDLE, MARKER, TOOLS, add_forager, put_bundle, reload, submit, with_store, without_store};
use crate::cluster::Cluster;
use crate::pipeline::FORAGER;

const GRAPH: &str = "{id: g, nodes: {a: {tool: work, outputs: x}, b: {tool: work}}}";
const OTHER: StoreMarker = StoreMarker { id: 10, ..MARKER };

fn set_store(cluster: &mut Cluster, marker: StoreMarker, replaces: Option<StoreMarker>) -> Result<Reply, Refusal> {
    cluster.apply_one(FilesCommand::SetStore { marker, replaces }.into())
}

fn assign(cluster: &mut Cluster, node: &str) -> Result<Reply, Refusal> {
    let (incarnation, instances) = (cluster.incarnation(FORAGER), Instances::one(cluster.id("g", node)));
    cluster.apply_one(Command::Assign { forager: FORAGER, incarnation, instances })
}

#[test]
fn the_stores_marker_changes_only_by_compare_and_set_within_the_clusters_namespace() {
    let mut cluster = without_store();
    let foreign = StoreMarker { namespace: Namespace([1, 1]), id: 9 };
    let steps = [(foreign, None), (MARKER, Some(OTHER)), (MARKER, None), (MARKER, None), (OTHER, None)];
    let answers = steps.map(|(marker, replaces)| set_store(&mut cluster, marker, replaces).err());
    let refused = || Some(Refusal::StoreChanged);
    assert_eq!(answers, [refused(), refused(), None, None, refused()]);
    assert_eq!(set_store(&mut cluster, OTHER, Some(MARKER)), Ok(Reply::Done));
    reload(&mut cluster);
    assert_eq!(cluster.state.store_marker(), Some(OTHER));
}

#[test]
fn a_node_with_outputs_waits_for_a_forager_with_the_clusters_store() {
    let mut cluster = without_store();
    add_forager(&mut cluster, "f", ProtocolLevel::V3, None);
    cluster.apply_one(submit(GRAPH, None)).expect("it is valid");
    assert_eq!(cluster.work(), ["g/b to f"]);
    assert_eq!(assign(&mut cluster, "a"), Err(Refusal::NoStoreThere));
    let mut text = cluster.explain("g", "a");

    set_store(&mut cluster, MARKER, None).expect("it has none");
    add_forager(&mut cluster, "elsewhere", ProtocolLevel::V3, Some(OTHER));
    cluster.apply_one(submit("{id: h, nodes: {a: {tool: work, outputs: x, pin: f}}}", None)).expect("it is valid");
    assert!(cluster.work().is_empty());
    text += &(cluster.explain("g", "a") + &cluster.explain("h", "a"));
    expect![[r"
        no_forager_with_store: it has inputs or outputs, and the leader has not reached a store
          → set or correct `[store]` on the queens, or repair the store; `antfarm store status` shows why
        no_forager_with_store: it has inputs or outputs, and no forager with the tool work has the cluster's store
          → set or correct `[store]` on a forager with the tool, or repair the store; `antfarm store status` shows why
        pin_not_met: it is pinned to forager f, which has not reached the cluster's store
          → set or correct `[store]` on f, or repair the store; `antfarm store status` shows why
    "]]
    .assert_eq(&text);
    add_forager(&mut cluster, "same", ProtocolLevel::V3, Some(MARKER));
    reload(&mut cluster);
    assert_eq!(cluster.work(), ["g/a to same"]);
}

#[test]
fn a_forager_must_verify_the_store_again_after_it_registers_or_the_marker_changes() {
    let (mut registered, mut replaced) = (with_store(), with_store());
    let stale = registered.incarnation(FORAGER);
    registered.forager_again("f", 100, &TOOLS);
    let report = FilesCommand::ForagerStore { forager: FORAGER, incarnation: stale, marker: Some(MARKER) };
    assert_eq!(registered.apply_one(report.into()), Err(Refusal::StaleIncarnation));
    assert_eq!(registered.state.forager_store(FORAGER), None);
    set_store(&mut replaced, OTHER, Some(MARKER)).expect("it is current");
    for mut cluster in [registered, replaced] {
        cluster.apply_one(submit(GRAPH, None)).expect("it is valid");
        assert_eq!(cluster.work(), ["g/b to f"]);
    }
}

#[test]
fn an_older_forager_gets_only_the_declared_tools_of_a_graph_with_a_bundle() {
    let mut cluster = without_store();
    add_forager(&mut cluster, "old", ProtocolLevel::V2, None);
    let graph = submit("{id: g, nodes: {a: {run: ./fit}, b: {tool: work}, c: {tool: work, outputs: x}}}", Some(BUNDLE));
    cluster.apply(vec![put_bundle(BUNDLE), graph, submit("{id: h, nodes: {a: {run: date}}}", None)]);
    assert_eq!(cluster.work(), ["g/b to old", "h/a to old"]);
    assert_eq!(assign(&mut cluster, "a"), Err(Refusal::NoSuchToolThere));
    for node in ["a", "c"] {
        assert!(cluster.explain("g", node).contains("old is too old for files"), "{}", cluster.explain("g", node));
    }
    add_forager(&mut cluster, "new", ProtocolLevel::V3, None);
    assert_eq!(cluster.work(), ["g/a to new"], "a bundle needs no store");
}

#[test]
fn neither_prefetch_nor_speculation_sends_outputs_to_a_forager_without_the_store() {
    let mut cluster = without_store();
    set_store(&mut cluster, MARKER, None).expect("it has none");
    cluster.register(Registration { prefetch: 4, ..Cluster::registration("plain", 1, &TOOLS) }).expect("it is new");
    let speculate = |cluster: &Cluster, command: &Command| {
        let foreseen = foresee(&cluster.state, &InFlight::default(), 1, cluster.now, &cluster.liveness, &[command]);
        [command.clone()].into_iter().chain(foreseen.commands).collect::<Vec<_>>()
    };
    let commands = speculate(&cluster, &submit(GRAPH, None));
    assert_eq!(cluster.apply(commands).iter().map(Result::is_ok).collect::<Vec<_>>(), [true, true]);
    cluster.apply_one(submit("{id: h, nodes: {b: {tool: work}}}", None)).expect("it is valid");
    assert_eq!(cluster.work(), ["h/b to plain"]);

    let same = add_forager(&mut cluster, "same", ProtocolLevel::V3, Some(MARKER));
    assert_eq!(cluster.work(), ["g/a to same"]);
    let commands = speculate(&cluster, &submit("{id: k, nodes: {a: {tool: work, outputs: x}}}", None));
    cluster.apply(commands);
    assert_eq!(cluster.open(same).len(), 2);
}

#[test]
fn explain_names_a_lost_forager_if_only_that_one_has_the_store() {
    let mut cluster = with_store();
    add_forager(&mut cluster, "old", ProtocolLevel::V2, None);
    cluster.lose(FORAGER);
    cluster.apply_one(submit(GRAPH, None)).expect("it is valid");
    let beside_an_outdated_forager = cluster.explain("g", "a");
    add_forager(&mut cluster, "elsewhere", ProtocolLevel::V3, Some(OTHER));
    reload(&mut cluster);
    assert_eq!(cluster.explain("g", "a"), beside_an_outdated_forager);
    expect![[r"
        no_forager_available: no forager with the tool work can take it: f is lost
          → start f, or repair its connection to the queens
    "]]
    .assert_eq(&beside_an_outdated_forager);
}

#[test]
fn a_renewal_withdraws_no_forager_and_voids_no_adoption_but_an_adoption_voids_a_renewal() {
    let mut cluster = with_store();
    cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V4 }).expect("it is known");
    cluster.apply_one(submit(GRAPH, None)).expect("it is valid");
    set_store(&mut cluster, MARKER.renewed(), Some(MARKER)).expect("it is current");
    reload(&mut cluster);
    assert_eq!(cluster.state.forager_store(FORAGER), Some(MARKER.renewed()));
    assign(&mut cluster, "a").expect("the forager still has the store");
    assert_eq!(set_store(&mut cluster, MARKER, Some(MARKER)), Err(Refusal::StoreChanged));

    set_store(&mut cluster, OTHER, Some(MARKER)).expect("it replaces the same store");
    let late = set_store(&mut cluster, MARKER.renewed().renewed(), Some(MARKER.renewed()));
    assert_eq!(late, Err(Refusal::StoreChanged));
}

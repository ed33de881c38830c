//! A node with `secrets` runs only on a forager that has all of them.

use antfarm_model::{FeatureLevel, ForagerNo, GraphNo, Order, Placement, SHELL_TOOL, SecretNames, Span};
use antfarm_scheduler::{
    Command, Entry, Instances, LeaseCommand, LoadError, Refusal, Registration, Reservation, Retry, State, recalls,
};
use expect_test::expect;

use crate::cluster::{Cluster, submission};
use crate::pipeline::Pipeline;
use crate::restores::{NOW, copy, restored};

const GRAPH: GraphNo = GraphNo(1);

fn at_level(level: FeatureLevel, placement: Placement) -> Cluster {
    let mut cluster = Cluster::with_policies(Order::Deadline, placement);
    cluster.apply(vec![Command::RaiseFeatureLevel { level }]);
    cluster
}

fn cluster() -> Cluster {
    at_level(FeatureLevel::V4, Placement::RegistryOrder)
}

fn add_forager(cluster: &mut Cluster, name: &str, secrets: &[&str]) -> ForagerNo {
    let forager = cluster.forager(name, 1, &[SHELL_TOOL]);
    cluster.give_secrets(forager, secrets).expect("it has registered");
    forager
}

fn submit(cluster: &mut Cluster, nodes: &str) {
    cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
}

fn force(cluster: &mut Cluster, forager: ForagerNo) -> Option<Refusal> {
    let instances = Instances::one(cluster.id("g", "a"));
    cluster.apply_one(Command::Assign { forager, incarnation: cluster.incarnation(forager), instances }).err()
}

#[test]
fn a_node_waits_for_a_forager_with_all_its_secrets_without_blocking_other_nodes() {
    for placement in [Placement::RegistryOrder, Placement::LeastLoaded, Placement::Spread] {
        let mut cluster = at_level(FeatureLevel::V4, placement);
        let x = add_forager(&mut cluster, "x", &["A"]);
        submit(&mut cluster, "a: {run: x, secrets: [A, B]}, b: {run: x}");
        assert_eq!(force(&mut cluster, x), Some(Refusal::SecretsNotThere));
        assert_eq!(cluster.work(), ["g/b to x"]);
        let old = add_forager(&mut cluster, "old", &[]);
        assert_eq!(force(&mut cluster, old), Some(Refusal::NoSuchToolThere));
        add_forager(&mut cluster, "y", &["B"]);
        assert_eq!(cluster.work(), [""; 0]);
        add_forager(&mut cluster, "z", &["A", "B", "C"]);
        cluster.fail_over();
        assert_eq!(cluster.work(), ["g/a to z"], "{placement:?}");
    }
}

#[test]
fn a_label_is_no_secret_and_a_secret_is_no_label() {
    let mut cluster = cluster();
    let x = add_forager(&mut cluster, "x", &["b"]);
    cluster.label(x, &[("a", "")]);
    submit(&mut cluster, "a: {run: x, secrets: [a]}, b: {run: x, requires: {b: ''}}");
    assert_eq!(cluster.work(), [""; 0]);
    assert_eq!(cluster.state.forager_labels(x).map(antfarm_model::Labels::len), Some(1));
}

#[test]
fn a_restarted_forager_has_only_the_secrets_that_it_announces_again() {
    let mut cluster = cluster();
    let x = add_forager(&mut cluster, "x", &["A"]);
    let (incarnation, secrets) = (cluster.incarnation(x), cluster.state.forager_secrets(x).clone());
    cluster.forager_again("x", 1, &[SHELL_TOOL]);
    submit(&mut cluster, "a: {run: x, secrets: [A]}, b: {run: x, secrets: [B]}");
    assert!(cluster.apply_one(Command::Lease(LeaseCommand::SetSecrets { forager: x, incarnation, secrets })).is_err());
    assert_eq!(cluster.work(), [""; 0]);
    cluster.give_secrets(x, &["B"]).expect("it has registered");
    assert_eq!(cluster.work(), ["g/b to x"]);
}

#[test]
fn secrets_need_feature_level_4_and_an_earlier_registration_gets_them_afterwards() {
    let mut cluster = at_level(FeatureLevel::V3, Placement::RegistryOrder);
    let x = cluster.forager("x", 1, &[SHELL_TOOL]);
    let refusal = Err(Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V3 });
    assert_eq!(cluster.give_secrets(x, &["A"]), refusal);
    for node in ["run: x, secrets: [A]", "graph: {nodes: {b: {run: x, secrets: [A]}}}"] {
        assert_eq!(cluster.submit(&format!("{{id: g, nodes: {{a: {{{node}}}}}}}")), refusal, "{node}");
    }
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }]);
    cluster.give_secrets(x, &["A"]).expect("the level is 4");
    submit(&mut cluster, "a: {run: x, secrets: [A]}");
    assert_eq!(cluster.work(), ["g/a to x"]);
}

#[test]
fn only_what_has_secrets_is_stored_in_format_version_4() {
    let version = |node| submission(&format!("{{id: g, nodes: {{a: {{run: x, {node}}}}}}}")).inline_graphs()[0][1];
    assert_eq!(["secrets: []", "optional: true", "secrets: [A]"].map(version), [1, 3, 4]);
    let newest = |cluster: &Cluster| cluster.state.snapshot().records().filter(|record| record[1] == 4).count();
    let mut cluster = cluster();
    let x = add_forager(&mut cluster, "x", &[]);
    let (before, digest) = (newest(&cluster), cluster.state.snapshot().digest());
    let mut other = self::cluster();
    add_forager(&mut other, "x", &[]);
    assert_eq!(other.state.snapshot().digest(), digest);
    cluster.give_secrets(x, &["A"]).expect("it has registered");
    other.give_secrets(x, &["B"]).expect("it has registered");
    assert_eq!((before, newest(&cluster)), (0, 1));
    assert_ne!(cluster.state.snapshot().digest(), other.state.snapshot().digest());
}

#[test]
fn the_command_matches_its_golden_bytes() {
    let (secrets, incarnation) = (SecretNames::new(["B", "A"]).expect("valid"), antfarm_model::Incarnation(7));
    let commands = vec![Command::Lease(LeaseCommand::SetSecrets { forager: ForagerNo(5), incarnation, secrets })];
    let bytes = [1, 4, 0, 1, 2, 3, 1, 2, 5, 7, 2, 1, b'A', 1, b'B'];
    let entry = Entry::decode(&bytes).expect("it is valid");
    assert_eq!((&entry.commands, entry.encode()), (&commands, bytes.to_vec()));
}

#[test]
fn a_nodes_secrets_survive_a_snapshot_a_restore_the_archive_and_a_retry() {
    let mut cluster = cluster();
    submit(&mut cluster, "a: {run: x, secrets: [B, A]}");
    let node = cluster.id("g", "a").node;
    let secrets = |state: &State| state.graph(GRAPH).expect("it exists").shape().secrets(node).to_string();
    assert_eq!([copy(&cluster.state), restored(&cluster, NOW, 0).state].each_ref().map(secrets), ["A, B"; 2]);
    cluster.apply_one(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it runs");
    let excerpt = cluster.state.excerpt(GRAPH).expect("it exists");
    assert_eq!(secrets(&State::load(excerpt.records().map(Ok::<_, LoadError>)).expect("it loads")), "A, B");
    let retry = Retry { graph: GRAPH, run: 1, from: None, repeat_irrevocable: false };
    cluster.apply_one(Command::from(retry)).expect("it has finished");
    add_forager(&mut cluster, "x", &["A"]);
    add_forager(&mut cluster, "y", &["A", "B"]);
    assert_eq!(cluster.work(), ["g/a to y"]);
}

#[test]
fn the_nodes_of_a_child_wait_for_their_secrets() {
    let fields = "nodes: {s: {graph: {defaults: {secrets: [A]}, nodes: {a: {run: x}}}}}";
    let mut pipeline = Pipeline::at_level(fields, State::DEFAULT_WORK_BUDGET, FeatureLevel::V4);
    add_forager(&mut pipeline.cluster, "x", &["B"]);
    pipeline.settle();
    assert!(pipeline.cluster.explain("g", "s.a").starts_with("no_forager_with_secrets"));
    add_forager(&mut pipeline.cluster, "y", &["A"]);
    assert_eq!(pipeline.cluster.work(), ["g/s.a to y"]);
}

#[test]
fn prefetched_work_is_recalled_only_for_a_forager_that_has_its_secrets() {
    let mut cluster = cluster();
    let [x, y] = ["x", "y"].map(|name| {
        cluster.register(Registration { prefetch: 1, ..Cluster::registration(name, 1, &[SHELL_TOOL]) }).expect("free")
    });
    cluster.give_secrets(x, &["A"]).expect("it has registered");
    submit(&mut cluster, "a: {run: x, secrets: [A], array: {count: 2}}");
    assert_eq!(cluster.work(), ["g/a[0..2] to x"]);
    assert_eq!(recalls(&cluster.state, &cluster.liveness), []);
    cluster.give_secrets(y, &["A"]).expect("it has registered");
    assert_eq!(recalls(&cluster.state, &cluster.liveness).len(), 1);
}

#[test]
fn only_a_forager_with_the_secrets_is_reserved_for_a_large_request() {
    let mut cluster = cluster();
    let [x, y] = ["x", "y"].map(|name| cluster.forager(name, 8, &[SHELL_TOOL]));
    cluster.offer(x, "cpus=2");
    cluster.offer(y, "cpus=2");
    cluster.give_secrets(x, &["B"]).expect("it has registered");
    cluster.give_secrets(y, &["A"]).expect("it has registered");
    let mut run = |graph: &str| {
        cluster.submit(graph).expect("it is valid");
        cluster.work();
    };
    run("{id: first, nodes: {a: {run: x, pin: y, resources: {cpus: 1}}}}");
    run("{id: g, nodes: {a: {run: x, secrets: [A], resources: {cpus: 2}}}}");
    cluster.advance_time(Span(1));
    cluster.submit("{id: small, nodes: {a: {run: x, array: {count: 99}, resources: {cpus: 1}}}}").expect("valid");
    cluster.work();
    cluster.succeed(y, cluster.open(y)[0], "1").expect("it is open");
    cluster.advance_time(Reservation::DELAY);
    cluster.heartbeat_all();
    cluster.work();
    assert_eq!([x, y].map(|it| cluster.state.reserved_for(it)), [None, Some("g/a".to_owned())]);
}

#[test]
fn the_only_forager_with_a_secret_keeps_its_work_however_often_that_fails() {
    let mut cluster = cluster();
    let x = add_forager(&mut cluster, "x", &["A"]);
    add_forager(&mut cluster, "y", &["B"]);
    let node = "{run: x, secrets: [A], retries: 0, array: {count: 40}}";
    cluster.submit(&format!("{{id: g, on_failure: continue, nodes: {{a: {node}}}}}")).expect("it is valid");
    for _ in 0..40 {
        cluster.heartbeat_all();
        cluster.work();
        assert_eq!((cluster.state.open_count(), cluster.open(x).len()), (1, 1));
        cluster.fail(x, cluster.open(x)[0]).expect("it is open");
    }
}

#[test]
fn a_successor_is_assigned_in_the_same_entry_only_where_its_secrets_are() {
    let mut cluster = cluster();
    let x = add_forager(&mut cluster, "x", &[]);
    add_forager(&mut cluster, "y", &["A"]);
    submit(&mut cluster, "a: {run: x}, b: {run: x, secrets: [A], after: a}");
    assert_eq!(cluster.work(), ["g/a to x"]);
    let mut assigned = cluster.end_and_assign(x, cluster.open(x)[0]);
    assigned.extend(cluster.work());
    assert_eq!(assigned, ["g/b to y"]);
}

#[test]
fn explain_names_the_missing_secrets_and_how_to_provide_them() {
    let mut cluster = cluster();
    add_forager(&mut cluster, "x", &["A"]);
    add_forager(&mut cluster, "y", &["B"]);
    let z = add_forager(&mut cluster, "z", &["L"]);
    cluster.lose(z);
    submit(
        &mut cluster,
        "a: {run: x, secrets: [A, C]}, b: {run: x, secrets: [C, D]}, c: {run: x, secrets: [A, B]},
         d: {run: x, secrets: [B], pin: x}, e: {run: x, secrets: [L]}",
    );
    assert_eq!(cluster.work(), [""; 0]);
    expect![[r#"
        no_forager_with_secrets: no forager that could run it has the secret C
          → add it to `[secrets]` in the forager's configuration and reload that forager, or use `antfarm dev --secret C=FILE`
        no_forager_with_secrets: no forager that could run it has the secrets C, D
          → add them to `[secrets]` in the forager's configuration and reload that forager, or use `antfarm dev --secret NAME=FILE`
        no_forager_with_secrets: no forager that could run it has all of the secrets A, B
          → add them to `[secrets]` in the forager's configuration and reload that forager, or use `antfarm dev --secret NAME=FILE`
        no_forager_with_secrets: it is pinned to forager x, which does not have the secret B
          → add it to `[secrets]` in the forager's configuration and reload that forager, or use `antfarm dev --secret B=FILE`
        no_forager_available: no forager with the tool antfarm.shell can take it: z is lost
          → start z, or repair its connection to the queens
    "#]].assert_eq(&["a", "b", "c", "d", "e"].map(|node| cluster.explain("g", node)).concat());
}

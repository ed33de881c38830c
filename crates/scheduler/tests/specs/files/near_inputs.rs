//! A node with `near_inputs` prefers the foragers of its producers, and never waits for them.

use antfarm_model::{FeatureLevel, ForagerNo, Order, Placement, ProtocolLevel};
use antfarm_scheduler::{AttemptOutcome, Command, FilesCommand, InFlight, LeaseCommand, Refusal, foresee};

use super::{MARKER, TOOLS, activate, add_forager, key, reload, restore, stored, submit, without_store};
use crate::cluster::Cluster;

/// The foragers `x`, `y` and `z`, each with one slot and the protocol level of 0.2.0.
fn cluster(nodes: &str) -> (Cluster, [ForagerNo; 3]) {
    let mut cluster = without_store();
    let set_store = FilesCommand::SetStore { marker: MARKER, replaces: None }.into();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }, set_store]);
    let foragers = ["x", "y", "z"].map(|name| {
        let forager = cluster.forager(name, 1, &TOOLS);
        let incarnation = cluster.incarnation(forager);
        let level = Command::Lease(LeaseCommand::set_protocol_level(forager, incarnation, ProtocolLevel::V3));
        cluster.apply(vec![level, FilesCommand::ForagerStore { forager, incarnation, marker: Some(MARKER) }.into()]);
        forager
    });
    cluster.apply_one(submit(&format!("{{id: g, nodes: {{{nodes}}}}}"), None)).expect("it is valid");
    cluster.work();
    (cluster, foragers)
}

/// The end of the forager's attempt, with outputs of this size.
fn success(cluster: &Cluster, forager: ForagerNo, bytes: u64) -> Command {
    let attempt = cluster.open(forager)[0];
    let mut outcome = stored(key(attempt), "0");
    if let AttemptOutcome::SucceededWithOutputs { outputs, .. } = &mut outcome {
        outputs.bytes = bytes;
    }
    Command::End { forager, attempts: attempt.into(), outcome }
}

fn succeed(cluster: &mut Cluster, forager: ForagerNo, bytes: u64) {
    cluster.apply_one(success(cluster, forager, bytes)).expect("it is open");
}

const ON_Z: &str = "a: {tool: work, outputs: f, pin: z}";
const READER: &str = "b: {tool: work, inputs: a, near_inputs: true}";

#[test]
fn readers_take_the_producers_forager_first_and_then_every_other_free_slot() {
    for placement in [Placement::RegistryOrder, Placement::LeastLoaded, Placement::Spread] {
        let (mut cluster, [.., z]) =
            cluster(&format!("{ON_Z}, b: {{tool: work, inputs: a, near_inputs: true, array: {{count: 4}}}}"));
        cluster.set_policies(Order::Deadline, placement);
        succeed(&mut cluster, z, 1);
        reload(&mut cluster);
        cluster.fail_over();
        assert_eq!(cluster.work(), ["g/b to z", "g/b[1..2] to x", "g/b[2..3] to y"], "{placement:?}");
    }
}

#[test]
fn a_node_without_the_field_or_with_a_pin_ignores_its_producer() {
    for (fields, expected) in [("near_inputs: false", "g/b to x"), ("near_inputs: true, pin: y", "g/b to y")] {
        let (mut cluster, [.., z]) = cluster(&format!("{ON_Z}, b: {{tool: work, inputs: a, {fields}}}"));
        succeed(&mut cluster, z, 1);
        assert_eq!(cluster.work(), [expected]);
    }
}

#[test]
fn the_forager_with_the_most_bytes_comes_first() {
    let (mut cluster, foragers) = cluster(
        "a: {tool: work, outputs: f, array: {count: 3}}, b: {tool: work, inputs: a, near_inputs: true, array: {count: 2}}",
    );
    for (forager, bytes) in foragers.into_iter().zip([1, 30, 20]) {
        succeed(&mut cluster, forager, bytes);
    }
    assert_eq!(cluster.work(), ["g/b to y", "g/b[1..2] to z"]);
}

/// `x` and `y` are busy after their producers, and `z` is free after its own. `first` reads from `x`.
fn with_one_free_slot(later: &str) -> Cluster {
    let (mut cluster, [x, y, z]) = cluster(&format!(
        "a: {{tool: work, outputs: f, array: {{count: 3}}}},
         busy: {{tool: work, after: ['a[0]', 'a[1]'], array: {{count: 2}}}},
         first: {{tool: work, inputs: 'a[0]', after: [a], near_inputs: true}}, {later}"
    ));
    succeed(&mut cluster, x, 1);
    succeed(&mut cluster, y, 1);
    assert_eq!(cluster.work().len(), 2);
    succeed(&mut cluster, z, 1);
    cluster
}

#[test]
fn a_free_slot_goes_to_a_close_node_whose_inputs_are_there_and_otherwise_to_the_first() {
    let reader =
        |name: &str, of: u32, more: &str| format!("{name}: {{tool: work, inputs: 'a[{of}]', after: [a], {more}}}");
    let far = (0..32).map(|number| reader(&format!("n{number}"), 1, "near_inputs: true") + ", ").collect::<Vec<_>>();
    for (later, expected) in [
        (far[..31].concat() + &reader("here", 2, "near_inputs: true"), "g/here to z"),
        (far.concat() + &reader("here", 2, "near_inputs: true"), "g/first to z"),
        (reader("here", 2, "near_inputs: false"), "g/first to z"),
    ] {
        for order in [Order::Deadline, Order::Fair] {
            let mut cluster = with_one_free_slot(&later);
            cluster.set_policies(order, Placement::RegistryOrder);
            assert_eq!(cluster.work(), [expected], "{later}");
        }
    }
}

#[test]
fn a_node_that_was_placed_early_is_not_placed_again() {
    let mut cluster = with_one_free_slot("here: {tool: work, inputs: 'a[2]', near_inputs: true}");
    add_forager(&mut cluster, "large", ProtocolLevel::V3, Some(MARKER));
    let decided: Vec<_> =
        cluster.decisions(&InFlight::default()).iter().filter_map(|it| cluster.describe(it)).collect();
    assert_eq!(decided, ["g/here to z", "g/first to large"]);
}

#[test]
fn a_speculative_assignment_follows_the_attempt_that_is_ending() {
    let (mut cluster, [.., z]) = cluster(&format!("{ON_Z}, {READER}"));
    let end = success(&cluster, z, 1);
    let mut in_flight = InFlight::default();
    in_flight.add(1, &cluster.state, std::slice::from_ref(&end));
    let foreseen = foresee(&cluster.state, &in_flight, 1, cluster.now, &cluster.liveness, &[&end]);
    cluster.apply([end].into_iter().chain(foreseen.commands).collect());
    assert_eq!(cluster.open(z).len(), 1);
}

#[test]
fn a_lost_producer_or_a_failure_there_sends_the_node_elsewhere() {
    for is_lost in [true, false] {
        let (mut cluster, [x, y, z]) =
            cluster(&format!("{ON_Z}, b: {{tool: note, inputs: a, near_inputs: true, retries: 1}}"));
        succeed(&mut cluster, z, 1);
        if is_lost {
            cluster.lose(z);
        } else {
            assert_eq!(cluster.work(), ["g/b to z"]);
            cluster.fail(z, cluster.open(z)[0]).expect("it is open");
        }
        cluster.advance_time(antfarm_model::Span::from_secs(5));
        cluster.heartbeat(x);
        cluster.heartbeat(y);
        if !is_lost {
            cluster.heartbeat(z);
        }
        assert_eq!(cluster.work(), ["g/b to x"]);
    }
}

#[test]
fn a_restored_graph_keeps_the_field_and_runs_without_its_producers_forager() {
    let (mut cluster, [.., z]) = cluster(&format!("{ON_Z}, b: {{tool: note, inputs: a, near_inputs: true}}"));
    succeed(&mut cluster, z, 1);
    restore(&mut cluster);
    activate(&mut cluster);
    let id = cluster.id("g", "b");
    assert!(cluster.state.graph(id.graph).expect("it is restored").shape().options(id.node).near_inputs);
    cluster.apply(vec![Command::Resume { graph: id.graph, deadlines: None }]);
    assert_eq!(cluster.work(), ["g/b to f"]);
}

#[test]
fn a_request_for_resources_keeps_the_preference() {
    let (mut cluster, foragers) = cluster(&format!(
        "{ON_Z}, b: {{tool: work, inputs: a, near_inputs: true, array: {{count: 2}}, resources: {{cpus: 1}}}}"
    ));
    for forager in foragers {
        cluster.offer(forager, "cpus=1");
    }
    succeed(&mut cluster, foragers[2], 1);
    assert_eq!(cluster.work(), ["g/b to z", "g/b[1..2] to x"]);
}

#[test]
fn read_only_inputs_wait_for_a_current_forager_and_make_their_producer_cache_its_outputs() {
    let (mut cluster, [_, y, z]) = cluster(&format!(
        "{ON_Z}, b: {{run: x, inputs: a, read_only_inputs: true}}, c: {{tool: work, outputs: f, pin: y}}"
    ));
    let shape = cluster.state.graph(cluster.id("g", "a").graph).expect("it exists").shape();
    assert_eq!(["a", "b", "c"].map(|node| shape.caches_outputs(cluster.id("g", node).node)), [true, false, false]);
    succeed(&mut cluster, y, 1);
    succeed(&mut cluster, z, 1);
    assert_eq!(cluster.work(), [""; 0]);
    add_forager(&mut cluster, "new", ProtocolLevel::V4, Some(MARKER));
    assert_eq!(cluster.work(), ["g/b to new"]);
}

#[test]
fn both_fields_need_feature_level_4_also_in_defaults_and_sub_graphs() {
    let refusal = Err(Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V3 });
    for field in ["near_inputs", "read_only_inputs"] {
        for fields in [
            format!("nodes: {{a: {{run: x, {field}: true}}}}"),
            format!("defaults: {{{field}: true}}, nodes: {{a: {{run: x}}}}"),
            format!("defaults: {{{field}: true}}, nodes: {{a: {{graph: {{nodes: {{b: {{run: x}}}}}}}}}}"),
        ] {
            assert_eq!(without_store().submit(&format!("{{id: g, {fields}}}")), refusal, "{fields}");
        }
    }
}

//! `limits.args_bytes` bounds resolved arguments from feature level 2 on, and older foragers get only arguments that
//! protocol level 1 allows.

use antfarm_model::{FeatureLevel, ForagerNo, Limits};
use antfarm_scheduler::{Command, InstanceState, Instances, LeaseCommand, LoadError, Policy, Refusal, Settings, State};

use crate::cluster::Cluster;

const FORAGER: ForagerNo = ForagerNo(0);

pub(crate) fn limit_arguments(args_bytes: u32) -> Command {
    let settings = Settings {
        policy: Policy::default(),
        limits: Limits::default(),
        poison_limit: 3,
        args_bytes,
        order: antfarm_model::Order::Deadline,
        placement: antfarm_model::Placement::RegistryOrder,
    };
    Command::Configure(Box::new(settings))
}

/// A cluster at feature level 2 in which the node `all` refers to `count` results of 1 MB each.
fn fan_in(count: u32, limit: Option<u32>) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V2 }).expect("accepted");
    cluster.apply(limit.map(limit_arguments).into_iter().collect());
    cluster.forager("f", 20, &["noop"]);
    let nodes = format!("fan: {{tool: noop, array: {{count: {count}}}}}, all: {{tool: noop, args: {{$ref: fan}}}}");
    cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("accepted");
    cluster.run_all(&format!("\"{}\"", "x".repeat(1_000_000)));
    cluster
}

#[test]
fn a_node_whose_arguments_exceed_args_bytes_fails_with_an_error_that_names_the_setting() {
    for (count, limit, named) in [(16, None, None), (17, None, Some(16 << 20)), (3, Some(2 << 20), Some(2 << 20))] {
        let cluster = fan_in(count, limit);
        let all = cluster.instance(cluster.id("g", "all"));
        assert_eq!(all.state, if named.is_some() { InstanceState::Failed } else { InstanceState::Ready });
        if let Some(bytes) = named {
            let why = all.text.as_deref().expect("it failed");
            assert!(why.contains(&format!("limits.args_bytes ({bytes} bytes)")), "{why}");
        }
    }
}

#[test]
fn large_arguments_require_a_forager_with_protocol_level_2_even_after_a_snapshot_reload() {
    let mut cluster = fan_in(2, None);
    cluster.state = State::load(cluster.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    let (id, incarnation) = (cluster.id("g", "all"), cluster.state.forager(FORAGER).expect("registered").incarnation);
    let assign = Command::Assign { forager: FORAGER, incarnation, instances: Instances::one(id) };
    assert_eq!(cluster.apply_one(assign), Err(Refusal::NoSuchToolThere));
    let raise = LeaseCommand::SetLevel { forager: FORAGER, incarnation, level: FeatureLevel::V2 };
    cluster.apply_one(Command::Lease(raise)).expect("accepted");
    cluster.run_all("1");
    assert_eq!(cluster.instance(id).state, InstanceState::Succeeded);
}

//! `limits.args_bytes` bounds resolved arguments from feature level 2 on, and older foragers get only arguments that
//! protocol level 1 allows.

use antfarm_model::{FeatureLevel, ForagerNo, Limits};
use antfarm_scheduler::{Command, InstanceState, Instances, LeaseCommand, LoadError, Policy, Refusal, Settings, State};

use crate::farm::Farm;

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

/// A level 2 cluster in which the node `all` refers to this many results of 1 MB.
fn fan_in(count: u32, limit: Option<u32>) -> Farm {
    let mut farm = Farm::new();
    farm.one(Command::RaiseFeatureLevel { level: FeatureLevel::V2 }).expect("accepted");
    farm.apply(limit.map(limit_arguments).into_iter().collect());
    farm.forager("f", 20, &["noop"]);
    let nodes = format!("fan: {{tool: noop, array: {{count: {count}}}}}, all: {{tool: noop, args: {{$ref: fan}}}}");
    farm.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("accepted");
    farm.run_all(&format!("\"{}\"", "x".repeat(1_000_000)));
    farm
}

#[test]
fn arguments_over_args_bytes_fail_the_node_and_name_the_setting() {
    for (count, limit, named) in [(16, None, None), (17, None, Some(16 << 20)), (3, Some(2 << 20), Some(2 << 20))] {
        let farm = fan_in(count, limit);
        let all = farm.instance(farm.id("g", "all"));
        assert_eq!(all.state, if named.is_some() { InstanceState::Failed } else { InstanceState::Ready });
        if let Some(bytes) = named {
            let why = all.text.as_deref().expect("it failed");
            assert!(why.contains(&format!("limits.args_bytes ({bytes} bytes)")), "{why}");
        }
    }
}

#[test]
fn large_arguments_require_a_forager_with_protocol_level_2_even_after_a_snapshot_reload() {
    let mut farm = fan_in(2, None);
    farm.state = State::load(farm.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    let (id, incarnation) = (farm.id("g", "all"), farm.state.forager(FORAGER).expect("registered").incarnation);
    let assign = Command::Assign { forager: FORAGER, incarnation, instances: Instances::one(id) };
    assert_eq!(farm.one(assign), Err(Refusal::NoSuchToolThere));
    let raise = LeaseCommand::SetLevel { forager: FORAGER, incarnation, level: FeatureLevel::V2 };
    farm.one(Command::Lease(raise)).expect("accepted");
    farm.run_all("1");
    assert_eq!(farm.instance(id).state, InstanceState::Succeeded);
}

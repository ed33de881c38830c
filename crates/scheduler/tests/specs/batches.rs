//! Batches of submissions.

use antfarm_model::{CostClass, EffectClass, FeatureLevel};
use antfarm_scheduler::{Command, GraphSource, InFlight, Refusal, Reply, foresee};

use crate::cluster::{Cluster, batch_of, submission};

fn cluster(level: FeatureLevel) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level }]);
    cluster.tool("t", CostClass::Cpu, EffectClass::Pure);
    cluster.apply(vec![graph("old", "tool: t")]);
    cluster
}

fn graph(id: &str, node: &str) -> Command {
    submission(&format!("{{id: {id}, nodes: {{a: {{{node}}}}}}}"))
}

#[test]
fn a_batch_gives_the_same_state_as_its_submissions_in_one_entry() {
    let graphs = [graph("a", "run: x"), graph("old", "tool: t"), graph("b", "run: y"), graph("c", "tool: t")];
    for units in [1, u32::MAX] {
        let (mut batched, mut single) = (cluster(FeatureLevel::V3), cluster(FeatureLevel::V3));
        for cluster in [&mut batched, &mut single] {
            cluster.apply(vec![Command::SetWorkBudget { units }]);
        }
        assert_eq!(batched.apply_one(batch_of(&graphs)), Ok(Reply::BatchSubmitted { created: 3 }));
        single.apply(graphs.to_vec());
        assert_eq!(batched.state.snapshot().digest(), single.state.snapshot().digest());
    }
}

#[test]
fn a_batch_with_one_refused_graph_changes_nothing() {
    let garbage = Command::Submit(GraphSource::Inline([0].into()));
    for bad in [graph("old", "tool: t, args: 1"), graph("b", "tool: unknown"), graph("a", "run: x"), garbage] {
        let (mut refusing, mut idle) = (cluster(FeatureLevel::V3), cluster(FeatureLevel::V3));
        refusing.apply_one(batch_of(&[graph("a", "run: x"), bad])).expect_err("its second graph is bad");
        idle.apply(Vec::new());
        assert_eq!(refusing.state.snapshot().digest(), idle.state.snapshot().digest());
    }
}

#[test]
fn a_batch_is_refused_below_feature_level_3() {
    let refusal = Refusal::UpgradeRequired { needed: FeatureLevel::V3, current: FeatureLevel::V2 };
    assert_eq!(cluster(FeatureLevel::V2).apply_one(batch_of(&[graph("a", "tool: t")])), Err(refusal));
}

#[test]
fn no_graph_number_is_predicted_after_an_uncommitted_batch() {
    let mut cluster = cluster(FeatureLevel::V3);
    cluster.forager("f", 8, &["t"]);
    cluster.work();
    let (batch, next) = (batch_of(&[graph("a", "tool: t")]), graph("b", "tool: t"));
    let assignments = |in_flight: &InFlight, commands: &[&Command]| {
        foresee(&cluster.state, in_flight, 2, cluster.now, &cluster.liveness, commands).commands.len()
    };
    let mut in_flight = InFlight::default();
    assert_eq!((assignments(&in_flight, &[&next]), assignments(&in_flight, &[&batch, &next])), (1, 0));
    in_flight.add(1, &cluster.state, &[batch]);
    assert_eq!(assignments(&in_flight, &[&next]), 0);
}

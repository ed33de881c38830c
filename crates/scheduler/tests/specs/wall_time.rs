//! The wall clock moves backwards only with `RewindWall`, which leaves the monotonic clock unchanged.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, Span, WallTime};
use antfarm_scheduler::{Command, InstanceState, LoadError, State, Verdict};

use crate::cluster::{Cluster, interrupted};

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };
const YEAR: Span = Span::from_secs(365 * 86_400);

#[test]
fn the_wall_clock_moves_backwards_only_with_the_rewind_command_at_feature_level_2() {
    let mut cluster = Cluster::new();
    let today = cluster.now.wall;
    cluster.advance_time(YEAR);
    cluster.now.wall = today;
    for commands in [vec![Command::RewindWall], vec![RAISE], Vec::new()] {
        cluster.apply(commands);
        assert_eq!(cluster.state.wall(), today.plus(YEAR));
    }
    cluster.apply(vec![Command::RewindWall]);
    assert_eq!((cluster.state.wall(), cluster.state.elapsed()), (today, cluster.now.elapsed));
}

#[test]
fn after_a_clock_rewind_a_retried_node_expires_only_when_its_deadline_is_reached_again() {
    let digests = [false, true].map(|reloads| {
        let mut cluster = Cluster::new();
        cluster.apply(vec![RAISE]);
        cluster.tool("send", CostClass::Io, EffectClass::Irrevocable);
        let forager = cluster.forager("f", 1, &["send"]);
        let (today, soon) = (cluster.now.wall, WallTime(cluster.now.wall.0 + 60_000));
        let nodes = format!("a: {{tool: send, deadline: '{soon}'}}, b: {{tool: noop, not_before: '{soon}'}}");
        cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
        cluster.work();
        let attempt = cluster.open(forager)[0];
        cluster.start(forager, attempt);
        cluster.end(forager, attempt, interrupted()).expect("it is open");
        cluster.now.wall = today.plus(YEAR);
        cluster.apply(Vec::new());
        if reloads {
            cluster.state = State::load(cluster.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
        }
        cluster.now.wall = today;
        cluster.apply(vec![Command::RewindWall]);
        cluster.decide(attempt, Verdict::Retry { assume_ended: true }).expect("it needs a decision");
        assert_eq!(cluster.instance(attempt.instance).state, InstanceState::Ready);
        cluster.advance_time(Span::from_secs(60));
        assert_eq!(cluster.instance(attempt.instance).state, InstanceState::Expired);
        cluster.state.snapshot().digest()
    });
    assert_eq!(digests[0], digests[1]);
}

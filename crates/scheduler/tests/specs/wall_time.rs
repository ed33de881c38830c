//! The wall clock goes back only with `RewindWall`, which leaves the elapsed clock unchanged.

use antfarm_model::{CostClass, EffectClass, FeatureLevel, Span, WallTime};
use antfarm_scheduler::{Command, InstanceState, LoadError, State, Verdict};

use crate::farm::{Farm, interrupted};

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };
const YEAR: Span = Span::from_secs(365 * 86_400);

#[test]
fn wall_time_goes_back_only_with_the_rewind_command_at_feature_level_2() {
    let mut farm = Farm::new();
    let today = farm.now.wall;
    farm.pass(YEAR);
    farm.now.wall = today;
    for commands in [vec![Command::RewindWall], vec![RAISE], Vec::new()] {
        farm.apply(commands);
        assert_eq!(farm.state.wall(), today.plus(YEAR));
    }
    farm.apply(vec![Command::RewindWall]);
    assert_eq!((farm.state.wall(), farm.state.elapsed()), (today, farm.now.elapsed));
}

#[test]
fn a_passed_deadline_fires_again_after_a_clock_rewind_with_or_without_a_snapshot() {
    let digests = [false, true].map(|reloads| {
        let mut farm = Farm::new();
        farm.apply(vec![RAISE]);
        farm.tool("send", CostClass::Io, EffectClass::Irrevocable);
        let forager = farm.forager("f", 1, &["send"]);
        let (today, soon) = (farm.now.wall, WallTime(farm.now.wall.0 + 60_000));
        let nodes = format!("a: {{tool: send, deadline: '{soon}'}}, b: {{tool: noop, not_before: '{soon}'}}");
        farm.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
        farm.work();
        let attempt = farm.open(forager)[0];
        farm.start(forager, attempt);
        farm.end(forager, attempt, interrupted()).expect("it is open");
        farm.now.wall = today.plus(YEAR);
        farm.apply(Vec::new());
        if reloads {
            farm.state = State::load(farm.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
        }
        farm.now.wall = today;
        farm.apply(vec![Command::RewindWall]);
        farm.decide(attempt, Verdict::Retry { assume_ended: true }).expect("it needs a decision");
        assert_eq!(farm.instance(attempt.instance).state, InstanceState::Ready);
        farm.pass(Span::from_secs(60));
        assert_eq!(farm.instance(attempt.instance).state, InstanceState::Expired);
        farm.state.snapshot().digest()
    });
    assert_eq!(digests[0], digests[1]);
}

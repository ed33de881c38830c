//! Random graphs that combine guarded, irrevocable and pure tools with chains, arrays and deadlines.

use antfarm_model::OnDeadline;

use crate::history::{GraphSpec, NodeSpec, Tool};
use crate::random::Random;

/// The maximum number of instances in an array.
const MAX_INSTANCES: u64 = 6;

/// The maximum duration of an `append` or `sleep` node, in milliseconds.
const MAX_MS: u64 = 120;

/// The minimum time until a deadline. A random time below `MAX_TIME_MS` is added. A `work` node takes several hundred
/// milliseconds, so some deadlines are missed.
const MIN_TIME_MS: u64 = 200;
const MAX_TIME_MS: u64 = 3_000;

/// The percentage of graphs that get additional random deadlines and `not_before` times.
const TIMED_PERCENT: u64 = 20;

/// The inputs for choosing deadlines and `not_before` times.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    /// The submitter's time, in milliseconds since 1970.
    pub(crate) now_ms: u64,
    /// Whether nodes may have `not_before`. If a clock is set back, such a node could wait for years.
    pub(crate) may_wait: bool,
}

/// A random graph. With `guard`, `append` nodes check their fence before they write.
pub(crate) fn graph(id: String, guard: bool, timing: Timing, random: &mut Random) -> GraphSpec {
    let append = |random: &mut Random| Tool::Append { ms: random.below(MAX_MS), guard };
    let echo = |random: &mut Random| Tool::Echo { word: format!("{id} says {}", random.below(1_000_000)) };
    let nodes = match random.below(100) {
        0..22 => vec![NodeSpec::new("only", append(random), &[])],
        22..37 => vec![
            NodeSpec::new("first", append(random), &[]),
            NodeSpec::new("second", append(random), &["first"]),
            NodeSpec::new("third", echo(random), &["second"]),
        ],
        37..50 => {
            let count = Some(1 + u32::try_from(random.below(MAX_INSTANCES)).unwrap_or(0));
            let each = NodeSpec { count, ..NodeSpec::new("each", append(random), &["before"]) };
            vec![NodeSpec::new("before", echo(random), &[]), each, NodeSpec::new("behind", append(random), &["each"])]
        }
        50..64 => vec![
            NodeSpec::new("say", echo(random), &[]),
            NodeSpec::new("work", Tool::Work, &["say"]),
            NodeSpec::new("write", append(random), &["say"]),
            NodeSpec::new("last", append(random), &["work", "write"]),
        ],
        64..76 => vec![NodeSpec::new("before", append(random), &[]), NodeSpec::new("pay", Tool::Pay, &["before"])],
        76..83 => vec![NodeSpec::new("pay", Tool::PayTwice, &[])],
        83..89 => {
            let time_ms = MIN_TIME_MS + random.below(MAX_TIME_MS);
            let deadline_ms = Some(timing.now_ms + time_ms);
            let work = NodeSpec { deadline_ms, ..NodeSpec::new("work", Tool::Work, &[]) };
            vec![work, NodeSpec { deadline_ms, ..NodeSpec::new("late", append(random), &["work"]) }]
        }
        89..91 => vec![NodeSpec::new("long", Tool::Graced, &[])],
        91..97 => vec![
            NodeSpec::new("one", echo(random), &[]),
            NodeSpec::new("other", echo(random), &[]),
            NodeSpec::new("rest", Tool::Sleep { ms: random.below(MAX_MS) }, &["one", "other"]),
        ],
        _ => vec![NodeSpec::new("long", Tool::Labour, &[]), NodeSpec::new("behind", append(random), &["long"])],
    };
    let mut graph = GraphSpec::new(id, nodes);
    if random.percent(TIMED_PERCENT) {
        add_time_constraints(&mut graph, timing, random);
    }
    graph
}

/// Gives random nodes a deadline or a `not_before` time.
fn add_time_constraints(graph: &mut GraphSpec, timing: Timing, random: &mut Random) {
    let choices = [OnDeadline::FailGraph, OnDeadline::SkipSuccessors, OnDeadline::Continue];
    graph.on_deadline = random.pick(choices.len()).map_or(OnDeadline::default(), |place| choices[place]);
    for node in &mut graph.nodes {
        let time_ms = MIN_TIME_MS + random.below(MAX_TIME_MS);
        if random.percent(60) {
            node.deadline_ms = Some(timing.now_ms + time_ms);
        }
        if timing.may_wait && random.percent(30) {
            // `not_before` must precede the deadline, or the node could never run.
            node.not_before_ms = Some(timing.now_ms + random.below(time_ms));
        }
    }
}

//! Measures the overhead of tool limits and schedules, as a ratio to the same work without them.

use std::collections::BTreeMap;

use antfarm_model::{CatchUp, CostClass, FeatureLevel, Manifest, Overlap, Rate, Schedule, Span, Timing, ToolLimits};
use antfarm_scheduler::{Command, Tool};
use serde::Serialize;

use super::BASELINE;
use super::fixture::{self, Fixture, independent, name};
use crate::range::Range;

/// The number of nodes for each tool that is at its limit. One node is assigned, and the others wait.
const NODES_PER_BLOCKED_TOOL: u32 = 10;

/// Tool limits that the scheduler must track but that are never reached.
const GENEROUS: ToolLimits = ToolLimits {
    max_concurrent: Some(1_000_000),
    rate: Some(Rate { count: 1_000, per: Span(1_000), burst: 1_000_000 }),
};

/// A concurrency limit and a rate limit. A single attempt is enough to reach either.
const TIGHT: [ToolLimits; 2] = [
    ToolLimits { max_concurrent: Some(1), rate: None },
    ToolLimits { max_concurrent: None, rate: Some(Rate { count: 1, per: Span::from_secs(3_600), burst: 1 }) },
];

/// The features that the scheduler uses during the measurement.
#[derive(Debug, Clone, Copy)]
pub(super) struct Features {
    /// The number of tools. The measured work uses half of them.
    pub(super) tools: u32,
    /// Whether all tools have limits. If so, the tools that the measured work does not use are at their limits, and
    /// have nodes waiting.
    pub(super) limited: bool,
    /// The number of schedules, none of which is due.
    pub(super) schedules: u32,
}

/// The time to assign and finish one node, with and without the features.
#[derive(Debug, Serialize)]
pub(super) struct Comparison {
    pub(super) plain_ns: Range,
    pub(super) with_ns: Range,
    /// The cost with the features divided by the cost without, for each pair of consecutive runs.
    pub(super) ratio: Range,
}

pub(super) fn compare(features: Features, runs: u32) -> Comparison {
    let cost = |features| fixture::measure_in(build(features)).total_ns();
    Comparison::of(runs, || (cost(Features { limited: false, schedules: 0, ..features }), cost(features)))
}

impl Comparison {
    /// `measure` returns the plain cost, and then the cost with the features.
    pub(super) fn of(runs: u32, measure: impl Fn() -> (f64, f64)) -> Self {
        let pairs: Vec<(f64, f64)> = (0..runs).map(|_| measure()).collect();
        Self {
            plain_ns: Range::of(pairs.iter().map(|(plain, _)| *plain)),
            with_ns: Range::of(pairs.iter().map(|(_, with)| *with)),
            ratio: Range::of(pairs.iter().map(|(plain, with)| with / plain)),
        }
    }
}

fn build(Features { tools, limited, schedules }: Features) -> Fixture {
    let mut fixture = Fixture::empty();
    fixture.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::LATEST }]);
    add_schedules(&mut fixture, schedules);
    let blocked_count = tools / 2;
    let tools: Vec<String> = (0..tools).map(|tool| format!("tool-{tool}")).collect();
    let (blocked, used) = tools.split_at(blocked_count as usize);
    let all = blocked.iter().zip(TIGHT.into_iter().cycle()).chain(used.iter().map(|tool| (tool, GENEROUS)));
    let put = all.map(|(tool, limits)| {
        let manifest = Manifest::new(name(tool), CostClass::Io);
        let limits = if limited { limits } else { ToolLimits::default() };
        Command::define_tool(Tool { limits, ..manifest.into() })
    });
    fixture.apply(put.collect());
    if limited {
        // An extra forager runs the attempts that keep the blocked tools at their limits.
        fixture.register_with_slots(BASELINE.foragers, blocked_count, blocked.iter().map(|tool| name(tool)).collect());
        fixture.submit(&independent("blocked", blocked_count * NODES_PER_BLOCKED_TOOL, blocked));
        while let commands @ [_, ..] = &fixture.decide()[..] {
            fixture.apply(commands.to_vec());
        }
    }
    for forager in 0..BASELINE.foragers {
        fixture.register(forager, tools.iter().map(|tool| name(tool)).collect());
    }
    fixture.submit(&independent("measured", BASELINE.nodes, used));
    fixture
}

fn add_schedules(fixture: &mut Fixture, count: u32) {
    let interval = Span::from_secs(3_600);
    let schedule = |number| Schedule {
        id: name(&format!("schedule-{number}")),
        timing: Timing::Every(interval),
        timezone: "UTC".into(),
        overlap: Overlap::default(),
        catch_up: CatchUp::default(),
        graph: r#"{"nodes":{"a":{"tool":"noop"}}}"#.into(),
        params: BTreeMap::new(),
    };
    fixture.apply((0..count).map(|number| Command::define_schedule(schedule(number), None)).collect());
    let now = fixture.state.wall();
    let plans = fixture.state.due_schedules(now).map(|due| due.plan(now, &|_, time| Some(time.plus(interval))));
    let advances = plans.filter_map(|plan| plan.advance).map(Command::Schedule).collect();
    fixture.apply(advances);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fixture_keeps_limited_tools_at_their_limit_while_other_tools_fill_every_slot() {
        let mut fixture = build(Features { tools: 8, limited: true, schedules: 3 });
        assert_eq!((fixture.state.schedule_count(), fixture.state.due_schedules(fixture.state.wall()).count()), (3, 0));
        assert_eq!(fixture.cycle().instances, 256);
        let open = ["tool-0", "tool-1", "tool-4"].map(|tool| fixture.state.tool_usage(tool).map(|usage| usage.open));
        assert_eq!(open, [Some(1), Some(1), Some(0)]);
    }
}

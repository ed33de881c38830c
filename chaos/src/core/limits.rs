//! Limits, labels and scheduling policies, for the core simulation runs that use them.

use antfarm_model::{
    CostClass, EffectClass, Labels, Limits, Manifest, Name, Order, Placement, Rate, Span, ToolLimits, document,
};
use antfarm_scheduler::{Command, GraphSource, Policy, Settings, Tool};

use crate::random::Random;
use crate::work::limits::MAX_CONCURRENT;

/// The command that limits the concurrency of the tool `write`, whose attempts must not overlap.
pub(super) fn cap(effects: EffectClass) -> Command {
    let max_concurrent = u32::try_from(MAX_CONCURRENT).ok();
    put_tool("write", effects, ToolLimits { max_concurrent, rate: None })
}

/// Changes the policies, or the limits of the tool `pure`, while graphs run.
pub(super) fn change(random: &mut Random) -> Command {
    if random.percent(50) {
        let rate = random.percent(70).then(|| Rate { count: 2, per: Span(1 << random.below(12)), burst: 2 });
        return put_tool(
            "pure",
            EffectClass::Pure,
            ToolLimits { max_concurrent: random.percent(50).then_some(3), rate },
        );
    }
    let placements = [Placement::RegistryOrder, Placement::LeastLoaded, Placement::Spread];
    Command::Configure(Box::new(Settings {
        policy: Policy::default(),
        limits: Limits::default(),
        poison_limit: 3,
        args_bytes: Settings::DEFAULT_ARGS_BYTES,
        order: if random.percent(60) { Order::Fair } else { Order::Deadline },
        placement: placements[random.pick(placements.len()).unwrap_or(0)],
    }))
}

/// The labels of the forager with this number.
pub(super) fn labels(forager: usize) -> Labels {
    [(Name::new("zone").expect("a name"), format!("z{}", forager % 2))].into()
}

pub(super) fn graph(number: u64) -> Vec<u8> {
    let (most, zone) = (1 + number % 5, number % 2);
    let text = format!(
        "id: g{number}\nmax_parallel: {most}\nnodes:
          a: {{tool: write, array: {{count: 3}}}}
          b: {{tool: pure, array: {{count: 2}}, requires: {{zone: z{zone}}}}}
          c: {{tool: write, after: ['a[0]']}}"
    );
    let workflow = document::graph_with(text.as_bytes(), &Limits::default(), &document::ReadOptions::default());
    GraphSource::encode_workflow(&workflow.expect("the simulation submits good graphs"))
}

fn put_tool(name: &str, effects: EffectClass, limits: ToolLimits) -> Command {
    let manifest = Manifest { effects, ..Manifest::new(Name::new(name).expect("a name"), CostClass::Cpu) };
    Command::define_tool(Tool { limits, ..manifest.into() })
}

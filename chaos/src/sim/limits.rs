//! Non-default scheduling policies, and a client that submits graphs with limits.

use std::time::Duration;

use antfarm_forager::{ForagerConfig, ToolProgram};
use antfarm_model::{Name, Order, Placement};
use antfarm_queen::QueenOptions;
use tokio::time::sleep;

use super::client::submit;
use super::harness::{Harness, TIMEOUT};
use super::plan::Plan;
use super::settings::SettingsVariation;
use crate::random::Random;
use crate::work::{LIMITED_PROGRAMS, limits};

/// The longest pause between two submissions. On average, the graphs need about half of what the limits allow.
const MAX_PAUSE_MS: u64 = 4_000;

const POLICIES: [(Order, Placement); 6] = [
    (Order::Fair, Placement::LeastLoaded),
    (Order::Deadline, Placement::Spread),
    (Order::Fair, Placement::RegistryOrder),
    (Order::Deadline, Placement::LeastLoaded),
    (Order::Fair, Placement::Spread),
    (Order::Deadline, Placement::RegistryOrder),
];

/// How a run with limits is configured.
#[derive(Debug, Clone, Copy)]
pub(super) struct LimitsSetup {
    /// The index in [`POLICIES`] of the policies for each queen's first start.
    policies: usize,
}

impl LimitsSetup {
    pub(super) fn draw(random: &mut Random) -> Self {
        Self { policies: random.pick(POLICIES.len()).unwrap_or(0) }
    }

    /// Sets the scheduling policies for a queen's `start_number`-th start. If settings vary, each restart uses the next
    /// policies.
    pub(super) fn configure_queen(self, options: &mut QueenOptions, variation: SettingsVariation, start_number: u32) {
        let revision = if variation == SettingsVariation::Nothing { 0 } else { (start_number as usize - 1) % 3 };
        (options.order, options.placement) = POLICIES[(self.policies + revision) % POLICIES.len()];
    }

    pub(super) fn configure_forager(config: &mut ForagerConfig) {
        let name = |text| Name::new(text).expect("a name");
        config.labels.insert(name("zone"), limits::zone_of(config.name.as_str()).to_owned());
        for program in &LIMITED_PROGRAMS {
            config.tools.insert(name(program.name), ToolProgram { command: vec![program.name.to_owned()] });
        }
    }
}

pub(super) fn start(harness: &Harness, plan: &Plan) {
    if plan.limited.is_some() {
        harness.clients.spawn(Box::pin(work(harness.clone(), Random::new(plan.seed ^ 0x11_3175))));
    }
}

async fn work(harness: Harness, mut random: Random) {
    let _working = harness.begin_work();
    let client = harness.client(&harness.queen_ids(), TIMEOUT);
    for manifest in limits::manifests() {
        let tool = serde_json::from_value(manifest).expect("it is a manifest");
        // Retry, because the cluster refuses this tool definition below feature level 2.
        while harness.has_work() && client.define_tool(&tool).await.is_err() {
            sleep(Duration::from_millis(500)).await;
        }
    }
    let mut records = harness.collector.writer("client-limits");
    let mut submitted = harness.first_number();
    while harness.has_work() {
        submitted += 1;
        let graph = limits::graph(format!("limited-{submitted}"), &mut random);
        harness.submitted().graphs.push(graph.clone());
        submit(&harness, &mut records, harness.any_queen(&mut random), &graph).await;
        sleep(Duration::from_millis(random.below(MAX_PAUSE_MS))).await;
    }
}

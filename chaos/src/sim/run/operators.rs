//! Starts everything that uses a cluster: event stream readers, clients, and the operator of each feature.

use crate::random::Random;
use crate::sim::client::ClientSettings;
use crate::sim::harness::Harness;
use crate::sim::plan::Plan;
use crate::sim::{bursts, client, drills, files, flows, limits, resources, schedules, tokens, watch, workflows};

/// The operators that check their own invariants at the end of a run.
pub(in crate::sim) struct Operators {
    drills: drills::Operator,
    tokens: tokens::Operator,
}

impl Operators {
    pub(in crate::sim) fn start(harness: &Harness, plan: &Plan, random: &mut Random) -> Self {
        let clients = &harness.clients;
        for queen in harness.queen_ids() {
            clients.spawn(Box::pin(watch::read_events(harness.clone(), queen)));
            clients.spawn(Box::pin(watch::poll(harness.clone(), queen)));
        }
        let settings = ClientSettings { max_pause_ms: plan.pause_ms, may_wait: !plan.sets_clocks_of_queens() };
        for number in 1..=plan.clients {
            let random = Random::new(random.next());
            clients.spawn(Box::pin(client::work(harness.clone(), number, settings, random)));
        }
        clients.spawn(Box::pin(client::decide(harness.clone(), Random::new(random.next()))));
        workflows::start(harness, plan);
        files::start(harness, plan);
        flows::start(harness, plan);
        schedules::start(harness, plan);
        limits::start(harness, plan);
        resources::start(harness, plan);
        bursts::start(harness, plan);
        Self { drills: drills::Operator::start(harness, plan), tokens: tokens::Operator::start(harness, plan) }
    }

    /// Runs the checks that are valid while clients still work, for a cluster that is about to be destroyed.
    pub(in crate::sim) async fn interrupt(self, harness: &Harness) -> anyhow::Result<()> {
        self.drills.check()?;
        self.tokens.finish(harness).await
    }

    pub(in crate::sim) async fn finish(self, harness: &Harness) -> anyhow::Result<()> {
        self.drills.finish(harness).await?;
        self.tokens.finish(harness).await
    }
}

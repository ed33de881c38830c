//! Starts everything that uses a cluster: readers of events, clients, and the operator of each feature.

use crate::random::Random;
use crate::sim::client::Habits;
use crate::sim::field::Field;
use crate::sim::plan::Plan;
use crate::sim::{bursts, client, drills, limits, schedules, tokens, watch, workflows};

/// The operators that have checks of their own.
pub(in crate::sim) struct Operators {
    drills: drills::Operator,
    tokens: tokens::Operator,
}

impl Operators {
    pub(in crate::sim) fn start(field: &Field, plan: &Plan, random: &mut Random) -> Self {
        let clients = &field.clients;
        for queen in field.queen_ids() {
            clients.spawn(Box::pin(watch::read_events(field.clone(), queen)));
            clients.spawn(Box::pin(watch::poll(field.clone(), queen)));
        }
        let habits = Habits { most_pause_ms: plan.pause_ms, may_wait: !plan.sets_clocks_of_queens() };
        for number in 1..=plan.clients {
            let random = Random::new(random.next());
            clients.spawn(Box::pin(client::work(field.clone(), number, habits, random)));
        }
        clients.spawn(Box::pin(client::decide(field.clone(), Random::new(random.next()))));
        workflows::start(field, plan);
        schedules::start(field, plan);
        limits::start(field, plan);
        bursts::start(field, plan);
        Self { drills: drills::Operator::start(field, plan), tokens: tokens::Operator::start(field, plan) }
    }

    /// The checks that hold while clients still work, for a cluster that is about to be destroyed.
    pub(in crate::sim) async fn interrupt(self, field: &Field) -> anyhow::Result<()> {
        self.drills.check()?;
        self.tokens.finish(field).await
    }

    pub(in crate::sim) async fn finish(self, field: &Field) -> anyhow::Result<()> {
        self.drills.finish(field).await?;
        self.tokens.finish(field).await
    }
}

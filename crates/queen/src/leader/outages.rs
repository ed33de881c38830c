//! Distinguishes attempts that an expired lease interrupted from those that crashed their forager or keeper.
//!
//! A forager reports both as `interrupted`, so the leader checks whether renewal was disrupted while the attempt ran.

use std::collections::BTreeMap;

use antfarm_model::{EffectClass, Elapsed, ForagerNo, Span};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{AttemptId, Rule};

use super::context::Context;

#[derive(Default)]
pub(super) struct Outages(BTreeMap<ForagerNo, Renewal>);

struct Renewal {
    /// The midpoint of the latest lease. A renewal after this time is treated as a disruption, because foragers stop
    /// their programs well before a lease ends.
    due_at: Elapsed,
    /// When renewals resumed after the latest disruption.
    resumed_at: Option<Elapsed>,
}

impl Outages {
    /// Starts tracking a new session's renewals. `reconnected` is false for a forager process that has just started.
    pub(super) fn connected(&mut self, context: &Context, forager: ForagerNo, reconnected: bool) {
        let now = context.clock.now().elapsed;
        let due_at = now.plus(Span(context.settings.policy.lease_ttl.0 / 2));
        self.0.insert(forager, Renewal { due_at, resumed_at: reconnected.then_some(now) });
    }

    pub(super) fn disconnected(&mut self, forager: ForagerNo) {
        self.0.remove(&forager);
    }

    pub(super) fn granted(&mut self, forager: ForagerNo, at: Elapsed, lease_ms: u64) {
        let Some(renewal) = self.0.get_mut(&forager) else { return };
        if at > renewal.due_at {
            renewal.resumed_at = Some(at);
        }
        renewal.due_at = at.plus(Span(lease_ms / 2));
    }

    /// Whether the attempt, just reported as interrupted, was probably stopped by an expired lease rather than a crash.
    pub(super) fn explains_interruption(&self, context: &Context, forager: ForagerNo, id: AttemptId) -> bool {
        let assigned_at = context.read(|state| {
            let attempt = state.forager(forager)?.attempt(&id)?;
            let effects = state.graph(id.instance.graph)?.shape().tool(id.instance.node).effects;
            (effects == EffectClass::Guarded && state.follows(Rule::LeaseInterruptions)).then_some(attempt.assigned_at)
        });
        let (Some(assigned_at), Some(renewal)) = (assigned_at, self.0.get(&forager)) else { return false };
        let now = context.clock.now().elapsed;
        let is_recent = |at: Elapsed| at >= assigned_at && now.since(at) <= context.settings.policy.lease_ttl;
        (now > renewal.due_at || renewal.resumed_at.is_some_and(is_recent)) && !planted(Bug::OutageCountsAsPoison)
    }
}

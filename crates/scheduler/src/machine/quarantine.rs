//! Which nodes a trial or the quarantine of a command keeps off a forager.

use antfarm_model::{Elapsed, ForagerNo};

use super::State;
use crate::state::{Forager, ForagerState, InstanceId, Penalties, ToolQuarantine, Work};

impl State {
    /// Until when the instance's command is quarantined on the forager.
    pub(crate) fn command_quarantined_until(&self, forager: ForagerNo, id: InstanceId) -> Option<Elapsed> {
        self.restrictions(forager)?.failures(self.graph(id.graph)?.shape.command(id.node)?)?.quarantined_until
    }

    /// Until when a trial or the quarantine of its command keeps the instance off the forager. A trial does so only
    /// while another forager could run the instance. O(foragers) during a trial.
    pub(crate) fn withheld_until(&self, forager: ForagerNo, id: InstanceId, now: Elapsed) -> Option<Elapsed> {
        let penalties = self.restrictions(forager)?;
        let until = |work| {
            let failures = penalties.failures(work)?;
            failures
                .quarantined_until
                .or(failures.trial_for(id.graph).filter(|_| self.can_try_elsewhere(id, work, now)))
        };
        self.graph(id.graph)?.shape.work(id.node).filter_map(until).max()
    }

    /// Whether a ready forager on which `work` has not failed lately would take the instance if it ran nothing else.
    pub(crate) fn can_try_elsewhere(&self, id: InstanceId, work: Work, now: Elapsed) -> bool {
        let Some(shape) = self.graph(id.graph).map(|graph| &graph.shape) else { return false };
        let (tool, request, all) = (shape.tool(id.node), shape.request(id.node), shape.work(id.node));
        let could_run = |other: &Forager| {
            let capacity = || self.forager_capacity(other.no);
            other.tools.contains(&tool.tool)
                && other.class_slots[tool.class.index()] != Some(0)
                && shape.pin_and_deadline(id.node).0.is_none_or(|pin| *pin == other.name)
                && self.satisfies(other.no, &shape.requirements(id.node))
                && request.as_ref().is_none_or(|request| capacity().is_some_and(|it| request.fits(&it.resources)))
                && !self.is_too_old_for(other.no, id)
        };
        self.foragers().any(|other| {
            other.state() == ForagerState::Ready
                && !other.standing.has_failed_lately(work, now)
                && all.clone().all(|work| other.standing.failures(work).and_then(ToolQuarantine::until).is_none())
                && could_run(other)
        })
    }

    fn restrictions(&self, forager: ForagerNo) -> Option<&Penalties> {
        Some(&self.forager(*self.index.restricted.get(&forager)?)?.standing)
    }
}

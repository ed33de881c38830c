//! Explains an instance's state and what would change it, as a pure function of the state and forager liveness.

mod ended;
mod flow;
mod placement;
mod reason;
mod resources;
mod text;
mod undecided;
mod words;

use antfarm_model::{Elapsed, Span, WallTime, When};

use crate::decide::{Liveness, Now};
use crate::machine::State;
use crate::state::{Forager, GraphPhase, GraphRecord, Instance, InstanceId, InstanceState, LeaseTerms, Policy, Stage};

pub use flow::FlowReason;
pub use reason::{Cause, Obstacle, Reason};
pub use resources::Shortage;

/// Maximum number of dependencies or foragers that a reason lists.
const MAX_LISTED: usize = 8;

/// Why an instance is in its current state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation {
    /// The instance's path, such as `nightly/clean` or `nightly/fan[3]`.
    pub path: String,
    /// The reason.
    pub reason: Reason,
    /// The instance's deadline, if it has one and can still expire.
    pub deadline: Option<WallTime>,
}

/// Explains an instance; `None` if it does not exist. O(foragers), plus a bounded count of the instances ahead of it in
/// its class.
pub fn explain(state: &State, liveness: &Liveness, policy: &Policy, now: Now, id: InstanceId) -> Option<Explanation> {
    let (graph, instance) = state.instance(id)?;
    explanation(&View { state, liveness, policy, now, graph, instance, id })
}

/// Like [`explain`] for a waiting or skipped instance, and `None` for any other. Explaining these states traverses the
/// dependencies, which can be slow, so this function takes a copy of the graph and needs no lock on the state.
pub fn explain_dependencies(graph: &GraphRecord, now: Now, id: InstanceId) -> Option<Explanation> {
    let applies = |one: &&Instance| matches!(graph.state_of(one), InstanceState::Waiting | InstanceState::Skipped);
    let instance = graph.instance(id.node, id.index).filter(applies)?;
    // Empty defaults suffice, because waiting and skipped instances do not depend on foragers or queues.
    let (state, liveness, policy) = (&State::new(0), &Liveness::default(), &Policy::default());
    explanation(&View { state, liveness, policy, now, graph, instance, id })
}

fn explanation(view: &View<'_>) -> Option<Explanation> {
    let View { graph, instance, id, now, .. } = *view;
    let shown = graph.state_of(instance);
    let may_expire = !shown.is_final() && shown != InstanceState::NeedsDecision;
    let node = graph.shape().node(id.node)?;
    let deadline = node.deadline.filter(|_| may_expire);
    let reason = match shown {
        InstanceState::Waiting => view.waiting(),
        InstanceState::Ready => view.ready(),
        InstanceState::Assigned | InstanceState::Running => view.open(),
        InstanceState::NeedsDecision => view.needs_decision(),
        InstanceState::Succeeded => view.succeeded(),
        InstanceState::Failed => Reason::Failed { why: view.text(), attempts: instance.attempts },
        InstanceState::Expired => Reason::Expired { deadline: node.deadline, attempts: instance.attempts },
        InstanceState::Cancelled => Reason::Cancelled(view.end_of_graph()),
        InstanceState::Skipped => Reason::Skipped(view.skipped()),
    };
    let reason = view.flow(shown).map_or(reason, Reason::Flow);
    let reason =
        if instance.stage == Stage::Tolerated { Reason::Flow(FlowReason::Tolerated(Box::new(reason))) } else { reason };
    let overdue = deadline.is_some_and(|deadline| deadline <= now.wall);
    let unstarted = matches!(shown, InstanceState::Waiting | InstanceState::Ready);
    let reason = if unstarted && graph.held_deadline(now.wall).is_some() {
        Reason::DeadlineHeld
    } else if overdue && unstarted && instance.stage != Stage::InChild && !graph.shape().options(id.node).optional {
        Reason::DeadlinePassed
    } else {
        reason
    };
    Some(Explanation { path: format!("{}/{}", graph.shape().graph().id, view.name(id)), reason, deadline })
}

/// One instance, and all inputs that its explanation depends on.
struct View<'a> {
    state: &'a State,
    liveness: &'a Liveness,
    policy: &'a Policy,
    now: Now,
    graph: &'a GraphRecord,
    instance: &'a Instance,
    id: InstanceId,
}

impl View<'_> {
    fn waiting(&self) -> Reason {
        let unresolved = self.with_undecided(self.unresolved());
        if !unresolved.is_empty() {
            let count = unresolved.len();
            let first = unresolved.into_iter().take(MAX_LISTED).collect();
            return match self.graph.shape().when(self.id.node) {
                When::Success => Reason::WaitsFor { first, count },
                When::Always if self.graph.shape().options(self.id.node).none_failed => {
                    Reason::WaitsForEnd { first, count, when: When::Success }
                }
                when @ (When::Failure | When::Always) => Reason::WaitsForEnd { first, count, when },
            };
        }
        if self.graph.phase == GraphPhase::Paused {
            return Reason::Paused;
        }
        let shape = self.graph.shape();
        let not_before = shape.node(self.id.node).and_then(|node| node.not_before);
        match (self.instance.held_until, not_before) {
            (Some(until), _) => Reason::HeldBack {
                left: until.since(self.now.elapsed),
                failures: self.instance.failures,
                tries: shape.retries(self.id.node).saturating_add(1),
            },
            (None, Some(moment)) => Reason::NotBefore(moment),
            (None, None) => Reason::AboutToBeAssigned,
        }
    }

    /// The names of the dependencies that the instance still waits for.
    fn unresolved(&self) -> Vec<String> {
        let Some(node) = self.graph.shape().node(self.id.node) else { return Vec::new() };
        let settled = |node, index| {
            let states = [InstanceState::Succeeded, InstanceState::Expired]; // see `on_deadline: continue`
            self.graph.instance(node, index).is_some_and(|one| one.is_done() || states.contains(&one.state))
        };
        let is_conditional = self.graph.shape().when(self.id.node) != When::Success;
        let wanted = node.dependencies().into_keys().filter(|of| match of.index {
            _ if is_conditional => self.graph.gates.get(of.node.0 as usize).is_some_and(|gate| gate.pending > 0),
            Some(index) => !settled(of.node, index) || self.graph.is_unreleased(of.node, index),
            None => self.graph.progress(of.node).is_none_or(|progress| progress.unsettled > 0),
        });
        wanted
            .map(|of| match of.index {
                // This dependency succeeded before a restore or a retry, but its own dependencies have not finished
                // since. Naming only the dependency would suggest that it has not succeeded.
                _ if self.graph.unreleased_count(of.node) > 0 => {
                    format!("everything before {}", self.graph.shape().node(of.node).map_or("", |node| node.id))
                }
                Some(index) => self.name(InstanceId { graph: self.id.graph, node: of.node, index }),
                None => self.graph.shape().node(of.node).map_or_else(String::new, |node| node.id.to_string()),
            })
            .collect()
    }

    /// Explains an instance that has an open attempt.
    fn open(&self) -> Reason {
        let newest = self.instance.open.last().and_then(|open| Some((open.fence, self.state.forager(open.forager)?)));
        let Some((fence, forager)) = newest else { return Reason::AboutToBeAssigned };
        let id = crate::state::AttemptId { instance: self.id, fence };
        let Some(attempt) = forager.attempt(&id) else { return Reason::AboutToBeAssigned };
        let name = forager.name.clone();
        let tool = self.graph.shape().tool(self.id.node);
        if let Some(grace) = self.state.disconnect_grace(self.id)
            && (forager.lost || forager.suspect || !self.liveness.is_connected(forager))
        {
            let lost_at =
                self.state.in_grace_since(forager.no).unwrap_or(self.now.elapsed.plus(self.lease_left(forager)));
            let over_at = lost_at.plus(LeaseTerms { ttl: grace, ..self.policy.lease() }.patience());
            return Reason::DisconnectGrace { forager: name, grace, left: over_at.since(self.now.elapsed) };
        }
        if !self.liveness.is_connected(forager) {
            let (lease_left, effects) = (self.lease_left(forager), tool.effects);
            if self.state.is_uploading_outputs(&id) {
                return Reason::UploaderSilent { forager: name, lease_left, effects };
            }
            return Reason::ForagerSilent { forager: name, lease_left, effects };
        }
        match (attempt.cancel, attempt.started_at) {
            (Some(why), _) => Reason::BeingCancelled { forager: name, fence, why },
            (None, None) => Reason::Assigned { forager: name, fence, ago: self.ago(attempt.assigned_at) },
            (None, Some(_)) if self.state.is_uploading_outputs(&id) => Reason::Uploading { forager: name, fence },
            (None, Some(started_at)) => {
                // The start may have been committed after `now` was read.
                let ends = started_at.plus(self.graph.shape().timeout(self.id.node));
                let (ran_for, left) = (self.ago(started_at), ends.since(self.now.elapsed.max(started_at)));
                Reason::Runs { forager: name, fence, ran_for, left }
            }
        }
    }

    fn needs_decision(&self) -> Reason {
        let last = self.instance.closed.last();
        Reason::NeedsDecision {
            why: self.text(),
            fence: last.map_or_default(|last| last.fence),
            forager: last.and_then(|last| self.state.forager(last.forager)).map(|forager| forager.name.clone()),
            proven: last.is_some_and(|last| last.ending.is_proven()),
        }
    }

    /// How much longer a silent forager may hold a lease, as far as this leader knows.
    fn lease_left(&self, forager: &Forager) -> Span {
        let over_at = self
            .liveness
            .heard_at(self.state, forager)
            .plus(self.policy.lease().patience())
            .max(self.state.lease_horizon());
        over_at.since(self.now.elapsed)
    }

    fn ago(&self, moment: Elapsed) -> Span {
        self.now.elapsed.since(moment)
    }

    fn text(&self) -> String {
        self.instance.text.as_deref().unwrap_or_default().to_owned()
    }

    /// An instance's display name within its graph.
    fn name(&self, id: InstanceId) -> String {
        self.graph.instance_name(id.node, id.index)
    }
}

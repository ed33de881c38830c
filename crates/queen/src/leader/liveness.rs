//! Records when each forager was last seen. The scheduler uses this to declare foragers suspect or lost.

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::Duration;

use antfarm_model::{Elapsed, ForagerNo, Incarnation};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::{Contact, Liveness, stall};

use super::context::Context;
use super::sessions::Session;

pub(super) struct LivenessTracker {
    liveness: Liveness,
    /// Foragers that are temporarily treated as draining because closed attempts fill their slots, each with the end of
    /// its pause.
    paused: BTreeMap<ForagerNo, Elapsed>,
    /// The boot-time clock reading at the leader task's previous iteration.
    last_iteration: Duration,
}

impl LivenessTracker {
    /// Creates a tracker in which every heartbeat deadline is measured from the start of the leadership.
    pub(super) fn new(context: &Context) -> Self {
        let mut liveness = Liveness { since: context.clock.started_at(), contacts: BTreeMap::new() };
        if planted(Bug::SilenceSurvivesOffice)
            && let Some((former, _)) = &*context.shared.liveness.read().unwrap_or_else(PoisonError::into_inner)
        {
            liveness.clone_from(former);
        }
        Self { liveness, paused: BTreeMap::new(), last_iteration: context.clock.boot_time() }
    }

    pub(super) fn current(&self) -> &Liveness {
        &self.liveness
    }

    /// Records contact with a new incarnation, even if its session has already closed, so that its lease does not
    /// expire early.
    pub(super) fn registered(&mut self, forager: ForagerNo, incarnation: Incarnation, now: Elapsed) {
        let contact = Contact { incarnation, heard_at: now, broken_at: Some(now), draining: false };
        self.liveness.contacts.insert(forager, contact);
    }

    pub(super) fn connected(&mut self, session: Session, draining: bool, now: Elapsed) {
        let contact = Contact { incarnation: session.incarnation, heard_at: now, broken_at: None, draining };
        self.liveness.contacts.insert(session.forager, contact);
        self.paused.remove(&session.forager);
    }

    pub(super) fn disconnected(&mut self, forager: ForagerNo, now: Elapsed) {
        // The failure detector must not take a pause for the drain that announces a reload.
        self.resume(forager);
        if let Some(contact) = self.liveness.contacts.get_mut(&forager) {
            contact.broken_at.get_or_insert(now);
        }
    }

    pub(super) fn seen(&mut self, forager: ForagerNo, now: Elapsed) {
        if let Some(contact) = self.liveness.contacts.get_mut(&forager) {
            contact.heard_at = contact.heard_at.max(now);
        }
    }

    /// Stops assignments to the forager until the given time, or until `resume` is called.
    pub(super) fn pause(&mut self, forager: ForagerNo, until: Elapsed) {
        if let Some(contact) = self.liveness.contacts.get_mut(&forager).filter(|contact| !contact.draining) {
            contact.draining = true;
            self.paused.insert(forager, until);
        }
    }

    pub(super) fn resume(&mut self, forager: ForagerNo) {
        if self.paused.remove(&forager).is_some()
            && let Some(contact) = self.liveness.contacts.get_mut(&forager)
        {
            contact.draining = false;
        }
    }

    pub(super) fn resume_due(&mut self, now: Elapsed) {
        let due: Vec<_> = self.paused.iter().filter(|(_, until)| **until <= now).map(|(forager, _)| *forager).collect();
        for forager in due {
            self.resume(forager);
        }
    }

    pub(super) fn draining(&mut self, forager: ForagerNo) {
        self.paused.remove(&forager);
        if let Some(contact) = self.liveness.contacts.get_mut(&forager) {
            contact.draining = true;
        }
    }

    /// Extends all heartbeat deadlines if the leader itself stalled since the previous call. The task runs at least once
    /// per tick, so a gap longer than a tick plus a heartbeat interval is a stall.
    pub(super) fn extend_deadlines_after_stall(&mut self, Context { shared, clock, settings, .. }: &Context) {
        let longest_gap = shared.config.scheduler.tick.to_std() + settings.policy.heartbeat.to_std();
        let now = clock.boot_time();
        let previous = std::mem::replace(&mut self.last_iteration, now);
        if let Some(stall) = stall(previous, now, longest_gap) {
            tracing::warn!(%stall, "leader stalled; extending heartbeat deadlines");
            self.liveness.forgive(stall, clock.now().elapsed);
        }
    }

    /// Publishes a copy of the liveness data for the HTTP API.
    pub(super) fn publish(&self, context: &Context) {
        let copy = Some((self.liveness.clone(), context.clock.now()));
        *context.shared.liveness.write().unwrap_or_else(PoisonError::into_inner) = copy;
    }

    /// Removes the liveness data that was published for the HTTP API.
    pub(super) fn unpublish(context: &Context) {
        if !planted(Bug::SilenceSurvivesOffice) {
            *context.shared.liveness.write().unwrap_or_else(PoisonError::into_inner) = None;
        }
    }
}

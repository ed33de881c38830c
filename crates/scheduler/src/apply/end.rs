//! `End`: closes attempts that a forager reports as ended, whether or not their result is used.

use std::sync::Arc;

use antfarm_model::{ForagerNo, PERMANENT_FAILURE};
use antfarm_planted::{Bug, planted};

use super::failure::Failure;
use super::{Answer, Step};
use crate::command::{AttemptOutcome, Command, Refusal};
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{
    Attempt, AttemptId, Attempts, CancelReason, ClosedAttempt, Ending, FailureKind, ForagerRecord, InstanceState,
    Instances, Reply,
};

impl Step<'_> {
    pub(super) fn end(&mut self, forager: ForagerNo, attempts: &Attempts, outcome: &AttemptOutcome) -> Answer {
        let shape = self.shape_with(&attempts.instances)?;
        let outcome = &bounded(outcome);
        let irrevocable = shape.is_irrevocable(attempts.instances.node);
        let succeeded = outcome.result().is_some();
        let is_awaited_singly = shape.has_successors_of_one(attempts.instances.node);
        let deadline = shape.pin_and_deadline(attempts.instances.node).1;
        let overdue = self.is_budgeted() && deadline.is_some_and(|deadline| deadline <= self.wall());
        let mut any = false;
        let mut left = *attempts;
        while left.instances.len > 0 {
            // Successes of identical instances are applied in bulk, unless a successor depends on individual instances:
            // then one success can affect the next instance. All other outcomes are applied one by one.
            let alike = if succeeded && !is_awaited_singly && !overdue { self.count_equal(&left, forager) } else { 1 };
            let run = Attempts { instances: left.instances.take_first(alike), ..left };
            if overdue && self.state.holder(&run.first()) == Some(forager) {
                self.expire(&run.instances); // a late result must not overtake a deferred expiry
            }
            any |= self.end_equal(run, forager, outcome, irrevocable)
                || ((irrevocable || planted(Bug::LateResultTaken)) && self.take_late(run.first(), forager, outcome));
        }
        if any { Ok(Reply::Done) } else { Err(Refusal::UnknownAttempt) }
    }

    /// Ends one attempt, or the successful attempts of several identical instances. Returns whether the attempts were
    /// open.
    fn end_equal(
        &mut self,
        mut attempts: Attempts,
        forager: ForagerNo,
        outcome: &AttemptOutcome,
        irrevocable: bool,
    ) -> bool {
        if planted(Bug::FenceNotCompared) {
            let open = self.instance(attempts.first().instance).and_then(|found| found.open.first());
            attempts.fence = open.map_or(attempts.fence, |open| open.fence);
        }
        let id = attempts.first();
        if matches!(outcome, AttemptOutcome::Interrupted) {
            let open = self.state.holder(&id) == Some(forager);
            self.note_interruption(id, forager);
            self.close_without_end(id, forager, Ending::Interrupted);
            return open;
        }
        let how = |attempt: &Attempt| ending_of(outcome, attempt.cancel);
        let Some(attempt) = self.close(&attempts, forager, how) else { return false };
        self.record_end(id.instance, forager, outcome, &attempt);
        if self.instance(id.instance).is_some_and(|instance| instance.state.is_final()) {
            self.finish_graph(id.instance.graph);
        } else if outcome.result().is_some() {
            self.take_result(&attempts, forager, outcome);
        } else {
            self.follow(id, outcome, &attempt, irrevocable);
        }
        true
    }

    /// Stores the result of a successful outcome in the attempts' instances, which must be identical and not final.
    fn take_result(&mut self, attempts: &Attempts, forager: ForagerNo, outcome: &AttemptOutcome) {
        let (Attempts { instances, fence }, Some(result)) = (attempts, outcome.result()) else { return };
        if matches!(outcome, AttemptOutcome::SucceededMasked { .. })
            && let Some(graph) = self.graph_mut(instances.graph)
        {
            graph.change_equal(instances, |instance| instance.masked = true);
            graph.results.masked += instances.len as usize;
        }
        self.succeed(instances, result, Some((forager, *fence)));
    }

    /// Marks an interrupted attempt as started, even if its forager never reported the start.
    fn note_interruption(&mut self, id: AttemptId, forager: ForagerNo) {
        let (now, wall) = (self.elapsed(), self.wall());
        let note =
            |record: &mut ForagerRecord| record.attempt_mut(&id).is_some_and(|attempt| attempt.note_start(now, wall));
        if self.change_forager(forager, note) == Some(true)
            && let Some(shape) = self.shape(id.instance.graph)
        {
            self.meter_start(&shape, &Instances::one(id.instance), true);
        }
    }

    /// Retries, fails or requeues an instance, or asks for a decision, after its attempt was closed without a result.
    fn follow(&mut self, id: AttemptId, outcome: &AttemptOutcome, attempt: &Attempt, irrevocable: bool) {
        let instance = id.instance;
        match outcome {
            AttemptOutcome::Failed { .. } | AttemptOutcome::FailedPermanently { .. }
                if self.is_attempted_elsewhere(id) => {}
            AttemptOutcome::Failed { kind, message } | AttemptOutcome::FailedPermanently { kind, message } => {
                let why = reported(outcome, message);
                if irrevocable && *kind == FailureKind::Signal {
                    self.need_decision(instance, why); // killed, so the effect is unknown
                } else {
                    let retryable = !irrevocable || matches!(kind, FailureKind::Temporary | FailureKind::NotStarted);
                    self.fail_attempt(instance, retryable && !self.is_permanent(outcome), why);
                }
            }
            AttemptOutcome::Cancelled { started: false } if irrevocable && attempt.started_at.is_some() => {
                self.need_decision(instance, Failure::CancelledAfterStart); // a start was reported
            }
            AttemptOutcome::Cancelled { started: false } => {
                if !self.is_attempted_elsewhere(id) {
                    self.requeue(instance);
                }
            }
            AttemptOutcome::Cancelled { started: true } if irrevocable => {
                let timed_out = attempt.cancel == Some(CancelReason::Timeout);
                self.need_decision(
                    instance,
                    if timed_out { Failure::CancelledByTimeout } else { Failure::CancelledAfterStart },
                );
            }
            AttemptOutcome::Cancelled { started: true } => {
                if self.is_attempted_elsewhere(id) {
                } else if attempt.cancel == Some(CancelReason::Timeout) {
                    let timeout =
                        self.shape(instance.graph).map(|shape| shape.timeout(instance.node)).unwrap_or_default();
                    self.fail_attempt(instance, true, Failure::Timeout(timeout));
                } else {
                    self.requeue(instance);
                }
            }
            AttemptOutcome::Succeeded { .. } | AttemptOutcome::SucceededMasked { .. } | AttemptOutcome::Interrupted => {
            }
        }
    }

    /// Whether a failure must not be retried.
    pub(super) fn is_permanent(&self, outcome: &AttemptOutcome) -> bool {
        outcome.forbids_retry() && self.state.follows(Rule::PermanentFailures)
    }

    /// Whether the instance is ready again or has another open attempt. If so, the end of attempt `id` does not affect
    /// the instance.
    fn is_attempted_elsewhere(&self, id: AttemptId) -> bool {
        self.instance(id.instance)
            .is_some_and(|instance| !instance.open.is_empty() || instance.state == InstanceState::Ready)
    }

    /// Accepts a late report for an irrevocable attempt with an unknown outcome, unless an operator has decided it.
    fn take_late(&mut self, id: AttemptId, forager: ForagerNo, outcome: &AttemptOutcome) -> bool {
        if self.state.precedes_restore(id.fence) {
            return self.take_restored(id, forager, outcome);
        }
        let Some(instance) = self.instance_mut(id.instance) else { return false };
        let undecided = instance.state == InstanceState::NeedsDecision
            || (planted(Bug::LateResultTaken) && !instance.state.is_final());
        let awaited = |last: &&mut ClosedAttempt| undecided && last.fence == id.fence && last.forager == forager;
        let Some(last) = instance.history_mut().closed.last_mut().filter(awaited) else { return false };
        match outcome {
            AttemptOutcome::Succeeded { .. } | AttemptOutcome::SucceededMasked { .. } => {
                last.ending = ending_of(outcome, None).0;
                self.take_result(&id.into(), forager, outcome);
            }
            AttemptOutcome::Failed { kind: FailureKind::Signal, .. }
            | AttemptOutcome::FailedPermanently { kind: FailureKind::Signal, .. }
            | AttemptOutcome::Interrupted => {
                last.ending = Ending::Interrupted; // the program has stopped, but its effect is still unknown
            }
            AttemptOutcome::Failed { kind, message } | AttemptOutcome::FailedPermanently { kind, message } => {
                (last.ending, last.message) = ending_of(outcome, None);
                let retryable = matches!(kind, FailureKind::Temporary | FailureKind::NotStarted);
                self.fail_attempt(id.instance, retryable && !self.is_permanent(outcome), reported(outcome, message));
            }
            AttemptOutcome::Cancelled { started: false } => {
                last.ending = Ending::Cancelled;
                self.requeue(id.instance);
            }
            AttemptOutcome::Cancelled { started: true } => last.ending = Ending::Cancelled,
        }
        self.recount_unproven(&Instances::one(id.instance));
        true
    }

    /// Handles a late report for an attempt from before a restore. Accepts only a success: after any other outcome, the
    /// previous cluster may have retried.
    fn take_restored(&mut self, id: AttemptId, forager: ForagerNo, outcome: &AttemptOutcome) -> bool {
        // Feature level 2 accepted one item's result as that of the whole node. Keep that rule at level 2, so that
        // its logs replay unchanged.
        let accepts =
            if self.is_restored(id.instance.graph) { State::accepts_late_result } else { State::awaits_decision_about };
        if outcome.result().is_none() || !accepts(self.state, &id) {
            return false;
        }
        if let Some(last) = self.instance_mut(id.instance).and_then(|instance| instance.history_mut().closed.last_mut())
        {
            (last.fence, last.forager, last.ending) = (id.fence, forager, ending_of(outcome, None).0);
        }
        self.take_result(&id.into(), forager, outcome);
        true
    }
}

fn reported<'a>(outcome: &AttemptOutcome, message: &'a str) -> Failure<'a> {
    let is_permanent = matches!(outcome, AttemptOutcome::FailedPermanently { .. });
    if is_permanent { Failure::ReportedPermanent(message) } else { Failure::Reported(message) }
}

/// Turns an oversized result into a failure and truncates an oversized message. A correct forager sends neither.
fn bounded(outcome: &AttemptOutcome) -> AttemptOutcome {
    if let Some(result) = outcome.result().filter(|result| result.len() > Command::MAX_RESULT_BYTES) {
        let message = Failure::ResultTooLarge { bytes: result.len() }.text();
        return AttemptOutcome::Failed { kind: FailureKind::ResultTooLarge, message };
    }
    let mut outcome = outcome.clone();
    // The size limit applies to the stored text, including the prefix that marks a permanent failure.
    let mark = if matches!(outcome, AttemptOutcome::FailedPermanently { .. }) { PERMANENT_FAILURE.len() } else { 0 };
    if let AttemptOutcome::Failed { message, .. } | AttemptOutcome::FailedPermanently { message, .. } = &mut outcome
        && mark + message.len() > Command::MAX_MESSAGE_BYTES
    {
        *message = message.chars().take(Command::MAX_MESSAGE_BYTES / 4 - mark).collect::<String>().into();
    }
    outcome
}

fn ending_of(outcome: &AttemptOutcome, cancel: Option<CancelReason>) -> (Ending, Option<Arc<str>>) {
    match outcome {
        AttemptOutcome::Succeeded { .. } => (Ending::Succeeded, None),
        AttemptOutcome::SucceededMasked { .. } => (Ending::SucceededMasked, None),
        AttemptOutcome::Failed { kind, message } => (Ending::Failed(*kind), Some(Arc::clone(message))),
        AttemptOutcome::FailedPermanently { kind, message } => {
            (Ending::Failed(*kind), Some(Failure::ReportedPermanent(message).text()))
        }
        AttemptOutcome::Cancelled { .. } if cancel == Some(CancelReason::Timeout) => (Ending::TimedOut, None),
        AttemptOutcome::Cancelled { .. } => (Ending::Cancelled, None),
        AttemptOutcome::Interrupted => (Ending::Interrupted, None),
    }
}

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
    Attempt, AttemptId, Attempts, CancelReason, ClosedAttempt, Ending, FailureKind, ForagerRecord, Instance,
    InstanceId, InstanceState, Instances, Reply, Shape,
};

impl Step<'_> {
    pub(super) fn end(&mut self, forager: ForagerNo, attempts: &Attempts, outcome: &AttemptOutcome) -> Answer {
        let shape = self.shape_with(&attempts.instances)?;
        let outcome = &self.check_outputs(&shape, attempts, bounded(outcome));
        let irrevocable = shape.is_irrevocable(attempts.instances.node);
        let succeeded = outcome.result().is_some();
        let is_awaited_singly = shape.has_successors_of_one(attempts.instances.node);
        let deadline = shape.pin_and_deadline(attempts.instances.node).1;
        let overdue = self.is_budgeted() && deadline.is_some_and(|deadline| deadline <= self.wall());
        let mut any = false;
        let mut left = *attempts;
        while left.instances.len > 0 {
            // Successes of identical instances are applied in bulk, unless a successor depends on individual instances,
            // because then one success can affect the next instance. All other outcomes are applied one by one.
            let alike = if succeeded && !is_awaited_singly && !overdue { self.count_equal(&left, forager) } else { 1 };
            let run = Attempts { instances: left.instances.take_first(alike), ..left };
            if overdue && self.state.holder(&run.first()) == Some(forager) {
                self.expire(&run.instances); // the expiry may still be in the backlog; apply it before the result
            }
            any |= self.end_equal(run, forager, outcome, irrevocable)
                || ((irrevocable || planted(Bug::LateResultTaken))
                    && self.accept_late_report(run.first(), forager, outcome));
        }
        if any { Ok(Reply::Done) } else { Err(Refusal::UnknownAttempt) }
    }

    /// Turns a success into a permanent failure unless it has the attempt's own outputs if the node declares any.
    /// Without those, it may have attachments. A correct forager sends no other.
    fn check_outputs(&self, shape: &Shape, attempts: &Attempts, outcome: AttemptOutcome) -> AttemptOutcome {
        let node = attempts.instances.node;
        let is_valid = outcome.outputs().map_or(!shape.has_outputs_at(node), |outputs| {
            shape.may_have_outputs_at(node)
                && attempts.instances.len == 1
                && self.state.is_key_of(outputs.key, attempts.first())
        });
        if is_valid || outcome.result().is_none() {
            return outcome;
        }
        AttemptOutcome::Failed { kind: FailureKind::BadResult, message: Failure::OutputsNotReported.text() }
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
            self.close_with_unknown_outcome(id, forager, Ending::Interrupted);
            return open;
        }
        let message = stored_message(outcome);
        let how = |attempt: &Attempt| (ending_of(outcome, attempt.cancel), message.clone());
        let Some(attempt) = self.close(&attempts, forager, how) else { return false };
        self.record_end(id.instance, forager, outcome, &attempt);
        if self.instance(id.instance).is_some_and(|instance| instance.state.is_final()) {
            if planted(Bug::LateOutputsReplace)
                && let Some(outputs) = outcome.outputs()
                && let Some(instance) = self.instance_mut(id.instance).filter(|it| it.outputs().is_some())
            {
                instance.set_outputs(Some(outputs));
            }
            self.finish_graph(id.instance.graph);
        } else if outcome.result().is_some() {
            self.store_result(&attempts, forager, outcome);
        } else if let AttemptOutcome::Cancelled { started } = *outcome {
            self.follow_cancellation(id, started, &attempt, irrevocable);
        } else if let Some(message) = &message
            && !self.is_attempted_elsewhere(id)
        {
            self.follow_failure(id.instance, outcome, message, irrevocable);
        }
        true
    }

    /// Stores the result and the outputs of a successful outcome in the attempts' instances, which must be identical
    /// and not final.
    fn store_result(&mut self, attempts: &Attempts, forager: ForagerNo, outcome: &AttemptOutcome) {
        let (Attempts { instances, fence }, Some(result)) = (attempts, outcome.result()) else { return };
        if outcome.is_masked()
            && let Some(graph) = self.graph_mut(instances.graph)
        {
            graph.change_equal(instances, |instance| instance.masked = true);
            graph.results.masked += instances.len as usize;
        }
        if let Some(outputs) = outcome.outputs()
            && let Some(instance) = self.instance_mut(instances.first())
        {
            instance.set_outputs(Some(outputs));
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

    /// Retries or fails an instance whose attempt failed, or asks for a decision.
    fn follow_failure(&mut self, id: InstanceId, outcome: &AttemptOutcome, message: &Arc<str>, irrevocable: bool) {
        let kind = outcome.failure().map(|(kind, _)| kind);
        if irrevocable && kind == Some(FailureKind::Signal) {
            self.need_decision(id, Failure::Reported(message)); // killed, so the effect is unknown
        } else {
            let retryable = !irrevocable || matches!(kind, Some(FailureKind::Temporary | FailureKind::NotStarted));
            self.fail_attempt(id, retryable && !self.is_permanent(outcome), Failure::Reported(message));
        }
    }

    /// Requeues or times out an instance whose attempt was cancelled, or asks for a decision.
    fn follow_cancellation(&mut self, id: AttemptId, started: bool, attempt: &Attempt, irrevocable: bool) {
        let (instance, timed_out) = (id.instance, started && attempt.cancel == Some(CancelReason::Timeout));
        if irrevocable && (started || attempt.started_at.is_some()) {
            let why = if timed_out { Failure::CancelledByTimeout } else { Failure::CancelledAfterStart };
            self.need_decision(instance, why);
        } else if self.is_attempted_elsewhere(id) {
        } else if timed_out {
            let timeout = self.shape(instance.graph).map_or_default(|shape| shape.timeout(instance.node));
            self.fail_attempt(instance, true, Failure::Timeout(timeout));
        } else {
            self.requeue(instance);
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
    fn accept_late_report(&mut self, id: AttemptId, forager: ForagerNo, outcome: &AttemptOutcome) -> bool {
        if self.state.precedes_restore(id.fence) {
            return self.accept_pre_restore_report(id, forager, outcome);
        }
        let Some(instance) = self.instance_mut(id.instance) else { return false };
        let undecided = instance.state == InstanceState::NeedsDecision
            || (planted(Bug::LateResultTaken) && !instance.state.is_final());
        let awaited = |last: &&mut ClosedAttempt| undecided && last.fence == id.fence && last.forager == forager;
        let Some(last) = instance.history_mut().closed.last_mut().filter(awaited) else { return false };
        last.ending = ending_of(outcome, None);
        if last.ending == Ending::Failed(FailureKind::Signal) {
            last.ending = Ending::Interrupted; // the program has stopped, but its effect is still unknown
        } else if let Some(message) = stored_message(outcome) {
            last.message = Some(Arc::clone(&message));
            self.follow_failure(id.instance, outcome, &message, true);
        } else if matches!(outcome, AttemptOutcome::Cancelled { started: false }) {
            self.requeue(id.instance);
        } else {
            self.store_result(&id.into(), forager, outcome);
        }
        self.recount_unproven(&Instances::one(id.instance));
        true
    }

    /// Handles a late report for an attempt from before a restore. Accepts only a success: after any other outcome, the
    /// previous cluster may have retried.
    fn accept_pre_restore_report(&mut self, id: AttemptId, forager: ForagerNo, outcome: &AttemptOutcome) -> bool {
        // Feature level 2 accepted the result of one `for_each` item as the result of the whole node. Keep that rule at
        // level 2, so that its logs replay unchanged.
        let accepts =
            if self.is_restored(id.instance.graph) { State::accepts_late_result } else { State::awaits_decision_about };
        if outcome.result().is_none() || !accepts(self.state, &id) {
            return false;
        }
        let (is_counted, now) = (self.state.follows(Rule::CountedLateResults), self.wall());
        if let Some(history) = self.instance_mut(id.instance).map(Instance::history_mut)
            && let Some(last) = history.closed.last_mut()
        {
            if is_counted && (last.fence, last.forager) != (id.fence, forager) {
                history.attempts = history.attempts.saturating_add(1);
                last.closed_at = now;
            }
            (last.fence, last.forager, last.ending) = (id.fence, forager, ending_of(outcome, None));
        }
        self.store_result(&id.into(), forager, outcome);
        true
    }
}

/// The message of a failure as it is stored, with a prefix if the failure is permanent.
fn stored_message(outcome: &AttemptOutcome) -> Option<Arc<str>> {
    let (_, message) = outcome.failure()?;
    let is_marked = matches!(outcome, AttemptOutcome::FailedPermanently { .. });
    Some(if is_marked { format!("{PERMANENT_FAILURE}{message}").into() } else { Arc::clone(message) })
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

fn ending_of(outcome: &AttemptOutcome, cancel: Option<CancelReason>) -> Ending {
    match outcome {
        AttemptOutcome::Succeeded { .. } | AttemptOutcome::SucceededWithOutputs { masked: false, .. } => {
            Ending::Succeeded
        }
        AttemptOutcome::SucceededMasked { .. } | AttemptOutcome::SucceededWithOutputs { masked: true, .. } => {
            Ending::SucceededMasked
        }
        AttemptOutcome::Failed { kind, .. } | AttemptOutcome::FailedPermanently { kind, .. } => Ending::Failed(*kind),
        AttemptOutcome::Cancelled { .. } if cancel == Some(CancelReason::Timeout) => Ending::TimedOut,
        AttemptOutcome::Cancelled { .. } => Ending::Cancelled,
        AttemptOutcome::Interrupted => Ending::Interrupted,
    }
}

//! `Decide`: an operator resolves an instance whose outcome is unknown.

use std::sync::Arc;

use super::failure::Failure;
use super::{Answer, Step};
use crate::command::{Command, Decision, Refusal, Verdict};
use crate::state::{Decided, Instance, InstanceState, Instances, Reply};

impl Step<'_> {
    pub(super) fn decide(&mut self, decision: &Decision) -> Answer {
        let id = decision.instance;
        self.graph(id.graph)?;
        let instance = self.instance(id).ok_or(Refusal::UnknownInstance)?;
        if let Some(before) = answer_if_decided(instance, decision) {
            return before;
        }
        if instance.state != InstanceState::NeedsDecision {
            return Err(Refusal::NothingToDecide);
        }
        let last = instance.closed.last().ok_or(Refusal::NothingToDecide)?;
        if last.fence != decision.fence {
            return Err(Refusal::WrongFence);
        }
        match &decision.verdict {
            Verdict::Retry { assume_ended } if !assume_ended && !last.ending.is_proven() => Err(Refusal::EndNotProven),
            Verdict::Succeed { .. } if self.is_restored(id.graph) && self.graph(id.graph)?.lacks_list(id.node) => {
                Err(Refusal::ListUnknown)
            }
            Verdict::Succeed { result } if result.len() > Command::MAX_RESULT_BYTES => Err(Refusal::ResultTooLarge),
            Verdict::Retry { .. } | Verdict::Succeed { .. } | Verdict::Fail => {
                self.record_decision(decision);
                self.follow_decision(decision);
                Ok(Reply::Decided { new: true })
            }
        }
    }

    fn follow_decision(&mut self, decision: &Decision) {
        let id = decision.instance;
        match &decision.verdict {
            Verdict::Retry { .. } if self.state.precedes_restore(decision.fence) => self.retry_restored(id),
            Verdict::Retry { .. } => self.requeue(id),
            Verdict::Succeed { result } => self.succeed(&Instances::one(id), result, None),
            Verdict::Fail => self.fail(id, Failure::Decided { by: &decision.by, why: &decision.why }),
        }
    }

    /// Stores the verdict, its author and the reason with the instance's last attempt.
    fn record_decision(&mut self, decision: &Decision) {
        let Decision { by, why, verdict, .. } = decision;
        let decided = Decided { verdict: verdict.kind(), by: Arc::clone(by), why: Arc::clone(why), at: self.wall() };
        if let Some(last) =
            self.instance_mut(decision.instance).and_then(|instance| instance.history_mut().closed.last_mut())
        {
            last.decided = Some(Box::new(decided));
        }
    }
}

/// The reply for an attempt that already has a decision. An identical decision succeeds, because it may be a resend
/// after a lost reply; a different decision is refused. Neither changes the state.
fn answer_if_decided(instance: &Instance, decision: &Decision) -> Option<Answer> {
    let attempt = instance.closed.iter().find(|closed| closed.fence == decision.fence)?;
    let before = attempt.decided.as_deref()?;
    let other_result = match &decision.verdict {
        Verdict::Succeed { result } => instance.result() != Some(result),
        Verdict::Retry { .. } | Verdict::Fail => false,
    };
    let Decided { verdict, by, why, at } = before;
    let same = (*verdict, by, why) == (decision.verdict.kind(), &decision.by, &decision.why) && !other_result;
    let refusal = || Refusal::AlreadyDecided { by: Arc::clone(by), verdict: *verdict, at: *at };
    Some(if same { Ok(Reply::Decided { new: false }) } else { Err(refusal()) })
}

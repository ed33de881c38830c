//! `Decide`: an operator resolves an instance whose outcome is unknown, or finishes a failed one by hand.

use std::sync::Arc;

use super::failure::Failure;
use super::{Answer, Step};
use crate::command::{Command, Decision, Event, Refusal, RetryCommand, Verdict};
use crate::levels::Rule;
use crate::state::{
    Decided, GraphRecord, GraphState, Instance, InstanceId, InstanceState, Instances, Reply, ResultIndex,
};

impl Step<'_> {
    pub(super) fn decide(&mut self, decision: &Decision) -> Answer {
        let id = decision.instance;
        self.graph(id.graph)?;
        let instance = self.instance(id).ok_or(Refusal::UnknownInstance)?;
        if let Some(before) = answer_if_decided(instance, decision) {
            return before;
        }
        let is_correction = matches!(decision.verdict, Verdict::Succeed { .. })
            && self.state.follows(Rule::Revisions)
            && self.graph(id.graph)?.can_be_corrected(id);
        if instance.state != InstanceState::NeedsDecision && !is_correction {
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
            Verdict::Succeed { result } if is_correction => self.correct(decision, result),
            Verdict::Retry { .. } | Verdict::Succeed { .. } | Verdict::Fail => {
                self.record_decision(decision);
                self.follow_decision(decision);
                Ok(Reply::Decided { new: true })
            }
        }
    }

    /// Gives a failed instance a result. Its successors were skipped, so only another run can use it. That run starts at
    /// once if nothing else has failed and it needs no confirmation.
    fn correct(&mut self, decision: &Decision, result: &Arc<str>) -> Answer {
        let id @ InstanceId { graph, node, index } = decision.instance;
        self.graph(graph)?.finished_at.ok_or(Refusal::GraphUnfinished)?;
        self.record_decision(decision);
        let record = self.graph_mut(graph).ok_or(Refusal::UnknownGraph)?;
        let (from, state) = (InstanceState::Failed, InstanceState::Succeeded);
        if let Some(instance) = record.instance_mut(id) {
            instance.history_mut().text = Some(Arc::clone(result));
            instance.state = state;
        }
        record.counts.shift(from, state, 1);
        let continuation = record.continuation_mut();
        continuation.withhold(node, [index]);
        continuation.corrected.insert(node, ());
        record.results = ResultIndex::of(record);
        let (run, may_continue) = (record.run, record.state() == GraphState::Failed && !has_failures(record));
        self.emit(Event::Instances { instances: Instances::one(id), from, state, attempt: None });
        if may_continue {
            let retry = RetryCommand { graph, run, from: Vec::new(), repeat_irrevocable: false, revision: None };
            let _left_to_the_operator = self.retry_graph(&retry);
        }
        Ok(Reply::Decided { new: true })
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

/// Whether an instance has failed or expired by itself, and not only through its child. O(ranges).
fn has_failures(record: &GraphRecord) -> bool {
    let has_failed =
        |one: &Instance| matches!(one.state, InstanceState::Failed | InstanceState::Expired) && !one.is_done();
    let ranges = record.shape.nodes().flat_map(|(node, _)| record.equal_ranges(&record.all_of(node)));
    let mut failed = ranges.filter(|range| record.instance(range.node, range.start).is_some_and(has_failed));
    failed.any(|range| range.range().any(|index| record.shape.child_of(range.node, index).is_none()))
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

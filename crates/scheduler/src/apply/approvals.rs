//! `Answer`: approves or rejects an instance, now or when it is reached.

use std::sync::Arc;

use super::failure::Failure;
use super::work::cost;
use super::{Answer, Step};
use crate::command::{Command, Refusal};
use crate::state::{ApprovalAnswer, GraphRecord, InstanceId, Instances, Reply, Stage};

impl Step<'_> {
    pub(super) fn answer(
        &mut self,
        id: InstanceId,
        run: u32,
        value: Option<&Arc<str>>,
        by: &Arc<str>,
        why: &Arc<str>,
    ) -> Answer {
        let record = self.graph(id.graph)?;
        let instance = record.instance(id.node, id.index).ok_or(Refusal::UnknownInstance)?;
        let tokens = &record.shape.options(id.node).approval().ok_or(Refusal::NotAnApproval)?.tokens;
        if !tokens.is_empty() && self.author.as_ref().is_none_or(|token| !tokens.contains(token)) {
            return Err(Refusal::NotAnApprover(tokens.clone()));
        }
        let (value, by, why, token) = (value.cloned(), Arc::clone(by), Arc::clone(why), self.author.clone());
        let answer = ApprovalAnswer { value, by, token, why, at: self.wall() };
        if let Some(before) = record.answer(id.node, id.index) {
            let refusal = Refusal::AlreadyAnswered {
                by: Arc::clone(&before.by),
                approved: before.value.is_some(),
                at: before.at,
            };
            return if *before == (ApprovalAnswer { at: before.at, ..answer }) {
                Ok(Reply::Decided { new: false })
            } else {
                Err(refusal)
            };
        }
        if record.run != run || instance.state.is_final() || !self.takes_answer(record, id) {
            return Err(Refusal::ApprovalClosed);
        }
        if record.lacks_items(id.node) {
            return Err(Refusal::ApprovalWithoutItems);
        }
        if answer.value.as_ref().is_some_and(|value| value.len() > Command::MAX_RESULT_BYTES) {
            return Err(Refusal::ResultTooLarge);
        }
        if let Some(record) = self.graph_mut(id.graph) {
            record.answers.insert((id.node, id.index), Arc::new(answer));
        }
        self.announce(id.graph);
        self.follow_answer(id);
        Ok(Reply::Decided { new: true })
    }

    /// Makes instances wait for their answers, and follows those that came early.
    pub(super) fn ask(&mut self, instances: &Instances) {
        self.set_stage(instances, Stage::Asking);
        self.asked.push(*instances);
        self.announce(instances.graph);
        self.charge(instances.len as usize);
        instances.iter().for_each(|id| self.follow_answer(id));
    }

    /// Whether the instance is neither halted nor overdue. The task that ends it may still be in the backlog.
    fn takes_answer(&self, record: &GraphRecord, id: InstanceId) -> bool {
        !record.forbids_start(id.node) && !record.is_overdue(id.node, self.wall())
    }

    fn follow_answer(&mut self, id: InstanceId) {
        let asks =
            |record: &&GraphRecord| record.instance(id.node, id.index).is_some_and(|it| it.stage == Stage::Asking);
        let record = self.state.graph(id.graph).filter(asks).filter(|record| self.takes_answer(record, id));
        let Some(ApprovalAnswer { value, by, why, .. }) = record.and_then(|it| it.answer(id.node, id.index)).cloned()
        else {
            return;
        };
        self.charge(2 * cost::TRANSITION);
        match value {
            Some(value) => self.succeed_without_attempt(id, &value),
            None => self.fail(id, Failure::Rejected { by: &by, why: &why }),
        }
    }
}

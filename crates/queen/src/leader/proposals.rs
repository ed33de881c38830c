//! Batches commands into log entries, and tracks each entry until it is applied.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{ForagerNo, Name};
use antfarm_protocol::AttemptRef;
use antfarm_replication::{Pending, ProposeError};
use antfarm_scheduler::{Command, DrillCommand, GraphSource, LeaseCommand, Outcome, RequestCommand, RequestError};
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::sync::oneshot;

use super::sessions::Session;
use crate::proposal_queue::{Answers, ProposeFailure};
use crate::sessions::SessionId;

/// Depth of the pipeline. Commands that arrive while it is full share the next entry, with one sync and one round trip.
const MAX_PENDING: usize = 2;

/// Upper bound on the encoded size of a command, without its variable-length fields.
pub(super) const COMMAND_BYTES: usize = 128;

/// Upper bound on the encoded size of a result's outputs.
const OUTPUTS_BYTES: usize = 160;

/// A group of commands that must go into the same log entry.
pub(super) struct Item {
    pub(super) commands: Vec<Command>,
    pub(super) origin: Origin,
}

/// The source of an item's commands, which receives their answers.
pub(super) enum Origin {
    /// Bookkeeping by the leader. The answers are discarded.
    Internal,
    /// A scheduling decision. If Raft rejects the entry, the planner decides again.
    Planner,
    Client(oneshot::Sender<Result<Answers, ProposeFailure>>),
    /// A forager's results. The leader confirms them to the forager whether they are accepted or refused.
    Results(ForagerNo, Vec<AttemptRef>),
    /// A registration whose session waits for its incarnation.
    Registration(SessionId),
    /// A record of which store this session's forager sees.
    ForagerStore(Session),
}

/// Sends `failure` to every client that waits for one of the items.
pub(super) fn fail_all(items: impl IntoIterator<Item = Item>, failure: ProposeFailure) {
    for item in items {
        if let Origin::Client(reply_to) = item.origin {
            let _ = reply_to.send(Err(failure)); // the client may be gone
        }
    }
}

/// A proposal that was applied or has failed. If this value is dropped, the waiting clients get `OutcomeUnknown`.
pub(super) struct Settled {
    pub(super) number: u64,
    pub(super) items: Vec<Item>,
    /// The monotonic time at which the entry was proposed.
    pub(super) proposed_at: Duration,
    pub(super) result: Result<Arc<Outcome>, ProposeError>,
}

struct Proposal {
    items: Vec<Item>,
    proposed_at: Duration,
}

type Settling = BoxFuture<'static, (u64, Result<Arc<Outcome>, ProposeError>)>;

/// Queued items, and the entries that are proposed but not applied yet.
#[derive(Default)]
pub(super) struct Proposals {
    queue: VecDeque<Item>,
    pending: BTreeMap<u64, Proposal>,
    settling: FuturesUnordered<Settling>,
    next: u64,
}

impl Proposals {
    pub(super) fn queue(&mut self, item: Item) {
        self.queue.push_back(item);
    }

    /// Queues an item ahead of all others.
    pub(super) fn queue_first(&mut self, item: Item) {
        self.queue.push_front(item);
    }

    /// Queues a result, merging it into the previous command if both report the same outcome for adjacent instances.
    pub(super) fn queue_result(&mut self, forager: ForagerNo, attempt: AttemptRef, report: Command) {
        if let Some(Item { commands, origin: Origin::Results(of, attempts) }) = self.queue.back_mut()
            && *of == forager
            && commands.last_mut().is_some_and(|last| last.join(&report))
        {
            return attempts.push(attempt);
        }
        self.queue(Item { commands: vec![report], origin: Origin::Results(forager, vec![attempt]) });
    }

    /// Returns the items of a rejected entry to the front of the queue, in order. Scheduling decisions are dropped,
    /// because their inputs may have changed.
    pub(super) fn requeue(&mut self, items: Vec<Item>) {
        for item in items.into_iter().rev() {
            if !matches!(item.origin, Origin::Planner) {
                self.queue.push_front(item);
            }
        }
    }

    pub(super) fn queued(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn pending(&self) -> usize {
        self.pending.len()
    }

    pub(super) fn has_room(&self) -> bool {
        self.pending() < MAX_PENDING
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty() && self.queue.is_empty()
    }

    /// Takes the items that fit into `bytes`, and at least one unless the queue is empty.
    pub(super) fn take(&mut self, bytes: usize) -> Vec<Item> {
        let mut taken = Vec::new();
        let mut used = 0;
        while let Some(item) = self.queue.front() {
            let size: usize = item.commands.iter().map(size_of_command).sum();
            if !taken.is_empty() && used + size > bytes {
                break;
            }
            used += size;
            taken.extend(self.queue.pop_front());
        }
        taken
    }

    pub(super) fn next_number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    pub(super) fn track(&mut self, number: u64, items: Vec<Item>, proposed_at: Duration, pending: Pending) {
        self.pending.insert(number, Proposal { items, proposed_at });
        self.settling.push(Box::pin(async move { (number, pending.await) }));
    }

    /// Waits until an entry is applied or fails. Cancel safe. Never returns if no entry is pending.
    pub(super) async fn next_settled(&mut self) -> Settled {
        loop {
            match self.settling.next().await {
                Some((number, result)) => {
                    if let Some(Proposal { items, proposed_at }) = self.pending.remove(&number) {
                        return Settled { number, items, proposed_at, result };
                    }
                }
                None => std::future::pending().await,
            }
        }
    }

    /// Fails all items. Queued ones were never proposed; pending ones may still commit.
    pub(super) fn abandon(self) {
        fail_all(self.queue, ProposeFailure::NotLeading);
        fail_all(self.pending.into_values().flat_map(|proposal| proposal.items), ProposeFailure::OutcomeUnknown);
    }
}

fn size_of_command(command: &Command) -> usize {
    let text = match command {
        Command::End { outcome, .. } => {
            let text = outcome.result().or(outcome.failure().map(|(_, message)| message));
            text.map_or(0, |text| text.len()) + outcome.outputs().map_or(0, |_| OUTPUTS_BYTES)
        }
        Command::Upload { bytes, .. } | Command::Submit(GraphSource::Inline(bytes)) => bytes.len(),
        Command::SubmitBatch(graphs) => graphs.iter().map(|graph| size_of::<u64>() + graph.len()).sum(),
        Command::Register(registration) => registration.known.len() * 32 + registration.tools.len() * 130,
        Command::Decide(_) => 1 << 17,
        Command::Lease(LeaseCommand::Leave { unconfirmed, .. }) => 130 + unconfirmed.len() * 32,
        Command::Drill(DrillCommand::Start { plan, .. }) => plan.len(),
        Command::Drill(DrillCommand::Finish { results, .. }) => {
            results.iter().map(|result| size_of_val(result) + result.name.as_str().len() + result.detail.len()).sum()
        }
        Command::Schedule(command) => command.size(),
        Command::Retry(command) => command.size(),
        Command::Files(command) => command.size(),
        Command::Archive(command) => command.size(),
        Command::Notify(command) => command.size(),
        Command::Flow(command) => command.size(),
        Command::Resources(command) => command.size(),
        Command::DefineTool(tool) => tool.resources.bytes(),
        Command::Request(command) => match **command {
            RequestCommand::Finish { error: Some(_), .. } => COMMAND_BYTES + RequestError::MAX_DETAIL_BYTES,
            RequestCommand::Guard { .. } | RequestCommand::Start(_) | RequestCommand::Finish { .. } => 0,
        },
        Command::Access(_) => Name::MAX_LENGTH,
        Command::Lease(LeaseCommand::SetLabels { labels, .. }) => antfarm_model::label_bytes(labels),
        Command::Lease(LeaseCommand::SetSecrets { secrets, .. }) => secrets.bytes(),
        Command::Lease(LeaseCommand::SetPrefetch { tools, .. }) => tools.len() * 130,
        #[expect(deprecated, reason = "released commands stay valid")]
        Command::PutTool(_)
        | Command::PutLimitedTool(_)
        | Command::Lease(_)
        | Command::DeleteTool { .. }
        | Command::Submit(GraphSource::Uploaded { .. })
        | Command::CancelGraph { .. }
        | Command::Cancel { .. }
        | Command::Resume { .. }
        | Command::Backup(_)
        | Command::PauseGraph { .. }
        | Command::ResumeGraph { .. }
        | Command::RetryGraph(_)
        | Command::Restore(_)
        | Command::RemoveGraph { .. }
        | Command::Drain { .. }
        | Command::Undrain { .. }
        | Command::RaiseFeatureLevel { .. }
        | Command::SetWorkBudget { .. }
        | Command::RemoveForager { .. }
        | Command::SetClusterUid(_)
        | Command::RewindWall
        | Command::Activate(_)
        | Command::Drill(DrillCommand::Renew { .. } | DrillCommand::End { .. })
        | Command::Configure(_)
        | Command::Suspect { .. }
        | Command::Trust { .. }
        | Command::Lose { .. }
        | Command::Assign { .. }
        | Command::Started { .. }
        | Command::Reject { .. }
        | Command::Return { .. } => 0,
    };
    COMMAND_BYTES + text
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Fence, GraphNo, Incarnation, NodeNo};
    use antfarm_scheduler::AttemptOutcome;

    use super::*;
    use crate::leader::convert;

    #[test]
    fn equal_results_of_adjacent_instances_merge_into_one_command_that_tracks_each_attempt() {
        let attempt = |index| AttemptRef { graph: GraphNo(1), node: NodeNo(2), index, fence: Fence(9) };
        let report = |forager, index, result: &str| Command::End {
            forager: ForagerNo(forager),
            attempts: convert::attempt_id(attempt(index)).into(),
            outcome: AttemptOutcome::Succeeded { result: result.into() },
        };
        let mut proposals = Proposals::default();
        let reports = [(1, 0, "1"), (1, 1, "1"), (1, 2, "2"), (2, 3, "2"), (2, 4, "2"), (2, 6, "2")];
        for (forager, index, result) in reports {
            proposals.queue_result(ForagerNo(forager), attempt(index), report(forager, index, result));
        }
        let confirmed: Vec<(u32, Vec<u32>)> = (proposals.take(usize::MAX).into_iter())
            .filter_map(|item| match (item.commands.len(), item.origin) {
                (1, Origin::Results(forager, attempts)) => {
                    Some((forager.0, attempts.iter().map(|a| a.index).collect()))
                }
                (_, _) => None,
            })
            .collect();
        assert_eq!(confirmed, [(1, vec![0, 1]), (1, vec![2]), (2, vec![3, 4]), (2, vec![6])]);
    }

    #[test]
    fn requeue_keeps_the_order_of_items_and_drops_planner_decisions() {
        let item = |forager, origin| Item { commands: vec![Command::Drain { forager: ForagerNo(forager) }], origin };
        let lose = Command::Lose { forager: ForagerNo(9), incarnation: Incarnation(1) };
        let mut proposals = Proposals::default();
        proposals.queue(item(3, Origin::Internal));
        let decided = Item { commands: vec![lose], origin: Origin::Planner };
        proposals.requeue(vec![item(1, Origin::Internal), decided, item(2, Origin::Internal)]);
        let commands: Vec<Command> = proposals.take(usize::MAX).into_iter().flat_map(|item| item.commands).collect();
        assert_eq!(commands, [1, 2, 3].map(|forager| Command::Drain { forager: ForagerNo(forager) }));
    }
}

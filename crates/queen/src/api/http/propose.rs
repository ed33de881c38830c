//! Proposes commands with a bounded wait, so that a leader without a quorum returns an error.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use antfarm_model::{MemberId, Name};
use antfarm_scheduler::{AccessCommand, Command, Reply, RequestCommand};
use tokio::time::{Instant, timeout};

use super::once::Deduplication;
use super::problem::Problem;
use crate::api::Api;

/// Interval between quorum checks while a proposal is pending.
const QUORUM_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The longest wait for a proposal while the quorum responds but no entry is applied.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(30);

impl Api {
    /// Proposes the single command of the current request.
    pub(crate) async fn propose(&self, command: Command) -> Result<Reply, Problem> {
        self.propose_together(self.with_author(command)).await
    }

    fn with_author(&self, command: Command) -> Vec<Command> {
        let author = self.caller.as_ref().map(|caller| Command::Access(AccessCommand::Author(caller.name.clone())));
        author.into_iter().chain([command]).collect()
    }

    /// Logs who made a cluster change, such as a membership change, for the event stream. Does nothing without an
    /// authenticated caller, or at feature level 1.
    pub(crate) async fn record_cluster_change(
        &self,
        action: &'static str,
        member: Option<MemberId>,
    ) -> Result<(), Problem> {
        let action = Name::new(action).expect("actions are names");
        let command = Command::Access(AccessCommand::Announce { action, member });
        if self.caller.is_some() && self.shared.replica.read(|state| state.permits(&command).is_ok()) {
            self.propose_without_deduplication(self.with_author(command)).await?;
        }
        Ok(())
    }

    /// Proposes all commands of the current request in one entry, and returns the answer to the last command. A handler
    /// may call this only once, because it consumes the request's id.
    pub(crate) async fn propose_together(&self, mut commands: Vec<Command>) -> Result<Reply, Problem> {
        match &self.deduplication {
            None | Some(Deduplication::Started(_)) => self.propose_without_deduplication(commands).await,
            Some(Deduplication::Repeated(reply)) => Ok(reply.clone()),
            Some(Deduplication::New(request, applied)) => {
                if let Some(request) = *request {
                    let count = u8::try_from(commands.len()).expect("a request has few commands");
                    commands.insert(0, Command::Request(Box::new(RequestCommand::Guard { request, commands: count })));
                }
                let reply = self.propose_without_deduplication(commands).await?;
                applied.store(true, Ordering::Relaxed);
                Ok(reply)
            }
        }
    }

    /// Like [`propose_together`](Self::propose_together), but without deduplication, for commands that are safe to
    /// apply repeatedly.
    pub(crate) async fn propose_without_deduplication(&self, commands: Vec<Command>) -> Result<Reply, Problem> {
        let mut proposal = pin!(self.shared.proposal_queue.propose(commands));
        let mut deadline = Instant::now() + PROPOSE_TIMEOUT;
        let applied = self.shared.replica.applied();
        let mut last_applied = *applied.borrow();
        let mut answers = loop {
            // Extend the deadline while entries are being applied: the queue is bounded and ordered, so this proposal
            // is advancing.
            let now_applied = *applied.borrow();
            if std::mem::replace(&mut last_applied, now_applied) != now_applied {
                deadline = Instant::now() + PROPOSE_TIMEOUT;
            }
            match timeout(QUORUM_CHECK_INTERVAL, &mut proposal).await {
                Ok(answers) => break answers?,
                Err(_) if Instant::now() < deadline && self.shared.may_commit() => {}
                Err(_) => return Err(Problem::outcome_unknown()),
            }
        };
        let answer = answers.pop().ok_or_else(Problem::outcome_unknown)?;
        Ok(answer?)
    }
}

//! Records and checks the outcomes of applied entries. Every replica must get the same outcome at an index.

mod s07_one_result;
mod s10_idempotent_submission;
mod s13_cancel_wins;
mod s32_retries;
mod s52_secrets;

use std::collections::BTreeMap;

use antfarm_model::GraphNo;
use antfarm_scheduler::{Command, Outcome, Reply, RetryCommand};

use crate::checkers::Violation;

/// An entry's commands, and their outcome on the first replica that applied it.
#[derive(Debug)]
struct AppliedEntry {
    commands: Vec<Command>,
    outcome: Outcome,
}

impl AppliedEntry {
    fn retries(&self) -> impl Iterator<Item = &RetryCommand> {
        self.commands.iter().zip(&self.outcome.answers).filter_map(|answered| {
            let (Command::Retry(retry), Ok(Reply::Retried { new: true })) = answered else { return None };
            Some(&**retry)
        })
    }
}

/// The applied entries, by log index.
#[derive(Debug, Default)]
pub(super) struct Applied {
    seen: BTreeMap<u64, AppliedEntry>,
    /// The first index at which two replicas got different outcomes.
    differs: Option<u64>,
}

impl Applied {
    /// Records that a replica applied an entry, and compares the outcome with the first replica's.
    pub(super) fn note(&mut self, commands: &[Command], outcome: &Outcome) {
        let index = outcome.position.index.0;
        let commands = || AppliedEntry { commands: commands.to_vec(), outcome: outcome.clone() };
        if self.seen.entry(index).or_insert_with(commands).outcome != *outcome {
            self.differs.get_or_insert(index);
        }
    }

    pub(super) fn check(&self) -> Result<(), Violation> {
        s07_one_result::check(self)?;
        s10_idempotent_submission::check(self)?;
        s13_cancel_wins::check(self)?;
        s32_retries::check(self)?;
        match self.differs {
            Some(index) => {
                let what = format!("two replicas had different outcomes at index {index}");
                Err(Violation::new("S15 deterministic apply", what))
            }
            None => Ok(()),
        }
    }

    /// For runs that submit only graphs with secrets. Returns the number of assignments with secrets.
    pub(super) fn check_secrets(&self) -> Result<u64, Violation> {
        s52_secrets::check(self)
    }

    /// The graphs that a retry restarted, each with the log index of the retry.
    pub(super) fn retries(&self) -> impl Iterator<Item = (u64, GraphNo)> {
        self.seen.iter().flat_map(|(index, seen)| seen.retries().map(|retry| (*index, retry.graph)))
    }

    /// The number of revisions that took effect.
    pub(super) fn revisions(&self) -> u64 {
        self.seen.values().flat_map(AppliedEntry::retries).filter(|retry| retry.revision.is_some()).count() as u64
    }

    /// All commands that were not refused, with their indexes.
    fn accepted_commands(&self) -> impl Iterator<Item = (u64, &Command)> {
        self.seen.iter().flat_map(|(index, seen)| {
            let answered = seen.commands.iter().zip(&seen.outcome.answers);
            answered.filter(|(_, answer)| answer.is_ok()).map(|(command, _)| (*index, command))
        })
    }
}

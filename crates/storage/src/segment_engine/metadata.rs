//! The metadata that each new segment repeats so that older ones can be deleted: the log's bounds, vote and facts.

use std::collections::BTreeMap;

use crate::engine::Fact;
use crate::segment_engine::operation::Operation;

/// The state that results from all written operations, without the record payloads.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Metadata {
    /// The log's start index. `None` before the first append or purge.
    pub(super) start: Option<u64>,
    /// The index of the next record to append.
    pub(super) next: u64,
    pub(super) vote: Option<Vec<u8>>,
    pub(super) facts: BTreeMap<Fact, Vec<u8>>,
}

impl Metadata {
    /// Updates the metadata with the next operation in the log.
    pub(super) fn apply(&mut self, operation: &Operation<'_>) {
        match operation {
            Operation::Resume { start, next } => (self.start, self.next) = (*start, *next),
            Operation::Append { index, .. } => {
                self.start.get_or_insert(*index);
                self.next = index + 1;
            }
            Operation::Truncate { next } => self.next = *next,
            Operation::Purge { start } => {
                self.start = Some(*start);
                self.next = self.next.max(*start);
            }
            Operation::Vote(vote) => self.vote = Some(vote.to_vec()),
            Operation::Fact(fact, value) => {
                self.facts.insert(*fact, value.to_vec());
            }
        }
    }

    /// The operations that recreate this state at the start of a new segment.
    pub(super) fn operations(&self) -> impl Iterator<Item = Operation<'_>> {
        let resume = Operation::Resume { start: self.start, next: self.next };
        let vote = self.vote.as_deref().map(Operation::Vote);
        let facts = self.facts.iter().map(|(fact, value)| Operation::Fact(*fact, value));
        std::iter::once(resume).chain(vote).chain(facts)
    }
}

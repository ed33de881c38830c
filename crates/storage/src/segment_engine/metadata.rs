//! The metadata that each new segment repeats so that older ones can be deleted: the log's bounds, vote and facts.

use std::collections::BTreeMap;

use crate::engine::Fact;
use crate::segment_engine::content::Content;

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
    /// Applies the next operation.
    pub(super) fn apply(&mut self, content: &Content<'_>) {
        match content {
            Content::Resume { start, next } => (self.start, self.next) = (*start, *next),
            Content::Append { index, .. } => {
                self.start.get_or_insert(*index);
                self.next = index + 1;
            }
            Content::Truncate { next } => self.next = *next,
            Content::Purge { start } => {
                self.start = Some(*start);
                self.next = self.next.max(*start);
            }
            Content::Vote(vote) => self.vote = Some(vote.to_vec()),
            Content::Fact(fact, value) => {
                self.facts.insert(*fact, value.to_vec());
            }
        }
    }

    /// The operations that recreate this state at the start of a new segment.
    pub(super) fn contents(&self) -> impl Iterator<Item = Content<'_>> {
        let resume = Content::Resume { start: self.start, next: self.next };
        let vote = self.vote.as_deref().map(Content::Vote);
        let facts = self.facts.iter().map(|(fact, value)| Content::Fact(*fact, value));
        std::iter::once(resume).chain(vote).chain(facts)
    }
}

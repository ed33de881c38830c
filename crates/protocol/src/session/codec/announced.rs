//! Holds what a leader below level 4 sends ahead of an assignment.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::session::Options;
use crate::{AttemptRef, MAX_ATTEMPTS};

/// How many of the newest records are always kept, because their assignments may still arrive.
const RECENT_RECORDS: usize = 2 * MAX_ATTEMPTS;

/// A record outlives its assignment, because a leader may send the parts for two assignments before the first one.
#[derive(Default)]
pub(super) struct Announced {
    recent: BTreeMap<AttemptRef, Announcement>,
    older: BTreeMap<AttemptRef, Announcement>,
}

#[derive(Default)]
pub(super) struct Announcement {
    pub(super) item_key: Option<Arc<str>>,
    pub(super) options: Options,
}

impl Announced {
    /// The record in which to store a part that has just arrived.
    pub(super) fn entry(&mut self, attempt: AttemptRef) -> &mut Announcement {
        let known = self.remove(&attempt);
        if self.recent.len() >= RECENT_RECORDS {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.entry(attempt).or_insert(known.unwrap_or_default())
    }

    pub(super) fn find(&self, attempt: &AttemptRef) -> Option<&Announcement> {
        self.recent.get(attempt).or_else(|| self.older.get(attempt))
    }

    pub(super) fn remove(&mut self, attempt: &AttemptRef) -> Option<Announcement> {
        self.recent.remove(attempt).or_else(|| self.older.remove(attempt))
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Fence, GraphNo, NodeNo};

    use super::*;

    #[test]
    fn the_newest_records_are_kept_whole_and_their_number_is_bounded() {
        let attempt =
            |fence: usize| AttemptRef { graph: GraphNo(1), node: NodeNo(0), index: 0, fence: Fence(fence as u64) };
        let mut announced = Announced::default();
        for fence in 0..=2 * RECENT_RECORDS {
            announced.entry(attempt(fence)).item_key = Some("k".into());
            announced.entry(attempt(fence)).options.grace_ms = 1;
            announced.entry(attempt(0));
        }
        let newest = 2 * RECENT_RECORDS;
        for (fence, is_kept) in [(0, true), (1, false), (newest - RECENT_RECORDS + 1, true), (newest, true)] {
            let parts = announced.find(&attempt(fence)).map(|it| (it.item_key.is_some(), it.options.grace_ms));
            assert_eq!(parts, is_kept.then_some((true, 1)), "{fence}");
        }
    }
}

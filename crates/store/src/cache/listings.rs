//! Keeps long listings decoded, so that taking one file of a large output does not read all its names again.

use std::collections::VecDeque;
use std::sync::Arc;

use antfarm_model::Outputs;

use crate::listing::Contents;

/// A shorter listing is decoded faster than a program starts.
pub(super) const MIN_ENTRIES: usize = 256;

/// About 30 MB. The latest listing is kept even if it is longer.
const MAX_ENTRIES: usize = 200_000;

/// The least recently used first.
#[derive(Default)]
pub(crate) struct Listings(VecDeque<(Outputs, Arc<Contents>)>);

impl Listings {
    pub(crate) fn find(&mut self, outputs: &Outputs) -> Option<Arc<Contents>> {
        let found = self.0.remove(self.0.iter().rposition(|(own, _)| own == outputs)?)?;
        self.0.push_back(found.clone());
        Some(found.1)
    }

    pub(crate) fn insert(&mut self, outputs: Outputs, contents: &Arc<Contents>) {
        let mut total = contents.listing.entries.len();
        if total < MIN_ENTRIES || self.find(&outputs).is_some() {
            return;
        }
        let fits = |(_, older): &&(Outputs, Arc<Contents>)| {
            total += older.listing.entries.len();
            total <= MAX_ENTRIES
        };
        let kept = self.0.iter().rev().take_while(fits).count();
        self.0.drain(..self.0.len() - kept);
        self.0.push_back((outputs, Arc::clone(contents)));
    }
}

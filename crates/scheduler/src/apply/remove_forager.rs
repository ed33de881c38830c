//! `RemoveForager`: removes a lost forager from the registry without waiting for its retention time.

use antfarm_model::ForagerNo;

use super::{Answer, Step};
use crate::command::Refusal;
use crate::state::Reply;

impl Step<'_> {
    /// Only a lost or stopped forager without open attempts can be removed.
    pub(super) fn remove_forager(&mut self, forager: ForagerNo) -> Answer {
        let record = self.forager(forager)?;
        let name = record.name.clone();
        if !record.is_gone() {
            return Err(Refusal::ForagerNotLost(name));
        }
        self.cancel_removal(forager);
        self.unregister(forager, name);
        Ok(Reply::Done)
    }
}

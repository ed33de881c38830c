//! `Drain` stops assignments to a forager. `Undrain` resumes them and clears its backoffs and quarantines.

use antfarm_model::ForagerNo;

use super::{Answer, Step};
use crate::command::Refusal;
use crate::state::Reply;

impl Step<'_> {
    pub(super) fn drain(&mut self, forager: ForagerNo) -> Answer {
        self.change_forager(forager, |record| record.draining = true).ok_or(Refusal::UnknownForager)?;
        Ok(Reply::Done)
    }

    pub(super) fn undrain(&mut self, forager: ForagerNo) -> Answer {
        self.change_forager(forager, |record| record.draining = false).ok_or(Refusal::UnknownForager)?;
        self.clear_quarantines(forager);
        Ok(Reply::Done)
    }
}

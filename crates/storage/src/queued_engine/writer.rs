//! The writer loop, which writes queued changes in groups and removes purged data in between.

use std::ops::ControlFlow;

use crate::StorageError;
use crate::acknowledged::Acknowledged;
use crate::change::Change;
use crate::queued_engine::RECENT_BYTES;
use crate::queued_engine::queue::{Queue, Work};

/// The engine-specific part of the writer.
pub(crate) trait GroupWriter: Send + 'static {
    /// Writes the changes in order, makes them durable, and returns the number of this write.
    fn write(&mut self, changes: &[Change]) -> Result<u64, StorageError>;

    /// Removes some purged data, and returns whether more may remain. No caller waits for this.
    fn tidy(&mut self) -> Result<bool, StorageError>;
}

/// An engine's writer, and the file that records its last acknowledged write.
pub(super) struct Hand {
    pub(super) writer: Box<dyn GroupWriter>,
    pub(super) acknowledged: Acknowledged,
}

impl Hand {
    /// Writes groups, and removes purged data in between, until the queue is closed or a write fails.
    pub(super) fn run(mut self, queue: &Queue) {
        // An earlier process may have left purged data behind.
        let mut next = self.tidy(queue);
        while let ControlFlow::Continue(untidy) = next {
            next = self.step(queue, untidy);
        }
    }

    /// Writes the queued changes as one group, then removes some purged data. Waits for a change unless `else_to_do` is
    /// set. Continues with whether purged data remains, or breaks if the queue is closed or the engine has failed.
    pub(super) fn step(&mut self, queue: &Queue, else_to_do: bool) -> ControlFlow<(), bool> {
        match queue.take(else_to_do) {
            Work::Nothing => {}
            Work::Closed => return ControlFlow::Break(()),
            Work::Group(group) => {
                let written = self.writer.write(&group.changes);
                match written.and_then(|number| self.acknowledged.note(number)) {
                    Ok(()) => queue.written(group, RECENT_BYTES),
                    Err(error) => {
                        queue.fail(Some(group), &error);
                        return ControlFlow::Break(());
                    }
                }
            }
        }
        self.tidy(queue)
    }

    fn tidy(&mut self, queue: &Queue) -> ControlFlow<(), bool> {
        match self.writer.tidy() {
            Ok(untidy) => ControlFlow::Continue(untidy),
            Err(error) => {
                queue.fail(None, &error);
                ControlFlow::Break(())
            }
        }
    }
}

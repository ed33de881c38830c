//! The writer loop, which writes queued changes in group commits and removes purged data in between.

use std::ops::ControlFlow;

use crate::StorageError;
use crate::acknowledged::Acknowledged;
use crate::change::Change;
use crate::queued_engine::queue::{Queue, Work};

/// The engine-specific part of the writer.
pub(crate) trait GroupWriter: Send + 'static {
    /// Writes the changes in order, makes them durable, and returns the number of this write.
    fn write(&mut self, changes: &[Change]) -> Result<u64, StorageError>;

    /// Removes some purged data, and returns whether more may remain. No durability callback waits for this removal.
    fn remove_purged(&mut self) -> Result<bool, StorageError>;
}

/// An engine's writer, and the file that records its last acknowledged write.
pub(super) struct WriteLoop {
    pub(super) writer: Box<dyn GroupWriter>,
    pub(super) acknowledged: Acknowledged,
}

impl WriteLoop {
    /// Runs group commits, and removes purged data in between, until the queue is closed or a write fails.
    pub(super) fn run(mut self, queue: &Queue) {
        // An earlier process may have left purged data behind.
        let mut next = self.remove_purged(queue);
        while let ControlFlow::Continue(has_purged) = next {
            next = self.step(queue, has_purged);
        }
    }

    /// Writes the queued changes as one group, then removes some purged data. Waits for a change unless
    /// `has_other_work` is set. Returns `Continue(true)` if purged data remains, and `Break` if the queue is closed or
    /// the engine has failed.
    pub(super) fn step(&mut self, queue: &Queue, has_other_work: bool) -> ControlFlow<(), bool> {
        match queue.take(has_other_work) {
            Work::Nothing => {}
            Work::Closed => return ControlFlow::Break(()),
            Work::Group(group) => {
                let written = self.writer.write(&group.changes);
                match written.and_then(|number| self.acknowledged.record(number)) {
                    Ok(()) => queue.written(group),
                    Err(error) => {
                        queue.fail(Some(group), &error);
                        return ControlFlow::Break(());
                    }
                }
            }
        }
        self.remove_purged(queue)
    }

    fn remove_purged(&mut self, queue: &Queue) -> ControlFlow<(), bool> {
        match self.writer.remove_purged() {
            Ok(has_purged) => ControlFlow::Continue(has_purged),
            Err(error) => {
                queue.fail(None, &error);
                ControlFlow::Break(())
            }
        }
    }
}

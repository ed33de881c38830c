//! Holds large values that `apply` has discarded, so that the caller of `apply` can free them outside the state lock.

use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};

/// Values with fewer elements are cheaper to free than to pass to another thread.
const LARGE: usize = 1_024;

/// Discarded values, whose memory is freed when this container is dropped.
#[derive(Debug, Default)]
pub struct Garbage(Vec<Box<dyn Debug + Send + Sync + UnwindSafe + RefUnwindSafe>>);

impl Garbage {
    /// Whether there is nothing to free.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Stores a value with many elements to be freed later, and drops a small value at once.
    pub(crate) fn discard(
        &mut self,
        elements: usize,
        value: impl Debug + Send + Sync + UnwindSafe + RefUnwindSafe + 'static,
    ) {
        if elements >= LARGE {
            self.keep(value);
        }
    }

    pub(crate) fn keep(&mut self, value: impl Debug + Send + Sync + UnwindSafe + RefUnwindSafe + 'static) {
        self.0.push(Box::new(value));
    }
}

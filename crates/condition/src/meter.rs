//! Counts the steps of an evaluation. A step is roughly the work of copying one small value.

use std::sync::atomic::{AtomicU64, Ordering};

use cel::ExecutionError;
use cel::common::types::{CelList, CelMap, CelString};
use cel::common::value::Val;

use crate::MAX_COST;

const TEXT_BYTES_PER_STEP: u64 = 16;

/// Copying and comparing are recursive, and macros can nest values deeper than the 127 levels of an input.
const MAX_VALUE_DEPTH: u32 = 160;

/// The count for any evaluation that exceeds the limit.
const EXCEEDED: u64 = MAX_COST + 1;

/// The steps of one evaluation at a time. It is atomic only because the library requires `Sync`.
#[derive(Default)]
pub(crate) struct Meter(AtomicU64);

impl Meter {
    /// Counts work that is about to be done. `||`, `&&` and the macros never absorb this error.
    pub(crate) fn charge(&self, steps: u64) -> Result<(), ExecutionError> {
        let total = self.0.load(Ordering::Relaxed).saturating_add(steps).min(EXCEEDED);
        self.0.store(total, Ordering::Relaxed);
        if total == EXCEEDED { Err(ExecutionError::Interrupted) } else { Ok(()) }
    }

    /// Returns the count and resets it.
    pub(crate) fn take(&self) -> u64 {
        self.0.swap(0, Ordering::Relaxed)
    }
}

/// The cost of copying or searching a string.
pub(crate) fn text_steps(text: &str) -> u64 {
    1 + text.len() as u64 / TEXT_BYTES_PER_STEP
}

/// The cost of copying or comparing a value with all its parts.
pub(crate) fn value_steps(value: &dyn Val) -> u64 {
    nested_steps(value, 0)
}

fn nested_steps(value: &dyn Val, depth: u32) -> u64 {
    let part = |part: &dyn Val| nested_steps(part, depth + 1);
    if depth > MAX_VALUE_DEPTH {
        EXCEEDED
    } else if let Some(text) = value.downcast_ref::<CelString>() {
        1 + text_steps(text)
    } else if let Some(list) = value.downcast_ref::<CelList>() {
        3 + list.iter().map(|element| part(&**element)).sum::<u64>()
    } else if let Some(map) = value.downcast_ref::<CelMap>() {
        5 + map.inner().iter().map(|(key, value)| part(key.inner()) + part(&**value)).sum::<u64>()
    } else {
        1
    }
}

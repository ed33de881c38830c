//! Format version 1, released with Antfarm 0.1.0. Never add, remove or reorder a field or variant here.
//!
//! When an in-memory type gains a field, keep the stored type and list the field after `except`. Its default value must
//! preserve the old behavior.

pub(super) mod entry;
pub(super) mod graph;
pub(super) mod snapshot;
pub(super) mod values;

//! Deliberate bugs for mutation testing, which show that the checkers detect them.
//!
//! Product code calls [`planted`] wherever a bug can be injected. In a normal build it is the constant `false`, so the
//! compiler removes the bug, and no variable, file or argument can enable it. In a build with `--cfg planted_bugs`, a
//! process can enable one bug, once, with [`plant`]. `chaos -- score` does that for each bug in turn.

mod bug;
mod choice;

pub use bug::Bug;
pub use choice::{noise, plant, plant_from_environment, planted};

/// A string that appears in every binary built with planted bugs, and in no other.
pub const MARK: &str = "this program was built to make mistakes on purpose";

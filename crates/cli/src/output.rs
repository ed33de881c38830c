//! Output that several commands share: progress, outcomes, hints and log excerpts.

pub(crate) mod hints;
pub(crate) mod outcome;
pub(crate) mod resources;
pub(crate) mod retry_plan;
pub(crate) mod stalled;
pub(crate) mod watch;
pub(crate) mod words;

//! What several commands print: progress, outcomes, hints and excerpts.

pub(crate) mod excerpt;
pub(crate) mod hints;
pub(crate) mod outcome;
pub(crate) mod watch;
pub(crate) mod words;

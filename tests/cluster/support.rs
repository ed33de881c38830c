//! Fixtures that the other test modules share, and tests of `testkit` itself.

pub(crate) mod dev_cluster;
pub(crate) mod fixtures;
pub(crate) mod forking_program;
mod harness;
pub(crate) mod output;
pub(crate) mod server;

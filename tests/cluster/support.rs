//! Fixtures that the other topics share, and the guarantees of `testkit`.

pub(crate) mod dev_cluster;
pub(crate) mod fixtures;
pub(crate) mod forking_program;
mod harness;

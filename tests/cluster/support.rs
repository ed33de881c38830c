//! Fixtures that the other topics share, and the guarantees of `testkit`.

pub(crate) mod dev_cluster;
pub(crate) mod given;
mod harness;
pub(crate) mod hidden;

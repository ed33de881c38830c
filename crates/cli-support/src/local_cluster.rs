//! Configures and starts the processes of a loopback cluster, for `antfarm dev` and `antfarm bench`.

pub mod child;
pub mod layout;

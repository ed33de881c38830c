//! Configures and starts the processes of a loopback cluster, for `dev`, `bench` and `drill`.

pub mod child;
pub mod layout;
pub mod supervise;

//! HTTP plumbing that all routes share.
//!
//! `server.rs` accepts connections, and `routes.rs` maps each route to its handler. On the way, a request passes
//! `origin.rs`, `authorize.rs`, `leader.rs` (which may forward it) and `once.rs`.

pub(crate) mod authenticate;
pub(crate) mod authorize;
pub(crate) mod body;
pub(crate) mod extract;
pub(crate) mod forward;
pub(crate) mod handler;
pub(crate) mod indexed;
pub(crate) mod leader;
pub(crate) mod locks;
pub(crate) mod once;
pub(crate) mod origin;
pub(crate) mod problem;
pub(crate) mod propose;
pub(crate) mod refusal;
pub(crate) mod rejection;
pub(crate) mod routes;
pub(crate) mod server;

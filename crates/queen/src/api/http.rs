//! The HTTP server and the middleware that all routes share.
//!
//! `server.rs` accepts connections, and `routes.rs` maps each route to its handler. A request passes through
//! `origin.rs` (cross-origin checks), `authorize.rs`, `leader.rs` (forwarding) and `once.rs` (deduplication).

pub(crate) mod authenticate;
pub(crate) mod authorize;
pub(crate) mod body;
pub(crate) mod budget;
pub(crate) mod catch_up;
pub(crate) mod connections;
pub(crate) mod download;
pub(crate) mod extract;
pub(crate) mod forward;
pub(crate) mod handler;
pub(crate) mod indexed;
pub(crate) mod leader;
pub(crate) mod locks;
pub(crate) mod once;
pub(crate) mod origin;
pub(crate) mod prefix;
pub(crate) mod problem;
pub(crate) mod propose;
mod quarantine;
pub(crate) mod refusal;
pub(crate) mod rejection;
pub(crate) mod routes;
pub(crate) mod server;
mod tunnel;

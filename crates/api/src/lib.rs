//! The HTTP API, defined once for queens and clients: routes, requests, responses, events and problems.
//!
//! utoipa derives `openapi.json` from these types. It runs only in this crate's tests, so release builds do not include
//! it. The tests fail if `openapi.json` or a table in `docs/api.md` is out of date. To regenerate both, run
//! `UPDATE_EXPECT=1 cargo test -p antfarm-api`.

mod access;
mod compat;
mod event;
pub mod headers;
#[cfg(test)]
mod openapi;
mod operation;
mod problem;
mod repetition;
mod request_key;
pub mod requests;
mod states;
mod string_enum;
#[cfg(test)]
mod tests;
pub mod views;

pub use access::Access;
pub use event::{Change, Event};
pub use operation::Operation;
pub use problem::{Fault, Problem, ProblemType};
pub use request_key::{InvalidRequestKey, RequestKey};
pub use states::*;

/// The generated OpenAPI 3.1 document.
pub const OPENAPI: &str = include_str!("../openapi.json");

//! Tests that fencing blocks superseded attempts, with `antfarm fence` and with every recipe in `docs/fencing.md`.

mod command;
mod crash;
mod fixtures;
mod late_attempt;
mod object_store;
mod recipe;
mod sql;
mod store;

//! Late attempts have no effect: tests of `antfarm fence`, and of every recipe in `docs/fencing.md` as written.

mod command;
mod crash;
mod fixtures;
mod late_attempt;
mod object_store;
mod recipe;
mod sql;
mod store;

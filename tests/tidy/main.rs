//! Enforces the repository's rules for files, crates and documentation as ordinary tests.

mod crates;
mod decoders;
mod docs;
mod files;
mod incidents;
mod repository;
mod scanner;
